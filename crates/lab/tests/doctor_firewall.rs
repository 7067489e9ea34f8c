//! `lvs-doctor` and `ipvsctl settings` on clusters that a firewall breaks. These tests need a kernel with iptables.

use std::process::Command;

use lab::fixtures::closed_directors::{ClosedDirectors, VIPS, dual_stack_host};
use lab::fixtures::doctor_cluster::{
    DoctorCluster, Fault, Topology, assert_healthy, report, wait_for_report,
};
use lab::fixtures::units;
use lab::{Lab, SECONDS, wait};
use lvs_core::sys::clock;

const WEB: &str = "10.0.0.100:80";

/// Lets the printed fixes, which call `iptables`, reach the only backend that the lab's kernel has.
const USE_LEGACY: &str = "ln -sf /usr/sbin/iptables-legacy /etc/alternatives/iptables";

/// Returns the script for a firewall that admits only open connections and neighbor discovery, with a final rule for IPv4 and a policy for IPv6.
fn drop_by_default() -> &'static str {
    // A guest cannot load this module on demand. Any other kernel can, so the exit status does not matter.
    Command::new("/sbin/modprobe").args(["-d", "/run", "ip6_tables"]).output().expect("modprobe");
    "for tool in iptables-legacy ip6tables-legacy; do
      $tool -A INPUT -i lo -j ACCEPT; $tool -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
      $tool -A INPUT -m conntrack --ctstate INVALID -j DROP
    done
    iptables-legacy -A INPUT -s 10.0.0.9 -j DROP; iptables-legacy -A INPUT -j REJECT
    for type in 135 136; do ip6tables-legacy -I INPUT -p icmpv6 --icmpv6-type $type -j ACCEPT; done
    ip6tables-legacy -A INPUT -s 2001:db8::9 -j DROP; ip6tables-legacy -P INPUT DROP"
}

fn check_faults(topology: Topology, faults: &[(&str, &str, &str)]) {
    let cluster = DoctorCluster::new(topology);
    for &(on, rule, code) in faults {
        cluster.sh(on, USE_LEGACY);
        // The repair is the printed fix.
        cluster.check_faults(&[Fault {
            on,
            cause: &format!("iptables -A {rule}"),
            repair: "",
            expect: &[(on, code)],
        }]);
        cluster.sh(on, "iptables -F");
    }
}

#[test]
fn printed_fix_repairs_the_firewall() {
    check_faults(
        Topology::Nat,
        &[
            ("d1", "INPUT -p tcp -m conntrack --ctstate INVALID -j DROP", "invalid_packets"),
            ("d1", "FORWARD -j DROP", "forward_firewall"),
            ("r1", "INPUT -p tcp --dport 80 -j DROP", "firewall"),
            ("d2", "INPUT -p 112 -j DROP", "vrrp-firewall"),
        ],
    );
}

#[test]
fn fixes_for_invalid_packets_admit_no_denied_client() {
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    let master = cluster.host("d1");
    cluster.sh(
        "d1",
        "iptables -A INPUT -m conntrack --ctstate INVALID -j DROP; iptables -A INPUT -s 172.16.0.1 -j DROP",
    );
    for (list, code, status) in [("problems", "invalid_packets", "warning"), ("notes", "path_mtu", "healthy")]
    {
        let report = wait_for_report(master, code, |report| {
            report[list][0]["code"] == code && report["status"] == status
        });
        cluster.apply("d1", report[list][0]["fix"].as_str().expect("a fix"));
        assert!(!cluster.serves(), "{report}");
    }
    assert_healthy(master, &[]);
    cluster.sh("d1", "iptables -D INPUT -s 172.16.0.1 -j DROP");
    cluster.wait_for_service();
}

#[test]
fn printed_fix_opens_the_port_of_a_floating_ip() {
    check_faults(
        Topology::FloatingIp,
        &[
            ("d1", "INPUT ! -i lo -p tcp -m comment --comment 'redirect 80' -j REJECT", "firewall"),
            ("d1", "INPUT -p tcp --dport 80 -j REJECT", "firewall"),
        ],
    );
}

#[test]
fn printed_fixes_repair_marks_and_masquerading() {
    let cluster = DoctorCluster::new(Topology::Nat);
    cluster.sh("d1", USE_LEGACY);
    cluster.sh("r1 r2", "ip route replace default via 10.0.0.254");
    let cause = "iptables -t nat -A POSTROUTING -j MASQUERADE";
    cluster.check_faults(&[Fault { on: "d1", cause, repair: "", expect: &[("d1", "nat-conntrack")] }]);
    cluster.assert_undisturbed(WEB);
    assert_healthy(cluster.host("r1"), &[]);

    let cause = "edit 's/virtual_server 10.0.0.100 80/virtual_server fwmark 7/'; tcpcheck reload";
    let repair = "iptables -t mangle -A PREROUTING -d 10.0.0.100 -p tcp --dport 80 -j MARK --set-mark 7";
    cluster.check_faults(&[Fault { on: "d1", cause, repair, expect: &[("d1", "no-mark-rule")] }]);
    cluster.assert_undisturbed(WEB);
}

