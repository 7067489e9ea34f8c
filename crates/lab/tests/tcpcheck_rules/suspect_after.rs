//! `--suspect-after`: new clients avoid an application that hangs, long before its checks time out.

use std::net::TcpStream;

use lab::fixtures::units::write_options;
use lab::{Daemon, SECONDS, Signal, pause, wait};

use crate::options_file::{ROUTER, expect, start};
use crate::reset_after::{TEMPLATE_SYSCTL, connect_to_both, errors, site_with_vip};
use crate::site::{FILE, weights};
use crate::web_site::WebSite;

/// No attempt times out during a test, so only the option can change a weight.
const CHECKS: &str = "--rules /run/rules --check http://10.0.0.100/healthz --timeout 300";
const OPTION: &str = "--suspect-after 500ms";
const KEEPALIVED_CONF: &str = "
virtual_server 10.0.0.100 80 {
    lb_algo rr
    lb_kind DR
    protocol TCP
    delay_loop 1
    connect_timeout 300
    real_server 10.0.0.1 80 {
        HTTP_GET {
            url {
                path /healthz
            }
        }
    }
    real_server 10.0.0.2 80 {
    }
}
";

const BOTH: &[(u8, u32)] = &[(1, 1), (2, 1)];
const DIVERTED: &[(u8, u32)] = &[(1, 0), (2, 1)];

fn watch(site: &WebSite, options: &str) -> Daemon {
    site.start(&format!("tcpcheck watch {options} {OPTION}"))
}

/// Stops the first application, and waits for at most the interval, the option's time and a margin.
#[track_caller]
fn hang(site: &WebSite) {
    site.application(1).signal(Signal::SIGSTOP);
    wait(2 * SECONDS, "the diversion", || weights(&site.director) == DIVERTED);
}

#[track_caller]
fn recover(site: &WebSite) {
    site.application(1).signal(Signal::SIGCONT);
    site.expect(BOTH);
}

#[test]
fn hung_server_keeps_its_connections_and_sticky_clients() {
    let site = site_with_vip(true);
    let daemon = watch(&site, &format!("{CHECKS} --reset-after 2s"));
    let (other, pool) = connect_to_both(&site);
    let templates = || {
        let entries = site.director.ok("ipvsadm -Lnc");
        let templates = entries.lines().filter(|line| line.contains(":0 "));
        let mut bindings =
            Vec::from_iter(templates.map(|line| line.split_whitespace().skip(3).collect::<String>()));
        bindings.sort();
        bindings
    };
    let before = templates();
    assert_eq!(before.len(), 2, "{before:?}");

    hang(&site);
    daemon.wait_for_line("10.0.0.1:80 is suspected: a check has waited for 0.", SECONDS);
    // This outlasts the time of --reset-after.
    pause(4 * SECONDS);
    expect(&site.director, "tcpcheck status", 0, "suspected: a check has waited for 4.");
    for client in [&site.client, &other] {
        client.on_net(|| TcpStream::connect("10.0.0.100:80")).expect("a connection");
    }
    assert_eq!(templates(), before);
    assert_eq!(site.director.read(TEMPLATE_SYSCTL).trim(), "0");

    // With this sysctl, weight 0 would move the sticky clients.
    for (value, expected) in [(1, BOTH), (0, DIVERTED)] {
        site.director.ok(&format!("sysctl -w net.ipv4.vs.expire_quiescent_template={value}"));
        site.expect(expected);
    }

    recover(&site);
    assert_eq!(errors(&pool), []);
    assert!(!daemon.log().contains("is down"), "{}", daemon.log());
}

#[test]
fn hung_server_gets_its_clients_back_if_the_other_hangs_too() {
    let site = WebSite::new();
    let _daemon = watch(&site, CHECKS);
    hang(&site);

    for (signal, expected) in [(Signal::SIGSTOP, BOTH), (Signal::SIGCONT, DIVERTED)] {
        site.application(2).signal(signal);
        site.expect(expected);
    }
}

