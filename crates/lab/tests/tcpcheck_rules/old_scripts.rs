//! Maintenance scripts that were written for ipvsadm on a director without health checks.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;

use lab::{SECONDS, pause, wait};

use crate::site::{FILE, NEVER, Site, WEB, web, weights};
use crate::web_site::{WATCH, WebSite};

/// The original, a link to ipvsctl, and ipvsctl under its own name.
const PROGRAMS: [&str; 3] = ["ipvsadm", "/run/ipvsadm", "ipvsctl"];

fn start(rules: &str, options: &str) -> (Site, lab::Daemon) {
    let site = Site::new(rules);
    site.director.ok(&format!("ln -s {} /run/ipvsadm", lab::bin("ipvsctl").display()));
    let daemon = site.watch(options);
    (site, daemon)
}

/// Gives the first server weight 0, and switches it off for a time.
fn begin_reboot(site: &mut Site, program: &str, seconds: u32) {
    site.director.ok(&format!("{program} -e {WEB} -r 10.0.0.1 -g -w 0"));
    site.fail(1);
    pause(seconds * SECONDS);
}

#[test]
fn rebooted_server_stays_listed_for_its_script() {
    let plain = web(&[(1, 1), (2, 1)]);
    let sticky = plain.replace("-s wrr", "-s wrr -p 600");
    for (rules, options) in [(&plain, ""), (&sticky, ""), (&plain, NEVER), (&sticky, "--reset-after 0")] {
        let (mut site, _daemon) = start(rules, options);
        for (program, seconds) in PROGRAMS.into_iter().flat_map(|program| [(program, 10), (program, 45)]) {
            begin_reboot(&mut site, program, seconds);
            assert_eq!(site.weights(), [(1, 0), (2, 1)], "{program} after {seconds} s");
            site.director.ok(&format!("{program} -e {WEB} -r 10.0.0.1 -g -w 1"));

            // The checks still decide whether it gets clients.
            let without_clients: &[_] = if options.is_empty() { &[(1, 0), (2, 1)] } else { &[(2, 1)] };
            wait(3 * SECONDS, "the failed server's entry", || site.weights() == without_clients);
            site.repair(1);
            site.expect(&[(1, 1), (2, 1)]);
            assert_eq!(&site.saved(), rules, "{program} after {seconds} s");
        }
    }
}

#[test]
fn removed_server_is_listed_again_for_weight_0_unless_that_would_revive_its_connections() {
    for (options, expected) in [("", &[(1, 0), (2, 1)][..]), (NEVER, &[(2, 1)])] {
        let (mut site, daemon) = start(&web(&[(1, 1), (2, 1)]), options);
        site.fail(1);
        wait(60 * SECONDS, "the removal", || site.weights() == [(2, 1)]);

        site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -g -w 0"));
        daemon.wait_for_line("weight 1 to 0", 10 * SECONDS);
        site.expect(expected);

        daemon.kill();
        let _daemon = site.watch(options);
        assert_eq!(site.weights(), expected, "{options}");
        assert!(!site.director.tcpcheck_status().services[0].servers[0].up, "{options}");
    }
}

#[test]
fn weight_0_of_the_original_survives_a_failure_before_the_next_resync() {
    for options in ["", NEVER] {
        let (mut site, daemon) = start(&web(&[(1, 1), (2, 1)]), &format!("{options} --resync 1h"));
        begin_reboot(&mut site, "ipvsadm", 0);
        daemon.wait_for_line("10.0.0.1:80 is down", 10 * SECONDS);

        site.repair(1);
        daemon.wait_for_line("10.0.0.1:80 is up", 10 * SECONDS);

        assert_eq!(site.weights(), [(1, 0), (2, 1)], "{options}");
        let report = site.director.run("lvs-doctor --json").stdout;
        assert!(report.contains("10.0.0.1:80 gets no clients of"), "{report}");
    }
}

#[test]
fn listed_server_still_loses_its_pool_in_time() {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    site.director.write(FILE, &web(&[(1, 1), (2, 0)]));
    let daemon = site.start(&format!("{WATCH} --reset-after 10s"));
    let mut stream = site.client.on_net(|| TcpStream::connect("10.0.0.100:80").expect("a connection"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -g -w 1"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 0"));

    site.fail_page(1);
    daemon.wait_for_line("resetting the connections of 10.0.0.1:80", 30 * SECONDS);
    pause(SECONDS);
    assert_eq!(weights(&site.director), [(1, 0), (2, 1)]);

    stream.set_read_timeout(Some(10 * SECONDS)).expect("a timeout");
    let response = stream.write_all(b"HEAD / HTTP/1.0\r\n\r\n").and_then(|()| stream.read(&mut [0; 64]));
    assert_eq!(response.map_err(|e| e.kind()), Err(ErrorKind::ConnectionReset));
}

#[test]
fn sticky_client_leaves_a_listed_server_without_any_option() {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    site.director.write(FILE, &web(&[(1, 1), (2, 0)]).replace("-s wrr", "-s wrr -p 600"));
    let _daemon = site.start(WATCH);
    drop(site.client.on_net(|| TcpStream::connect("10.0.0.100:80").expect("a connection")));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -g -w 1"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 0"));

    let sysctl = || site.director.read("/proc/sys/net/ipv4/vs/expire_quiescent_template");
    site.fail_page(1);
    wait(30 * SECONDS, "the borrowed sysctl", || sysctl() == "2\n");
    drop(site.client.on_net(|| TcpStream::connect("10.0.0.100:80").expect("a connection")));
    assert!(site.director.ok("ipvsadm -Lnc").contains(" 10.0.0.2:80"));

    site.repair_page(1);
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 1"));
    site.expect(&[(1, 1), (2, 1)]);
    wait(30 * SECONDS, "the restored sysctl", || sysctl() == "0\n");
}

#[test]
fn server_with_a_pool_does_not_stay_listed_if_nothing_resets_connections() {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    site.director.write(FILE, &web(&[(1, 1), (2, 0)]));
    let _daemon = site.start(&format!("{WATCH} {NEVER}"));
    let _stream = site.client.on_net(|| TcpStream::connect("10.0.0.100:80").expect("a connection"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -g -w 1"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 0"));

    site.fail_page(1);
    site.expect(&[(2, 1)]);
}
