//! The other commands, while `--reset-after` or a roll manages the sysctls that move clients.

use std::net::TcpStream;

use lab::{Daemon, Host, SECONDS, pause, wait};

use crate::site::{Options, ROUND_ROBIN, Site};
use crate::{expect_exit, finish_update, sysctls};

const STICKY: Options = ("-s rr -p 3600", "-g");
const ROLL: &str = "tcpcheck roll --grace 1s --settle 0 10.0.0.1 -- /etc/update";

fn restart_with_reset_after(site: &Site) -> Daemon {
    site.daemons[0].stop(5 * SECONDS);
    let options = "--rules /etc/rules --check http://10.0.1.100/ --interval 1 --retries 1 --reset-after 5m";
    let daemon = site.director.spawn(&format!("tcpcheck watch {options}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    daemon
}

/// Fails the first server's health page, and waits until the daemon has turned both sysctls on.
fn fail_server_with_clients(site: &Site) -> [TcpStream; 2] {
    site.director.ok("tcpcheck drain 10.0.0.2");
    let open = site.idle_connections();
    site.director.ok("tcpcheck resume 10.0.0.2");

    site.servers[0].0.write("/run/broken", "");
    wait(20 * SECONDS, "both sysctls", || sysctls(&site.director) == "2\n2\n");
    open
}

#[track_caller]
fn assert_persisted_as_off(host: &Host) {
    host.ok("ipvsctl settings --persist");
    let saved = host.read("/etc/sysctl.d/90-lvs-director.conf");
    assert!(
        saved.contains("expire_nodest_conn = 0") && saved.contains("expire_quiescent_template = 0"),
        "{saved}"
    );
}

#[track_caller]
fn assert_no_advice(host: &Host) {
    for command in ["lvs-doctor", "tcpcheck check -f /etc/rules", "ipvsctl check /etc/rules"] {
        let output = host.run(command);
        assert!(output.stderr.is_empty() && !output.stdout.contains("expire_"), "{output}");
    }

    let settings: Vec<serde_json::Value> =
        serde_json::from_str(&host.ok("ipvsctl settings --json")).expect("JSON");
    assert!(settings.iter().all(|setting| setting["advised"].is_null()), "{settings:?}");
    assert_persisted_as_off(host);
}

#[test]
fn no_command_advises_or_saves_what_reset_after_sets() {
    let site = Site::new(STICKY);
    let (host, _daemon) = (&site.director, restart_with_reset_after(&site));
    assert_eq!(sysctls(host), "0\n0\n");
    assert_no_advice(host);

    let _open = fail_server_with_clients(&site);
    assert_no_advice(host);
}

#[test]
fn values_of_a_roll_are_not_saved() {
    let site = Site::new(STICKY);
    let roll = site.director.spawn(ROLL);
    roll.wait_for_line("updating", 20 * SECONDS);

    assert_eq!(sysctls(&site.director), "2\n2\n");
    assert_persisted_as_off(&site.director);

    finish_update(&site.director, 0);
    expect_exit(&roll, 0, &[]);
}

#[test]
fn value_that_the_admin_sets_during_a_fault_or_a_roll_stays() {
    for is_roll in [false, true] {
        let site = Site::new(STICKY);
        let (host, _daemon) = (&site.director, restart_with_reset_after(&site));
        let _open = (!is_roll).then(|| fail_server_with_clients(&site));
        let roll = is_roll.then(|| host.spawn(ROLL));
        wait(20 * SECONDS, "both sysctls", || sysctls(host) == "2\n2\n");

        host.ok("sysctl -w net.ipv4.vs.expire_quiescent_template=1");
        host.ok("ipvsctl settings --persist");
        let saved = host.read("/etc/sysctl.d/90-lvs-director.conf");
        assert!(saved.contains("nodest_conn = 0") && saved.contains("quiescent_template = 1"), "{saved}");

        if let Some(roll) = roll {
            roll.wait_for_line("updating", 20 * SECONDS);
            finish_update(host, 0);
            expect_exit(&roll, 0, &[]);
        } else {
            site.servers[0].0.ok("rm /run/broken");
        }
        wait(30 * SECONDS, "the end of both loans", || !host.ok("ls /run/lvs").contains(".unbind\n"));
        wait(30 * SECONDS, "the admin's values", || sysctls(host) == "0\n1\n");
    }
}

#[test]
fn killed_roll_does_not_keep_the_sysctls_of_a_later_fault() {
    let site = Site::new(STICKY);
    let (host, _daemon) = (&site.director, restart_with_reset_after(&site));
    let roll = host.spawn(ROLL);
    roll.wait_for_line("updating", 20 * SECONDS);
    roll.kill();
    finish_update(host, 0);
    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=0 net.ipv4.vs.expire_quiescent_template=0");
    host.ok("tcpcheck drain 10.0.0.1");
    host.ok("tcpcheck resume 10.0.0.1");

    let _open = fail_server_with_clients(&site);
    site.servers[0].0.ok("rm /run/broken");

    wait(30 * SECONDS, "the admin's values", || sysctls(host) == "0\n0\n");
}

#[test]
fn resume_ends_the_sysctls_of_a_killed_roll() {
    let site = Site::new(STICKY);
    let roll = site.director.spawn(ROLL);
    roll.wait_for_line("updating", 20 * SECONDS);
    roll.kill();
    finish_update(&site.director, 0);
    assert_eq!(sysctls(&site.director), "2\n2\n");

    site.director.ok("tcpcheck resume 10.0.0.1");

    wait(SECONDS, "the previous values", || sysctls(&site.director) == "0\n0\n");
}

#[test]
fn roll_that_is_killed_after_its_resume_leaves_no_sysctl() {
    let site = Site::new(STICKY);
    let roll = site.director.spawn("tcpcheck roll --grace 1s --settle 1m 10.0.0.1 -- true");
    roll.wait_for_line("watching", 20 * SECONDS);
    pause(3 * SECONDS);
    assert_eq!(sysctls(&site.director), "2\n2\n");

    roll.kill();

    wait(5 * SECONDS, "the previous values", || sysctls(&site.director) == "0\n0\n");
}

#[test]
fn roll_keeps_the_values_that_it_has_found() {
    let site = Site::new(STICKY);
    let (host, _daemon) = (&site.director, restart_with_reset_after(&site));
    let _open = fail_server_with_clients(&site);
    let roll = host.spawn(ROLL);
    roll.wait_for_line("updating", 20 * SECONDS);

    site.servers[0].0.ok("rm /run/broken");
    wait(20 * SECONDS, "the recovery", || host.tcpcheck_status().services[0].servers[0].up);
    // The daemon reconsiders the sysctls every 5 s.
    pause(10 * SECONDS);
    assert_eq!(sysctls(host), "2\n2\n");

    finish_update(host, 0);
    expect_exit(&roll, 0, &[]);
    wait(30 * SECONDS, "the previous values", || sysctls(host) == "0\n0\n");
}

#[test]
fn drain_warns_only_of_the_clients_that_reset_after_leaves() {
    for (options, warns) in [(ROUND_ROBIN, false), (STICKY, true)] {
        let site = Site::new(options);
        let _daemon = restart_with_reset_after(&site);
        drop(site.idle_connections());

        let output = site.director.run("tcpcheck drain 10.0.0.1 10.0.0.2");

        assert_eq!(output.stderr.contains("can still reach a drained server"), warns, "{output}");
    }
}
