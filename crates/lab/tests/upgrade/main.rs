//! The current commands read, act on and clean up what earlier releases left in /run and /etc.
//!
//! tests/released/VERSION holds the files that the binaries of that version wrote. To record a release, put its binaries into a
//! directory below target/ and run `LVS_LAB_RELEASED=$PWD/target/DIR cargo test -p lab --test upgrade VERSION::`. The tests then
//! start with those binaries and save their files in that directory. Recorded files are never edited.
//!
//! The latest release has a complete set. An earlier one keeps only the files whose shape differs from that set.
//!
//! The tests of `pair::` record nothing. They upgrade from the binaries in `LVS_LAB_RELEASED`, or else restart the current ones.

use std::mem::discriminant;
use std::net::TcpStream;

use lab::fixtures::tcpcheck_director::{self, Director, TCPCHECK, two_servers};
use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, router};
use lab::{Host, Lab, SECONDS, Signal, wait};
use serde_json::Value;
use vrrpd::record::{Entry, Event};

/// The release that has a complete set of files.
const LATEST: &str = "v0_9_0";

/// Runs each listed scenario as a test against the files of one release.
macro_rules! release {
    ($version:ident: $($scenario:ident),+ $(,)?) => {
        mod $version {
            $(#[test]
            fn $scenario() {
                super::$scenario(stringify!($version));
            })+
        }
    };
}

release!(v0_1_0_ecd2b04:
    vrrpd_removes_leftovers_and_keeps_released_instances,
    vrrpd_record_parses,
    tcpcheck_keeps_its_services_and_drains,
    rs_prep_restores_settings_and_extends_boot_files,
);

release!(v0_2_0_bfef0b3c:
    vrrpd_removes_static_leftovers,
    vrrpd_record_parses,
    tcpcheck_keeps_manual_overrides,
    tcpcheck_withdraws_announced_vips,
);

// Commit 4ef773bb.
release!(v0_2_0: vrrpd_removes_leftovers_and_keeps_released_instances, vrrpd_record_parses);

release!(v0_9_0:
    vrrpd_removes_leftovers_and_keeps_released_instances,
    vrrpd_removes_static_leftovers,
    vrrpd_record_replays,
    vrrpd_restores_the_refresh_period,
    vrrpd_follows_the_served_vips,
    doctor_reports_a_failed_start,
    tcpcheck_keeps_its_services_and_drains,
    tcpcheck_keeps_manual_overrides,
    tcpcheck_keeps_an_edited_service,
    tcpcheck_withdraws_announced_vips,
    tcpcheck_continues_a_killed_roll,
    tcpcheck_keeps_an_evacuation_and_undoes_reset_after,
    tcpcheck_ends_a_killed_evacuation,
    tcpcheck_keeps_the_time_of_a_shared_drain,
    tcpcheck_keeps_settings_names_and_a_borrowed_sysctl,
    tcpcheck_notices_a_server_that_was_deleted_meanwhile,
    tcpcheck_ends_the_pause_of_a_killed_sorting,
    running_table_keeps_edits_failures_and_drains,
    running_table_is_restored_after_a_clear,
    tcpcheck_stores_the_drains_of_the_running_release,
    ipvsctl_restores_the_weight_before_a_drain,
    ipvsctl_undoes_the_adjustments_of_a_hashed_service,
    state_of_an_earlier_boot_is_discarded,
    rs_prep_restores_settings_and_extends_boot_files,
    json_keeps_its_keys_and_types,
);

/// Returns the command line for the run before the upgrade. It uses the released binary if `LVS_LAB_RELEASED` is set,
/// which is how that release's files are recorded.
fn pre_upgrade_command(line: &str) -> String {
    std::env::var("LVS_LAB_RELEASED").map_or(line.to_owned(), |dir| format!("{dir}/{line}"))
}

/// Replaces the file that the earlier run left at the shell pattern `location` with the release's file `name`.
#[track_caller]
fn use_released_file(release: &str, host: &Host, name: &str, location: &str) {
    let location = host.ok(&["sh", "-c", &format!("ls -d {location}")]);
    let boot = host.read("/proc/sys/kernel/random/boot_id");
    let (location, boot) = (location.trim_end(), boot.trim_end());
    let netns = netns_in(location).unwrap_or("NETNS");
    if let Ok(dir) = std::env::var("LVS_LAB_RELEASED") {
        let text = host.read(location).replace(&dir, "/usr/local/sbin");
        let text = text.replace(boot, "BOOT").replace(netns, "NETNS");
        std::fs::write(format!("{dir}/{name}"), text).expect("a writable directory");
    } else {
        host.write(location, &released(release, name).replace("BOOT", boot).replace("NETNS", netns));
    }
}

