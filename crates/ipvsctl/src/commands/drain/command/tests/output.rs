//! Tests of the messages of a drain.

use super::*;

#[test]
fn interrupted_drain_reports_state_and_commands() {
    let w = start_drain(one(), None);
    let left = RemainingConnections { active: 3, inactive: 0, persistent: 1 };
    let text = messages::incomplete(w.targets(), "ended by SIGINT", left, |_| Some(5));
    for part in [
        "3 active, 0 inactive, 1 persistent",
        "stays at weight 0",
        "ipvsctl resume -t 192.168.15.111:7885 192.168.15.102:7885",
        "ipvsctl -d -t 192.168.15.111:7885 -r 192.168.15.102:7885",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn opening_message_mentions_persistence() {
    assert!(messages::opening(&one(), false).contains("expire_quiescent_template"));
    assert_eq!(messages::opening(&one(), true), format!("draining {}: weight 5 -> 0\n", one()[0]));
}

#[test]
fn opening_message_warns_about_dh() {
    let with = |scheduler: &str| {
        let mut all = cluster();
        all[1].service.service.scheduler = scheduler.to_owned();
        messages::opening(&targets::select(&all, Some(key(7885)), [real("192.168.15.102")]).unwrap(), true)
    };
    assert!(with("dh").contains("dh has no fallback"));
    assert!(!with("sh").contains("fallback"));
    assert!(!with("rr").contains("fallback"));
}

#[test]
fn table_owner_is_named() {
    let server = "192.168.15.102";
    assert!(
        table_owned_message("tcpcheck (process 7)", true, "resume", server)
            .ends_with("tcpcheck resume 192.168.15.102")
    );
    let other = table_owned_message("ipvsctl apply (process 8)", false, "drain", server);
    assert!(other.starts_with("ipvsctl apply (process 8) manages") && !other.contains("tcpcheck"), "{other}");
}
