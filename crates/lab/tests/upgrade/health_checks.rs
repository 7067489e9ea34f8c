//! tcpcheck with a keepalived.conf takes over what an earlier release has left.

use lab::fixtures::tcpcheck_director::{self, Director, TCPCHECK, two_servers};
use lab::{SECONDS, wait};
use serde_json::Value;

use crate::recorded::{pre_upgrade_command, use_released_file, use_retired_file};

pub(crate) fn tcpcheck_keeps_its_services_and_drains(release: &str) {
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

pub(crate) fn tcpcheck_keeps_manual_overrides(release: &str) {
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

pub(crate) fn tcpcheck_keeps_an_edited_service(release: &str) {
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

pub(crate) fn tcpcheck_withdraws_announced_vips(release: &str) {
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

pub(crate) fn tcpcheck_continues_a_killed_roll(release: &str) {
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

pub(crate) fn tcpcheck_keeps_an_evacuation_and_undoes_reset_after(release: &str) {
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

pub(crate) fn tcpcheck_keeps_the_time_of_a_shared_drain(release: &str) {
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

pub(crate) fn tcpcheck_notices_a_server_that_was_deleted_meanwhile(release: &str) {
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

pub(crate) fn tcpcheck_ends_the_pause_of_a_killed_sorting(release: &str) {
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
