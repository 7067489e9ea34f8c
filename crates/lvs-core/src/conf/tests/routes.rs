use super::*;
use crate::compatibility::Compatibility;

#[test]
fn routes_accept_keepalived_syntax() {
    let lines = "src 10.0.0.9 10.1.0.0/16 via 10.0.0.1 dev eth0\n10.2.0.0/16 gw 10.0.0.1 dev eth0\n\
                 10.3.0.0/16 via 10.0.0.1 or 10.0.0.2 dev eth0\n10.4.0.0/16 10.5.0.0/16 dev eth0\n";
    let text = format!(
        "vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress {{ 10.0.0.1 }}\nvirtual_routes {{\n{lines}}}\n}}\n"
    );
    let (config, findings) = read(&text);
    let words = |r: &Route| r.words.iter().map(|w| w.value.clone()).collect::<Vec<_>>().join(" ");
    assert_eq!(
        config.instances[0].routes.iter().map(words).collect::<Vec<_>>(),
        [
            "src 10.0.0.9 10.1.0.0/16 via 10.0.0.1 dev eth0",
            "10.2.0.0/16 via 10.0.0.1 dev eth0",
            "10.3.0.0/16 nexthop via 10.0.0.1 nexthop via 10.0.0.2 dev eth0",
        ]
    );
    assert_eq!(findings.iter().map(|d| (d.code, d.line())).collect::<Vec<_>>(), [("unknown-option", 10)]);
}

#[test]
fn missing_values_and_unknown_ip_options_are_reported() {
    for option in ["label", "dev", "scope", "brd", "peer", "preferred_lft"] {
        let (config, findings) = read(&router(&format!("virtual_ipaddress {{\n10.0.0.6 {option}\n}}")));
        assert!(config.instances.is_empty(), "{option}");
        let reported: Vec<_> = findings.iter().map(|d| (d.code, d.line())).collect();
        assert_eq!(reported, [("no-address", 6), ("missing-value", 6)]);
    }
    let script = "vrrp_script chk {\nscript /bin/true\nweight 7\n}\n".to_owned();
    let (config, findings) = read(&(script + &router(&format!("{VIP}\ntrack_script {{\nchk weight\n}}"))));
    assert_eq!(config.instances[0].track.scripts[0].weight.value.value, 7);
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["missing-value"]);
    for (rule, code) in [
        ("form 10.0.0.0/8 table 5 priority 7", Some("unknown-option")),
        ("from 10.0.0.0/8 tabel 5 priority 7", Some("unknown-option")),
        ("from 10.0.0.0/8 table 5 priority", Some("missing-value")),
        ("not from 10.0.0.0/8 fwmark 3/7 iif eth0 lookup 5 pref 7", None),
        ("from all ipproto tcp dport 80-90 unreachable preference 8 no_track", None),
        ("fd00::/8 table 5 priority 7", Some("unknown-option")),
    ] {
        let (config, findings) = read(&router(&format!("{VIP}\nvirtual_rules {{\n{rule}\n}}")));
        assert_eq!(findings.first().map(|d| d.code), code, "{rule}: {findings:?}");
        assert_eq!(config.instances[0].rules.len(), usize::from(code.is_none()), "{rule}");
    }
}

#[test]
fn default_rule_preferences_count_down() {
    let rules = |lines: &str| format!("virtual_rules {{\n{lines}\n}}");
    let first = router(&rules(
        "from 10.1.0.0/16 table 1\nfrom 2001:db8::/32 table 1\nto 10.2.0.0/16 table 1 priority 7",
    ));
    let second = first.replace("instance V", "instance W").replace("router_id 5", "router_id 6");
    let (config, _) = read(&format!("{first}{second}static_rules {{\nfrom 10.3.0.0/16 table 1\n}}\n"));
    let words = |r: &Rule| r.words.iter().skip(4).map(|w| w.value.clone()).collect::<Vec<_>>().join(" ");
    let all = config.instances.iter().flat_map(|i| &i.rules).chain(&config.static_rules).map(words);
    let counted =
        ["preference 16384", "preference 16384", "priority 7", "preference 16383", "preference 16383"];
    assert_eq!(
        all.collect::<Vec<_>>(),
        counted.iter().copied().chain(["priority 7", "preference 16382"]).collect::<Vec<_>>()
    );
    let (config, findings) = read(&router(&rules("from 10.1.0.0/16 goto 90")));
    assert!(config.instances[0].rules.is_empty());
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["rule-preference"]);
}

#[test]
fn route_metric_may_be_locked() {
    let (config, findings) =
        read(&router("virtual_routes {\n10.1.0.0/16 dev eth0 mtu lock 1400 advmss lock 900\n}"));
    assert_eq!((config.instances[0].routes.len(), findings.len()), (1, 0), "{findings:?}");
}

#[test]
fn lines_that_ip_reads_differently_are_named() {
    for (line, words, code) in [
        ("default tos 10", "default tos 0x10", "ambiguous"),
        ("default tos 20", "default tos 0x14", "ambiguous"),
        ("default tos 16", "default tos 0x10", ""),
        ("default tos 0x20", "default tos 0x20", ""),
        ("default protocol static", "default", "no-effect"),
        ("default rtt 10ms", "default rtt 200ms", "no-effect"),
        ("default rto_min 1s", "default rto_min 1s", "no-effect"),
        ("default rto_min lock 1s", "default rto_min lock 1s", ""),
        ("default via inet6 fe80::1", "default via inet6 fe80::1", "ambiguous"),
        ("inet default via inet6 fe80::1", "default via inet6 fe80::1", ""),
        ("local fd00::1", "local fd00::1", "ambiguous"),
    ] {
        let (config, findings) = read(&format!("static_routes {{\ndev eth0 {line}\n}}\n"));
        let read: Vec<&str> = config.static_routes[0].words[2..].iter().map(|word| word.as_str()).collect();
        let codes: String = findings.iter().map(|d| d.code).collect();
        assert_eq!((read.join(" ").as_str(), codes.as_str()), (words, code), "{line}");
    }
}

#[test]
fn ignored_peer_network_and_waiting_owner_are_named() {
    for (lines, code) in [
        ("virtual_ipaddress {\n10.0.0.1/29 peer 10.0.0.8\n}", "no-effect"),
        ("state BACKUP\npriority 255", "ambiguous"),
    ] {
        let keepalived = Env { compatibility: Compatibility::Keepalived, ..Env::default() };
        let (_, findings) = parse("f", router(lines).as_bytes(), &mut NoFiles, &keepalived);
        assert!(findings.iter().any(|d| d.code == code), "{findings:?}");
    }
}
