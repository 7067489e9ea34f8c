//! Tests of `--slow-start`.

use super::*;
use crate::monitor::server::slow_start::share_of;

#[test]
fn slow_start_ramps_weight() {
    let text = pair("").replace("weight 1", "weight 100");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&text, &Table::default(), options);
    assert_eq!(b.servers(80), "1=100 2=100", "slow start does not apply at startup");
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 2=100");
    let mut weights = Vec::new();
    while let Some(when) = b.monitor.deadline() {
        b.monitor.advance_slow_starts(when);
        b.flush();
        weights.push(b.servers(80).split([' ', '=']).nth(1).unwrap().parse::<u32>().unwrap());
        if weights.len() == 20 {
            b.reload(&text);
            assert!(b.servers(80).starts_with("1=5"), "a reload does not end the ramp: {}", b.servers(80));
        }
    }
    assert!(weights.is_sorted());
    assert_eq!((weights.len(), weights.last()), (40, Some(&100)));
}

#[test]
fn slow_start_share_round_trips() {
    for (found, full) in [(1, 3), (2, 3), (10, 100), (99, 100), (333, 1000)] {
        let share = u32::from(share_of(found, full).unwrap());
        assert_eq!(full * share / 1000, found);
    }
    assert_eq!([share_of(0, 5), share_of(5, 5), share_of(6, 5), share_of(1, 0)], [None; 4]);
}

#[test]
fn a_restart_does_not_end_a_slow_start() {
    let text = pair("").replace("weight 1", "weight 100");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&text, &Table::default(), options.clone());
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    b.monitor.advance_slow_starts(b.now + Duration::from_secs(3));
    b.flush();
    assert_eq!(b.servers(80), "1=30 2=100");
    let mut b = Fixture::start(&text, b.table(), options);
    assert_eq!(b.servers(80), "1=30 2=100", "a restart moves no traffic");
    b.monitor.advance_slow_starts(b.now + Duration::from_secs(5));
    b.flush();
    assert_eq!(b.servers(80), "1=80 2=100");
    b.monitor.advance_slow_starts(b.now + Duration::from_secs(7));
    b.flush();
    assert_eq!((b.servers(80).as_str(), b.monitor.deadline()), ("1=100 2=100", None));
    b.fail_server("10.0.0.1");
    assert_eq!(b.servers(80), "2=100");
}

#[test]
fn slow_start_continues_when_group_is_split() {
    let one = [server("10.0.0.1 80", "").replace("weight 1", "weight 100")];
    let vips = ["10.0.0.100 80", "10.0.0.100 81"];
    let group = format!("virtual_server_group G {{ \n {} \n }}\n", vips.join("\n"));
    // With DR, the real server's port would be replaced by that of its service.
    let file = |vip: &str| service(vip, "", &one).replace("lb_kind DR", "lb_kind NAT");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&(group + &file("group G")), &Table::default(), options);
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    b.monitor.advance_slow_starts(b.now + Duration::from_secs(3));
    b.flush();
    b.reload(&vips.map(file).concat());
    for (seconds, weight) in [(5, "1=50"), (10, "1=100")] {
        b.monitor.advance_slow_starts(b.now + Duration::from_secs(seconds));
        b.flush();
        assert_eq!([80, 81].map(|port| b.servers(port)), [weight; 2]);
    }
}
