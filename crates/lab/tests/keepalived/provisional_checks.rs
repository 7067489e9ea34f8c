//! Checks that keepalived ignores must move the VIP if they work, and must not take it away if they always fail.

use lab::fixtures::vrrp_routers::{file, holds, routers};
use lab::{Daemon, Host, SECONDS, pause, wait};

use crate::{BINARIES, CONF, host, prepare};

const TRACK: &str = "track_script {\n c\n }\n";
const FROM_PATH: &str = "\"test -e /run/up\"\n user nobody";

fn script(command: &str) -> String {
    format!("vrrp_script c {{\n script {command}\n}}\n")
}

/// Returns a configuration for each kind of provisional check. The checks pass while /run/up exists.
fn sites(priority: u8, lines: &str) -> [String; 5] {
    let instance = |track: &str| file(priority, &format!("{track}{lines}"));
    let second = instance("").replace("VI_1", "VI_2").replace("51", "52").replace("111", "112");
    let ordinary = script("\"/usr/bin/test -e /run/up\"");
    [
        script(FROM_PATH) + &instance(TRACK),
        script("/etc/bare") + &instance(TRACK),
        instance(TRACK) + &ordinary,
        ordinary + &instance("track_script {\n c weight\n }\n"),
        script(FROM_PATH)
            + "vrrp_sync_group G {\n group {\n VI_1\n VI_2\n }\n}\n"
            + &instance(TRACK)
            + &second,
    ]
}

fn pair(files: [&str; 2]) -> [Host; 2] {
    let hosts = routers(files);
    for (host, text) in hosts.iter().zip(files) {
        prepare(host, text);
        host.sh("echo 'test -e /run/up$1' >/etc/bare; chmod 755 /etc/bare");
    }
    hosts
}

fn start(host: &Host) -> Daemon {
    host.spawn(&format!("{} -n -l", BINARIES[1]))
}

#[track_caller]
fn stays_master(master: &Host, backup: &Host, what: &str) {
    wait(20 * SECONDS, what, || holds(master) && !holds(backup));
    for _ in 0..20 {
        pause(SECONDS / 10);
        assert!(holds(master) && !holds(backup), "{what}");
    }
}

#[test]
fn a_host_whose_check_never_passed_serves_only_without_a_healthy_peer() {
    for lines in ["", "nopreempt"] {
        for (high, low) in sites(150, lines).iter().zip(&sites(50, lines)) {
            let [a, b] = pair([high, low]);
            let test = a.run(&format!("{} -t", BINARIES[1]));
            assert!(test.stderr.contains("last choice"), "{test}");
            let _a = start(&a);
            stays_master(&a, &b, high);
            assert!(a.run("vrrpd status --json").stdout.contains("never_passed"), "{high}");
            b.write("/run/up", "");
            let daemon = start(&b);
            stays_master(&b, &a, high);
            b.ok("rm /run/up");
            daemon.wait_for_line("Entering FAULT", 20 * SECONDS);
            b.write(CONF, &low.replace("priority 50", "priority 60"));
            b.ok("vrrpd reload");
            stays_master(&a, &b, high);
            assert!(
                b.run("vrrpd status").stdout.contains("VI_1: FAULT"),
                "a reload forgets no success: {high}"
            );
        }
    }
}

#[test]
fn a_pair_whose_check_always_fails_keeps_its_vip_through_a_migration() {
    for lines in ["", "nopreempt"] {
        for (high, low) in sites(150, lines).iter().zip(&sites(50, lines)) {
            let [a, b] = pair([high, low]);
            let old_a = a.spawn("keepalived -n -l");
            stays_master(&a, &b, high);
            let old_b = b.spawn("keepalived -n -l");
            stays_master(&a, &b, high);
            old_b.stop(20 * SECONDS);
            let _b = start(&b);
            stays_master(&a, &b, high);
            old_a.stop(20 * SECONDS);
            assert!(holds(&b), "{high}");
            let _a = start(&a);
            stays_master(&b, &a, high);
        }
    }
}

