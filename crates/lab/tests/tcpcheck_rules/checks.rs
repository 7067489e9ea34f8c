//! How health checks treat the servers of the running table.

use lab::{SECONDS, wait};

use crate::site::{FILE, Site, web};
use crate::web_site::{WATCH, WebSite};

#[test]
fn last_server_stays_until_another_passes() {
    // This service shares the check of server 1, but has a healthy server too.
    let other = web(&[(1, 1), (3, 1)]).replace(".100", ".200");
    let mut site = Site::new(&(web(&[(1, 1), (2, 1)]) + &other));
    let daemon = site.watch("");
    site.fail(2);
    site.expect_removal(2);
    site.fail(1);
    let is_kept = || {
        let service = &site.director.tcpcheck_status().services[0];
        service.servers[0].kept && !service.quorum && site.weights() == [(1, 1)]
    };
    wait(10 * SECONDS, "server 1 is kept", is_kept);

    daemon.kill();
    let _daemon = site.watch("");
    assert!(is_kept(), "after a restart");
    site.director.sh(&format!("ipvsctl -C; tcpcheck status; ipvsctl -R <{FILE}"));
    assert!(is_kept(), "after a restore");
    assert_eq!(site.director.ok("ipvsadm -Sn").matches("-r 10.0.0.1:80 -g -w 1").count(), 1);

    site.repair(2);
    site.expect(&[(1, 0), (2, 1)]);
}

#[test]
fn drain_warns_of_refusals_only_if_no_kept_server_gets_clients() {
    let mut site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch("");
    site.fail(2);
    site.expect(&[(1, 1), (2, 0)]);
    site.fail(1);
    daemon.wait_for_line("quorum lost", 20 * SECONDS);
    for (server, weight, warning) in [(2, 1, "go to one that fails its check"), (1, 0, "are refused")] {
        let drain = site.director.run(&format!("tcpcheck drain --force 10.0.0.{server}"));
        assert!(drain.stderr.contains(warning), "{drain}");
        site.expect(&[(1, weight), (2, 0)]);
    }
}

#[test]
fn last_server_is_one_that_responds() {
    let site = WebSite::new();
    let daemon = site.start(WATCH);
    // A timeout takes longer than an error page, so the dead host fails last.
    site.server(2).unplug();
    site.fail_page(1);
    daemon.wait_for_line("quorum lost", 20 * SECONDS);
    site.expect(&[(1, 1), (2, 0)]);
}

#[test]
fn first_start_skips_a_bad_rule() {
    let site = Site::new(&format!("typo\n{}", web(&[(1, 1), (1, 2), (2, 1)])));
    let daemon = site.watch("");
    site.expect(&[(1, 1), (2, 1)]);
    assert!(daemon.log().contains("rules:1:") && daemon.log().contains("rules:4:"), "{}", daemon.log());
    assert_ne!(site.director.run("tcpcheck reload").status, 0);
}

#[test]
fn service_that_comes_later_gets_its_check_and_can_be_explained() {
    let site = Site::new("");
    let _daemon = site.watch("--check ping://10.0.0.100");
    site.director.sh("ipvsctl -A -u 10.0.0.100:53 && ipvsctl -a -u 10.0.0.100:53 -r 10.0.0.1");
    assert_eq!(site.director.tcpcheck_status().services[0].servers[0].checks[0].what, "ping 10.0.0.1");
    assert!(site.director.ok("tcpcheck explain 10.0.0.1").contains("ping 10.0.0.1"));
}