/// Like [`use_released_file`], for a file beside tcpcheck's state that the current commands no longer create.
#[track_caller]
fn use_retired_file(release: &str, host: &Host, name: &str, extension: &str) {
    let state = host.ok(&["sh", "-c", "ls /run/lvs/tcpcheck-*.json"]);
    let location = state.trim_end().replace(".json", &format!(".{extension}"));
    host.ok(&["touch", &location]);
    use_released_file(release, host, name, &location);
}

/// Returns the name of the network namespace in a path such as /run/lvs/rules-net-7.json.
fn netns_in(path: &str) -> Option<&str> {
    path[path.find("net-")?..].split(['.', '/']).next()
}

/// Returns a file of the release, or else the one of [`LATEST`], which has the same shape.
fn released(release: &str, name: &str) -> String {
    let read = |release| std::fs::read_to_string(format!("tests/released/{release}/{name}"));
    read(release).or_else(|_| read(LATEST)).expect("a recorded file")
}

fn vrrpd_removes_leftovers_and_keeps_released_instances(release: &str) {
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

fn vrrpd_record_replays(release: &str) {
    let done = vrrpd::record::replay(&released(release, "record.jsonl"))
        .expect("the replay makes the recorded decisions");
    assert!(done.routers == 2 && done.changes >= 5, "{done:?}");
}

fn vrrpd_record_parses(release: &str) {
    let text = released(release, "record.jsonl");
    let entries = text.lines().map(|line| serde_json::from_str::<Entry>(line).expect(line));
    assert_eq!(entries.filter(|entry| matches!(entry.event, Event::New { .. })).count(), 2);
}

fn tcpcheck_keeps_its_services_and_drains(release: &str) {
    let service = |port: u16, line: &str| two_servers(line).replace("0.100 80", &format!("0.100 {port}"));
    // Without the VIP on this host, the health checks of the second service are suspended.
    let kept_services = service(80, "") + &service(81, "ha_suspend");
    let director = Director::new(&(service(82, "") + &kept_services));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let watch = director.host.spawn(&pre_upgrade_command(TCPCHECK));
    let lines = |count: usize| {
        wait(10 * SECONDS, "the expected table size", || director.table().lines().count() == count);
    };
    lines(9);
    director.host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.1"));
    watch.kill();
    use_released_file(release, &director.host, "tcpcheck.json", "/run/lvs/tcpcheck-*.json");

    director.host.write(tcpcheck_director::FILE, &kept_services);
    let watch = director.watch("");
    lines(6);
    let drained = || director.table().matches(" -g -w 0").count();
    assert_eq!(drained(), 2, "{}", watch.log());
    director.host.ok("tcpcheck resume 10.0.0.1");
    wait(5 * SECONDS, "the weight to be restored", || drained() == 0);
}

fn ipvsctl_restores_the_weight_before_a_drain(release: &str) {
    let host = Lab::new().host("d100", &["192.168.15.100/21"]);
    host.ok("ipvsadm -A -t 192.168.15.111:80 -s rr");
    host.ok("ipvsadm -a -t 192.168.15.111:80 -r 192.168.15.102:80 -w 5");
    host.ok(&pre_upgrade_command("ipvsctl drain -r 192.168.15.102"));
    use_released_file(release, &host, "drained", "/run/lvs/drained-*/*");
    host.ok("ipvsctl drain -r 192.168.15.102 --undo");
    assert!(host.ok("ipvsadm -Sn").contains("-r 192.168.15.102:80 -g -w 5"));
    assert_eq!(host.ok("find /run/lvs -path *drained-*/*"), "");
}

fn rs_prep_restores_settings_and_extends_boot_files(release: &str) {
    let host = Lab::new().host("r102", &["192.168.15.102/21"]);
    host.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=3 net.ipv4.conf.all.arp_announce=1");
    let state = || host.ok("ip -o address") + &host.ok("sysctl -a --pattern arp_(ignore|announce)");
    let before = state();
    host.ok(&pre_upgrade_command("rs-prep up 192.168.15.111"));
    use_released_file(release, &host, "rs-prep.json", "/run/rs-prep/*.json");
    host.ok("rs-prep down --all");
    assert_eq!(state(), before);
    assert!(!host.ok("ls /run/rs-prep").contains(".json"));

    for (format, location) in [
        ("networkd", "/etc/systemd/network/90-lvs-real-server.network"),
        ("ifupdown", "/etc/network/interfaces.d/lvs-real-server"),
        ("netplan", "/etc/netplan/90-lvs-real-server.yaml"),
        ("networkmanager", "/etc/NetworkManager/system-connections/lvs-real-server.nmconnection"),
        ("unit", "/etc/systemd/system/rs-prep.service"),
        ("sysctl.d", "/etc/sysctl.d/90-lvs-real-server.conf"),
    ] {
        host.ok(&pre_upgrade_command(&format!(
            "rs-prep persist 192.168.15.111 2001:db8::111 --format {format} --write"
        )));
        use_released_file(release, &host, format, location);
        host.ok(&format!("rs-prep persist 192.168.15.112 --format {format} --write"));
        let text = host.read(location);
        let held = ["192.168.15.111", "2001:db8::111", "192.168.15.112"].map(|vip| text.contains(vip));
        assert_eq!(held, [format != "sysctl.d"; 3], "{text}");
        host.ok("rs-prep unpersist");
        assert_eq!(host.run(&["ls", location]).status, 2, "{location} is removed");
    }
}

fn vrrpd_removes_static_leftovers(release: &str) {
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

fn tcpcheck_keeps_manual_overrides(release: &str) {
    let director = Director::new(&two_servers(""));
    let (_first, second) = (director.serve(1001), director.serve(1002));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} --resync 1")));
    director.expect(&[1, 2]);
    host.ok("ipvsadm -e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 7");
    wait(10 * SECONDS, "the saved override", || {
        host.sh("grep -e '-w 7' /run/lvs/tcpcheck-*.json").status == 0
    });
    watch.kill();
    use_released_file(release, host, "tcpcheck-overrides.json", "/run/lvs/tcpcheck-*.json");

    second.kill();
    let watch = director.watch("");
    wait(10 * SECONDS, "the failed server to be removed", || !director.table().contains("-r 10.0.0.2:80"));
    assert!(director.table().contains("-r 10.0.0.1:80 -g -w 7"), "{}", watch.log());
}

fn tcpcheck_keeps_an_edited_service(release: &str) {
    let director = Director::new(&two_servers(""));
    let (_first, second) = (director.serve(1001), director.serve(1002));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} --resync 1")));
    director.expect(&[1, 2]);
    host.ok(&pre_upgrade_command("ipvsctl -E -t 10.0.0.100:80 -s lc"));
    wait(10 * SECONDS, "the saved edit", || host.sh("grep -w lc /run/lvs/tcpcheck-*.json").status == 0);
    watch.kill();
    use_released_file(release, host, "tcpcheck-edited-service.json", "/run/lvs/tcpcheck-*.json");

    second.kill();
    let watch = director.watch("");
    director.expect(&[1]);
    assert!(director.table().contains("-s lc"), "{}", watch.log());
}

