//! The other commands, while `--reset-after` or a roll manages the sysctls that move clients.

use std::net::TcpStream;

use lab::{Daemon, Host, SECONDS, pause, wait};

use crate::site::{ROUND_ROBIN, STICKY, Site};
use crate::{expect_exit, expect_sysctls, finish_update, sysctls};

const ROLL: &str = "tcpcheck roll --grace 1s --settle 0 10.0.0.1 -- /etc/update";

/// Restarts tcpcheck with a time that no test reaches.
fn restart_with_reset_after(site: &Site) -> Daemon {
    site.restart_daemon("--reset-after 5m")
}

/// Fails the first server's health page, and waits until the daemon has turned both sysctls on.
fn fail_server_with_clients(site: &Site) -> [TcpStream; 2] {
    let open = site.on_first_server(|| site.idle_connections());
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
    host.ok("tcpcheck drain 10.0.0.1");
    host.ok("tcpcheck resume 10.0.0.1");

    let _open = fail_server_with_clients(&site);
    site.servers[0].0.ok("rm /run/broken");

    wait(30 * SECONDS, "the admin's values", || sysctls(host) == "0\n0\n");
}

#[test]
fn sysctls_of_a_killed_roll_outlast_refused_commands_and_end_with_its_resume() {
    let site = Site::new(STICKY);
    // An open connection keeps the server in the table, however long this test takes.
    let (host, _open) = (&site.director, site.on_first_server(|| site.idle_connections()));
    let roll = host.spawn(ROLL);
    roll.wait_for_line("updating", 20 * SECONDS);
    roll.kill();
    finish_update(host, 0);

    expect_exit(&host.spawn("tcpcheck drain 10.0.0.2 --evacuate --wait 1m"), 1, &["nothing is"]);
    expect_exit(&host.spawn("tcpcheck roll 10.0.0.2 -- true"), 1, &["nothing is updated"]);
    host.ok("tcpcheck resume 10.0.0.2");
    pause(40 * SECONDS);
    assert_eq!(sysctls(host), "2\n2\n");

    host.ok("tcpcheck resume 10.0.0.1");
    expect_sysctls(host, "0\n0\n");
}

#[test]
fn sysctls_are_off_while_a_roll_watches_its_resumed_server() {
    let site = Site::new(STICKY);
    let roll = site.director.spawn("tcpcheck roll --grace 1s --settle 10m 10.0.0.1 -- true");
    roll.wait_for_line("watching", 20 * SECONDS);

    expect_sysctls(&site.director, "0\n0\n");
    assert!(roll.running(), "{}", roll.log());
}

#[test]
fn full_or_read_only_run_leaves_no_sysctl_on() {
    for damage in ["mount -o remount,size=1m /run; cat /dev/zero >/run/full", "mount -o bind,ro /run /run"] {
        let site = Site::new(STICKY);
        let (host, _open) = (&site.director, site.on_first_server(|| site.idle_connections()));
        host.sh(damage);
        assert_ne!(host.sh("echo text >/run/lvs/new").status, 0, "{damage}");

        // The fault outlasts the default time, which ends with the server's removal.
        site.servers[0].0.write("/run/broken", "");
        expect_sysctls(host, "2\n2\n");
        wait(60 * SECONDS, "the removal", || !site.has_first_server());
        expect_sysctls(host, "0\n0\n");

        site.servers[0].0.ok("rm /run/broken");
        wait(20 * SECONDS, "the recovery", || site.has_first_server());
        for command in ["tcpcheck roll 10.0.0.2 -- true", "tcpcheck drain 10.0.0.2 --evacuate --wait 1m"] {
            expect_exit(&host.spawn(command), 1, &["is not done"]);
            expect_sysctls(host, "0\n0\n");
        }
    }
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

        let output = site.director.run("tcpcheck drain --force 10.0.0.1 10.0.0.2");

        assert_eq!(output.stderr.contains("can still reach a drained server"), warns, "{output}");
    }
}
