//! Selecting the VIPs from a keepalived.conf.

use lab::Lab;
use lab::fixtures::example_cluster::{CONFIG, FILE};

use crate::{VIP, real_server, state};

#[test]
fn config_selects_vips_for_this_host() {
    let lab = Lab::new();
    let file = "\
virtual_server_group two {
    192.168.15.113-114 80
}
virtual_server 192.168.15.111 443 {
    lb_kind DR
    protocol TCP
    real_server 192.168.15.109 443 {
    }
}
virtual_server 192.168.15.112 7885 {
    lb_kind DR
    protocol TCP
    real_server 192.168.15.102 7885 {
    }
}
virtual_server group two {
    lb_kind DR
    protocol TCP
    real_server 192.168.15.102 80 {
    }
}
virtual_server 192.168.15.115 80 {
    lb_kind NAT
    protocol TCP
    real_server 192.168.15.102 80 {
    }
}
";
    let host = real_server(&lab);
    host.write("/etc/keepalived.conf", file);
    let up = host.run("rs-prep up --config /etc/keepalived.conf");
    assert_eq!(up.status, 0, "{up}");
    let ready =
        ["192.168.15.112: ready on lo:0", "192.168.15.113: ready on lo:1", "192.168.15.114: ready on lo:2"];
    assert_eq!(up.stdout.lines().collect::<Vec<_>>(), ready);
    assert!(up.stderr.contains("nothing to prepare for a NAT service"), "{up}");
    let check = host.run("rs-prep check --config /etc/keepalived.conf");
    assert!(check.stderr.contains("/etc/keepalived.conf:") && check.stderr.contains("warning"), "{check}");
    host.ok("rs-prep down --config /etc/keepalived.conf");
    assert_eq!(host.ok("ls /run/rs-prep"), "lock\n");

    let unlisted = lab.host("r1", &["192.168.15.1/21"]);
    unlisted.write("/etc/keepalived.conf", file);
    let up = unlisted.run("rs-prep up --config /etc/keepalived.conf");
    assert_eq!(up.status, 1, "{up}");
    assert!(up.stderr.contains("this host has no address of a real server"), "{up}");
    unlisted.write("/etc/broken.conf", "virtual_server 192.168.15.111 443 {\n lb_kind DR\n");
    let up = unlisted.run("rs-prep up --config /etc/broken.conf");
    assert_eq!(up.status, 2, "{up}");
    assert!(up.stderr.contains("/etc/broken.conf:1:"), "{up}");
    let check = unlisted.run("rs-prep check --config /etc/broken.conf");
    assert_eq!(check.status, 2, "{check}");
    assert_eq!(check.stderr.matches("is never closed").count(), 1, "each error is reported once: {check}");
    let missing = unlisted.run("rs-prep check --config /etc/none.conf");
    assert_eq!((missing.status, missing.stderr.as_str()), (2, "rs-prep: /etc/none.conf: no such file\n"));
    assert_eq!(unlisted.run("rs-prep up --config /etc/none.conf").status, 2);
    let probe = unlisted.run("rs-prep probe 192.168.15.99 --dev ens192 --config /etc/keepalived.conf");
    assert_eq!(probe.status, 2, "{probe}");
    assert!(probe.stderr.contains("no virtual_server has the VIP 192.168.15.99"), "{probe}");
}

#[test]
fn default_config_supplies_vips() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    host.ok("mkdir -p /etc/keepalived");
    host.write(FILE, CONFIG);
    let check = host.run("rs-prep check");
    assert!(check.status == 1 && check.stdout.contains(VIP), "{check}");
    host.ok("rs-prep up");
    assert!(host.ok("ip address show dev lo").contains(VIP));
    host.ok("rs-prep down");
    assert_eq!(state(&host), before);
}