#[test]
fn the_check_of_a_sync_group_with_one_member_keeps_the_vip_off_a_replica() {
    let host = host();
    let group = format!("vrrp_sync_group G {{\n group {{\n VI_1\n }}\n {TRACK}}}\n");
    host.write(CONF, &(script("/usr/bin/false") + &group + &file(100, "")));
    let test = host.run(&format!("{} -t", BINARIES[1]));
    assert!(test.status == 0 && test.stderr.contains("G has one member"), "{test}");
    let daemon = start(&host);
    daemon.wait_for_line("Entering FAULT", 20 * SECONDS);
    pause(2 * SECONDS);
    assert!(!daemon.log().contains("Entering MASTER"), "{}", daemon.log());
}

#[test]
fn a_check_that_passes_only_on_the_master_allows_a_failback() {
    let hooks = "notify_master \"/usr/bin/touch /run/up\" root\n notify_fault \"/bin/rm /run/up\" root";
    let [a, b] = pair([&sites(150, hooks)[1], &sites(50, hooks)[1]]);
    let first = start(&a);
    first.wait_for_line("VRRP_Script(c) succeeded", 20 * SECONDS);
    let second = start(&b);
    a.ok("ip link set ens192 down");
    stays_master(&b, &a, "the failover");
    a.ok("ip link set ens192 up");
    stays_master(&b, &a, "the host whose check passes");
    assert!(!a.run("vrrpd status --json").stdout.contains("never_passed"));
    second.stop(20 * SECONDS);
    stays_master(&a, &b, "the failback");
}

/// The known cases in doc/differences.md include this one.
#[test]
fn a_last_choice_does_not_preempt_a_master_that_has_lost_weight() {
    for program in BINARIES {
        let [a, b] = weighted_pair("");
        a.write("/run/up", "");
        let daemons = [&a, &b].map(|host| host.spawn(&format!("{program} -n -l")));
        stays_master(&a, &b, program);
        a.write("/run/dead", "");
        daemons[0].wait_for_line("VRRP_Script(w) failed", 20 * SECONDS);
        let (master, backup) = if program == BINARIES[0] { (&b, &a) } else { (&a, &b) };
        stays_master(master, backup, program);
    }
}

#[test]
fn nopreempt_protects_a_healthy_master_with_the_priority_of_a_last_choice() {
    for program in BINARIES {
        let [a, b] = pair([&sites(1, "")[0], &sites(100, "nopreempt")[0]]);
        a.write("/run/up", "");
        b.write("/run/up", "");
        let _a = a.spawn(&format!("{program} -n -l"));
        stays_master(&a, &b, program);
        let backup = start(&b);
        backup.wait_for_line("Entering BACKUP", 20 * SECONDS);
        stays_master(&a, &b, program);
    }
}

/// Boots two last choices that also track a weighted check, which fails while /run/dead exists.
fn weighted_pair(lines: &str) -> [Host; 2] {
    let weighted = "vrrp_script w {\n script \"/usr/bin/test ! -e /run/dead\"\n weight -20\n}\n";
    let lines = format!("track_script {{\n c\n w\n }}\n{lines}");
    let site = |priority| script(FROM_PATH) + weighted + &file(priority, &lines);
    pair([&site(100), &site(90)])
}

#[test]
fn nopreempt_protects_a_last_choice_whose_weighted_check_fails() {
    for program in BINARIES {
        let [a, b] = weighted_pair("nopreempt");
        let master = a.spawn(&format!("{program} -n -l"));
        stays_master(&a, &b, program);
        let backup = b.spawn(&format!("{program} -n -l"));
        backup.wait_for_line("Entering BACKUP", 20 * SECONDS);
        a.write("/run/dead", "");
        master.wait_for_line("VRRP_Script(w) failed", 20 * SECONDS);
        stays_master(&a, &b, program);
    }
}

