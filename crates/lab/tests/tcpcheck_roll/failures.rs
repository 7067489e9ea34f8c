//! Refusals, failed updates, signals and failovers.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::{Daemon, SECONDS, Signal, wait};

use crate::{expect_exit, expect_sysctls, finish_update, install_update, sysctls};

const ROLL: &str = "tcpcheck roll --wait 5s --settle 1s 10.0.0.1 10.0.0.2 --";
const VIP: &str = "10.0.0.100/32 dev ens192";

/// Returns a director that has the VIP, with its two servers and its daemon.
pub(crate) fn master() -> (Director, [Daemon; 3]) {
    let director = Director::new(&two_servers("persistence_timeout 600"));
    let daemons = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok(&format!("ip address add {VIP}"));
    install_update(&director.host);
    director.expect(&[1, 2]);
    (director, daemons)
}

/// Starts a roll, and waits until it has printed `line`.
#[track_caller]
fn roll_until(director: &Director, line: &str) -> Daemon {
    let roll = director.host.spawn(&format!("{ROLL} /etc/update"));
    roll.wait_for_line(line, 10 * SECONDS);
    roll
}

#[track_caller]
fn assert_refused(director: &Director, line: &str, status: i32, reason: &str) {
    let state = || (director.table(), sysctls(&director.host));
    let (before, output) = (state(), director.host.run(line));
    assert!(
        output.status == status && output.stderr.contains(reason) && output.stdout.is_empty(),
        "{output}"
    );
    assert_eq!(state(), before);
}

#[test]
fn a_refused_roll_changes_nothing() {
    let (director, [_first, second, watch]) = master();
    let (host, roll) = (&director.host, format!("{ROLL} true"));
    host.sh("cd /etc; echo true >plain; echo '#!/missing' >orphan; chmod +x plain orphan");
    for (command, reason) in [
        ("missing", "no such program"),
        ("/etc/passwd", "chmod"),
        ("/etc/plain", "#!"),
        ("/etc/orphan", "/missing"),
    ] {
        assert_refused(&director, &format!("{ROLL} {command}"), 2, reason);
    }
    for command in ["update", "ssh -n host update"] {
        assert_refused(&director, &format!("tcpcheck roll 10.0.0.1 {command}"), 2, "'--' before the command");
    }
    assert_refused(&director, "tcpcheck roll -I{} 10.0.0.1 -- echo", 2, "contains '{}'");
    assert_refused(&director, "tcpcheck roll 10.0.0.1 10.0.0.7 -- true", 1, "no configured virtual server");
    assert_refused(&director, "tcpcheck roll 10.0.0.1 10.0.0.1 -- true", 1, "twice");
    host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.1 -g -w 0");
    assert_refused(&director, &roll, 1, "weight 0");
    host.ok("tcpcheck drain 10.0.0.1:80");
    assert_refused(&director, &roll, 1, "someone else has drained it");
    host.ok("tcpcheck resume 10.0.0.1");
    second.kill();
    director.expect(&[1]);
    assert_refused(&director, "tcpcheck roll 10.0.0.1 -- true", 1, "too few working servers");

    // A backup that is also a real server has the VIP on its loopback interface.
    host.sh(&format!(
        "ip address del {VIP}; ip address add 10.0.0.100/32 dev lo; ip address add 10.0.0.2/32 dev lo"
    ));
    assert_refused(&director, &roll, 1, "does not have its VIP");
    watch.stop(5 * SECONDS);
    let _watch = director.watch("--announce vips");
    assert_refused(&director, &roll, 1, "active-active");
}

#[test]
fn a_server_in_a_roll_keeps_the_vip_served_while_it_passes() {
    let (director, [first, second, watch]) = master();
    let host = &director.host;
    let is_served = || host.sh("cat /run/lvs/served-*").stdout == "10.0.0.100 up\n";
    let _roll = roll_until(&director, "updating 10.0.0.1");
    second.kill();
    watch.wait_for_line("quorum lost", 10 * SECONDS);
    assert!(is_served(), "the other director would give clients to the server that is being updated");
    first.kill();
    wait(10 * SECONDS, "no server is reached", || !is_served());
    let _first = director.serve(1001);
    wait(10 * SECONDS, "the server is reached again", is_served);
    host.ok("tcpcheck drain 10.0.0.1");
    wait(10 * SECONDS, "an ordinary drain does not count", || !is_served());
    finish_update(host, 1);
}

