use crate::conf::{Env, Host, NoFiles, parse};

/// Returns the line, code and message of each finding. Notes are included only if `notes` is true.
fn reported(text: &str, host: Option<Host>, notes: bool) -> Vec<String> {
    let env = Env { host, ..Env::default() };
    let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
    let shown = findings.iter().filter(|d| notes || d.severity > crate::conf::Severity::Note);
    shown.map(|d| format!("{} {}: {}", d.line(), d.code, d.message)).collect()
}

fn instance(lines: &str) -> String {
    format!(
        "vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress {{ 10.0.0.1 }}\n{lines}\n}}\n"
    )
}

#[test]
fn nopreempt_with_state_master_warns() {
    assert_eq!(
        reported(&instance("state MASTER\nnopreempt"), None, true),
        [
            "7 master-nopreempt: nopreempt has no effect with state MASTER: after a failure this router takes over again"
        ]
    );
}

#[test]
fn strict_rules_are_explained() {
    let text = format!(
        "global_defs {{\nvrrp_strict\n}}\n{}",
        instance("authentication {\nauth_type PASS\nauth_pass x\n}")
    );
    let codes: Vec<String> =
        reported(&text, None, true).iter().map(|l| l.split(':').next().unwrap().to_owned()).collect();
    assert_eq!(codes, ["4 strict-no-accept", "9 strict-auth"]);
}

#[test]
fn check_schedule_is_noted_once() {
    let check = "TCP_CHECK {\nretry 3\ndelay_before_retry 3\nconnect_timeout 10\n}\n";
    let text = format!(
        "virtual_server 10.0.0.1 80 {{\nprotocol TCP\ndelay_loop 6\nreal_server 10.0.0.2 80 {{\n{check}}}\nreal_server 10.0.0.3 80 {{\n{check}}}\n}}\n"
    );
    assert_eq!(
        reported(&text, None, true),
        [
            "5 check-schedule: a server is marked down after 9 to 15 s if it refuses connections or 49 to 55 s if it does not respond, and up within 6 s of recovering"
        ]
    );
}

#[test]
fn unreachable_quorum_warns() {
    let servers = "real_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\nreal_server 10.0.0.3 80 {\n}\n";
    let text = format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\nquorum 2\nhysteresis 1\n{servers}}}\n");
    assert_eq!(
        reported(&text, None, false),
        [
            "4 quorum-unreachable: once lost, the quorum is never regained: it requires a total weight of 3, but the real servers have only 2",
            "9 no-checker: real_server 10.0.0.3:80 has no health check: it gets connections even when it is down",
        ]
    );
}

#[test]
fn host_findings_need_host_facts() {
    let text = instance("authentication {\nauth_type PASS\nauth_pass x\n}");
    assert_eq!(reported(&text, None, true), Vec::<String>::new());
    let host = Host {
        interfaces: ["lo", "eth1"].map(str::to_owned).into(),
        exposed: ["f".to_owned()].into(),
        ..Host::default()
    };
    assert_eq!(
        reported(&text, Some(host), true),
        [
            "2 no-interface: this host has no interface eth0: vrrpd does not start without it, unless global_defs has dynamic_interfaces",
            "8 exposed-password: every user of this host can read the password in f",
        ]
    );
}

/// Returns the line and code of each finding.
fn codes(text: &str) -> Vec<String> {
    let short = |line: &String| line.split(':').next().unwrap_or_default().to_owned();
    reported(text, None, true).iter().map(short).collect()
}

#[test]
fn udp_with_inhibit_on_failure_warns() {
    let with = |protocol, lines: &str| {
        let server = "real_server 10.0.0.2 53 {\ninhibit_on_failure\nPING_CHECK {\n}\n}";
        codes(&format!("virtual_server 10.0.0.1 53 {{\nprotocol {protocol}\n{lines}\n{server}\n}}\n"))
    };
    let expected = |codes: Vec<String>| codes.iter().any(|code| code == "5 udp-inhibit");
    assert!(expected(with("UDP", "")), "{:?}", with("UDP", ""));
    assert!(!expected(with("UDP", "ops")) && !expected(with("TCP", "")));
}

