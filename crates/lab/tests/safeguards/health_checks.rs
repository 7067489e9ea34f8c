//! A master that cannot serve gives up the VIP, but not to a director that may be worse.

use lab::fixtures::units;
use lab::{Daemon, Host, SECONDS, wait};
use lvs_core::sys::clock;
use lvs_protocol::safeguards::SafeguardKind::FollowChecks;

use crate::site::{
    Director, SERVICE, Site, TCPCHECK_OPTIONS, TIMEOUT, VIP, VRRPD_OPTIONS, safeguard, wait_for_reason,
};

const BOTH_SERVERS: &[&str] = &["r1", "r2"];
const ERRORS: &str = "answer with errors";

fn keepalived_conf() -> String {
    let check = "HTTP_GET {\nurl {\npath /healthz\n}\nretry 1\ndelay_before_retry 1\n}";
    let servers = [11, 12].map(|last| format!("real_server 10.0.0.{last} 80 {{\n{check}\n}}\n")).concat();
    format!(
        "vrrp_instance VI_1 {{\ninterface ens192\nvirtual_router_id 51\nvirtual_ipaddress {{\n{VIP}\n}}\n}}\n\
         virtual_server {VIP} 80 {{\ndelay_loop 1\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{servers}}}\n"
    )
}

fn server_count(host: &Host) -> usize {
    host.ok("ipvsctl -Sn").matches("-a ").count()
}

#[test]
fn master_that_reaches_no_server_yields() {
    let site = Site::new();
    let _directors = site.start();
    site.assert_served_by(BOTH_SERVERS);

    for server in ["10.0.0.11", "10.0.0.12"] {
        site.hosts[0].ok(&format!("ip neigh replace {server} lladdr 02:00:00:00:00:99 dev ens192"));
    }

    site.wait_for_master(1);
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn master_whose_service_is_deleted_yields() {
    let site = Site::new();
    let _directors = site.start();
    let [first, second] = &site.hosts;

    first.ok(&format!("ipvsctl -D -t {SERVICE}"));
    site.wait_for_master(1);
    site.assert_served_by(BOTH_SERVERS);

    let release = second.run("vrrpd release");
    assert!(release.status == 1 && second.holds(VIP), "{release}");
}

#[test]
fn errors_of_all_health_pages_move_nothing() {
    let mut site = Site::new();
    let _directors = site.start();

    site.set_page_status(503);
    for host in &site.hosts {
        wait_for_reason(host, FollowChecks, ERRORS);
    }
    site.assert_stays_master(0, 45);
    site.assert_served();

    site.set_page_status(200);
    site.assert_stays_master(0, 10);
    assert_eq!(safeguard(&site.hosts[0], FollowChecks), FollowChecks.active());
    assert_eq!(site.hosts[1].vrrpd_status().instances[0].counters.became_master, 0);
}

#[test]
fn drain_of_all_servers_moves_nothing() {
    let site = Site::new();
    let _directors = site.start();

    for server in ["10.0.0.11", "10.0.0.12"] {
        site.hosts[0].ok(&format!("tcpcheck drain --force {server}"));
    }

    wait_for_reason(&site.hosts[0], FollowChecks, "drained");
    site.assert_stays_master(0, 15);
}

fn start_beside_keepalived(site: &Site) -> (Director, Daemon) {
    let [ours, theirs] = &site.hosts;
    let director = Director::start(ours);
    theirs.write("/etc/peer.conf", &keepalived_conf());
    let keepalived = theirs.spawn("keepalived -G -n -l -f /etc/peer.conf -p /run/p -r /run/r -c /run/c");
    keepalived.wait_for_line("Entering BACKUP STATE", TIMEOUT);
    wait(TIMEOUT, "keepalived's table", || server_count(theirs) == 2);
    (director, keepalived)
}

#[test]
fn errors_and_refusals_of_all_servers_do_not_move_the_vip_to_keepalived() {
    let mut site = Site::new();
    let [ours, theirs] = &site.hosts.clone();
    let _directors = start_beside_keepalived(&site);

    site.set_page_status(503);
    wait(TIMEOUT, "keepalived to empty its table", || server_count(theirs) == 0);
    wait_for_reason(ours, FollowChecks, ERRORS);

    site.assert_stays_master(0, 45);
    site.assert_served();

    for (_, programs) in &mut site.servers {
        programs.clear();
    }
    site.assert_stays_master(0, 20);
}

#[test]
fn silence_of_all_servers_moves_the_vip_to_keepalived_only_after_a_minute() {
    let site = Site::new();
    let _directors = start_beside_keepalived(&site);

    for server in ["10.0.0.11", "10.0.0.12"] {
        site.hosts[0].ok(&format!("ip neigh replace {server} lladdr 02:00:00:00:00:99 dev ens192"));
    }

    wait_for_reason(&site.hosts[0], FollowChecks, "are silent");
    site.assert_stays_master(0, 45);
    site.wait_for_master(1);
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn master_yields_if_only_its_own_checks_get_errors() {
    let site = Site::new();
    let _directors = site.start();
    let master = &site.hosts[0];

    units::write_options(master, &format!("{TCPCHECK_OPTIONS} --check-status 204"), VRRPD_OPTIONS);
    master.ok("vrrpd reload --all");

    site.wait_for_master(1);
    site.assert_stays_master(1, 15);
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn release_is_refused_if_only_the_checks_of_the_backup_get_errors() {
    let site = Site::new();
    let _directors = site.start();
    let [master, backup] = &site.hosts;
    units::write_options(backup, &format!("{TCPCHECK_OPTIONS} --check-status 204"), VRRPD_OPTIONS);
    backup.ok("vrrpd reload --all");
    wait(TIMEOUT, "the backup's low priority", || backup.vrrpd_status().instances[0].priority == 1);

    let release = master.run("vrrpd release");

    assert!(release.status == 1 && master.holds(VIP), "{release}");
    site.assert_stays_master(0, 5);
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn master_yields_a_minute_after_its_tcpcheck_has_stopped() {
    let site = Site::new();
    let [master, _backup] = site.start();

    let stopped_at = clock::now();
    master.tcpcheck.stop(TIMEOUT);

    // The last report may be 10 s old at the stop.
    site.assert_stays_master(0, 45);
    site.wait_for_master(1);
    assert!(clock::now() - stopped_at < 80 * SECONDS, "{}", master.vrrpd.log());
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn stop_of_tcpcheck_on_both_directors_moves_nothing() {
    let site = Site::new();
    let directors = site.start();

    for Director { tcpcheck, .. } in &directors {
        tcpcheck.stop(TIMEOUT);
    }

    wait_for_reason(&site.hosts[0], FollowChecks, "tcpcheck has stopped");
    site.assert_stays_master(0, 20);
    site.assert_served_by(BOTH_SERVERS);
}

#[test]
fn restart_of_tcpcheck_moves_nothing() {
    let site = Site::new();
    let [mut master, backup] = site.start();

    master.tcpcheck.stop(TIMEOUT);
    site.assert_stays_master(0, 5);
    master.tcpcheck = units::start(&master.host, "tcpcheck");

    site.assert_stays_master(0, 75);
    assert_eq!(backup.host.vrrpd_status().instances[0].counters.became_master, 0);
}