#[test]
fn a_placeholder_takes_the_server_instead_of_a_last_argument() {
    let (director, _daemons) = master();
    let output =
        director.host.ok("tcpcheck roll --settle 0 -I{} 10.0.0.1 10.0.0.2:80 -- echo root@{} {},{} end");
    for line in
        ["\nroot@10.0.0.1 10.0.0.1,10.0.0.1 end\n", "\nroot@10.0.0.2:80 10.0.0.2:80,10.0.0.2:80 end\n"]
    {
        assert!(output.contains(line), "{output}");
    }
}

#[test]
fn a_firewall_mark_needs_no_vip() {
    let director = Director::new(&two_servers("").replace("10.0.0.100 80", "fwmark 7"));
    let _daemons = [director.serve(1001), director.serve(1002), director.watch("")];
    let output = director.host.run(&format!("{ROLL} echo $HOME;"));
    assert!(output.status == 0 && output.stdout.contains("\n$HOME; 10.0.0.2\n"), "{output}");
    assert_eq!(output.stderr.matches("only a TCP check").count(), 1, "{output}");
}

#[test]
fn a_failed_roll_is_repeated_from_the_failed_server_even_after_a_restart() {
    let (director, [_first, second, watch]) = master();
    let (host, roll) = (&director.host, roll_until(&director, "updating 10.0.0.1"));
    assert_refused(&director, &format!("{ROLL} true"), 1, "another roll is running");
    finish_update(host, 0);
    roll.wait_for_line("updating 10.0.0.2", 10 * SECONDS);
    finish_update(host, 3);
    expect_exit(&roll, 1, &["status 3", "remaining: 10.0.0.2", "other director: tcpcheck drain 10.0.0.2"]);

    watch.kill();
    let _watch = director.watch("--drain-file /run/none");
    host.ok("tcpcheck reload");
    let roll = roll_until(&director, "[1/2] 10.0.0.2: running");
    second.kill();
    finish_update(host, 0);
    expect_exit(&roll, 1, &["connection refused", "remaining: 10.0.0.2 10.0.0.1", "stays drained"]);
    expect_sysctls(host, "0\n0\n");
    // With weight 0, persistent clients would return to the failed server.
    director.expect(&[1]);

    let _second = director.serve(1002);
    assert!(host.ok(&format!("{ROLL} true")).contains("tcpcheck resume 10.0.0.2"));
    director.expect(&[1, 2]);
}

#[test]
fn a_killed_roll_leaves_only_the_admins_sysctl_and_can_be_repeated() {
    let (director, _daemons) = master();
    director.host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=1");
    let roll = roll_until(&director, "updating");
    assert_eq!(sysctls(&director.host), "1\n2\n");

    roll.kill();
    expect_sysctls(&director.host, "1\n0\n");

    director.host.ok(&format!("{ROLL} true"));
    director.expect(&[1, 2]);
    expect_sysctls(&director.host, "1\n0\n");
}

#[test]
fn a_roll_stops_after_a_failover_and_keeps_a_drain_by_someone_else() {
    let (director, _daemons) = master();
    let (host, roll) = (&director.host, roll_until(&director, "updating 10.0.0.1"));
    host.ok(&format!("ip address del {VIP}"));
    finish_update(host, 0);
    expect_exit(
        &roll,
        1,
        &["the VIP moved", "10.0.0.2: this host does not have its VIP", "remaining: 10.0.0.2"],
    );
    director.expect(&[1, 2]);

    host.ok(&format!("ip address add {VIP}"));
    let roll = roll_until(&director, "updating 10.0.0.1");
    host.ok("tcpcheck drain 10.0.0.1:80");
    finish_update(host, 0);
    expect_exit(&roll, 1, &["someone else has drained it"]);
    assert!(director.table().contains("10.0.0.1:80 -g -w 0"));
}

#[test]
fn nohup_covers_the_command_and_sigterm_ends_it() {
    let (director, _daemons) = master();
    director.host.script("/etc/hangup", "kill -HUP $PPID $$");
    director.host.ok(&format!("nohup {ROLL} /etc/hangup"));
    let roll = roll_until(&director, "updating");
    roll.signal(Signal::SIGTERM);
    expect_exit(&roll, 1, &["the command was ended by SIGTERM", "stays drained"]);
}