#[test]
fn check_on_port_zero_warns() {
    let with = |check: &str, lines: &str| {
        let server = format!("real_server 10.0.0.2 0 {{\n{check} {{\n{lines}\n}}\n}}");
        reported(&format!("virtual_server fwmark 7 {{\n{server}\n}}\n"), None, false)
    };
    let expected = "3 check-port: the health check connects to port 0 and always fails: real_server 10.0.0.2 gets no connections";
    assert_eq!(with("TCP_CHECK", ""), [expected]);
    assert_eq!(with("TCP_CHECK", "connect_port 80"), Vec::<String>::new());
    assert_eq!(with("PING_CHECK", ""), Vec::<String>::new());
}

#[test]
fn password_over_eight_characters_warns() {
    let with = |password| instance(&format!("authentication {{\nauth_type PASS\nauth_pass {password}\n}}"));
    assert_eq!(codes(&with("12345678")), Vec::<String>::new());
    assert_eq!(codes(&with("123456789")), ["8 long-password"]);
}

#[test]
fn vrid_is_unique_per_interface() {
    let two = |second: &str| {
        format!(
            "{}{}",
            instance(""),
            instance("").replace("instance V", "instance W").replace("eth0", second)
        )
    };
    assert_eq!(codes(&two("eth1")), Vec::<String>::new());
    assert_eq!(codes(&two("eth0")), ["10 duplicate-vrid"]);
}

#[test]
fn default_priority_is_noted() {
    let text = instance("").replace("priority 9\n", "");
    assert_eq!(
        reported(&text, None, true),
        ["1 default-priority: vrrp_instance V has the default priority 100"]
    );
}

#[test]
fn fractions_of_a_second_need_version_3() {
    assert_eq!(
        reported(&instance("advert_int 0.5"), None, true),
        ["6 advert-interval: advert_int 0.5 becomes 1 s"]
    );
    assert_eq!(codes(&instance("advert_int 0.5\nversion 3")), Vec::<String>::new());
}

#[test]
fn direct_routing_does_not_translate_ports() {
    let with = |kind| {
        format!(
            "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_kind {kind}\nreal_server 10.0.0.2 8080 {{\nPING_CHECK {{\n}}\n}}\n}}\n"
        )
    };
    assert!(codes(&with("DR")).contains(&"4 port-differs".to_owned()));
    assert!(codes(&with("TUN")).contains(&"4 port-differs".to_owned()));
    assert!(!codes(&with("NAT")).contains(&"4 port-differs".to_owned()));
}

#[test]
fn persistence_on_a_mark_ties_all_ports_together() {
    let text = "virtual_server fwmark 3 {\npersistence_timeout 60\nreal_server 10.0.0.2 {\nweight 1\n}\n}\n";
    assert_eq!(codes(text), ["2 mark-persistence", "3 no-checker"]);
}

#[test]
fn invalid_regex_warns() {
    let text = "virtual_server 10.0.0.1 80 {\nprotocol TCP\nreal_server 10.0.0.2 80 {\nHTTP_GET {\nurl {\npath /\nregex \"a(\"\n}\n\
                url {\npath /\nregex b\n}\n}\n}\n}\n";
    let validate = |url: &crate::conf::model::Url| match url.regex.as_ref().map(|r| r.value.as_str()) {
        Some("a(") => Err("why".to_owned()),
        _ => Ok(()),
    };
    let reported = |regex| {
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env { regex, ..Env::default() });
        let expected = findings.iter().filter(|d| d.severity > crate::conf::Severity::Note);
        expected.map(|d| format!("{} {}: {}", d.line(), d.code, d.message)).collect::<Vec<_>>()
    };
    let expected = "7 bad-regex: regex 'a(' is not used: why: only the status code is checked";
    assert_eq!(reported(Some(validate)), [expected]);
    assert_eq!(reported(None), Vec::<String>::new());
}

#[test]
fn missing_check_program_warns() {
    let text = "virtual_server 10.0.0.1 80 {\nprotocol TCP\nreal_server 10.0.0.2 80 {\nMISC_CHECK {\nmisc_path \"/a/b c\"\n}\n}\n}\n";
    let missing = |program: &str| {
        let refused = [(program.to_owned(), format!("{program}: cannot be run: No such file"))].into();
        Host { refused, ..Host::default() }
    };
    assert_eq!(
        reported(text, Some(missing("/a/b")), true),
        [
            "5 no-program: /a/b: cannot be run: No such file: this health check is disabled and treats real_server 10.0.0.2:80 as up"
        ]
    );
    assert_eq!(reported(text, Some(missing("/a")), true), Vec::<String>::new());
}