#[test]
fn strangers_and_rules_that_spare_the_clients_are_no_problem() {
    for topology in [Topology::FloatingIp, Topology::Direct] {
        let cluster = DoctorCluster::start(topology, USE_LEGACY);
        let master = cluster.host("d1");
        cluster.sh(
            "router",
            "ip address add 203.0.113.9/32 dev lo; iptables-legacy -A INPUT -d 203.0.113.9 -j DROP",
        );
        let strangers = [80, 3306].map(|port| {
            cluster.host("router").spawn(&format!("lab client 10.0.0.100:{port} --from 203.0.113.9 --rate 2"))
        });
        assert_healthy(master, &["no-replies"]);
        cluster.assert_undisturbed(WEB);
        drop(strangers);

        cluster.sh(
            "d1 d2",
            "iptables -t nat -N DOCKER; iptables -t nat -A PREROUTING -d 10.0.0.0/30 -j DOCKER
             iptables -t nat -A DOCKER ! -i docker0 -p tcp --dport 80 -j DNAT --to 172.17.0.2:80
             start statistics lab server statistics 9000; iptables -A INPUT -p tcp --dport 9000 -j DROP
             iptables -A INPUT -s 10.0.0.0/24,172.16.0.0/24 -j ACCEPT; iptables -P INPUT DROP",
        );
        // The earlier clients must no longer count as evidence.
        lab::pause(130 * SECONDS);
        let idle = report(master);
        assert!(idle["status"] == "healthy" && idle["notes"].to_string().contains("admits only"), "{idle}");
        cluster.assert_undisturbed(WEB);
    }
}

#[test]
fn untracked_clients_need_a_rule_for_their_state() {
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    let cause = "iptables -t raw -A PREROUTING -d 10.0.0.100 -p tcp -j CT --notrack
                 iptables -A INPUT -m state --state NEW,ESTABLISHED -j ACCEPT
                 iptables -A INPUT -p tcp --dport 80 -j DROP";
    let repair = "iptables -R INPUT 1 -m state --state UNTRACKED -j ACCEPT";
    cluster.check_faults(&[Fault { on: "d1", cause, repair, expect: &[("d1", "firewall")] }]);
    cluster.assert_undisturbed(WEB);
}

#[test]
fn nat_replies_that_a_failover_would_lose_are_noted() {
    let cluster = DoctorCluster::start(Topology::Nat, USE_LEGACY);
    let master = cluster.host("d1");
    let like_ufw = "iptables -F FORWARD; iptables -P FORWARD DROP; iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT";
    cluster.sh("d1", &format!("sysctl -w net.ipv4.vs.conntrack=1; {like_ufw}"));
    cluster.wait_for_service();
    let found =
        wait_for_report(master, "the note", |report| report["notes"][0]["code"] == "forward_firewall");
    assert!(
        found["status"] == "healthy" && found["planned_failover"]["connections_survive"] != true,
        "{found}"
    );

    let printed = "sysctl -w net.ipv4.vs.conntrack=0; mkdir -p /etc/sysctl.d; lvs-doctor firewall iptables 10.0.0.1 10.0.0.2 | sh";
    for remedy in [found["notes"][0]["fix"].as_str().expect("a fix"), printed] {
        cluster.sh("d1", &format!("{like_ufw}; {remedy}"));
        assert_healthy(master, &[]);
    }
    cluster.wait_for_service();
}

#[test]
fn printed_commands_admit_the_sync_of_directors_without_ipv4() {
    let lab = Lab::new();
    let directors = ["100", "101"].map(|last| {
        let host = lab.host(last, &[&format!("2001:db8::{last}/64")]);
        host.write("/run/rules", "-A -t [2001:db8::111]:443\n");
        units::write_options(
            &host,
            "--rules /run/rules",
            "--interface ens192 --vrid 51 --vip 2001:db8::111 --sync-connections",
        );
        let open = "lvs-doctor firewall iptables 2001:db8::100 2001:db8::101 | sh";
        host.ok(&["sh", "-ec", &format!("{}\n{open}", drop_by_default())]);
        let daemons = units::DIRECTOR.map(|unit| units::start(&host, unit));
        (host, daemons)
    });
    for (host, _) in &directors {
        wait(30 * SECONDS, "the other director's messages", || host.ok("vrrpd status").contains(": equal"));
    }
}

