//! Split brain: vrrpd reports the other master and the cause, and the suggested fix works.

use lab::fixtures::vrrp_routers::{Program, VIP, VRRPD, file, holds, routers};
use lab::{Host, SECONDS, wait};
use lvs_core::sys::clock;

/// Typical default-deny firewalls for nft, iptables and firewalld, each with the start of the expected advice.
const FILTERS: [(&str, &str); 3] = [
    (
        "nft -f - <<'END'\ntable inet filter {\nchain input {\ntype filter hook input priority 0; policy drop;\n\
         ct state established,related accept\niif lo accept\nmeta l4proto icmp accept\ntcp dport 22 accept\n}\n}\nEND",
        "nft insert rule inet filter input ",
    ),
    (
        "iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\niptables -A INPUT -i lo -j ACCEPT\n\
         iptables -A INPUT -p icmp -j ACCEPT\niptables -A INPUT -j REJECT --reject-with icmp-host-prohibited",
        "iptables -I INPUT ",
    ),
    (
        "nft -f - <<'END'\ntable inet firewalld {\nchain filter_IN_public {\ntcp dport 22 accept\n}\n\
         chain filter_INPUT {\ntype filter hook input priority 10; policy accept;\nct state { established, related } accept\n\
         iifname lo accept\njump filter_IN_public\nmeta l4proto { icmp, ipv6-icmp } accept\nreject with icmpx admin-prohibited\n}\n}\nEND",
        "firewall-cmd --permanent --add-protocol=112",
    ),
];

const CONFLICT_MESSAGE: &str = "192.168.15.111 is at ";

#[test]
fn blocking_firewall_is_reported_and_causes_no_split_brain() {
    if lab::lacks_firewall() {
        return;
    }
    std::thread::scope(|scope| {
        // With the short interval, the backup listens below the firewall only after it has been master.
        let others = [(Program::Vrrpd, "0.04"), (Program::Keepalived, "0.1"), (Program::Vrrpd, "0.1")];
        for ((filter, advice), (other, interval)) in FILTERS.into_iter().zip(others) {
            scope.spawn(move || {
                let [high, low] = [150, 100].map(|priority| file(priority, "").replace("0.1", interval));
                let [high, low] = routers([&high, &low]);
                low.ok(&["bash", "-ec", filter]);
                let check = || low.run("vrrpd check /etc/vrrp.conf").stdout;
                assert!(
                    check().contains("drops VRRP advertisements") && check().contains(advice),
                    "{}",
                    check()
                );
                let _high = other.start(&high);
                wait(10 * SECONDS, "the higher-priority router to be master", || holds(&high));
                let daemon = low.spawn(VRRPD);
                let line =
                    daemon.wait_for_line("this host's firewall (packet filter) drops VRRP", 10 * SECONDS);
                let command = line.text.split_once("to allow it, run: ").map_or("", |(_, command)| command);
                assert!(command.starts_with(advice), "{}", line.text);
                // On a busy machine it may have been master for a moment.
                wait(10 * SECONDS, "one master", || {
                    let trouble = "  trouble    advertisements from 192.168.15.100 are blocked";
                    holds(&high) && !holds(&low) && low.ok("vrrpd status").contains(trouble)
                });
                if advice.starts_with("firewall-cmd") {
                    low.ok("nft insert rule inet firewalld filter_IN_public meta l4proto 112 accept");
                } else {
                    low.ok(&["bash", "-ec", command]);
                }
                wait(10 * SECONDS, "the warning to clear", || {
                    holds(&high) && !holds(&low) && !low.ok("vrrpd status").contains("trouble")
                });
                assert!(!check().contains("drops VRRP advertisements"), "{}", check());
            });
        }
    });
}

/// The backup sees its master's advertisements before the firewall drops them, and so does not take over.
#[test]
fn firewall_enabled_later_causes_no_split_brain() {
    if lab::lacks_firewall() {
        return;
    }
    let [high, low] = [150, 100].map(|priority| file(priority, "").replace("0.1", "1"));
    let [high, low] = routers([&high, &low]);
    let _high = high.spawn(VRRPD);
    wait(10 * SECONDS, "the higher-priority router to be master", || holds(&high));
    let daemon = low.spawn(VRRPD);
    for _ in 0..2 {
        let sees_master = || low.run("vrrpd status").stdout.contains("192.168.15.100");
        wait(10 * SECONDS, "the backup to see its master", sees_master);
        let known = daemon.lines().len();
        low.ok(&["bash", "-ec", FILTERS[0].0]);
        let is_logged = || daemon.lines_after(known).iter().any(|l| l.text.contains("drops VRRP"));
        wait(
            20 * SECONDS,
            "the backup to see its master through packet capture despite the firewall",
            is_logged,
        );
        low.ok("nft flush ruleset");
        wait(10 * SECONDS, "the warning to clear", || !low.ok("vrrpd status").contains("trouble"));
    }
    assert!(!daemon.log().contains("becoming master"), "{}", daemon.log());
}

