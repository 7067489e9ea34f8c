//! Releases that pass their first check and fail later.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::{SECONDS, pause, wait};

use crate::failures::master;
use crate::{expect_exit, finish_update, install_update};

const ROLL: &str = "tcpcheck roll 10.0.0.1 10.0.0.2 -- true";

#[test]
fn a_release_that_crashes_after_eight_seconds_reaches_one_server() {
    let (director, [first, _second, _watch]) = master();
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 10 * SECONDS);
    pause(8 * SECONDS);
    first.kill();
    expect_exit(&roll, 1, &["connection refused", "remaining: 10.0.0.1 10.0.0.2", "10.0.0.1 stays drained"]);
    assert!(!roll.log().contains("[2/2]"), "{}", roll.log());

    let _first = director.serve(1001);
    let repeated = director.host.ok("tcpcheck roll --settle 0 10.0.0.2 10.0.0.1 -- true");
    assert!(repeated.starts_with("[1/2] 10.0.0.1: still drained"), "{repeated}");
    director.expect(&[1, 2]);
}

#[test]
fn settling_lasts_until_a_check_that_is_rarer_than_it() {
    let director = Director::new(&two_servers("").replace("delay_loop 0.5", "delay_loop 30"));
    let [first, _second, _watch] = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 60 * SECONDS);
    first.kill();
    expect_exit(&roll, 1, &["10.0.0.1: drained again"]);
}

#[test]
fn a_settling_server_is_not_drained_if_it_is_the_last_one() {
    let director = Director::new(&two_servers("").replacen("retry 1", "retry 100", 1));
    let [first, second, _watch] = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 10 * SECONDS);
    second.kill();
    director.expect(&[1]);
    first.kill();
    expect_exit(&roll, 1, &["it stays in service"]);
    let _first = director.serve(1001);
    director.expect(&[1]);
}

#[test]
fn every_updated_server_is_verified_before_an_update_and_at_the_end() {
    let third = "real_server 10.0.0.9 80 {\nTCP_CHECK {\nconnect_port 1009\n}\n}";
    let director = Director::new(&two_servers(third));
    let _daemons = [director.serve(1002), director.serve(1009), director.watch("")];
    let host = &director.host;
    host.ok("ip address add 10.0.0.100/32 dev ens192");
    install_update(host);
    for servers in ["10.0.0.1 10.0.0.2 10.0.0.9", "10.0.0.1 10.0.0.2"] {
        let first = director.serve(1001);
        let roll = host.spawn(&format!("tcpcheck roll --settle 0 {servers} -- /etc/update"));
        roll.wait_for_line("updating 10.0.0.1", 10 * SECONDS);
        finish_update(host, 0);
        roll.wait_for_line("updating 10.0.0.2", 10 * SECONDS);
        first.kill();
        wait(10 * SECONDS, "the first server is down", || !director.table().contains("-r 10.0.0.1:"));
        finish_update(host, 0);
        expect_exit(&roll, 1, &["10.0.0.1 has failed a check after its update"]);
        assert!(!roll.log().contains("updating 10.0.0.9"), "{}", roll.log());
        director.expect(&[2, 9]);
    }
}