#[test]
fn unrunnable_tracked_and_notify_scripts_warn() {
    let refused = |p: &str| (p.to_owned(), format!("{p}: cannot be run: No such file"));
    let host = || Host {
        interfaces: ["eth0".to_owned()].into(),
        refused: ["/no/a", "/no/b", "/no/c"].map(refused).into(),
        ..Host::default()
    };
    let script = |name: &str, program: &str| format!("vrrp_script {name} {{\nscript {program}\n}}\n");
    let text = script("chk", "/no/a")
        + &script("unused", "/no/b")
        + &instance("notify_master /no/b\ntrack_script {\nchk\n}")
        + "vrrp_sync_group G {\ngroup {\nV\n}\nnotify /no/c\n}\n";
    assert_eq!(
        reported(&text, Some(host()), true),
        [
            "2 no-program: /no/a: cannot be run: No such file: vrrp_script chk is disabled, and the instances that track it ignore it",
            "12 no-program: /no/b: cannot be run: No such file: this notify script will not run",
            "21 no-program: /no/c: cannot be run: No such file: this notify script will not run",
        ]
    );
}

#[test]
fn program_permission_is_checked_per_user() {
    let why = "there is no group 'nosuch'";
    let host = Host {
        interfaces: ["eth0".to_owned()].into(),
        refused: [("/bin/true nobody nosuch".to_owned(), why.to_owned())].into(),
        ..Host::default()
    };
    let script =
        |name: &str, user: &str| format!("vrrp_script {name} {{\nscript /bin/true\nuser {user}\n}}\n");
    let tracks = instance("track_script {\nsound\nrefused\n}");
    let text = script("sound", "nobody") + &script("refused", "nobody nosuch") + &tracks;
    let reported = reported(&text, Some(host), true);
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert!(reported[0].contains("vrrp_script refused is disabled"), "{reported:?}");
}

#[test]
fn undeliverable_email_warns() {
    let global = |lines: &str| format!("global_defs {{\n{lines}\n}}\n{}", instance("smtp_alert"));
    let to = "notification_email {\na@example.org\n}";
    let none = "no-mail: no email is sent: global_defs has no";
    assert_eq!(reported(&global(""), None, false), [format!("9 {none} notification_email")]);
    assert_eq!(reported(&global(to), None, false), [format!("3 {none} smtp_server")]);
    assert!(reported(&global(&format!("{to}\nsmtp_server ::1")), None, false).is_empty());
    assert!(reported(&instance("smtp_alert off"), None, false).is_empty());
}

#[test]
fn active_active_needs_consistent_hashing() {
    let text = |algorithm: &str, instance: &str| {
        format!(
            "global_defs {{\nlvs_sync_daemon eth0\n}}\nvirtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_algo {algorithm}\n\
             real_server 10.0.0.2 80 {{\nTCP_CHECK {{\n}}\n}}\n}}\n{instance}"
        )
    };
    let found = reported(&text("rr", ""), None, false);
    assert!(found.len() == 1 && found[0].starts_with("6 scheduler: with rr each director"), "{found:?}");
    assert_eq!(reported(&text("mh", ""), None, false), [""; 0]);
    assert_eq!(
        reported(&text("rr", &instance("")), None, false),
        [""; 0],
        "with VRRP, only one director is active"
    );
}

#[test]
fn suggested_checker_fits_the_protocol() {
    for (protocol, port, checker) in [
        ("TCP", 80, "TCP_CHECK"),
        ("UDP", 5060, "UDP_CHECK"),
        ("UDP", 53, "DNS_CHECK"),
        ("SCTP", 2905, "PING_CHECK"),
    ] {
        let text = format!(
            "virtual_server 10.0.0.1 {port} {{\nprotocol {protocol}\nreal_server 10.0.0.2 {port} {{\nweight 1\n}}\n}}\n"
        );
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let help = findings.iter().find(|d| d.code == "no-checker").and_then(|d| d.help.clone()).unwrap();
        assert!(help.starts_with(&format!("add {checker}")), "{help}");
    }
}

#[test]
fn vip_on_loopback_is_reported_as_not_announced() {
    let findings = reported(&instance("virtual_ipaddress_excluded {\n10.0.0.2 dev lo\n}"), None, false);
    assert_eq!(findings.len(), 1, "{findings:?}");
    assert!(findings[0].starts_with("7 vip-on-loopback: 10.0.0.2 is on lo"), "{findings:?}");
}