fn tcpcheck_withdraws_announced_vips(release: &str) {
    let director = Director::new(&two_servers(""));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let host = &director.host;
    let has_vip = |device: &str| host.run(&["ip", "address", "show", device]).stdout.contains("10.0.0.100/");
    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} --announce vip0")));
    wait(10 * SECONDS, "the VIP", || has_vip("vip0"));
    watch.kill();
    use_released_file(release, host, "tcpcheck-announce.json", "/run/lvs/tcpcheck-*.json");

    let _watch = director.watch("--announce vip1");
    wait(10 * SECONDS, "the VIP to move", || has_vip("vip1") && !has_vip("vip0"));
}

fn tcpcheck_continues_a_killed_roll(release: &str) {
    let director = Director::new(&two_servers(""));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let host = &director.host;
    let sysctl = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    host.ok("ip address add 10.0.0.100/32 dev lo");
    host.script("/etc/update", "echo updating $1; sleep 600");
    let watch = host.spawn(&pre_upgrade_command(TCPCHECK));
    watch.wait_for_line("watching", 5 * SECONDS);
    let roll = host.spawn(&pre_upgrade_command("tcpcheck roll 10.0.0.1 -- /etc/update"));
    roll.wait_for_line("updating 10.0.0.1", 10 * SECONDS);
    watch.kill();
    roll.kill();
    assert_eq!(sysctl(), "2\n", "{}", roll.log());
    use_released_file(release, host, "tcpcheck-roll.json", "/run/lvs/tcpcheck-*.json");
    use_retired_file(release, host, "roll-sysctls.json", "roll");

    let watch = director.watch("");
    assert!(director.table().contains("-r 10.0.0.1:80 -g -w 0"), "{}", watch.log());
    wait(10 * SECONDS, "the sysctl to be restored", || sysctl() == "0\n");
    // A roll refuses a server that anything but a roll has drained.
    host.ok("tcpcheck roll 10.0.0.1 -- true");
    director.expect(&[1, 2]);
    wait(10 * SECONDS, "the end of the second roll's sysctl", || sysctl() == "0\n");
}

