//! `up --persist` and `down --persist`.

use lab::{Host, Lab};

use crate::{VIP, has_host_scope, has_vip, real_server, reboot, state};

const UNIT: &str = "/etc/systemd/system/rs-prep.service";
const NETWORK: &str = "/etc/systemd/network/90-lvs-real-server.network";
const SETTINGS: &str = "/etc/sysctl.d/90-lvs-real-server.conf";
const SECOND: &str = "192.168.15.112";

/// Returns the running state, and the boot files with their inodes, which change when a file is replaced.
fn everything(host: &Host) -> String {
    let files = format!("{UNIT} /etc/systemd/system/*.wants/rs-prep.service {NETWORK} {SETTINGS}");
    state(host) + &host.sh(&format!("ls -i {files}; cat {files}")).stdout
}

#[track_caller]
fn assert_refused(host: &Host, command: &str, status: i32, reason: &str) {
    let before = everything(host);
    let refused = host.run(command);
    assert!(refused.status == status && refused.stderr.contains(reason), "{refused}");
    assert_eq!(everything(host), before, "{command}");
}

#[test]
fn vips_are_added_and_retired_one_by_one() {
    let host = real_server(&Lab::new());
    let bare = everything(&host);
    host.ok("rs-prep up 192.168.15.111 --scope host --persist");
    let first = everything(&host);
    let again = host.ok("rs-prep up 192.168.15.111 --persist");
    assert_eq!(again, format!("{VIP}: was ready\n{VIP}: was persisted in {UNIT}\n"));
    assert_eq!(everything(&host), first);

    host.ok("rs-prep up 192.168.15.112 2001:db8::111 --scope global --persist");
    reboot(&host);
    assert!(has_host_scope(&host, VIP) && !has_host_scope(&host, SECOND) && state(&host).contains(SECOND));

    for _ in 0..2 {
        let down = host.run("rs-prep down 192.168.15.112 --persist");
        assert!(down.status == 0 && !down.stderr.contains("next boot"), "{down}");
        assert!(has_vip(&host) && !state(&host).contains(SECOND));
    }
    reboot(&host);
    assert!(
        has_host_scope(&host, VIP)
            && state(&host).contains("2001:db8::111")
            && !state(&host).contains(SECOND)
    );
    host.ok("rs-prep down --all --persist");
    assert_eq!(everything(&host), bare);
}

#[test]
fn another_format_is_kept_and_its_settings_stay() {
    let host = real_server(&Lab::new());
    host.ok("rs-prep persist 192.168.15.111 --format networkd --write");
    assert_refused(&host, "rs-prep up 192.168.15.112 --scope host --persist", 1, "cannot store scope host");
    assert_refused(&host, "rs-prep up 192.168.15.112 --tunnel --persist", 1, "cannot store a tunnel");
    host.ok("rs-prep up 192.168.15.112 --persist");
    let network = host.read(NETWORK);
    assert!(network.contains(VIP) && network.contains(SECOND) && host.try_read(UNIT).is_none(), "{network}");

    host.ok("ip address add 192.168.15.111/32 dev lo");
    let down = host.run("rs-prep down --all --persist");
    assert!(down.status == 0 && down.stderr.contains("192.168.15.111: stays until the next boot"), "{down}");
    assert!(host.try_read(NETWORK).is_none() && host.try_read(SETTINGS).is_some());
}

#[test]
fn dry_run_changes_nothing() {
    let host = real_server(&Lab::new());
    host.ok("rs-prep up 192.168.15.111 --persist");
    let before = everything(&host);
    for (command, verb) in [("up 192.168.15.112", "write"), ("down --all", "remove")] {
        let printed = host.ok(&format!("rs-prep {command} --persist -n"));
        assert!(
            printed.contains("ip address") && printed.contains(&format!("# {verb} {UNIT}\n")),
            "{printed}"
        );
        assert_eq!(everything(&host), before);
    }
}

#[test]
fn refusal_of_either_half_changes_nothing() {
    let host = real_server(&Lab::new());
    assert_refused(&host, "rs-prep up 192.168.15.111 --persist --label lo:web", 2, "cannot store --label");
    assert_refused(&host, "rs-prep up 192.168.15.111 --persist --no-route", 2, "cannot store --no-route");
    assert_refused(&host, "rs-prep up 2001:db8::111 --persist --scope host", 2, "no scope host");
    assert_refused(&host, "rs-prep up 192.168.15.102 --persist", 1, "it is on ens192");
    host.write(UNIT, "[Unit]\n");
    assert_refused(&host, "rs-prep up 192.168.15.111 --persist", 1, "not written by rs-prep");
    host.ok(&format!("rm {UNIT}"));

    host.ok("rs-prep up 192.168.15.111 --persist");
    host.ok("mount -o bind,ro /etc/systemd/system /etc/systemd/system");
    for command in ["rs-prep up 192.168.15.112 --persist", "rs-prep down 192.168.15.111 --persist"] {
        assert_refused(&host, command, 1, "Read-only file system");
    }
}

#[test]
fn down_without_the_option_names_it() {
    let host = real_server(&Lab::new());
    host.ok("rs-prep --state-dir /run/other up 192.168.15.111 192.168.15.112 --persist");
    let down = host.run("rs-prep --state-dir /run/other down 192.168.15.111");
    let command = "rs-prep --state-dir /run/other down 192.168.15.111 --persist";
    assert!(down.stderr.trim_end().ends_with(command), "{down}");
    host.ok(command);
    let unit = host.read(UNIT);
    assert!(
        unit.contains("--state-dir /run/other up --scope host 192.168.15.112\n") && !unit.contains(VIP),
        "{unit}"
    );
}
