use super::*;

#[test]
fn braces_may_appear_anywhere() {
    // Measured with keepalived 2.2.7, which reads all four alike.
    let (config, findings) = read(
        "vrrp_instance A{\n interface eth0\n virtual_router_id 5\n virtual_ipaddress{ 10.0.0.1 }\n}\n\
         vrrp_instance B\n{\n interface eth0\n virtual_router_id 6\n virtual_ipaddress { 10.0.0.2\n 10.0.0.4 }\n}\n\
         vrrp_instance C { interface eth0\n virtual_router_id 7\n virtual_ipaddress {10.0.0.5}\n}\n\
         vrrp_instance D {\n interface eth0\n virtual_router_id 8\n virtual_ipaddress\n {\n 10.0.0.6 } priority 77\n}",
    );
    assert_eq!(findings, []);
    let vips: Vec<Vec<String>> = config
        .instances
        .iter()
        .map(|i| i.addresses.iter().map(|a| a.prefix.addr.to_string()).collect())
        .collect();
    assert_eq!(vips, [vec!["10.0.0.1"], vec!["10.0.0.2", "10.0.0.4"], vec!["10.0.0.5"], vec!["10.0.0.6"]]);
    assert_eq!(config.instances[3].priority.value, 77);
}

#[test]
fn only_double_quotes_protect_comment_characters() {
    // Measured: "a#b" is a#b, a#b is a, 'a#b' is 'a, "q!r" is q!r, a"b c"d is a.
    let pass = |text: &str| {
        let (config, _) = read(&format!(
            "vrrp_instance V {{\ninterface e\nvirtual_router_id 5\nauthentication {{\nauth_type PASS\nauth_pass {text}\n}}\n}}\n"
        ));
        let auth = config.instances[0].authentication.clone();
        auth.map(|a| String::from_utf8_lossy(&a.password.value).into_owned())
    };
    let cases = [
        ("\"a#b\"", "a#b"),
        ("a#b", "a"),
        ("'a#b'", "'a"),
        ("\"q!r\"", "q!r"),
        ("a\"b c\"d", "a"),
        ("'x y'", "'x"),
    ];
    for (written, expected) in cases {
        assert_eq!(pass(written).as_deref(), Some(expected), "{written}");
    }
}

#[test]
fn an_unknown_block_is_skipped_as_a_block() {
    let text =
        "vrrp_instance V {\n interface e\n nonsense {\n  a b\n  c { d }\n }\n virtual_router_id 5\n}\n";
    let (config, _) = read(text);
    assert_eq!(config.instances[0].vrid.value, 5);
    assert_eq!(codes(text), [("unknown-keyword", 3, 2)]);
}

/// Measured with keepalived 2.2.7, except for the last two cases, which it mishandles.
#[test]
fn definitions_are_parsed_after_expansion() {
    let one = "real_server 192.0.2.${N} 80 { }";
    for (definitions, line, wanted) in [
        ("$EACH=~SEQ(N,1,3)", "$EACH", "1 2 3"),
        ("$EACH=~SEQ\n$LAST=3", "${EACH}(N,2,${LAST})", "2 3"),
        ("$A=$B\n$B=~SEQ(N,1,2)", "$A", "1 2"),
        ("$EACH=~SEQ(N,1,2)", "@me $EACH", "1 2"),
        ("$EACH=~SEQ(N,1,2)", "$EACH @me", "1 2"),
        ("$EACH=~SEQ(N,1,2)", "$EACH @^me", ""),
        ("$MINE=@me\n$N=7", "$MINE", "7"),
        ("$OTHER=@^me\n$N=7", "$OTHER", ""),
        ("$NOTHING=\n$EACH=~SEQ(N,1,2)", "$NOTHING $NOTHING $EACH", "1 2"),
        ("$TENS=~SEQ(T,1,2)\n$EACH=~SEQ(O,3,4)\n$N=${T}${O}", "$TENS $EACH", "13 14 23 24"),
        ("$BLOCK= \\\n ~SEQ(N,1,2) real_server 192.0.2.${N} 80 { weight 4 } \\\n @^me x", "$BLOCK #", "1 2"),
        ("$EACH=@me ~SEQ(N,1,2)", "$EACH", "1 2"),
        ("$OUTER=$INNER\n$N=4\n$INNER= \\\n real_server 192.0.2.3 80 { } \\\n ", "$OUTER", "3 4"),
        ("$DEFINES=$N=9\n$N=8", "$DEFINES\n", "9"),
    ] {
        assert_eq!(
            servers(definitions, &format!("{line} {one}")),
            (wanted.to_owned(), vec![]),
            "{definitions}"
        );
    }
}

#[test]
fn encodings_and_line_endings_are_accepted() {
    let text =
        "vrrp_instance Größe {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress { 10.0.0.1 }\n}\n";
    let utf16 = |order: fn(u16) -> [u8; 2]| {
        std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(order).collect::<Vec<u8>>()
    };
    for bytes in [
        text.as_bytes().to_vec(),
        ["\u{feff}", text].concat().into_bytes(),
        // A comment in GBK, which is not valid UTF-8.
        [b"# \xd6\xf7\xbb\xfa\n", text.as_bytes()].concat(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
    ] {
        let (config, findings) = parse("f", &bytes, &mut NoFiles, &Env::default());
        assert!(config.instances.len() == 1 && *config.instances[0].name == "Größe", "{findings:?}");
    }
}

#[test]
fn lookalike_characters_are_reported() {
    for (line, name) in [
        ("priority\u{a0}100", "a no-break space"),
        ("\u{3000}priority 100", "a full-width space"),
        ("notify \u{201c}/bin/true\u{201d}", "a typographic quote"),
    ] {
        let text = format!("vrrp_instance V {{\n{line}\n}}\n");
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let found = findings.iter().find(|d| d.code == "odd-character").unwrap();
        assert!(found.line() == 2 && found.message.contains(name), "{found}");
    }
    assert_eq!(codes("global_defs {\nrouter_id \"a\u{a0}b\" # \u{201c}x\u{201d}\n}"), []);
}

#[test]
fn a_missing_brace_merges_only_the_next_block() {
    let instance = |n: u8| {
        format!(
            "vrrp_instance V{n} {{\ninterface e\nvirtual_router_id {n}\nvirtual_ipaddress {{\n10.0.0.{n}\n}}\n"
        )
    };
    let (config, _) = read(&format!("{}{}}}\n{}}}\n", instance(1), instance(2), instance(3)));
    let instances: Vec<_> = config.instances.iter().map(|i| (*i.vrid, i.addresses.len())).collect();
    assert_eq!(instances, [(2, 2), (3, 1)]);

    let service = |port: u8, close: &str| {
        format!(
            "virtual_server 10.0.0.1 {port} {{\nreal_server 10.0.0.2 80 {{\n{close}real_server 10.0.0.3 80 {{\n}}\n}}\n"
        )
    };
    let (config, _) = read(&(service(1, "") + &service(2, "}\n")));
    assert_eq!(Vec::from_iter(config.virtual_servers.iter().map(|vs| vs.real_servers.len())), [1, 2]);
}
