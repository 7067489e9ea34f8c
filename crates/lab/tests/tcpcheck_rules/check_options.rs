//! `--check SERVICE=TARGET`, and what the daemon and `explain` say about checks that cannot work.

use lab::{SECONDS, wait};
use lvs_protocol::checksums::Checksum;

use crate::site::{FILE, Site, kernel_table, last_byte, web};

#[test]
fn ipv6_service_and_mark_that_come_later_are_checked_on_another_port() {
    let mut site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("--check [fd00::100]:3306=:80 --check fwmark:1=:80 --via rip");
    assert_eq!(site.director.tcpcheck_status().unused_checks[1].check, "fwmark:1=:80");

    for (service, port) in [("-t [fd00::100]:3306", 3306), ("-f 1 -6", 0)] {
        site.director.ok(&format!("ipvsctl -A {service}"));
        for server in [1, 2] {
            site.director.ok(&format!("ipvsctl -a {service} -r [fd00::{server}]:{port}"));
        }
    }
    assert_eq!(site.director.tcpcheck_status().unused_checks, []);
    site.fail(1);
    wait(10 * SECONDS, "both IPv6 services to use only server 2", || {
        let services = kernel_table(&site.director).services.into_values();
        let servers = services.flat_map(|entry| entry.servers);
        let serving = servers.filter(|(at, server)| at.addr.is_ipv6() && server.weight > 0);
        serving.map(|(at, _)| last_byte(at.addr)).eq([2, 2])
    });
    assert!(site.director.ok("tcpcheck explain fd00::2").contains("connect to [fd00::2]:80"));
}

#[test]
fn status_names_an_unused_check_with_a_form_that_works() {
    let mut site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch("--check 10.0.0.100:8080 --via rip");
    let status = site.director.ok("tcpcheck status");
    let (_, suggestion) = status.lines().find_map(|line| line.rsplit_once("--check ")).expect(&status);
    daemon.stop(5 * SECONDS);

    let _daemon = site.watch(&format!("--check {suggestion} --via rip"));
    assert!(!site.director.ok("tcpcheck status").contains("--check"));
    let status = site.director.tcpcheck_status();
    assert_eq!(status.services[0].servers[0].checks[0].what, "connect to 10.0.0.1:8080");
    site.fail(2);
    site.expect(&[(1, 1), (2, 0)]);
}

#[test]
fn start_and_dry_run_warn_about_what_cannot_work() {
    let syslog = "-A -u 10.0.0.100:514\n-a -u 10.0.0.100:514 -r 10.0.0.1\n";
    let site = Site::new("");
    let warnings = |options: &str| {
        let dry_run = site.director.run(&format!("tcpcheck watch --rules {FILE} --explain {options}"));
        assert_eq!(dry_run.status, 0, "{dry_run}");
        dry_run.stderr
    };
    for (rules, options, warning) in [
        (String::new(), "", "has no service"),
        (web(&[(1, 1)]), "--check http://10.0.0.100:8008/", "--check 10.0.0.100:80=http://:8008/"),
        (web(&[(1, 1)]), "--slow-start 30s", "--slow-start has no effect"),
        (web(&[(1, 1)]), "--suspect-after 500ms", "--suspect-after"),
        (web(&[(1, 1)]), "--hold-down-max 1m", "--hold-down-max has no effect"),
        (web(&[(1, 1)]), "--check 10.0.0.100:80 --check-host shop.example", "--check-host has no effect"),
    ] {
        site.director.write(FILE, &rules);
        assert!(warnings(options).contains(warning), "{}", warnings(options));
        let daemon = site.watch(options);
        assert!(daemon.log().contains(warning), "{}", daemon.log());
        daemon.stop(5 * SECONDS);
    }

    // The host of a silent server is checked too, and vrrpd prevents a forwarding loop.
    for (rules, options) in [(syslog, "--check udp://10.0.0.100:514"), (&web(&[(1, 1), (101, 1)]), "")] {
        site.director.write(FILE, rules);
        assert_eq!(warnings(options), "");
    }
}

#[test]
fn token_of_a_check_is_hidden_from_other_users_and_the_log() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("--check http://10.0.0.100/?token=s3cr3t --check http://10.0.0.100:81/?s3cr3t");
    daemon.wait_for_line("is down", 20 * SECONDS);

    let as_user = "setpriv --reuid 65534 --regid 65534 --clear-groups";
    let status = site.director.run(&format!("{as_user} tcpcheck status --json")).stdout;
    assert!(status.contains("fetch /?token=*** from"), "{status}");
    assert!(!status.contains("s3cr3t"), "{status}");
    assert!(!daemon.log().contains("s3cr3t"), "{}", daemon.log());

    let options = site.director.tcpcheck_status().compared.unwrap().check_options;
    assert!(options.concat().contains("token=s3cr3t"), "{options:?}");
    assert!(status.contains(&Checksum::of_lines(&options).to_string()), "{status}");
}
