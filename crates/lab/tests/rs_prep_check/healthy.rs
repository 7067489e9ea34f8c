//! Correct setups, which must produce no findings.

use lab::fixtures::rs_prep_hosts::{PROBE, Pair, codes, set, wait_for_codes};

#[test]
fn prepared_server_has_no_findings() {
    let pair = Pair::serving("7885");
    let check = pair.server.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (0, set(&[])), "{check}");
    pair.wait_for_probe_codes(&[]);
    let printed = pair.director.ok(PROBE);
    assert!(printed.contains("192.168.15.102:7885: RIP open, VIP open\n"), "{printed}");
}

/// Each director has the VIP on a dummy interface, as with `tcpcheck watch --announce`, and still answers ARP for it.
#[test]
fn active_active_directors_have_no_findings() {
    let pair = Pair::serving("7885");
    pair.director.ok("ip address del 192.168.15.111/32 dev ens192");
    let second = pair.lab.host("d101", &["192.168.15.101/21"]);
    let third = pair.lab.host("d109", &["192.168.15.109/21"]);
    for director in [&pair.director, &second, &third] {
        director.ok("ip link add vip0 up type dummy");
        director.ok("ip address add 192.168.15.111/32 dev vip0");
        director.ok("ipvsctl -A -t 192.168.15.111:7885 -s mh");
    }
    pair.wait_for_probe_codes(&[]);
    let printed = pair.director.ok(PROBE);
    assert!(printed.contains("192.168.15.111 is here, as one of several active-active"), "{printed}");
    // Without an IPVS service the host is not a director, so the other holders are a conflict.
    third.ok("ipvsctl -C");
    wait_for_codes(&third, PROBE, |found| *found == set(&["two-holders"]));
}

/// A real server cannot receive a response to its own probe.
#[test]
fn probe_skips_own_host() {
    let pair = Pair::serving("7885");
    let probe = pair.server.run(&format!("{PROBE} --json"));
    assert_eq!((probe.status, codes(&probe)), (0, set(&[])), "{probe}");
    assert!(probe.stderr.contains("192.168.15.102: skipped, because this host"), "{probe}");
}
