//! What a site can observe while the daemon stops.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{Host, SECONDS, Signal, pause, wait};

use crate::{BINARIES, CONF, VRRP_PID, host, pid, read_proc};

const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n protocol TCP\n lb_kind DR\n real_server 192.168.15.102 80 {\n }\n}\n";

/// vrrpd is suspended, so that it holds the VIP for as long as the test needs.
#[test]
fn table_stays_until_vip_has_left() {
    let host = host();
    host.write(CONF, &(file(100, "") + SERVICE));
    let has_table = || host.ok("ipvsadm -Sn").contains("192.168.15.102");
    for stop in ["kill $(cat keepalived.pid)", "kill $(cat *.pid)", "kill -9 $(cat keepalived.pid)"] {
        let parent = host.spawn(&format!("{} -n -l", BINARIES[1]));
        wait(20 * SECONDS, "the VIP and the table", || holds(&host) && has_table());
        let vrrpd = pid(&host, VRRP_PID).unwrap_or_default();
        host.ok(&format!("kill -STOP {vrrpd}"));
        wait(20 * SECONDS, "vrrpd to be suspended", || {
            read_proc(&host, vrrpd, "status").contains("(stopped)")
        });
        host.ok(&["sh", "-c", &format!("cd /run; {stop}")]);
        wait(20 * SECONDS, "a pending SIGTERM for vrrpd", || {
            read_proc(&host, vrrpd, "status").contains("ShdPnd:\t0000000000004000")
        });
        // tcpcheck handles its signals before it answers.
        host.ok("tcpcheck status");
        assert!(has_table(), "{stop}: {}", parent.log());
        host.ok(&format!("kill -CONT {vrrpd}"));
        wait(20 * SECONDS, "both children to exit", || host.run("pgrep -x vrrpd|tcpcheck").status == 1);
        assert!(!holds(&host) && !has_table(), "{stop}: {}", parent.log());
        parent.wait_for_exit(20 * SECONDS);
    }
}

/// Returns the lines that the scripts have appended to /run/events.
fn events(host: &Host) -> String {
    host.run("cat /run/events").stdout
}

#[test]
fn startup_and_shutdown_scripts_run_once_around_both_children() {
    let host = host();
    host.script(
        "/run/bin/count",
        "echo $1 $(ipvsadm -Sn | wc -l) $(ip -o address | grep -c 15.111) >>/run/events",
    );
    let scripts = "startup_script \"/run/bin/count up\"\n shutdown_script \"/run/bin/count down\"";
    host.write(
        CONF,
        &format!("global_defs {{\n script_user root\n {scripts}\n}}\n{}{SERVICE}", file(100, "")),
    );
    for keepalived in BINARIES {
        host.write("/run/events", "");
        let parent = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        let first = pid(&host, VRRP_PID).unwrap_or_default();
        host.ok(&format!("kill {first}"));
        wait(20 * SECONDS, "a new child", || {
            pid(&host, VRRP_PID).is_some_and(|new| new != first) && holds(&host)
        });
        assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        assert_eq!(events(&host), "up 0 0\ndown 0 0\n", "{keepalived}");
    }
}

#[test]
fn a_shutdown_script_that_was_missing_at_the_last_reload_does_not_run() {
    for keepalived in BINARIES {
        let host = host();
        let config = |vip: &str| {
            let instance = file(100, "").replace("15.111", vip);
            format!("global_defs {{\n script_user root\n shutdown_script /run/bin/last\n}}\n{instance}")
        };
        host.script("/run/bin/last", "echo ran >>/run/events");
        host.write(CONF, &config("15.112"));
        let parent = host.spawn(&format!("{keepalived} -n -l"));
        parent.wait_for_line("Entering MASTER STATE", 20 * SECONDS);
        host.ok("rm /run/bin/last");
        host.write(CONF, &config("15.111"));
        parent.signal(Signal::SIGHUP);
        wait(20 * SECONDS, keepalived, || holds(&host));
        host.script("/run/bin/last", "echo ran >>/run/events");
        assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        assert_eq!(events(&host), "", "{keepalived}");
    }
}

/// The address owner is master at once, and with this interval it would wait 80 s for a successor.
fn slow_master(lines: &str) -> String {
    file(255, lines).replace("advert_int 0.1", "advert_int 40")
}

