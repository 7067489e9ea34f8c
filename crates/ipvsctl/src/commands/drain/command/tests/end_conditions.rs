//! Tests of when a drain ends.

use super::*;

fn status_at(start_drain: &Drain, weight: u32, counts: [u32; 3], seconds: u32) -> Status {
    let servers = [(key(7885), state("192.168.15.102:7885", weight, counts))];
    start_drain.status(&servers, Time::ZERO + SECOND * seconds)
}

#[test]
fn drain_completes_without_connections() {
    let w = start_drain(one(), None);
    let left = |active, inactive, persistent| RemainingConnections { active, inactive, persistent };
    assert_eq!(status_at(&w, 0, [3, 0, 0], 1), Status::Waiting(left(3, 0, 0)));
    // A persistent client would return to this server.
    assert_eq!(status_at(&w, 0, [0, 0, 1], 2), Status::Waiting(left(0, 0, 1)));
    // Removing the server would drop the last packets of a closing connection.
    assert_eq!(status_at(&w, 0, [0, 4, 0], 3), Status::Waiting(left(0, 4, 0)));
    assert_eq!(status_at(&w, 0, [0, 0, 0], 4), Status::Drained(left(0, 0, 0)));
    let skipping =
        Drain::new(one(), Limits { timeout: None, skip_inactive: true, skip_persistent: false }, Time::ZERO);
    assert_eq!(status_at(&skipping, 0, [0, 4, 0], 3), Status::Drained(left(0, 4, 0)));
    assert!(matches!(status_at(&skipping, 0, [0, 0, 1], 3), Status::Waiting(_)));
}

#[test]
fn drain_times_out_at_deadline() {
    let w = start_drain(one(), Some(SECOND * 10));
    assert!(matches!(status_at(&w, 0, [1, 0, 0], 9), Status::Waiting(_)));
    assert!(matches!(status_at(&w, 0, [1, 0, 0], 10), Status::TimedOut(_)));
    // Completion takes precedence over the timeout.
    assert!(matches!(status_at(&w, 0, [0, 0, 0], 10), Status::Drained(_)));
}

#[test]
fn outside_change_ends_drain() {
    let w = start_drain(one(), None);
    let Status::Interfered(changed, _) = status_at(&w, 5, [0, 0, 0], 1) else { panic!("not noticed") };
    assert_eq!(changed[0].1, Interference::Weight(5));
    let Status::Interfered(changed, left) = w.status(&[], Time::ZERO) else { panic!("not noticed") };
    assert_eq!(changed[0].1, Interference::Removed);
    let text = messages::interfered(&w, &changed, left, |_| Some(5));
    assert!(text.ends_with("another process removed it before it was drained; its connections are cut off"));
}

/// The other servers stay at weight 0, so the message must list them.
#[test]
fn outside_change_reports_remaining_servers() {
    let both = ["192.168.15.102", "192.168.15.103"].map(real);
    let w = start_drain(targets::select(&cluster(), None, both).unwrap(), None);
    let at = |port, n, weight| (key(port), state(&format!("192.168.15.{n}:{port}"), weight, [3, 0, 0]));
    let now = [at(443, 102, 0), at(443, 103, 7), at(7885, 103, 0)];
    let Status::Interfered(changed, left) = w.status(&now, Time::ZERO) else { panic!("not noticed") };
    let text = messages::interfered(&w, &changed, left, |_| Some(5));
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines.len(), 5, "{text}");
    assert!(lines[0].starts_with("192.168.15.103:443 of") && lines[0].contains("gave it weight 7"), "{text}");
    assert!(lines[1].contains("192.168.15.102:7885 of") && lines[1].contains("removed it"), "{text}");
    assert!(lines[2].ends_with("left: 6 active, 0 inactive, 0 persistent"), "{text}");
    assert!(lines[3].contains("ipvsctl resume -t 192.168.15.111:443 192.168.15.102:443;"), "{text}");
    assert!(lines[4].contains("ipvsctl resume -t 192.168.15.111:7885 192.168.15.103:7885;"), "{text}");
}