fn tcpcheck_keeps_an_evacuation_and_undoes_reset_after(release: &str) {
    let director = Director::new(&two_servers("persistence_timeout 600"));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let host = &director.host;
    let sysctl = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} --reset-after 30s")));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok("tcpcheck status");
    host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.1 --evacuate --wait 10s"));
    watch.kill();
    // The release keeps this value for longer than the current daemon does.
    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=2");
    use_released_file(release, host, "tcpcheck-evacuation.json", "/run/lvs/tcpcheck-*.json");
    use_retired_file(release, host, "reset-marker", "reset");

    let _watch = director.watch("");
    wait(10 * SECONDS, "the sysctl to be restored", || sysctl() == "0\n");
    director.expect(&[2]);

    host.ok("tcpcheck resume 10.0.0.1");
    director.expect(&[1, 2]);
}

fn tcpcheck_keeps_the_time_of_a_shared_drain(release: &str) {
    const OPTIONS: &str = "--reset-after 30s --share-drains";
    let director = Director::new(&two_servers(""));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let host = &director.host;
    let stamp_in = |text: &str| {
        let state: Value = serde_json::from_str(text).expect("a state file");
        state["drain_stamps"]["10.0.0.1"].as_u64().expect("the time of the drain")
    };
    let saved = || host.ok(&["sh", "-c", "cat /run/lvs/tcpcheck-*.json"]);

    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} {OPTIONS}")));
    watch.wait_for_line("watching", 5 * SECONDS);
    // No vrrpd relays the drain, so nobody confirms it.
    host.run(&pre_upgrade_command("tcpcheck drain 10.0.0.1"));
    watch.kill();
    use_released_file(release, host, "tcpcheck-shared.json", "/run/lvs/tcpcheck-*.json");
    let stamp = stamp_in(&saved());

    let _watch = director.watch(OPTIONS);
    assert!(host.tcpcheck_status().services[0].servers[0].drained);

    host.run("tcpcheck resume 10.0.0.1");
    director.expect(&[1, 2]);
    assert!(stamp_in(&saved()) > stamp, "the resume must win on the other directors");
}

const RULES: &str = "\
-A -t 10.0.0.100:80 -s rr
-a -t 10.0.0.100:80 -r 10.0.0.1:1001 -m -w 1
-a -t 10.0.0.100:80 -r 10.0.0.2:1002 -m -w 2
-a -t 10.0.0.100:80 -r 10.0.0.9:1009 -m -w 9
-A -t 10.0.0.100:81 -s rr
-a -t 10.0.0.100:81 -r 10.0.0.2:1002 -m -w 2
";
const UNSAVED_EDIT: &str = "-a -t 10.0.0.100:80 -r 10.0.0.1:1003 -m -w 3";
const WATCH_RULES: &str = "tcpcheck watch --rules /run/checks.conf --interval 1 --timeout 7 --retries 0";
/// Matches the running table, but not the file of the withheld servers.
const RUNNING_TABLE: &str = "/run/lvs/rules-*[0-9].json";