#[test]
fn printed_commands_open_iptables_for_the_whole_cluster() {
    let lab = Lab::new();
    let site =
        ClosedDirectors::new(&lab, "iptables", drop_by_default(), "iptables-legacy -S; ip6tables-legacy -S");
    let server = dual_stack_host(&lab, 11);
    server.ok("rs-prep up 10.0.0.100 2001:db8::100");
    let _programs = ["lab app r11 80 80=udp", "lab echo r11 7"].map(|program| server.serve(program));
    let [first, second] = &site.directors;
    let _first = units::DIRECTOR.map(|unit| units::start(first, unit));
    wait(20 * SECONDS, "a master", || first.holds(VIPS[0]));
    let _second = units::DIRECTOR.map(|unit| units::start(second, unit));
    site.assert_only_the_client_is_served();

    let connections = VIPS.map(|vip| site.client.spawn(&format!("lab echo-client {vip}:7")));
    for connection in &connections {
        connection.wait_for_line("r11 5", 10 * SECONDS);
    }
    wait(30 * SECONDS, "the other director's messages", || first.ok("vrrpd status").contains(": equal"));
    first.ok("vrrpd release");
    wait(10 * SECONDS, "the new master", || second.holds(VIPS[0]));
    for connection in &connections {
        connection.wait_for_line_after(clock::now(), "r11 ", 10 * SECONDS);
    }
    first.ok("vrrpd resume");
    site.assert_only_the_client_is_served();
    for director in &site.directors {
        assert_healthy(director, &[]);
    }

    drop(connections);
    for address in ["10.0.0.11", "2001:db8::11"] {
        // A director does not adopt the drain of a service's last server, so each needs the command.
        first.run(&format!("tcpcheck drain {address}"));
        second.ok(&format!("tcpcheck drain {address} --wait 10s --skip-inactive"));
    }
}

#[test]
fn printed_commands_open_a_service_with_a_mark() {
    let cluster = DoctorCluster::start(Topology::Direct, ":");
    cluster.sh(
        "d1",
        "edit 's/virtual_server 10.0.0.100 80/virtual_server fwmark 7/'; tcpcheck reload
         iptables-legacy -t mangle -A PREROUTING -d 10.0.0.100 -p tcp --dport 80 -j MARK --set-mark 7",
    );
    cluster.sh("d1", drop_by_default());
    assert!(!cluster.serves());
    cluster.sh("d1", "lvs-doctor firewall iptables 10.0.0.1 10.0.0.2 | sh");
    cluster.assert_undisturbed(WEB);
}

#[test]
fn printed_commands_store_no_firewalld_rule_that_fails_to_load() {
    let host = Lab::new().host("director", &["10.0.0.1/24"]);
    host.write("/run/rules", "-A -t 10.0.0.100:443\n-a -t 10.0.0.100:443 -r 10.0.0.11 -g\n");
    host.script(
        "/etc/firewall-cmd",
        r#"echo "$1" >>/run/calls; [ "$1" != --direct ] || { echo COMMAND_FAILED; exit 13; }"#,
    );
    let output = host.sh("lvs-doctor firewall firewalld 10.0.0.1 -f /run/rules | PATH=/etc:$PATH sh");
    assert!(output.status == 1 && output.stderr.contains("COMMAND_FAILED"), "{output}");
    assert!(host.read("/run/calls").ends_with("--permanent\n--direct\n"));
}

/// Prints the commands for iptables, and runs them.
const OPEN: &str = "lvs-doctor firewall iptables 10.0.0.1 10.0.0.2 >/run/open; sh /run/open";

#[test]
fn printed_commands_open_hardened_firewalls() {
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    let master = cluster.host("d1");
    let tracked = "-m state --state ESTABLISHED -j ACCEPT";
    for rules in [
        format!(
            "-A INPUT -s 10.0.0.0/24 -p vrrp -j ACCEPT; iptables -A INPUT {tracked}; iptables -P INPUT DROP"
        ),
        "-A INPUT -p tcp ! --syn -m state --state NEW -j DROP".to_owned(),
        format!(
            "-A OUTPUT -d 10.0.0.8/29 -j ACCEPT; iptables -A OUTPUT -p vrrp -j ACCEPT; iptables -A OUTPUT {tracked}; iptables -P OUTPUT DROP"
        ),
    ] {
        cluster.sh("d1", &format!("iptables {rules}"));
        assert!(!cluster.serves(), "{rules}");
        let found = wait_for_report(master, &rules, |report| report["problems"][0]["code"] == "firewall");
        assert_eq!(found["services"][0]["verdict"], "failing");

        let (hint, _) = found["problems"][0]["fix"]
            .as_str()
            .and_then(|fix| fix.split_once(" DIRECTOR..."))
            .expect("a hint");
        cluster.sh("d1", &format!("{hint} 10.0.0.1 10.0.0.2 >/run/open; sh /run/open"));
        cluster.wait_for_service();
        assert_healthy(master, &[]);
        cluster.sh("d1", "iptables -P INPUT ACCEPT; iptables -P OUTPUT ACCEPT; iptables -F");
    }
}

