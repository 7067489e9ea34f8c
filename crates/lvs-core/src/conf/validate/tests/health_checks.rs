//! Findings about health checks.

use super::reported;
use crate::conf::{Env, NoFiles, parse};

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
