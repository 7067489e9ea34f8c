//! Tests of the rates and the order of rows.

use super::*;

fn names(rows: &[Row]) -> Vec<&str> {
    rows.iter().map(|r| r.name.as_str()).collect()
}

#[test]
fn rates_are_counter_differences() {
    let rows = rows(Some(&cluster(10, 100)), &cluster(14, 108), Sort::Name, false);
    let busy = &rows[2];
    assert_eq!(busy.rates, Rates { connections: 6.0, packets: 4.0, bytes_in: 200.0, bytes_out: 0.0 });
    assert_eq!((busy.weight, busy.active, busy.inactive), (4, 10, 2));
}

#[test]
fn first_sample_uses_kernel_rates() {
    let kernel = Stats {
        connections_per_second: 7,
        packets_in_per_second: 3,
        packets_out_per_second: 4,
        ..traffic(1, 1, 1)
    };
    let now = sample(5, vec![entry(111, kernel, Vec::new())]);
    let expected = Rates { connections: 7.0, packets: 7.0, ..Rates::default() };
    assert_eq!(rows(None, &now, Sort::Name, false)[0].rates, expected);
    // Counters decrease if they were zeroed or the service was re-created.
    let before = sample(4, vec![entry(111, traffic(9, 9, 9), Vec::new())]);
    assert_eq!(rows(Some(&before), &now, Sort::Name, false)[0].rates, expected);
}

#[test]
fn differences_need_multiple_of_update_interval() {
    let held = [100, 500, 1000, 2000, 3000, 4000, 5000, 60_000]
        .into_iter()
        .filter(|ms| can_use_differences(Duration::from_millis(*ms)));
    assert_eq!(held.collect::<Vec<_>>(), [2000, 4000, 60_000]);
}

#[test]
fn sorting_keeps_servers_with_their_service() {
    let (before, now) = (cluster(0, 0), cluster(1, 10));
    let sorted = |sort| rows(Some(&before), &now, sort, false);
    let by_address = sorted(Sort::Name);
    assert_eq!(
        names(&by_address),
        [
            "TCP  192.168.15.111:443",
            "192.168.15.109:443",
            "TCP  192.168.15.112:443",
            "192.168.15.102:443",
            "192.168.15.103:443"
        ]
    );
    let by_active = sorted(Sort::Active);
    assert_eq!(
        names(&by_active),
        [
            "TCP  192.168.15.112:443",
            "192.168.15.103:443",
            "192.168.15.102:443",
            "TCP  192.168.15.111:443",
            "192.168.15.109:443"
        ]
    );
    assert_eq!(names(&sorted(Sort::Bytes))[1], "192.168.15.102:443");
    let services = rows(None, &now, Sort::Connections, true);
    assert!(services.iter().all(|r| !r.server) && services.len() == 2);
}

#[test]
fn interval_has_a_minimum() {
    let parsed = |value: &str| {
        let words = ["ipvsctl", "top", "-i", value].map(std::ffi::OsString::from);
        crate::commands::command().try_get_matches_from(words).map(|_| ()).map_err(|e| e.to_string())
    };
    assert!(parsed("0").unwrap_err().contains("at least 100ms"));
    assert!(parsed("99ms").unwrap_err().contains("at least 100ms"));
    assert_eq!(parsed("100ms"), Ok(()));
}
