//! Two hosts that are both director and real server, set up with one configuration and `rs-prep up --config`.

use lab::fixtures::rs_prep_hosts::{codes, set};
use lab::{Daemon, Host, Lab, SECONDS, wait};

const FILE: &str = "\
global_defs {
    lvs_sync_daemon ens192 VI_1
}
vrrp_instance VI_1 {
    interface ens192
    virtual_router_id 51
    @a priority 200
    @b priority 100
    advert_int 1
    virtual_ipaddress {
        192.168.15.111/32
    }
}
virtual_server 192.168.15.111 7885 {
    lb_algo rr
    lb_kind DR
    protocol TCP
    delay_loop 1
    real_server 192.168.15.101 7885 {
        TCP_CHECK {
            connect_timeout 1
        }
    }
    real_server 192.168.15.102 7885 {
        TCP_CHECK {
            connect_timeout 1
        }
    }
}
";
const UP: &str = "rs-prep up --config /etc/lvs.conf";
const CHECK: &str = "rs-prep check --config /etc/lvs.conf";

struct Nodes {
    a: Host,
    b: Host,
    client: Host,
    /// The servers and the daemons of both hosts.
    daemons: Vec<Daemon>,
}

impl Nodes {
    /// Starts both hosts with `a` as master. `prepare` runs on each before (`false`) and after (`true`) its daemons
    /// start.
    fn new(file: &str, prepare: impl Fn(&Host, bool)) -> Self {
        let lab = Lab::new();
        let [a, b, client] = [("a", 101), ("b", 102), ("c", 9)]
            .map(|(name, last)| lab.host(name, &[&format!("192.168.15.{last}/21")]));
        let mut daemons = Vec::new();
        for host in [&a, &b] {
            host.write("/etc/lvs.conf", file);
            daemons.push(host.serve(&format!("lab server {} 7885", host.name())));
        }
        for host in [&a, &b] {
            prepare(host, false);
            daemons.push(host.spawn("tcpcheck watch --ipvs --config /etc/lvs.conf"));
            daemons.push(host.spawn("vrrpd --config /etc/lvs.conf"));
        }
        let nodes = Self { a, b, client, daemons };
        wait(20 * SECONDS, "a is master", || nodes.a.run("vrrpd status").stdout.contains("MASTER"));
        wait(20 * SECONDS, "both tables contain both real servers", || {
            [&nodes.a, &nodes.b].iter().all(|host| host.run("ipvsctl -Sn").stdout.matches("-a ").count() == 2)
        });
        [&nodes.a, &nodes.b].into_iter().for_each(|host| prepare(host, true));
        nodes
    }

    /// Makes `count` connections in sequence and returns each server's name, or an empty string on failure.
    fn responders(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.client.run("lab get 192.168.15.111:7885").stdout.trim().to_owned()).collect()
    }

    fn assert_balanced(&self, when: &str) {
        let responders = self.responders(20);
        for name in ["a", "b"] {
            // A concurrent weight change restarts the scheduler, so allow some imbalance.
            let count = responders.iter().filter(|responder| *responder == name).count();
            assert!(count.abs_diff(10) <= 2, "{when}: {responders:?}");
        }
    }
}

fn backup_only(host: &Host) -> String {
    host.ok("sysctl -n net.ipv4.vs.backup_only")
}