#[test]
fn overdue_server_has_not_failed_for_scripts_drains_and_the_doctor() {
    let site = WebSite::new();
    let host = &site.director;
    let _daemon = watch(&site, CHECKS);
    hang(&site);

    let doctor = host.run("lvs-doctor --json").stdout;
    let report: serde_json::Value = serde_json::from_str(&doctor).expect(&doctor);
    assert!(doctor.contains("server-suspected"), "{doctor}");
    assert!(!report["problems"].to_string().contains("server-suspected"), "{doctor}");

    expect(host, "tcpcheck drain 10.0.0.2 --require-quorum", 0, "");
    site.expect(&[(1, 1), (2, 0)]);
    host.ok("tcpcheck resume 10.0.0.2");
    site.expect(DIVERTED);

    let rebuilt = host.sh("ipvsctl -Sn >/run/saved && ipvsctl -C && ipvsctl -R </run/saved");
    assert_eq!(rebuilt.status, 0, "{rebuilt}");
    assert_eq!(weights(host).len(), 2);
    site.expect(DIVERTED);
}

#[test]
fn overdue_server_with_sticky_clients_prevents_no_evacuation() {
    let site = site_with_vip(true);
    let _daemon = watch(&site, CHECKS);
    drop(connect_to_both(&site));
    hang(&site);

    expect(&site.director, "tcpcheck drain 10.0.0.2 --evacuate --wait 5m", 0, "is evacuated");
    site.expect(&[(1, 1)]);
}

#[test]
fn overdue_server_of_a_sticky_service_has_its_weight_while_a_roll_moves_sticky_clients() {
    for (persistence, expected, sysctl) in [("", DIVERTED, "0"), ("-p 600", BOTH, "2")] {
        let site = site_with_vip(true);
        let _name_servers = site.lab.host("dns", &["10.0.0.3/24", "10.0.0.4/24"]);
        let dns = "-u 10.0.0.100:53";
        let other = format!("-A {dns} {persistence}\n-a {dns} -r 10.0.0.3\n-a {dns} -r 10.0.0.4\n");
        site.director.write(FILE, &(site.director.read(FILE) + &other));
        let _daemon = watch(&site, CHECKS);
        hang(&site);

        let roll = site
            .director
            .spawn(&["tcpcheck", "roll", "10.0.0.3", "--grace", "0", "--", "sh", "-c", "sleep 5"]);
        roll.wait_for_line("running sh", 10 * SECONDS);
        assert_eq!(weights(&site.director), expected);
        assert_eq!(site.director.read(TEMPLATE_SYSCTL).trim(), sysctl);
        site.expect(DIVERTED);
    }
}

#[test]
fn pause_of_the_daemon_makes_no_server_overdue() {
    let site = WebSite::new();
    let daemon = site.start(&format!("tcpcheck watch {CHECKS} --suspect-after 4s"));

    // The attempt is still open after the pause, as it is if the daemon had not yet sent its request.
    site.application(1).signal(Signal::SIGSTOP);
    let is_connected = || !site.director.ok("ss -Htn state established dst 10.0.0.1").is_empty();
    wait(2 * SECONDS, "an open attempt", is_connected);
    daemon.signal(Signal::SIGSTOP);
    pause(20 * SECONDS);
    daemon.signal(Signal::SIGCONT);
    pause(SECONDS / 2);
    site.application(1).signal(Signal::SIGCONT);

    pause(2 * SECONDS);
    assert!(!daemon.log().contains("suspected"), "{}", daemon.log());
}

#[test]
fn stop_or_crash_of_the_daemon_leaves_no_weight_of_0_behind() {
    for options in [CHECKS, "--ipvs --config /run/conf"] {
        let site = WebSite::new();
        site.director.write("/run/conf", KEEPALIVED_CONF);
        let daemon = watch(&site, options);
        hang(&site);
        daemon.stop(10 * SECONDS);
        assert_eq!(weights(&site.director), BOTH, "{options}");

        recover(&site);
        let daemon = watch(&site, options);
        hang(&site);
        daemon.kill();
        let _successor = site.director.spawn(&format!("tcpcheck watch {options}"));
        recover(&site);
    }
}

#[test]
fn lvs_apply_adds_and_removes_the_option_without_a_restart() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    let compared = || host.tcpcheck_status().compared.expect("the checksums").checksums;
    let before = compared();

    write_options(host, &format!("{CHECKS} --suspect-after 10.0.0.100:80=500ms"), ROUTER);
    expect(host, "lvs-apply", 0, "--suspect-after");
    assert_ne!(compared(), before);
    // The other server must first pass with the option.
    pause(SECONDS);
    hang(&site);

    write_options(host, CHECKS, ROUTER);
    expect(host, "lvs-apply", 0, "--suspect-after");
    assert_eq!(weights(host), BOTH);
    assert_eq!(compared(), before);
}