#[test]
fn printed_commands_fail_with_the_rule_that_they_cannot_pass() {
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    for rule in [
        "mangle -A PREROUTING -m conntrack --ctstate INVALID -j DROP",
        "filter -A INPUT -d 10.0.0.100/32 -j DROP",
    ] {
        cluster.sh("d1", &format!("iptables -F; iptables -t mangle -F; iptables -t {rule}"));
        let output = cluster.host("d1").sh(OPEN);
        assert!(output.status == 1 && output.stderr.contains(&rule.replacen(' ', ": ", 1)), "{output}");
    }
}

#[test]
fn denied_client_stays_out_with_sloppy_tcp() {
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    cluster.sh(
        "d1",
        &format!("sysctl -w net.ipv4.vs.sloppy_tcp=1; iptables -A INPUT -p tcp ! --syn -m state --state NEW -j DROP; iptables -A INPUT -s 172.16.0.1 -j DROP; {OPEN}"),
    );
    assert!(!cluster.serves());
    cluster.sh("d1", "iptables -D INPUT -s 172.16.0.1 -j DROP");
    cluster.wait_for_service();
}

#[test]
fn clients_show_what_an_unreadable_rule_does() {
    // The doctor does not interpret a packet's mark.
    for (rule, effect) in
        [("INPUT -p tcp --dport 80 ! --syn", "after the first"), ("OUTPUT -d 10.0.0.100", "outgoing")]
    {
        let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
        cluster.sh("d1", &format!("iptables -A {rule} -m mark --mark 0 -j DROP"));
        let _client = cluster.host("router").spawn(&format!("lab client {WEB} --rate 10"));
        wait_for_report(cluster.host("d1"), effect, |report| {
            let cause = report["problems"][0]["cause"].as_str().unwrap_or_default();
            report["services"][0]["verdict"] == "failing"
                && cause.contains(effect)
                && cause.contains("--mark")
        });
    }
}

#[test]
fn flood_of_syns_is_no_problem() {
    const FLOOD: &str = "from socket import *; import random, struct, time
raw = socket(AF_INET, SOCK_RAW, IPPROTO_RAW)
while True:
    source = bytes([198, 18, random.randrange(4), random.randrange(256)])
    header = struct.pack('!BxH4xBB2x4s4s', 0x45, 40, 64, 6, source, inet_aton('10.0.0.100'))
    raw.sendto(header + struct.pack('!HHIIBBHI', 40000, 80, 1, 0, 80, 2, 512, 0), ('10.0.0.100', 0))
    time.sleep(0.02)";
    let cluster = DoctorCluster::start(Topology::Direct, USE_LEGACY);
    let master = cluster.host("d1");
    cluster.sh("d1", &format!("{}\n{OPEN}", drop_by_default()));
    assert_healthy(master, &[]);

    // The flood's segments have no checksum.
    master.ok("sysctl -w net.netfilter.nf_conntrack_checksum=0");
    let _flood = cluster.host("router").spawn(&["python3", "-c", FLOOD]);
    wait_for_report(master, "the stalled handshakes", |report| {
        assert_eq!(report["status"], "healthy", "{report}");
        report["notes"].to_string().contains("no-replies") && report["services"][0]["verdict"] == "not-tested"
    });
}

#[test]
fn director_names_its_own_rule_against_a_replaced_peer() {
    let lab = Lab::new();
    let server = lab.host("r11", &["10.0.0.11/24"]);
    server.ok("rs-prep up 10.0.0.111");
    let _program = server.serve("lab server web 443");
    let directors = [("100", "102"), ("101", "100")].map(|(last, peer)| {
        let host = lab.host(last, &[&format!("10.0.0.{last}/24")]);
        host.write("/run/rules", "-A -t 10.0.0.111:443\n-a -t 10.0.0.111:443 -r 10.0.0.11 -g\n");
        units::write_options(&host, "--rules /run/rules", "--interface ens192 --vrid 51 --vip 10.0.0.111");
        let open = format!("lvs-doctor firewall iptables 10.0.0.{last} 10.0.0.{peer} | sh");
        host.ok(&["sh", "-ec", &format!("{}\n{open}", drop_by_default())]);
        let daemons = units::DIRECTOR.map(|unit| units::start(&host, unit));
        wait(30 * SECONDS, "a master", || last == "101" || host.holds("10.0.0.111"));
        (host, daemons)
    });
    wait_for_report(&directors[0].0, "its own firewall", |report| {
        report.to_string().contains("this host's firewall drops the messages of 10.0.0.101")
    });
}