#[test]
fn up_prepares_both_roles_in_any_order() {
    // Prepare a when it is already master, and b before its daemons start.
    let nodes = Nodes::new(FILE, |host, late| {
        if (host.name() == "a") == late {
            host.ok(UP);
        }
    });
    for host in [&nodes.a, &nodes.b] {
        assert_eq!(backup_only(host), "1\n");
        assert!(host.ok("ip -o address show dev lo").contains("192.168.15.111/32"));
        let check = host.run(CHECK);
        assert_eq!(check.status, 0, "{check}");
        assert!(check.stdout.ends_with("\nready: 192.168.15.111\n"), "{check}");
        assert_eq!(
            check.stdout.matches("warning").count(),
            1,
            "the only warning is about the default route: {check}"
        );
        assert_eq!(host.ok(UP), "192.168.15.111: was ready\n");
        assert!(!host.run("vrrpd check --config /etc/lvs.conf").stdout.contains("[circle]"));
    }
    nodes.assert_balanced("before the handover");
    let probe = nodes
        .client
        .run("rs-prep probe 192.168.15.111 --dev ens192 --port 7885 -r 192.168.15.101 -r 192.168.15.102");
    assert_eq!(probe.status, 0, "{probe}");
    // If another host also has the VIP, the master is not reported as a leak.
    nodes.client.ok("ip address add 192.168.15.111/32 dev ens192");
    let probe = nodes.b.run("rs-prep probe 192.168.15.111 --dev ens192 -r 192.168.15.101 --json");
    assert_eq!(codes(&probe), set(&["two-holders"]), "{probe}");
    nodes.client.ok("ip address del 192.168.15.111/32 dev ens192");
    // The same holds for an IPv6 VIP in virtual_ipaddress_excluded.
    nodes.a.ok("ip address add fd00::101/64 dev ens192 nodad");
    nodes.a.ok("ip address add fd00::111/128 dev ens192 nodad");
    let excluded = "virtual_ipaddress_excluded {\n fd00::111\n }\n virtual_ipaddress {";
    nodes.client.write("/etc/keepalived/keepalived.conf", &FILE.replace("virtual_ipaddress {", excluded));
    let probe = nodes.client.run("rs-prep probe fd00::111 --dev ens192 -r fd00::101 --json");
    assert_eq!(codes(&probe), set(&[]), "{probe}");

    nodes.a.ok("vrrpd release");
    wait(20 * SECONDS, "b is master", || nodes.b.run("vrrpd status").stdout.contains("MASTER"));
    // For one second the new master schedules no connections to the old one.
    wait(10 * SECONDS, "a gets new connections again", || nodes.responders(2).contains(&"a".to_owned()));
    nodes.assert_balanced("after a handover");
    assert_eq!(nodes.a.run(CHECK).status, 0, "{}", nodes.a.run(CHECK));

    let persist = |which: &str| {
        let written = nodes.a.ok(&format!("rs-prep persist {which} --format sysctl.d --write"));
        assert!(written.contains("/etc/modules-load.d/lvs-real-server.conf"), "{written}");
        let settings = nodes.a.read("/etc/sysctl.d/90-lvs-real-server.conf");
        assert!(settings.contains("net.ipv4.vs.backup_only = 1\n"), "{settings}");
    };
    persist("--config /etc/lvs.conf");
    nodes.a.ok("rs-prep down --config /etc/lvs.conf");
    assert_eq!(backup_only(&nodes.a), "0\n");
    // Persisting another VIP keeps the settings of the first.
    persist("192.168.15.112");
    assert!(nodes.b.ok("ip -o address show dev ens192").contains("192.168.15.111/32"));
    drop(nodes.daemons);
}

#[test]
fn forwarding_loop_and_missing_vip_are_reported() {
    let naive = FILE.replace("lvs_sync_daemon ens192 VI_1", "");
    let nodes = Nodes::new(&naive, |host, late| {
        if !late && host.name() == "b" {
            host.ok("rs-prep up 192.168.15.111");
        }
    });
    let check = nodes.a.run("vrrpd check --config /etc/lvs.conf");
    assert!(check.stdout.contains("[circle]"), "{check}");
    assert!(check.stdout.contains("lvs_sync_daemon ens192 VI_1"), "{check}");
    let master = nodes.a.run(CHECK);
    assert!(master.stdout.contains("[vip-missing]"), "{master}");
    assert!(!master.stdout.contains("ip address del"), "the master keeps its VIP: {master}");
    let backup = nodes.b.run(CHECK);
    assert_eq!(backup.status, 1, "{backup}");
    for part in
        ["error [own-table]", "sysctl -qw net.ipv4.vs.backup_only=1", "lvs_sync_daemon IFACE INSTANCE"]
    {
        assert!(backup.stdout.contains(part), "{part}: {backup}");
    }
}

/// With VIPs split between the hosts, both always run a backup sync daemon. The `backup_only` setting from the
/// single-VIP configuration would then disable IPVS on both.
#[test]
fn obsolete_backup_only_is_reported_and_fixed() {
    let lab = Lab::new();
    let host = lab.host("a", &["192.168.15.101/21"]);
    host.write("/etc/lvs.conf", FILE);
    host.ok(UP);
    assert_eq!(backup_only(&host), "1\n");
    host.write("/etc/lvs.conf", &FILE.replace("lvs_sync_daemon ens192 VI_1", "lvs_sync_daemon ens192"));
    for command in ["vrrpd", "tcpcheck", "ipvsctl", "rs-prep"] {
        let check = host.run(&format!("{command} check --config /etc/lvs.conf"));
        assert!(check.stdout.contains("backup_only=0"), "{check}");
    }
    assert!(host.run(CHECK).stdout.contains("error [own-table]"));

    let persisted = host.ok("rs-prep persist --config /etc/lvs.conf --format unit");
    assert!(persisted.contains("net.ipv4.vs.backup_only = 0\n"), "{persisted}");
    host.ok(UP);
    assert_eq!(backup_only(&host), "0\n");
    assert!(!host.run("vrrpd check --config /etc/lvs.conf").stdout.contains("ipvs-off"));
}
