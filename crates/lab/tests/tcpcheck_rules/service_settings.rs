//! `SERVICE=` before a timing or a reset time: each service has its own, even on the same servers.

use lab::{SECONDS, wait};
use lvs_core::ipvs::table::ServiceKey;

use crate::site::{FILE, Site, kernel_table, last_byte, web};

const DATABASE: &str = "10.0.0.100:8080";

fn web_and_database() -> Site {
    let web = web(&[(1, 1), (2, 1)]);
    Site::new(&format!("{web}{}", web.replace(":80 ", ":8080 ")))
}

fn database_weights(site: &Site) -> Vec<(u8, u32)> {
    let database = &kernel_table(&site.director).services[&ServiceKey::tcp([10, 0, 0, 100], 8080)];
    database.servers.iter().map(|(endpoint, server)| (last_byte(endpoint.addr), server.weight)).collect()
}

#[test]
fn failed_server_leaves_each_service_after_its_time_also_after_a_kill() {
    let mut site = web_and_database();
    let options = format!("--reset-after {DATABASE}=0 --reset-after 10m");
    let daemon = site.watch(&options);

    site.fail(2);
    site.expect(&[(1, 1), (2, 0)]);
    wait(10 * SECONDS, "the database to lose its server", || database_weights(&site) == [(1, 1)]);

    daemon.kill();
    let _daemon = site.watch(&options);
    assert_eq!(site.weights(), [(1, 1), (2, 0)]);
    assert_eq!(database_weights(&site), [(1, 1)]);

    let explained = site.director.ok(&format!("tcpcheck watch --rules {FILE} --explain {options}"));
    let (general, own) = explained.split_once(&format!("# {DATABASE}")).expect(&explained);
    assert!(general.contains("at most 600s") && own.contains("connections at once"), "{explained}");
}

#[test]
fn services_with_the_same_check_keep_their_own_retries() {
    let mut site = web_and_database();
    let _daemon =
        site.watch(&format!("--check {DATABASE}=:80 --retries {DATABASE}=1000 --no-suspicion --via rip"));
    // The first attempt of a check has no retries.
    wait(10 * SECONDS, "the first checks", || {
        let servers =
            site.director.tcpcheck_status().services.into_iter().flat_map(|service| service.servers);
        servers.flat_map(|server| server.checks).all(|check| check.passed > 0)
    });

    site.fail(2);
    site.expect(&[(1, 1), (2, 0)]);
    assert_eq!(database_weights(&site), [(1, 1), (2, 1)]);
}

#[test]
fn setting_waits_for_its_service() {
    let mut site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch(&format!("--reset-after 0 --reset-after {DATABASE}=10m"));
    let unused = format!("--reset-after {DATABASE}=10m: the table has no service");
    assert!(daemon.log().contains(&unused), "{}", daemon.log());
    assert!(site.director.ok("tcpcheck status").contains(&unused));

    site.director.ok(&format!("ipvsctl -A -t {DATABASE}"));
    for server in [1, 2] {
        site.director.ok(&format!("ipvsctl -a -t {DATABASE} -r 10.0.0.{server}"));
    }
    assert_eq!(site.director.tcpcheck_status().unused_checks, []);

    site.fail(2);
    site.expect(&[(1, 1)]);
    wait(10 * SECONDS, "weight 0 in the database", || database_weights(&site) == [(1, 1), (2, 0)]);
}

#[test]
fn contradicting_values_are_refused_before_the_table_is_written() {
    let site = web_and_database();
    for (options, error) in [
        ("--interval 1 --interval 2", "--interval 1 and --interval 2"),
        ("--timeout fwmark:1=1 --timeout fwmark:1=2", "--timeout fwmark:1=1 and --timeout fwmark:1=2"),
        ("--reset-after never --reset-after fwmark:1=0", "set --reset-after 30s"),
    ] {
        let start = site.director.run(&format!("tcpcheck watch --rules {FILE} {options}"));
        assert!(start.status == 2 && start.stderr.contains(error), "{start}");
    }
    assert!(kernel_table(&site.director).services.is_empty());
}