/// keepalived receives nothing through its host's firewall and becomes master too.
#[test]
fn second_master_behind_a_firewall_is_reported_with_its_address() {
    if lab::lacks_firewall() {
        return;
    }
    let [high, low] = routers([&file(150, ""), &file(100, "")]);
    low.ok(&["bash", "-ec", FILTERS[0].0]);
    let daemon = high.spawn(VRRPD);
    wait(10 * SECONDS, "the higher-priority router to be master", || holds(&high));
    let _low = Program::Keepalived.start(&low);
    let line = daemon.wait_for_line(CONFLICT_MESSAGE, 15 * SECONDS);
    assert!(
        line.text.contains("(192.168.15.101), too")
            && line.text.contains("it does not receive this host's advertisements"),
        "{}",
        line.text
    );
    assert!(
        high.ok("vrrpd status")
            .contains("  rival      192.168.15.111 is at 02:00:c0:a8:0f:65 (192.168.15.101), too")
    );
    assert!(
        high.ok("vrrpd metrics")
            .contains("vrrpd_addresses_contested{instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"} 1")
    );
    low.ok("nft flush ruleset");
    wait(10 * SECONDS, "one master", || !holds(&low));
    daemon.wait_for_line("is not at 02:00:c0:a8:0f:65 any more", 30 * SECONDS);
}

/// Two masters that miss each other's advertisements detect the conflict, and one yields.
#[test]
fn missing_multicast_is_reported_and_resolved() {
    std::thread::scope(|scope| {
        for (other, lines) in [
            (Program::Vrrpd, ""),
            (Program::Keepalived, ""),
            (Program::Vrrpd, "use_vmac"),
            (Program::Keepalived, "use_vmac"),
        ] {
            scope.spawn(move || {
                let [high, low] = routers([&file(150, lines), &file(100, lines)]);
                let holds = |host: &Host| host.ok("ip -o -4 address").contains(VIP);
                // Fill the neighbor caches, as is usual on a shared LAN.
                high.ok("ping -c 1 -W 5 192.168.15.101");
                let switch = high.lab().switch();
                for host in [&high, &low] {
                    let port = high.lab().port(host.name(), "ens192");
                    switch.ok(&format!("bridge link set dev {port} mcast_flood off"));
                }
                let second = other.start(&low);
                wait(10 * SECONDS, "the lower-priority router to be master", || holds(&low));
                let first = high.spawn(VRRPD);
                wait(15 * SECONDS, "only the higher-priority router to be master", || {
                    holds(&high) && !holds(&low)
                });
                let logs = first.log() + &second.log();
                // A virtual MAC address does not identify the peer.
                let peer = if lines.is_empty() { "192.168.15.10" } else { "" };
                let advice = format!("write unicast_peer {{ {peer}");
                for part in [CONFLICT_MESSAGE, "no advertisement from that host arrives on ens192", &advice] {
                    assert!(logs.contains(part), "{logs}");
                }
                // A busy machine may hold up advertisements for longer than the three intervals.
                let mut since = clock::now();
                wait(30 * SECONDS, "one master for two seconds", || {
                    let now = clock::now();
                    if !holds(&high) || holds(&low) {
                        since = now;
                    }
                    now - since >= 2 * SECONDS
                });
                assert_eq!(first.stop(10 * SECONDS), 0);
                wait(10 * SECONDS, "the lower-priority router to be master again", || holds(&low));
            });
        }
    });
}

/// Creates hosts that must not count as conflicts: a real server with the VIP on lo, and a proxy ARP gateway with a
/// container bridge.
fn bystanders(lab: &lab::Lab) -> [Host; 2] {
    let [server, gateway] = [lab.host("r102", &["192.168.15.102/21"]), lab.host("g1", &["192.168.15.1/21"])];
    server.ok("rs-prep up 192.168.15.111");
    gateway.ok("sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.ens192.proxy_arp=1");
    for line in [
        "ip link add br0 type bridge",
        "ip link add box type veth peer name inside",
        "ip link set box master br0",
        "ip link set box up",
        "ip link set inside up",
        "ip link set br0 up",
        "ip address add 10.88.0.1/16 dev br0",
        "ip route add default via 10.88.0.2 dev br0",
    ] {
        gateway.ok(line);
    }
    [server, gateway]
}

#[test]
fn normal_operation_reports_no_conflict() {
    std::thread::scope(|scope| {
        for lines in ["", "use_vmac"] {
            scope.spawn(move || {
                let [high, low] = routers([&file(150, lines), &file(100, lines)]);
                let _others = bystanders(high.lab());
                let daemons = [&high, &low].map(|host| host.spawn(VRRPD));
                let master = |host: &Host| host.ok("ip -o -4 address").contains("192.168.15.111/");
                let is_alone = |one: &Host, other: &Host| {
                    wait(10 * SECONDS, one.name(), || master(one) && !master(other));
                };
                is_alone(&high, &low);
                for subcommand in ["release", "resume", "reload", "garp"] {
                    high.ok(&format!("vrrpd {subcommand}"));
                    if subcommand == "release" {
                        is_alone(&low, &high);
                    } else {
                        is_alone(&high, &low);
                    }
                    // Wait until the master has probed twice for its VIP.
                    lab::pause(3 * SECONDS);
                }
                for daemon in &daemons {
                    let log = daemon.log();
                    assert!(!log.contains("two hosts") && !log.contains("cut off"), "{lines}: {log}");
                }
            });
        }
    });
}
