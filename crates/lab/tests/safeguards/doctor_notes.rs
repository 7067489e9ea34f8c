//! lvs-doctor says what each safeguard that is turned off costs.

use lab::fixtures::doctor_cluster::{assert_healthy, wait_for_report};
use lab::fixtures::units;
use serde_json::Value;

use crate::site::{Director, Site, TCPCHECK_OPTIONS, VRRPD_OPTIONS};

/// Returns the causes of the notes about safeguards.
fn causes(report: &Value) -> Vec<&str> {
    let notes = report["notes"].as_array().into_iter().flatten();
    notes.filter(|note| note["code"] == "safeguard-off").filter_map(|note| note["cause"].as_str()).collect()
}

#[test]
fn all_safeguards_are_active_by_default() {
    let site = Site::new();
    let _directors = site.start();
    // The backup confirms that it can take over only once there are connections.
    let _connections = site.open_connections();

    for host in &site.hosts {
        wait_for_report(host, "the sync", |report| report["crash"]["connections_survive"] == true);
        assert_healthy(host, &[]);
        for (command, line) in [
            ("vrrpd status", "safeguards: sync-connections, follow-checks\n"),
            ("tcpcheck status", "safeguards: reset-after, via-vip, share-drains, store-drains\n"),
        ] {
            let status = host.run(command);
            assert!(status.stdout.contains(line), "{status}");
        }
    }
}

#[test]
fn each_safeguard_that_is_off_is_a_note() {
    for (of_tcpcheck, of_vrrpd, cost) in [
        ("", "--no-sync-connections", "breaks every connection"),
        ("", "--no-follow-checks", "keeps the VIP"),
        ("--reset-after never", "", "hang on a dead real server"),
        ("--via rip", "", "has lost the VIP"),
        ("--no-share-drains", "", "drained only here"),
    ] {
        let site = Site::new();
        let host = &site.hosts[0];
        let tcpcheck = format!("{TCPCHECK_OPTIONS} {of_tcpcheck}");
        units::write_options(host, &tcpcheck, &format!("{VRRPD_OPTIONS} {of_vrrpd}"));
        let _director = Director::start(host);

        let report = wait_for_report(host, "health", |report| report["status"] == "healthy");

        let option = format!("with {of_tcpcheck}{of_vrrpd},");
        let is_expected = |cause: &str| cause.starts_with(&option) && cause.contains(cost);
        assert!(matches!(causes(&report)[..], [cause] if is_expected(cause)), "{report}");
        let text = host.ok("lvs-doctor");
        let answer = if of_vrrpd == "--no-sync-connections" { "no" } else { "unconfirmed" };
        assert!(text.contains(&format!("Open connections survive a crash: {answer},")), "{text}");
    }
}