/// A killed container leaves the VIP, but no state file. Before Linux 5.18, only that file identifies the VIP.
#[test]
fn priority_255_starts_as_master_and_gives_up_a_leftover_vip() {
    for keepalived in BINARIES {
        let host = host();
        host.script("/run/bin/note", "echo $3 >>/run/events");
        host.write(CONF, &slow_master("notify /run/bin/note root"));
        let killed =
            host.spawn(&format!("unshare --pid --fork --kill-child --mount-proc {keepalived} -n -l"));
        wait(20 * SECONDS, "the first MASTER", || events(&host).contains("MASTER"));
        killed.kill();
        wait(20 * SECONDS, "the container to end", || host.run("pgrep -x keepalived|vrrpd").status == 1);
        assert!(holds(&host), "{keepalived}");
        host.ok(&["sh", "-c", "rm /run/events /run/*.pid"]);
        if host.sh("printf '5.18\\n%s\\n' $(uname -r) | sort -CV").status == 0 {
            host.ok("rm -rf /run/vrrpd");
        }
        let parent = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, "MASTER", || events(&host).contains("MASTER"));
        assert_eq!(events(&host), "MASTER\n", "{keepalived}");
        assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        assert!(!holds(&host), "{keepalived}: {}", parent.log());
    }
}

#[test]
fn priority_255_leaves_the_own_addresses_of_the_host() {
    let host = host();
    host.ok("ip address add 2001:db8::5/64 dev ens192");
    host.ok("ip address add 2001:db8::6/64 dev ens192 nodad");
    host.ok("ip address add 198.51.100.20/24 dev ens192");
    let addresses = || host.ok("ip -brief address show dev ens192 scope global");
    let before = addresses();
    let own = Vec::from_iter(before.split_whitespace().skip(2));
    let vips = format!("{}\n }}\n virtual_ipaddress_excluded {{\n {}", own[0], own[1..].join("\n"));
    host.write(CONF, &slow_master("track_interface {\n lo\n }").replace("192.168.15.111", &vips));
    for has_fault in [false, true] {
        let parent = host.spawn(&format!("{} -n -l", BINARIES[1]));
        parent.wait_for_line("Entering MASTER STATE", 20 * SECONDS);
        if has_fault {
            host.ok("ip link set lo down");
            parent.wait_for_line("Entering FAULT STATE", 20 * SECONDS);
        }
        assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        host.ok(&format!("{} --cleanup", BINARIES[1]));
        assert_eq!(addresses(), before, "{}", parent.log());
    }
}

#[test]
fn vip_goes_at_once_and_scripts_are_terminated() {
    let host = host();
    host.script(
        "/run/bin/forever",
        "trap 'echo $1 terminated >>/run/events; exit' TERM\n\
         echo $1 $(ip -o address | grep -c 15.111) >>/run/events; while :; do sleep 1 & wait; done",
    );
    host.script("/run/bin/check", "! grep -q master /run/events || exec /run/bin/forever check");
    let scripts = "notify_master \"/run/bin/forever master\"\n notify_stop \"/run/bin/forever stop\"\n \
                   track_script {\n chk\n }";
    let check = "vrrp_script chk {\n script /run/bin/check\n timeout 100\n}\n";
    host.write(CONF, &format!("global_defs {{\n script_user root\n}}\n{check}{}", slow_master(scripts)));
    host.write("/run/events", "");
    let parent = host.spawn(&format!("{} -n -l", BINARIES[1]));
    wait(20 * SECONDS, "the scripts", || events(&host) == "master 1\ncheck 1\n");
    assert_eq!(parent.stop(9 * SECONDS), 0, "{}", parent.log());
    assert!(!holds(&host), "{}", parent.log());
    wait(20 * SECONDS, "the scripts to be terminated", || {
        let events = events(&host);
        ["check terminated", "master terminated"].iter().all(|line| events.contains(line))
            && host.run("pgrep -f bin/forever").status == 1
    });
    assert!(!events(&host).contains("stop 1"), "notify_stop must find the VIP removed");
}

#[test]
fn notify_scripts_start_before_a_successor_takes_over() {
    let host = host();
    host.script("/run/bin/note", "echo $3 >>/run/events");
    host.write(CONF, &slow_master("notify /run/bin/note root"));
    let vrrpd = host.spawn(&format!("vrrpd --config {CONF}"));
    let is_last = |state: &str| events(&host).lines().last() == Some(state);
    wait(20 * SECONDS, "MASTER", || is_last("MASTER"));
    let _release = host.spawn("vrrpd release --force");
    wait(20 * SECONDS, "BACKUP", || is_last("BACKUP"));
    host.ok("vrrpd resume");
    wait(20 * SECONDS, "MASTER again", || is_last("MASTER"));
    vrrpd.signal(Signal::SIGTERM);
    wait(20 * SECONDS, "STOP", || is_last("STOP"));
    assert!(holds(&host), "{}", vrrpd.log());
    pause(SECONDS / 2); // an immediate SIGTERM would count as a copy of the first
    assert_eq!(vrrpd.stop(20 * SECONDS), 0, "{}", vrrpd.log());
    assert_eq!(events(&host).matches("STOP").count(), 1);
}
