//! Tests of the metrics.

use super::*;

#[test]
fn metrics_name_every_state_and_reason() {
    let text = metrics::render(&report(&after_a_takeover()));
    let labels = "instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"";
    for line in [
        format!("vrrpd_state{{{labels},state=\"MASTER\"}} 1\n"),
        format!("vrrpd_state{{{labels},state=\"BACKUP\"}} 0\n"),
        format!("vrrpd_packets_rejected_total{{{labels},reason=\"password\"}} 1\n"),
        format!("vrrpd_became_master_total{{{labels}}} 1\n"),
        format!("vrrpd_peer_last_advertisement_age_seconds{{{labels},peer=\"192.168.15.100\"}} 104\n"),
        "# TYPE vrrpd_priority gauge\n".to_owned(),
        "# TYPE vrrpd_addresses_unset gauge\n".to_owned(),
        format!("vrrpd_addresses_unset{{{labels}}} 0\n"),
    ] {
        assert!(text.contains(&line), "{line}{text}");
    }
    // Each family is announced once, and each sample belongs to the family above it.
    let mut family = "";
    for line in text.lines() {
        match line.strip_prefix("# TYPE ") {
            Some(rest) => family = rest.split(' ').next().unwrap(),
            None if line.starts_with('#') => (),
            None => assert_eq!(line.split(['{', ' ']).next(), Some(family), "{line}"),
        }
    }
}