fn running_table_keeps_edits_failures_and_drains(release: &str) {
    let director = Director::new(RULES);
    let [_first, second, _third, _drained] = [1001, 1002, 1003, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command(&format!("ipvsctl {UNSAVED_EDIT}")));
    host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.9"));
    second.kill();
    let has_failed_server = || director.table().contains(":80 -r 10.0.0.2:1002");
    wait(60 * SECONDS, "the failed server to be removed", || !has_failed_server());
    host.run(&pre_upgrade_command("tcpcheck status"));
    watch.kill();
    use_released_file(release, host, "rules.json", RUNNING_TABLE);
    use_released_file(release, host, "rules-withheld.json", "/run/lvs/rules-*.withheld.json");
    use_released_file(release, host, "tcpcheck-rules.json", "/run/lvs/tcpcheck-*.json");

    let saved = host.ok("ipvsctl -Sn");
    assert!(RULES.lines().chain([UNSAVED_EDIT]).all(|rule| saved.contains(rule)), "{saved}");
    let explanation = host.ok("tcpcheck explain 10.0.0.1:1003");
    assert!(explanation.contains("timeout 7s"), "{explanation}");
    let before = director.table();
    host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.2:1002 -m -w 4");
    host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.9:1009 -m -w 8");
    assert_eq!(director.table(), before, "the failed and the drained server get no clients");

    let watch = host.spawn(WATCH_RULES);
    watch.wait_for_line("watching", 5 * SECONDS);
    assert_eq!(director.table(), before, "{}", watch.log());
    let status = host.run("tcpcheck status");
    assert!(status.stdout.contains("3 unsaved changes"), "{status}");
    let _second = director.serve(1002);
    host.ok("tcpcheck resume 10.0.0.9");
    wait(10 * SECONDS, "both servers to return with their new weights", || {
        let table = director.table();
        table.contains("10.0.0.2:1002 -m -w 4") && table.contains("10.0.0.9:1009 -m -w 8")
    });
}

fn tcpcheck_stores_the_drains_of_the_running_release(release: &str) {
    let director = Director::new(RULES);
    let _servers = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.9"));
    watch.kill();
    // Another scenario records this file.
    let state = host.ok(&["sh", "-c", "ls /run/lvs/tcpcheck-*.json"]);
    host.write(state.trim_end(), &released(release, "tcpcheck-rules.json"));
    host.ok("rm -rf /var/lib/lvs");

    let watch = host.spawn(WATCH_RULES);
    wait_for_stored_drain(host, "10.0.0.9");
    watch.kill();

    // A reboot empties the table and /run.
    host.ok("ipvsadm -C");
    host.ok("rm -r /run/lvs");
    let watch = host.spawn(WATCH_RULES);
    watch.wait_for_line("watching", 5 * SECONDS);
    assert!(director.table().contains("10.0.0.9:1009 -m -w 0"), "{}", watch.log());
}

