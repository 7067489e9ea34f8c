use lvs_core::conf::{Env, NoFiles, parse};

use crate::checks::outcome::Reason;
use crate::notify::dispatch::*;

const SERVER: &str = "real_server 10.0.0.11 80 {\nTCP_CHECK {\n}\n}\n";

/// Returns the subject and body of the alert for an event in a configuration with one virtual server.
fn mail_of(globals: &str, vs: &str, inside: &str, what: EventKind) -> Option<String> {
    let text = format!(
        "global_defs {{\n{globals}\n}}\nvirtual_server {vs} {{\nprotocol TCP\n{inside}\n{SERVER}}}\n"
    );
    let (config, _) = parse("file", text.as_bytes(), &mut NoFiles, &Env::default());
    let monitor = crate::monitor::tests::started(config);
    let event = Event { vs: 0, service: String::new(), kind: what };
    mail(monitor.config(), monitor.services(), &event).map(|l| format!("{} {}", l.subject, l.body))
}

fn down() -> EventKind {
    EventKind::Down(ServerId { vs: 0, rs: 0 }, "10.0.0.11:80".parse().unwrap(), Reason::TimedOut)
}

#[test]
fn subjects_match_keepalived_and_body_has_reason() {
    let of = |vs, what| mail_of("smtp_alert", vs, "hysteresis 1\nquorum 2\nweight 9", what).unwrap();
    let server = "Realserver [10.0.0.11]:tcp:80 of virtual server [10.0.0.1]:tcp:80 - ";
    assert_eq!(
        of("10.0.0.1 80", down()),
        format!("{server}DOWN => CHECK failed on service : {} <=", Reason::TimedOut)
    );
    let up = EventKind::Up(ServerId { vs: 0, rs: 0 }, "10.0.0.11:80".parse().unwrap());
    assert_eq!(of("10.0.0.1 80", up), format!("{server}UP => CHECK succeed on service <="));
    assert_eq!(
        of("fwmark 7", EventKind::QuorumGained),
        "Virtualserver FWM 7 - UP => Gained quorum 2+1=3 <= 9 <="
    );
    assert!(
        of("fwmark 7", EventKind::QuorumLost(false)).ends_with("FWM 7 - DOWN => Lost quorum 2-1=1 > 9 <=")
    );
    assert!(of("fwmark 7", down()).starts_with("Realserver [10.0.0.11]:none:80 of virtual server FWM 7"));
}

#[test]
fn most_specific_smtp_alert_setting_applies() {
    let is = |globals, inside, what| mail_of(globals, "10.0.0.1 80", inside, what).is_some();
    assert!(is("", "", down()) && !is("", "", EventKind::QuorumGained));
    assert!(is("", "smtp_alert", EventKind::QuorumGained));
    assert!(!is("smtp_alert_checker off", "smtp_alert", down()));
    assert!(!is("smtp_alert", "", EventKind::Released));
}
