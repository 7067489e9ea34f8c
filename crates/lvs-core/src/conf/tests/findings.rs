use super::*;

#[test]
fn service_findings_do_not_crowd_out_instance_findings() {
    let text = checked(1, &"nonsense\n".repeat(5_100)) + "vrrp_instance V {\ninterface e0\n}\n";
    let (_, findings) = read(&text);
    assert!(findings.iter().any(|d| d.severity == Severity::Error && d.block == Some("vrrp_instance")));
    let last = findings.last().unwrap();
    assert_eq!((last.code, last.severity), ("too-many", Severity::Warning));
}

#[test]
fn a_finding_shows_the_line_with_a_caret_under_the_word() {
    let (_, findings) = read("vrrp_instance V {\n\tinterface eth0\n\tvirtual_router_id 300\n}\n");
    let text: Vec<String> = findings.iter().map(ToString::to_string).collect();
    assert_eq!(
        text,
        [
            "t.conf:1:1: error: vrrp_instance V has no valid virtual_router_id; it is left out [missing-vrid]\n  \
             1 | vrrp_instance V {\n    | ^^^^^^^^^^^^^\n  \
             help: add a line: virtual_router_id N (1 to 255, the same on all routers of the instance)",
            "t.conf:3:20: warning: virtual_router_id 300 is out of range; it has no default [out-of-range]\n  \
             3 | \tvirtual_router_id 300\n    | \t                  ^^^\n  help: write a number from 1 to 255",
        ]
    );
}

#[test]
fn unknown_keywords_get_suggestions() {
    let (_, findings) =
        read("vrrp_instance V {\n interface e\n virtual_router_id 5\n priorty 7\n lb_algo rr\n}\nVI_2\n");
    let helps: Vec<&str> = findings.iter().filter_map(|d| d.help.as_deref()).collect();
    assert_eq!(
        helps,
        [
            "did you mean 'priority'?",
            "'lb_algo' belongs in virtual_server; check for a missing or extra brace before this line"
        ]
    );
}

#[test]
fn finding_records_its_top_level_block() {
    let (_, findings) = read(
        "global_defs {\n bogus\n}\nvrrp_instance V {\n interface e\n virtual_router_id 5\n priorty 7\n}\n\
         virtual_server 10.0.0.1 80 {\n protocol TCP\n real_server 10.0.0.2 80 {\n bogus\n }\n}\nVI_2\n",
    );
    let affected_tools = |d: &Diag| (d.line(), d.concerns(Tool::Vrrpd), d.concerns(Tool::Tcpcheck));
    let mut found: Vec<_> = findings.iter().map(affected_tools).collect();
    found.sort();
    found.dedup();
    assert_eq!(
        found,
        [(2, true, true), (4, true, false), (7, true, false), (12, false, true), (15, true, true)]
    );
}

#[test]
fn outline_lists_skipped_statements() {
    let (config, findings) = read(
        "virtual_servre 10.0.0.1 80 {\n protocol TCP\n}\nglobal_defs {\n bogus\n}\nVI_2\nvirtual_server 10.0.0.2 80 {\n real_server 10.0.0.3 80 {\n TCP_CHECK {\n }\n }\n}\n",
    );
    assert_eq!(config.outline.known, 2);
    assert_eq!(config.outline.skipped.iter().map(|p| p.line).collect::<Vec<_>>(), [1, 7]);
    let is_reported = |p: &Place| findings.iter().any(|d| d.at.as_ref().is_some_and(|e| e.place == *p));
    assert!(config.outline.skipped.iter().all(is_reported), "{findings:?}");
}

#[test]
fn unrecognized_file_stops_every_tool() {
    for text in ["", "\n# all of it is gone\n", "nonsense\n"] {
        let (_, findings) = read(text);
        let stops = findings.iter().filter(|d| d.stops(Tool::Tcpcheck, true));
        assert_eq!(stops.map(|d| d.code).collect::<Vec<_>>(), ["nothing-here"], "{text:?}");
    }
    let (_, findings) = read("global_defs {\n}\n");
    assert!(findings.is_empty(), "{findings:?}");
}

#[test]
fn keepalived_version_differences_cause_a_note() {
    let reported = |value: &str| {
        let text = format!("vrrp_script s {{\nscript /bin/true\ninterval {value}\n}}\n");
        let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let differs = findings.iter().any(|d| d.code == "version-differs" && d.severity == Severity::Note);
        (config.scripts[0].interval.as_millis(), differs)
    };
    assert_eq!([reported(".2"), reported("2"), reported("2.0")], [(200, true), (2000, false), (2000, false)]);
}

#[test]
fn no_block_is_read_from_a_file_with_too_many_words() {
    let addresses = "a b c d e f g h i j\n".repeat(410_000);
    let (config, findings) = read(&format!("global_defs {{\nnotification_email {{\n{addresses}}}\n}}\n"));
    assert!(findings.iter().any(|d| d.code == "too-large" && d.message.contains("words")), "{findings:?}");
    assert_eq!((config.outline.known, config.global.mail.to.len()), (1, 0));
}

#[test]
fn garbage_stops_the_reading_with_a_bounded_number_of_findings() {
    let long_definition = format!("~SEQ(i, 1, 900000) $B={}\n", "x".repeat(900_000));
    for text in [
        "${".repeat(500_000),
        "}\n".repeat(500_000),
        "x {\n".repeat(500_000),
        "x\n".repeat(300_000),
        long_definition,
    ] {
        let (_, findings) = read(&text);
        assert!(findings.iter().any(|d| d.code == "too-large"), "{}", &text[..8]);
        assert!(findings.len() <= 5_002, "{}", &text[..8]);
    }
}
