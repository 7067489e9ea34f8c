//! `check --fix` never removes or restores an address that it must leave alone, and `check` reports only what concerns a
//! real server.

use lab::{Lab, Output, SECONDS};
use serde_json::Value;

use crate::{VIP, addresses, real_server};

/// Returns the suggested commands of the finding with the given code.
fn commands(check: &Output, code: &str) -> Vec<String> {
    let report: Value = serde_json::from_str(&check.stdout).unwrap_or_else(|e| panic!("{e}: {check}"));
    let found = report["findings"].as_array().unwrap().iter().find(|finding| finding["code"] == code);
    let found = found.unwrap_or_else(|| panic!("no {code}: {check}"))["commands"].as_array().unwrap().clone();
    found.iter().map(|command| command.as_str().unwrap().to_owned()).collect()
}

#[test]
fn own_address_is_never_treated_as_vip() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = addresses(&host);
    let fix = host.run("rs-prep check --fix 192.168.15.102");
    assert_eq!(fix.status, 1, "{fix}");
    assert!(fix.stdout.contains("is it a VIP at all?"), "{fix}");
    let up = host.run("rs-prep up 192.168.15.102");
    assert_eq!(up.status, 1, "{up}");
    assert!(!up.stderr.contains("address del"), "{up}");
    assert_eq!(addresses(&host), before);
}

/// AnyIP networks on lo and VIPs added by other tools are not changed unless they are named.
#[test]
fn unnamed_addresses_are_left_alone() {
    let lab = Lab::new();
    let host = real_server(&lab);
    for address in ["198.51.100.1/24", "2001:db8:5::1/64", "192.0.2.7/32"] {
        host.ok(&format!("ip address add {address} dev lo"));
    }
    let before = addresses(&host);
    host.ok("rs-prep up 192.168.15.111");
    let with_vip = addresses(&host);
    for (args, warnings) in [("--fix 192.168.15.111", 2), ("--fix", 2)] {
        let check = host.run(&format!("rs-prep check {args} --json"));
        assert_eq!((check.status, addresses(&host)), (0, with_vip.clone()), "{check}");
        assert_eq!(check.stdout.matches("vip-mask").count(), warnings, "{check}");
        assert!(commands(&check, "vip-mask").is_empty(), "{check}");
    }
    host.ok("rs-prep down --all");
    assert_eq!(addresses(&host), before);

    // Fixing the sysctls for foreign VIPs does not make rs-prep their owner.
    host.ok("rs-prep check --fix");
    let down = host.run("rs-prep down --all");
    assert_eq!((down.status, addresses(&host)), (0, before), "{down}");
    assert!(down.stderr.contains("192.0.2.7/32 is on lo too"), "{down}");
    // A named address is fixed, and rs-prep manages it from then on.
    host.ok("rs-prep check --fix 198.51.100.1");
    assert!(addresses(&host).contains("198.51.100.1/32"));
}

/// Deleting a primary address also deletes its secondaries, here the host's own address.
#[test]
fn primary_vip_is_not_removed_automatically() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("ip address flush dev ens192");
    host.ok("sysctl -qw net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.ens192.promote_secondaries=0");
    for address in ["192.168.15.111/21", "192.168.15.102/21"] {
        host.ok(&format!("ip address add {address} dev ens192"));
    }
    host.ok("ip route add default via 192.168.8.1");
    let before = addresses(&host);
    let fix = host.run("rs-prep check --fix 192.168.15.111 --json");
    assert_eq!((fix.status, addresses(&host)), (1, before), "{fix}");
    assert!(fix.stdout.contains("192.168.15.102/21 would be removed with it"), "{fix}");
    commands(&fix, "vip-on-nic").iter().for_each(|command| {
        host.ok(command);
    });
    assert!(addresses(&host).contains("inet 192.168.15.102/21"), "{}", addresses(&host));
    assert!(host.ok("ip route").contains("default via 192.168.8.1"));
    let check = host.run("rs-prep check 192.168.15.111");
    assert!(check.status == 0 && check.stdout.ends_with("ready: 192.168.15.111\n"), "{check}");
}

#[test]
fn director_keeps_its_vip() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.write(
        "/etc/keepalived.conf",
        "vrrp_instance V {\n interface ens192\n virtual_router_id 51\n priority 100\n advert_int 1\n \
         virtual_ipaddress {\n  192.168.15.111/32\n }\n}\n",
    );
    let daemon = host.spawn("vrrpd --config /etc/keepalived.conf");
    lab::wait(20 * SECONDS, "the host holds the VIP", || addresses(&host).contains(VIP));
    let before = addresses(&host);
    let fix = host.run("rs-prep check --fix 192.168.15.111");
    assert_eq!((fix.status, addresses(&host)), (1, before), "{fix}");
    assert!(fix.stdout.contains("vrrpd runs here, so this host looks like a director"), "{fix}");
    daemon.kill();

    host.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
    if !addresses(&host).contains(VIP) {
        host.ok("ip address add 192.168.15.111/32 dev ens192");
    }
    let fix = host.run("rs-prep check --fix 192.168.15.111");
    assert_eq!(fix.status, 1, "{fix}");
    assert!(fix.stdout.contains("IPVS here has a service for 192.168.15.111"), "{fix}");
    assert!(addresses(&host).contains("ens192    inet 192.168.15.111/32"), "{}", addresses(&host));
}

/// A VIP that is removed while `check --fix` waits for the lock must stay removed.
#[test]
fn fix_does_not_restore_concurrently_removed_vip() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep up 192.168.15.111");
    host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.ens192.arp_ignore=0");
    let hold = "exec 9<>/run/rs-prep/lock; flock 9; echo held >&2; exec sleep 1000";
    let holder = host.spawn(&["sh", "-c", hold]);
    holder.wait_for_line("held", 10 * SECONDS);
    let fix = host.spawn("rs-prep check --fix");
    fix.wait_for_line("waiting for another rs-prep", 20 * SECONDS);
    host.ok("ip address del 192.168.15.111/32 dev lo");
    holder.kill();
    let status = fix.wait_for_exit(20 * SECONDS);
    assert!(!addresses(&host).contains(VIP), "{}\n{}", addresses(&host), fix.log());
    assert_eq!(status, 1, "{}", fix.log());
}

#[test]
fn check_omits_director_only_findings() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.write(
        "/etc/keepalived.conf",
        "vrrp_instance V {\n interface eth7\n virtual_router_id 51\n virtual_ipaddress {\n  192.168.15.111/32\n }\n}\n\
         virtual_server 192.168.15.111 80 {\n lb_kind DR\n real_server 192.168.15.102 80 {\n }\n}\n",
    );
    let check = host.run("rs-prep check --config /etc/keepalived.conf");
    assert!(check.stderr.contains("no-checker"), "{check}");
    assert!(!check.stderr.contains("FAULT"), "{check}");
}
