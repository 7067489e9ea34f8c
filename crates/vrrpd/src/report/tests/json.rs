//! Tests of `vrrpd status --json`.

use super::*;

#[test]
fn advertisement_counts_as_sent_or_as_send_error() {
    let mut i = instance();
    let failed = || Err(std::io::ErrorKind::NetworkDown.into());
    for (priority, result) in [(100, Ok(())), (100, failed()), (0, failed()), (0, Ok(()))] {
        crate::instance::log_messages::advertised(&mut i, priority, &result, at(0));
    }
    let counters = report(&i).instances[0].counters;
    assert_eq!((counters.sent, counters.send_errors), (2, 2));
}

#[test]
fn json_has_state_age_and_cause() {
    let report = report(&after_a_takeover());
    let json = serde_json::to_value(&report).unwrap();
    let router = &json["instances"][0];
    assert_eq!(router["state"], "MASTER");
    assert_eq!((router["age"].as_f64(), router["since"].as_f64()), (Some(100.0), Some(1_799_999_900.0)));
    assert_eq!(router["why"], "100 = 100");
    assert_eq!(router["peers"][0]["address"], "192.168.15.100");
    assert_eq!(
        (router["peers"][0]["priority"].as_u64(), router["peers"][0]["age"].as_f64()),
        (Some(150), Some(104.0))
    );
    assert_eq!((&router["rejected"]["password"], &router["rejected"]["ttl"]), (&1.into(), &0.into()));
    assert_eq!(router["transitions"][0]["cause"], "no advertisement from 192.168.15.100 for 3.61 s");
    let back: Report = serde_json::from_value(json).unwrap();
    assert_eq!(back, report, "the client reads what the daemon writes");
}
