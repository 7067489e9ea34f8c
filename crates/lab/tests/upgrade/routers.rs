//! vrrpd takes over what an earlier release has left.

use lab::fixtures::tcpcheck_director::{Director, TCPCHECK, two_servers};
use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, router};
use lab::{SECONDS, Signal, wait};
use vrrpd::record::{Entry, Event};

use crate::recorded::{pre_upgrade_command, released, use_released_file};

pub(crate) fn vrrpd_removes_leftovers_and_keeps_released_instances(release: &str) {
    let lines = "use_vmac\n virtual_routes {\n 10.8.0.0/16 dev ens192\n }\n virtual_rules {\n \
                 from 10.8.0.0/16 lookup main preference 77\n }";
    let second = file(100, "").replace("VI_1", "VI_2").replace("router_id 51", "router_id 52");
    let second = second.replace("15.111", "15.112");
    // One advertisement a second keeps the record short.
    let both = |priority| (file(priority, lines) + &second).replace("advert_int 0.1", "advert_int 1");
    let host = router(&both(100));
    let shown = |part: &str| host.sh("ip -o address; ip -o link; ip route; ip rule").stdout.contains(part);
    let daemon = host.spawn(&pre_upgrade_command(&format!("{VRRPD} --record /run/record")));
    wait(10 * SECONDS, "both VIPs", || shown("15.111/32") && shown("15.112/32"));
    host.write(FILE, &both(90));
    daemon.signal(Signal::SIGHUP);
    wait(10 * SECONDS, "the new priority", || host.run("vrrpd status").stdout.contains("90"));
    // No other router takes over. The client is the current one, because 0.9.0 has no --force.
    host.ok("vrrpd release --force VI_2");
    wait(10 * SECONDS, "the released VIP to be removed", || !shown("15.112/32"));
    host.ok("vrrpd status");
    daemon.kill();
    use_released_file(release, &host, "vrrpd.json", "/run/vrrpd/*.json");
    use_released_file(release, &host, "record.jsonl", "/run/record");

    host.write(FILE, &second);
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("VI_2 was released before this start", 10 * SECONDS);
    for part in ["15.111/32", "vrrp.51@", "10.8.0.0/16 dev ens192", "from 10.8.0.0/16"] {
        wait(10 * SECONDS, &format!("{part} to be removed"), || !shown(part));
    }
    host.ok("vrrpd resume VI_2");
    wait(10 * SECONDS, "the second VIP", || shown("15.112/32"));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!holds(&host) && !host.ok("ls /run/vrrpd").contains(".json"));
}

pub(crate) fn vrrpd_record_replays(release: &str) {
    let done = vrrpd::record::replay(&released(release, "record.jsonl"))
        .expect("the replay makes the recorded decisions");
    assert!(done.routers == 2 && done.changes >= 5, "{done:?}");
}

pub(crate) fn vrrpd_record_parses(release: &str) {
    let text = released(release, "record.jsonl");
    let entries = text.lines().map(|line| serde_json::from_str::<Entry>(line).expect(line));
    assert_eq!(entries.filter(|entry| matches!(entry.event, Event::New { .. })).count(), 2);
}

pub(crate) fn vrrpd_removes_static_leftovers(release: &str) {
    let blocks = "static_ipaddress {\n 10.7.0.1/24 dev ens192\n}\nstatic_routes {\n 10.9.0.0/16 dev ens192\n}\n\
                  static_rules {\n from 10.9.0.0/16 lookup main preference 78\n}\n";
    let parts = ["10.7.0.1/24", "10.9.0.0/16 dev ens192", "from 10.9.0.0/16"];
    let host = router(&(file(100, "") + blocks));
    let shown = |part: &str| host.sh("ip -o address; ip route; ip rule").stdout.contains(part);
    let daemon = host.spawn(&pre_upgrade_command(VRRPD));
    wait(10 * SECONDS, "the static entries and the VIP", || parts.into_iter().all(shown) && holds(&host));
    host.ok("vrrpd status");
    daemon.kill();
    use_released_file(release, &host, "vrrpd-static.json", "/run/vrrpd/*.json");

    host.write(FILE, &file(100, ""));
    let _daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the static entries to be removed", || !parts.into_iter().any(shown));
}

const SINGLE_ROUTER: &str = "vrrpd --interface ens192 --vrid 51 --vip 10.0.0.100";

pub(crate) fn vrrpd_restores_the_refresh_period(release: &str) {
    let host = Director::new("").host;
    let period = || host.ok("sysctl -n net.ipv4.vs.sync_refresh_period");
    host.load_rules("-A -t 10.0.0.100:80 -s rr -p 600\n-a -t 10.0.0.100:80 -r 10.0.0.1:80 -g\n");
    let daemon = host.spawn(&pre_upgrade_command(&format!("{SINGLE_ROUTER} --sync-connections")));
    wait(10 * SECONDS, "the refresh period", || period() == "5\n");
    daemon.kill();
    use_released_file(release, &host, "sync-refresh-marker", "/run/vrrpd/sync-refresh-*");

    let _daemon = host.spawn(SINGLE_ROUTER);
    wait(10 * SECONDS, "the restored refresh period", || period() == "0\n");
}

pub(crate) fn vrrpd_follows_the_served_vips(release: &str) {
    let director = Director::new(&two_servers(""));
    let _server = director.serve(1001);
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(TCPCHECK));
    director.expect(&[1]);
    watch.kill();
    use_released_file(release, host, "served", "/run/lvs/served-*");

    let daemon = host.spawn(&format!("{SINGLE_ROUTER} --follow-checks"));
    wait(10 * SECONDS, "the VIP", || host.holds("10.0.0.100"));
    let router = host.vrrpd_status().instances.remove(0);
    assert_eq!(router.tracked[0].state.to_string(), "up", "{}", daemon.log());
}