#[test]
fn a_weighted_check_still_decides_between_two_last_choices() {
    let [a, b] = weighted_pair("");
    let _daemons = [start(&a), start(&b)];
    for (dead, healthy) in [(&a, &b), (&b, &a)] {
        dead.write("/run/dead", "");
        stays_master(healthy, dead, "the healthy host");
        dead.ok("rm /run/dead");
    }
}

#[test]
fn a_script_that_no_longer_starts_moves_the_vip_but_does_not_remove_it() {
    let site = |priority| script("/etc/check") + &file(priority, TRACK);
    let [a, b] = pair([&site(150), &site(50)]);
    let [daemon, _b] = [&a, &b].map(|host| {
        host.ok("cp /usr/bin/true /etc/check");
        start(host)
    });
    stays_master(&a, &b, "the preferred host");
    for (host, peer) in [(&a, &b), (&b, &a)] {
        host.ok("rm /etc/check");
        wait(20 * SECONDS, "the status", || host.run("vrrpd status").stdout.contains("not started"));
        stays_master(peer, host, "the peer, which is no worse");
    }
    assert_eq!(daemon.log().matches("Entering MASTER").count(), 2);
}

#[test]
fn a_misc_check_counts_once_it_has_passed_for_any_server_of_its_service() {
    let host = host();
    let check = |command: &str| format!("MISC_CHECK {{\n misc_path \"{command}\"\n user nobody\n}}\n");
    let server = |n: u8| {
        let checks = [&format!("test -e /run/up{n}"), "test -e /never", "/etc/missing"].map(check).concat();
        format!("real_server 10.9.1.{n} 80 {{\n{checks}}}\n")
    };
    let service = |n: u8| {
        format!(
            "virtual_server 10.9.0.{n} 80 {{\n protocol TCP\n delay_loop 1\n{}{}}}\n",
            server(n),
            server(n + 1)
        )
    };
    host.write(CONF, &(service(1) + &service(3)));
    let _daemon = start(&host);
    let status = || host.run("tcpcheck status --json").stdout;
    let served = || [1, 2, 3, 4].map(|n| host.ok("ipvsadm -Sn").contains(&format!("-r 10.9.1.{n}")));
    wait(20 * SECONDS, "all checks to fail", || status().matches("never_passed").count() == 8);
    assert_eq!(served(), [true; 4]);
    assert!(host.ok("tcpcheck status").contains("MISC_CHECK disabled: /etc/missing"));
    host.write("/run/up1", "");
    wait(20 * SECONDS, "one check to count", || status().matches("never_passed").count() == 6);
    pause(2 * SECONDS);
    assert_eq!(served(), [true, false, true, true]);
}

#[test]
fn a_misc_check_that_no_longer_starts_changes_no_server() {
    let host = host();
    // A shell script would fail if it were removed while its interpreter starts.
    host.ok("cp /usr/bin/test /etc/check");
    let server = |n: u8| {
        format!(
            "real_server 10.9.1.1{n} 80 {{\n MISC_CHECK {{\n misc_path \"/etc/check {n} -eq 0\"\n}}\n}}\n"
        )
    };
    host.write(
        CONF,
        &format!(
            "virtual_server 10.9.0.1 80 {{\n protocol TCP\n delay_loop 1\n{}{}}}\n",
            server(0),
            server(1)
        ),
    );
    let _daemon = start(&host);
    let served = || ["10.9.1.10", "10.9.1.11"].map(|server| host.ok("ipvsadm -Sn").contains(server));
    wait(20 * SECONDS, "one server to fail", || served() == [true, false]);
    host.ok("rm /etc/check");
    wait(20 * SECONDS, "the status", || {
        host.run("tcpcheck status --json").stdout.matches("not_started").count() == 2
    });
    assert_eq!(served(), [true, false]);
}