#[track_caller]
fn wait_for_stored_drain(host: &Host, server: &str) {
    wait(10 * SECONDS, &format!("the stored drain on {}", host.name()), || {
        let stored = host.try_read("/var/lib/lvs/drains.json").unwrap_or_default();
        stored.contains(&format!(r#""drained":"{server}\n""#))
    });
}

fn running_table_is_restored_after_a_clear(release: &str) {
    let director = Director::new(RULES);
    let _servers = [1001, 1002, 1003, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    watch.kill();
    host.ok(&pre_upgrade_command(&format!("ipvsctl {UNSAVED_EDIT}")));
    host.ok(&pre_upgrade_command("ipvsctl -C"));
    use_released_file(release, host, "rules-cleared.json", RUNNING_TABLE);

    let _watch = host.spawn(WATCH_RULES);
    wait(10 * SECONDS, "the unsaved edit", || director.table().contains(UNSAVED_EDIT));
}

fn tcpcheck_keeps_settings_names_and_a_borrowed_sysctl(release: &str) {
    let director = Director::new(&RULES.replace("10.0.0.1:1001", "web:1001"));
    let [server, _others @ ..] = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let sysctl = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    host.write("/etc/hosts", "10.0.0.1 web\n");
    let options = "--timeout 10.0.0.100:80=9 --reset-after 0";
    let watch = host.spawn(&pre_upgrade_command(&format!("{WATCH_RULES} {options}")));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.1:1001 -m -w 5"));
    server.kill();
    wait(10 * SECONDS, "the borrowed sysctl", || sysctl() != "0\n");
    watch.kill();
    use_released_file(release, host, "rules-names.json", RUNNING_TABLE);
    use_released_file(release, host, "tcpcheck-settings.json", "/run/lvs/tcpcheck-*.json");
    use_retired_file(release, host, "reset-marker", "reset");

    let _server = director.serve(1001);
    let explanation = host.ok("tcpcheck explain 10.0.0.1:1001");
    assert!(explanation.contains("timeout 9s"), "{explanation}");

    let _watch = host.spawn(WATCH_RULES);
    wait(10 * SECONDS, "the unsaved weight and the restored sysctl", || {
        director.table().contains("10.0.0.1:1001 -m -w 5") && sysctl() == "0\n"
    });
}

const SINGLE_ROUTER: &str = "vrrpd --interface ens192 --vrid 51 --vip 10.0.0.100";

fn vrrpd_restores_the_refresh_period(release: &str) {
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

fn vrrpd_follows_the_served_vips(release: &str) {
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

fn doctor_reports_a_failed_start(release: &str) {
    let host = Director::new("").host;
    host.run(&pre_upgrade_command("vrrpd --config /etc/missing.conf"));
    use_released_file(release, &host, "start.error", "/run/vrrpd/start-*.error");

    let diagnosis = host.run("lvs-doctor --json");
    assert!(diagnosis.stdout.contains("/etc/missing.conf"), "{diagnosis}");
}

fn tcpcheck_ends_a_killed_evacuation(release: &str) {
    let director = Director::new(&RULES.replace("-s rr", "-s rr -p 600"));
    let _servers = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let sysctls =
        || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn net.ipv4.vs.expire_quiescent_template");
    host.ok("ip address add 10.0.0.100/24 dev ens192");
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    // Port 81 has only the second server, so the evacuation waits for this connection.
    let _client = host.on_net(|| TcpStream::connect("10.0.0.100:81").expect("a connection"));
    host.ok(&pre_upgrade_command("ipvsctl -a -t 10.0.0.100:81 -r 10.0.0.1:1001 -m"));
    let evacuation = host.spawn(&pre_upgrade_command("tcpcheck drain 10.0.0.2 --evacuate --wait 10m"));
    wait(10 * SECONDS, "both sysctls", || sysctls() == "2\n2\n");
    evacuation.wait_for_line("left:", 60 * SECONDS);
    watch.kill();
    evacuation.kill();
    use_retired_file(release, host, "evacuation-marker", "evacuation");
    use_retired_file(release, host, "evacuation-sysctls.json", "roll");
    use_retired_file(release, host, "unbind-marker", "unbind");

    let _watch = host.spawn(WATCH_RULES);
    // A plain drain remains. Like any other, it needs the first sysctl for as long as its server has connections.
    wait(10 * SECONDS, "the end of the second sysctl", || sysctls() == "2\n0\n");
    host.ok("tcpcheck resume 10.0.0.2");
    wait(10 * SECONDS, "the restored sysctls", || sysctls() == "0\n0\n");
}

fn tcpcheck_notices_a_server_that_was_deleted_meanwhile(release: &str) {
    let director = Director::new(&two_servers(""));
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(&format!("{TCPCHECK} --reset-after 30s")));
    wait(10 * SECONDS, "the saved servers", || host.sh("grep 10.0.0.2 /run/lvs/*.servers").status == 0);
    watch.kill();
    use_released_file(release, host, "servers.json", "/run/lvs/tcpcheck-*.servers");

    host.ok("ipvsadm -d -t 10.0.0.100:80 -r 10.0.0.2:80");
    host.write(tcpcheck_director::FILE, &two_servers("").replace("10.0.0.2", "10.0.0.9"));
    let _watch = director.watch("--reset-after 30s");
    wait(60 * SECONDS, "the reset of its connections", || {
        host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn") != "0\n"
    });
}

fn tcpcheck_ends_the_pause_of_a_killed_sorting(release: &str) {
    const SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_nodest_conn";
    let director = Director::new(&two_servers("").replace("lb_algo rr", "lb_algo mh"));
    let (first, _second) = (director.serve(1001), director.serve(1002));
    let host = &director.host;
    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=1");
    // The second write would turn the sysctl on again.
    let strace = format!("strace -o /dev/null -P {SYSCTL} -e trace=write -e inject=write:signal=KILL:when=2");
    let watch = host.spawn(&format!("{strace} {} --announce vip0", pre_upgrade_command(TCPCHECK)));
    director.expect(&[1, 2]);
    first.kill();
    director.expect(&[2]);
    let _first = director.serve(1001);
    wait(10 * SECONDS, "the kill", || !watch.running());
    assert_eq!(host.read(SYSCTL), "0\n");
    use_released_file(release, host, "sorting-marker", "/run/lvs/tcpcheck-*.sorting");

    let _watch = director.watch("--announce vip0");
    assert_eq!(host.read(SYSCTL), "1\n");
}

fn ipvsctl_undoes_the_adjustments_of_a_hashed_service(release: &str) {
    let host = Director::new("").host;
    host.load_rules(&RULES.replace("80 -s rr", "80 -s sh"));
    let before = host.ok("ipvsadm -Sn");
    host.ok(&pre_upgrade_command("ipvsctl drain 10.0.0.1"));
    use_released_file(release, &host, "adjustments.json", "/run/lvs/drained-*/*adjustments.json");

    host.ok("ipvsctl resume 10.0.0.1");
    assert_eq!(host.ok("ipvsadm -Sn"), before);
}

fn state_of_an_earlier_boot_is_discarded(release: &str) {
    const FIRST_USE: &str = "/run/lvs/.first-use-*.lock";
    let host = Director::new("").host;
    host.load_rules(RULES);
    host.ok(&pre_upgrade_command("ipvsctl drain 10.0.0.1"));
    use_released_file(release, &host, "first-use", FIRST_USE);

    let boot = host.read("/proc/sys/kernel/random/boot_id");
    host.ok(&["sh", "-c", &format!("sed -i s/{}/earlier/ {FIRST_USE}", boot.trim_end())]);
    host.ok("ipvsctl drain 10.0.0.9");
    let saved = host.ok("find /run/lvs -path *drained-*/*");
    assert!(saved.contains("10.0.0.9:1009") && !saved.contains("10.0.0.1:1001"), "{saved}");
}

/// Returns true if `current` has each key of `released`, with a value of the same type.
fn has_shape_of(released: &Value, current: &Value) -> bool {
    match (released, current) {
        (Value::Object(old), Value::Object(new)) => {
            old.iter().all(|(key, value)| new.get(key).is_some_and(|found| has_shape_of(value, found)))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.iter().all(|entry| new.iter().any(|candidate| has_shape_of(entry, candidate)))
        }
        _ => discriminant(released) == discriminant(current),
    }
}

/// Covers the JSON that only scripts read. The tests of lvs-protocol and lvs-apply cover the rest.
fn json_keeps_its_keys_and_types(release: &str) {
    let director = Director::new(RULES);
    let _server = director.serve(1002);
    let host = &director.host;
    host.load_rules(&RULES.replace("80 -s rr", "80 -s sh").replace("-w 9", "-w 8"));
    host.ok("ip address add 10.0.0.100/24 dev ens192");
    let _client = host.on_net(|| TcpStream::connect("10.0.0.100:81").expect("a connection"));
    host.write("/run/mistakes.conf", &(file(100, "priorty 1") + &two_servers("lb_algoo rr")));

    for (name, line) in [
        ("ipvsctl-list", "ipvsctl list --json"),
        ("ipvsctl-connections", "ipvsctl connections --json"),
        ("ipvsctl-diff", "ipvsctl diff --json /run/checks.conf"),
        ("ipvsctl-export", "ipvsctl export -f json"),
        ("ipvsctl-hash-check", "ipvsctl hash-check --json"),
        ("ipvsctl-check", "ipvsctl check --format json /run/mistakes.conf"),
        ("tcpcheck-once", "tcpcheck --json 10.0.0.1:1001 10.0.0.2:1002"),
        ("tcpcheck-check", "tcpcheck check --json /run/mistakes.conf"),
        ("tcpcheck-explain", "tcpcheck explain --json -f /run/checks.conf 10.0.0.2"),
        ("vrrpd-check", "vrrpd check --json /run/mistakes.conf"),
    ] {
        let current = host.run(&pre_upgrade_command(line));
        host.write("/run/output", &current.stdout);
        use_released_file(release, host, &format!("{name}.json"), "/run/output");

        let [old, new] = [&host.read("/run/output"), &current.stdout].map(|text| {
            let documents = serde_json::Deserializer::from_str(text).into_iter::<Value>();
            documents.collect::<Result<Value, _>>().expect(line)
        });
        assert!(old[0] != Value::Null && has_shape_of(&old, &new), "{line}: {old:#}\n{current}");
    }
}

/// A pair follows the manual's upgrade steps under traffic.
mod pair {
    use lab::fixtures::units;
    use lab::tools::traffic::Traffic;
    use lab::{Daemon, Host, Lab, SECONDS, wait};

    use super::{pre_upgrade_command, wait_for_stored_drain};

    const VIP: &str = "10.0.0.100";
    const CHECKS: &str = "--rules /run/rules";
    const ROUTER: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";

    struct Node {
        host: Host,
        daemons: [Daemon; 2],
    }

    impl Node {
        /// Boots a director, and starts the release as its units do.
        fn start(lab: &Lab, number: u8, checks: &str, router: &str) -> Self {
            let host = lab.host(&format!("d{number}"), &[&format!("10.0.0.{number}/24")]);
            let servers = [1, 2, 3].map(|n| format!("-a -t {VIP}:80 -r 10.0.0.{n} -g\n")).concat();
            host.write("/run/rules", &format!("-A -t {VIP}:80 -s rr\n{servers}"));
            units::write_options(&host, checks, router);

            let tcpcheck = host.spawn(&pre_upgrade_command(&format!("tcpcheck watch --ipvs {checks}")));
            tcpcheck.wait_for_line("watching", 10 * SECONDS);
            let vrrpd = host.spawn(&pre_upgrade_command(&format!("vrrpd {router}")));
            vrrpd.wait_for_line("started", 10 * SECONDS);
            Self { host, daemons: [tcpcheck, vrrpd] }
        }

        #[track_caller]
        fn wait_for_equal_peer(&self) {
            wait(30 * SECONDS, &format!("an equal peer of {}", self.host.name()), || {
                self.host.run("vrrpd status").stdout.contains(": equal")
            });
        }

        fn count_takeovers(&self) -> u64 {
            self.host.vrrpd_status().instances[0].counters.became_master
        }

        fn upgrade(&mut self) {
            self.host.ok(&pre_upgrade_command("vrrpd release --require-successor"));
            for daemon in self.daemons.iter().rev() {
                assert_eq!(daemon.stop(10 * SECONDS), 0, "{}", daemon.log());
            }
            self.daemons = units::DIRECTOR.map(|unit| units::start(&self.host, unit));
            wait(20 * SECONDS, "a result for each server", || {
                !self.host.ok("tcpcheck status").contains("not tried yet")
            });
            self.host.ok("vrrpd resume");
        }
    }

    /// Waits for ten more seconds of requests, in which any pending election ends.
    fn keep_serving(client: &Daemon) {
        let wanted = client.lines().len() + 100;
        wait(30 * SECONDS, "100 requests", || client.lines().len() >= wanted);
    }

    fn upgrade_under_traffic(checks: &str, router: &str) {
        let lab = Lab::new();
        let _servers = [1, 2, 3].map(|n| {
            lab.real_server(&format!("r{n}"), &[&format!("10.0.0.{n}/24")], VIP, &["lab app NAME 80"])
        });
        let mut first = Node::start(&lab, 101, checks, router);
        wait(20 * SECONDS, "a master", || first.host.holds(VIP));
        let mut second = Node::start(&lab, 102, checks, router);
        first.wait_for_equal_peer();
        for node in [&first, &second] {
            node.host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.3"));
        }
        let client = lab.host("client", &["10.0.0.50/24"]);
        let client =
            client.spawn("lab client 10.0.0.100:80 --from 10.0.0.50 --rate 10 --timeout 2000 --protocol tcp");
        keep_serving(&client);

        second.upgrade();
        keep_serving(&client);
        assert_eq!([first.count_takeovers(), second.count_takeovers()], [1, 0]);
        first.upgrade();
        keep_serving(&client);
        assert_eq!([first.count_takeovers(), second.count_takeovers()], [0, 1]);

        let traffic = Traffic::read(&client.lines());
        assert_eq!(traffic.failed(), 0, "{:?}", traffic.reasons());
        assert_eq!(Vec::from_iter(traffic.by_server().into_keys()), ["r1", "r2"]);
        for node in [&first, &second] {
            node.wait_for_equal_peer();
            wait_for_stored_drain(&node.host, "10.0.0.3");
        }
    }

    #[test]
    fn upgrade_with_the_options_of_the_previous_readme_loses_no_request() {
        upgrade_under_traffic(
            &format!(
                "{CHECKS} --check http://{VIP}/healthz --via vip --interval 1s --reset-after 30s --share-drains"
            ),
            &format!("{ROUTER} --nopreempt --follow-checks --sync-connections"),
        );
    }

    #[test]
    fn upgrade_without_options_loses_no_request() {
        upgrade_under_traffic(CHECKS, ROUTER);
    }
}
