//! Working clusters are broken in many ways, and `lvs-doctor` must report the true cause first.

use lab::fixtures::doctor_cluster::{
    DoctorCluster, Fault, Topology, assert_healthy, report, wait_for_report,
};
use lab::{SECONDS, bin, wait};

type Expected<'a> = &'a [(&'a str, &'a str)];

const fn fault<'a>(on: &'a str, cause: &'a str, repair: &'a str, expect: Expected<'a>) -> Fault<'a> {
    Fault { on, cause, repair, expect }
}

/// The repair is the fix that the last of the expected reports has printed.
const PRINTED: &str = "";
const RELOAD_CHECKS: &str = "restore; tcpcheck reload";
const RELOAD_VRRP: &str = "restore; vrrpd reload";
const RESTART_VRRP: &str = "restore; restart_vrrpd";

#[rustfmt::skip]
const REAL_SERVER_FAULTS: &[Fault<'_>] = &[
    fault("r1", "ip address del 10.0.0.100/32 dev lo", PRINTED, &[("d1", "vip-missing"), ("r1", "vip-missing")]),
    fault("r1", "stop server; serve 10.0.0.11:80", "stop server; serve 80", &[("d1", "rip-only"), ("r1", "rip-only")]),
    fault("r1", "stop server", "serve 80", &[("d1", "server-down"), ("r1", "no-listener")]),
    fault("r1 r2", "stop server", "serve 80", &[("d1", "quorum-lost")]),
    fault("r1", "ip route replace default via 10.0.0.1", "ip route replace default via 10.0.0.254", &[("r1", "gateway-director")]),
    fault("r1", "ip route del default", "ip route add default via 10.0.0.254", &[("r1", "no-gateway")]),
    fault("router", "ip address add 10.0.0.11/32 dev ens192", "ip address del 10.0.0.11/32 dev ens192", &[("d1", "two-servers")]),
    fault("r1", "sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.ens192.arp_ignore=0", PRINTED,
        &[("d1", "leak"), ("r1", "arp-ignore")]),
];

#[rustfmt::skip]
const DIRECTOR_FAULTS: &[Fault<'_>] = &[
    fault("d1", "stop tcpcheck", PRINTED, &[("d1", "daemon-stopped")]),
    fault("d1", "edit 's/lb_algo rr/lb_algo wlc/'", PRINTED, &[("d1", "config-changed")]),
    fault("d1", "restore; edit 's/lb_kind DR/lb_kind DR\\nreal_server nonsense {/'", PRINTED, &[("d1", "config-invalid")]),
    fault("d1", "edit 's/#check/connect_port 81/'; tcpcheck reload", RELOAD_CHECKS, &[("d1", "quorum-lost")]),
    fault("d1", "edit '/protocol TCP/d'; tcpcheck reload", PRINTED, &[("d1", "no-protocol")]),
    fault("d1", "edit 's/10.0.0.100 80/10.0.0.100 8080/'; tcpcheck reload", PRINTED, &[("d1", "port-differs")]),
    fault("d1", "edit 's/10.0.0.100 80/10.0.0.99 80/'; tcpcheck reload", PRINTED, &[("d1", "vip-not-moved")]),
    fault("d1", "tcpcheck drain --force 10.0.0.11 10.0.0.12", PRINTED, &[("d1", "no-usable-server")]),
    fault("d1", "stop tcpcheck; edit '/TCP_CHECK/,/}/d'; ipvsctl -C", PRINTED, &[("d1", "service-missing")]),
    fault("d1", "restore", PRINTED, &[("d1", "daemon-stopped")]),
    fault("d1", "signal STOP tcpcheck", "signal CONT tcpcheck", &[("d1", "daemon-unresponsive")]),
];

#[rustfmt::skip]
const NAT_FAULTS: &[Fault<'_>] = &[
    fault("r1", "ip route replace default via 10.0.0.254", PRINTED, &[("r1", "nat-gateway")]),
    fault("r1", "ip route del default", PRINTED, &[("r1", "nat-gateway")]),
    fault("r1", "ip route replace default via 10.0.0.1", PRINTED, &[("r1", "nat-gateway-fixed")]),
    fault("r2", "stop server; serve 127.0.0.1:80", "stop server; serve 80", &[("d1", "server-down"), ("r2", "no-listener")]),
    fault("d2", "sysctl -qw net.ipv4.ip_forward=0", PRINTED, &[("d2", "forwarding")]),
];

#[rustfmt::skip]
const TUNNEL_FAULTS: &[Fault<'_>] = &[
    fault("r1", "ip address del 10.0.0.100/32 dev tunl0", "rs-prep up", &[("d1", "tunnel-broken"), ("r1", "vip-missing")]),
    fault("r1", "ip link set tunl0 down", "rs-prep up", &[("d1", "tunnel-broken"), ("r1", "device-down")]),
    fault("r1", "sysctl -qw net.ipv4.conf.tunl0.rp_filter=1", PRINTED, &[("d1", "tunnel-broken"), ("r1", "tunnel-rp-filter")]),
    fault("r2", "stop server; serve 10.0.0.12:80", "stop server; serve 80", &[("d1", "rip-only")]),
];

#[rustfmt::skip]
const VRRP_FAULTS: &[Fault<'_>] = &[
    fault("d2", "edit s/s3cret/other/", RELOAD_VRRP, &[("d2", "config-changed")]),
    fault("d2", "edit s/s3cret/other/; vrrpd reload", PRINTED, &[("d2", "password-mismatch")]),
    fault("d2", "edit 's/advert_int 1/advert_int 2/'; vrrpd reload", RESTART_VRRP, &[("d2", "advert-rejected")]),
    fault("d2", "edit 's/router_id 51/router_id 52/'; restart_vrrpd", RESTART_VRRP, &[("d2", "split-brain")]),
    fault("d2", "edit s/10.0.0.100/10.0.0.200/; vrrpd reload", PRINTED, &[("d2", "vrid-conflict")]),
    fault("d2", "edit 's/#instance/version 3/'; vrrpd reload", PRINTED, &[("d2", "advert-rejected")]),
    fault("d2", "stop vrrpd", PRINTED, &[("d2", "daemon-stopped")]),
    fault("d2", "stop vrrpd; edit s/ens192/eth7/", PRINTED, &[("d2", "no-interface")]),
];

#[rustfmt::skip]
const FLOATING_IP_FAULTS: &[Fault<'_>] = &[
    fault("d2", "ip link set ens192 down", "ip link set ens192 up; ip route add default via 10.0.0.254", &[("d2", "vrrp-fault")]),
    fault("d2", "edit '1i vrrp_script web {\\nscript /bin/false\\n}'; edit 's/#instance/track_script {\\nweb\\n}/'; vrrpd reload",
        RELOAD_VRRP, &[("d2", "vrrp-fault")]),
    fault("d2", "edit '1i vrrp_script web {\\nscript /bin/false\\nweight -5\\n}'; edit 's/#instance/track_script {\\nweb\\n}/'; vrrpd reload",
        RELOAD_VRRP, &[("d2", "tracker-failed")]),
    fault("d2", "edit '1i vrrp_script web {\\nscript /no/check\\n}'; edit 's/#instance/track_script {\\nweb\\n}/'; vrrpd reload",
        PRINTED, &[("d2", "no-program")]),
    fault("router", "ip address add 10.0.0.100/32 dev ens192", "ip address del 10.0.0.100/32 dev ens192", &[("d2", "two-holders")]),
    fault("d2", "ip address add 10.0.0.100/32 dev lo", PRINTED, &[("d2", "stale-vip")]),
    // After these restarts, d2 may rightly report flapping.
    fault("d1", "edit 's|#instance|notify_master /bin/false|'; restart_vrrpd", RESTART_VRRP, &[("d1", "notify-failed")]),
    fault("d1", "edit 's|#instance|notify_master /bin/true master|'; restart_vrrpd", RESTART_VRRP, &[("d1", "no-program")]),
    fault("d2 d1", "vrrpd release --force", PRINTED, &[("d1", "released")]),
];

#[test]
fn direct_routing_real_server_faults() {
    let cluster = DoctorCluster::new(Topology::Direct);
    cluster.check_faults(REAL_SERVER_FAULTS);

    // The director's fix lets it forward the replies, which the real server must notice.
    cluster.sh("r1", "ip route replace default via 10.0.0.1");
    cluster.check_faults(&[fault(
        "d1",
        ":",
        PRINTED,
        &[("r1", "gateway-director"), ("d1", "gateway-director")],
    )]);
    assert!(cluster.serves() && cluster.serves());
}

#[test]
fn direct_routing_director_faults() {
    let cluster = DoctorCluster::new(Topology::Direct);
    cluster.check_faults(DIRECTOR_FAULTS);
}

#[test]
fn nat_faults() {
    let cluster = DoctorCluster::new(Topology::Nat);
    cluster.assert_undisturbed("10.0.0.100:80");
    cluster.check_faults(NAT_FAULTS);

    // A route for the clients is enough, although the simulated client gets no reply.
    cluster.sh("r1 r2", "ip route replace default via 10.0.0.254; ip route add 172.16.0.0/24 via 10.0.0.101");
    assert_healthy(cluster.host("d1"), &["nat-gateway"; 2]);
    assert_healthy(cluster.host("r1"), &["nat-gateway"]);
    cluster.sh("r1 r2", "ip route del 172.16.0.0/24");
    assert!(!cluster.serves());
    let report = wait_for_report(cluster.host("d1"), "the outage", |report| {
        report["problems"][0]["code"] == "nat-gateway"
    });
    let (_, fix) = report["problems"][0]["fix"].as_str().unwrap().split_once(": ").unwrap();
    cluster.sh("r1 r2", fix);
    assert!(cluster.serves());

    cluster.sh("d1", "sysctl -qw net.ipv4.ip_forward=0");
    assert!(!cluster.serves());
    cluster.sh("d1", "ipvsctl settings --fix --persist");
    assert!(cluster.serves());
    let director = cluster.host("d1");
    assert_eq!(
        director.ok("sysctl -n net.ipv4.ip_forward"),
        "0\n",
        "the host does not become a general router"
    );
    assert!(
        director.read("/etc/sysctl.d/90-lvs-director.conf").contains("net.ipv4.conf.ens192.forwarding = 1\n")
    );
}

#[test]
fn tunnel_faults() {
    let cluster = DoctorCluster::new(Topology::Tunnel);
    cluster.assert_undisturbed("10.0.0.100:80");
    cluster.check_faults(TUNNEL_FAULTS);

    // A static ARP entry is enough, as in an overlay network.
    cluster.sh("d1", "ip neigh change 10.0.0.11 dev ens192 nud permanent");
    cluster.sh("r1", "sysctl -qw net.ipv4.conf.all.arp_ignore=8");
    assert_healthy(cluster.host("d1"), &[]);
}

#[test]
fn vrrp_faults() {
    let cluster = DoctorCluster::new(Topology::FloatingIp);
    cluster.check_faults(VRRP_FAULTS);

    let stopped = |script| {
        cluster.sh("d2", script);
        report(cluster.host("d2"))["problems"][0]["cause"].to_string()
    };
    let cause = stopped("stop vrrpd; ! vrrpd --config /no/file");
    assert!(cause.contains("/no/file"), "{cause}");
    let cause = stopped("start_vrrpd; until vrrpd status; do sleep 0.1; done; stop vrrpd");
    assert!(cause.contains("not running") && !cause.contains("/no/file"), "{cause}");
    let cause = stopped("ip address add 10.0.0.100/32 dev ens192");
    assert!(cause.contains("10.0.0.100 is still on this host"), "{cause}");
}

#[test]
fn lost_source_address_is_not_blamed_on_the_firewall() {
    let cluster = DoctorCluster::new(Topology::FloatingIp);
    let unicast =
        |own, peer| format!("edit 's/#instance/unicast_src_ip {own}\\nunicast_peer {{\\n{peer}\\n}}/'");
    cluster.sh("d1", &format!("{}; vrrpd reload", unicast("10.0.0.1", "10.0.0.7")));
    let d2 = cluster.host("d2");
    // d1 still knows the MAC address that had the address.
    let mac = d2.ok("ip -br link show ens192");
    cluster.sh(
        "d1",
        &format!("ip neigh replace 10.0.0.7 lladdr {} dev ens192", mac.split_whitespace().nth(2).unwrap()),
    );
    cluster.sh("d2", &format!("{}; restart_vrrpd", unicast("10.0.0.7", "10.0.0.1")));
    wait_for_report(d2, "the missing address", |report| report["problems"][0]["code"] == "source-missing");
    let status = d2.ok("vrrpd status");
    assert!(!status.contains("are blocked"), "{status}");
}

#[test]
fn floating_ip_faults() {
    let cluster = DoctorCluster::new(Topology::FloatingIp);
    cluster.check_faults(FLOATING_IP_FAULTS);

    cluster.sh("d1", "stop server; serve 10.0.0.1:80");
    wait_for_report(cluster.host("d1"), "the note", |report| {
        report["notes"].to_string().contains("rip-only")
    });
    cluster.sh("d1", "stop server; serve 80");

    cluster.sh("d1", "ip route replace default via 10.0.0.253");
    wait_for_report(cluster.host("d1"), "the dead gateway", |report| {
        report["services"][0]["reason"].to_string().contains("default gateway 10.0.0.253")
    });
    cluster.sh("d1", "ip route replace default via 10.0.0.254");

    cluster.sh("router", "ip address add 10.0.0.100/32 dev ens192");
    wait_for_report(cluster.host("d1"), "the duplicate address", |report| {
        report["problems"][0]["cause"].to_string().contains("it runs no VRRP")
    });
}

#[test]
fn printed_fix_moves_the_vip_from_a_dead_service() {
    let cluster = DoctorCluster::new(Topology::FloatingIp);
    wait_for_report(cluster.host("d2"), "the service", |report| report["services"][0]["verdict"] == "served");
    let script = format!("{} 127.0.0.1:80 --retries 0", bin("tcpcheck").display());
    cluster.sh(
        "d1 d2",
        &format!(
            "edit '1i vrrp_script web {{\\nscript \"{script}\"\\nweight -5\\n}}'
             edit 's/#instance/track_script {{\\nweb\\n}}/'; vrrpd reload"
        ),
    );
    cluster.sh("d1", "stop server");
    let report = wait_for_report(cluster.host("d1"), "the outage", |report| {
        report["status"] == "critical" && report["problems"][0]["code"] == "tracker-failed"
    });
    assert_eq!(report["services"][0]["verdict"], "failing");
    cluster.sh("d1", report["problems"][0]["fix"].as_str().unwrap());
    wait(20 * SECONDS, "the backup to serve clients", || cluster.serves());
}

#[test]
fn planned_work_is_named_and_compared() {
    let cluster = DoctorCluster::new(Topology::Direct);
    let (d1, d2) = (cluster.host("d1"), cluster.host("d2"));
    let compare = || {
        d1.write("/run/d2.json", &d2.run("lvs-doctor --json").stdout);
        d1.run(&["bash", "-c", "lvs-doctor compare <(lvs-doctor --json) /run/d2.json"])
    };
    assert_eq!(compare().stdout, "d1, d2: healthy\n");
    assert!(d1.ok("lvs-doctor --nagios").starts_with("LVS OK - healthy | problems=0"));

    cluster.sh("d1", "tcpcheck drain 10.0.0.11");
    assert_healthy(d1, &["drained"]);
    cluster.assert_undisturbed("10.0.0.100:80");
    let differs = compare();
    assert!(differs.status == 1 && differs.stdout.contains("[drain-differs]"), "{differs}");
    cluster.sh("d1", "tcpcheck resume 10.0.0.11; vrrpd release");
    assert_healthy(d1, &["released"]);
    assert_healthy(d2, &[]);
    cluster.assert_undisturbed("10.0.0.100:80");
    let forgotten = d1.run("lvs-doctor --max-release 1ms --nagios");
    assert!(forgotten.status == 1 && forgotten.stdout.contains("vrrpd resume VI"), "{forgotten}");

    let unprivileged = d2.run("setpriv --reuid 65534 --regid 65534 --clear-groups lvs-doctor --nagios");
    assert!(unprivileged.status == 3 && unprivileged.stdout.contains("VI MASTER"), "{unprivileged}");

    // The same cluster, now run by keepalived.
    cluster.sh("d1 d2", "stop vrrpd; stop tcpcheck");
    cluster.sh("d1", "start keepalived keepalived -n -l -f $F");
    wait_for_report(d1, "keepalived is reported as master", |report| {
        report["director"]["states"]["VI"] == "MASTER" && report["status"] == "unknown"
    });
    cluster.sh("r1", "stop server");
    wait_for_report(d1, "the stopped real server is reported", |report| {
        report["problems"][0]["code"] == "server-down"
    });
}

#[test]
fn large_responses_that_never_arrive_are_noted() {
    let cluster = DoctorCluster::new(Topology::FloatingIp);
    // The client offers segments that its link cannot receive, as behind a tunnel that sends no ICMP errors.
    cluster.sh(
        "router",
        "ip link set ens192 mtu 1100; ip route replace 10.0.0.100 dev ens192 src 172.16.0.1 advmss 1460",
    );
    let server = "import socket\ns = socket.create_server(('', 81))\nwhile c := s.accept()[0]: c.send(bytes(1400)); c.close()";
    let _server = cluster.host("d1").spawn(&["/usr/bin/python3", "-c", server]);
    let client = "while sleep 0.2; do (read -t 0.3 </dev/tcp/10.0.0.100/81); done";
    let _client = cluster.host("router").spawn(&["bash", "-c", client]);
    wait_for_report(cluster.host("d1"), "the MTU", |report| report["notes"][0]["code"] == "mtu");
}

#[test]
fn direct_routing_to_a_server_behind_a_router() {
    let cluster = DoctorCluster::start(Topology::Direct, ":");
    cluster.sh("router", "sysctl -qw net.ipv4.conf.all.arp_ignore=1; serve 172.16.0.1:80");
    let cause = "edit s/10.0.0.12/172.16.0.1/; tcpcheck reload";
    cluster.check_faults(&[fault("d1", cause, PRINTED, &[("d1", "not-connected")])]);
}

#[test]
fn compare_names_multicast_and_differing_routers() {
    // By default, vrrpd would work around the loss of multicast.
    let script = "start_vrrpd() { start vrrpd vrrpd --config $F --split-brain report; }";
    let cluster = DoctorCluster::start(Topology::FloatingIp, script);
    let follow = |hosts: &str, code: &str, part: &str, edit: &str| {
        wait(20 * SECONDS, code, || cluster.host("d2").ok("ip -o address").contains("10.0.0.100"));
        let problem = &cluster.compare()["problems"][0];
        assert!(problem["code"] == code && problem.to_string().contains(part), "{problem}");
        let fix = problem["fix"].as_str().unwrap();
        cluster.apply(hosts, &format!("vi() {{ {edit}; }}; {}", &fix[fix.find("vi ").unwrap()..]));
        // Let the changes age, so that they do not count as flapping.
        lab::pause(60 * SECONDS);
        let report = cluster.compare();
        assert_eq!(report["status"], "healthy", "{report}");
        cluster.wait_for_service();
    };
    cluster.sh("d2", "edit 's/router_id 51/router_id 52/'; vrrpd reload");
    follow("d2", "instance-differs", "virtual_router_id", "restore");

    let lab = cluster.host("d1").lab();
    for name in ["d1", "d2"] {
        lab.switch()
            .ok(&format!("ip link set {} type bridge_slave mcast_flood off", lab.port(name, "ens192")));
    }
    let unicast = r"restore; edit 's/#instance/unicast_peer {\n@d2 10.0.0.1\n@d1 10.0.0.2\n}/'";
    follow("d2 d1", "split-brain", "unicast_peer", unicast);

    cluster.sh("d1", "edit s/10.0.0.2/10.0.0.3/; vrrpd reload");
    follow("d1", "peer-missing", "unicast_peer", unicast);
}

#[test]
fn printed_fix_ends_a_fault_of_all_routers() {
    let uplink = r"ip link add wan type veth peer name far; ip link set wan up; ip link set far up
        edit 's/#instance/track_interface {\nwan\n}/'";
    let cluster = DoctorCluster::start(Topology::FloatingIp, uplink);
    cluster.check_faults(&[fault("d2 d1", "ip link set wan down", PRINTED, &[("d1", "vrrp-fault")])]);
}

#[test]
fn script_is_in_effect_after_the_printed_fix() {
    let script = r"printf '#!/bin/sh\ntest ! -e /etc/sick\n' >/etc/check; track /etc/check";
    let cluster = DoctorCluster::start(Topology::FloatingIp, script);
    cluster.check_faults(&[
        fault("d1", ":", PRINTED, &[("d1", "no-program")]),
        fault("d2", "chmod +x /etc/check", PRINTED, &[("d2", "no-program")]),
    ]);
    cluster.check_faults(&[fault(
        "d2 d1",
        "touch /etc/sick",
        "rm /etc/sick",
        &[("d1", "vrrp-fault"), ("d2", "vrrp-fault")],
    )]);
}

#[test]
fn no_finding_shows_the_arguments_or_variables_of_a_script() {
    let cluster = DoctorCluster::start(Topology::FloatingIp, ":");
    let host = cluster.host("d2");
    for command in [
        "\"/bin/false -ps3cret | grep ok\"",
        "\"PASSWORD=s3cret/1 /bin/false\"",
        "/bin/false -ps3cret",
        "/bin/false root s3cret",
    ] {
        let lines = format!("edit 's%^script .*%script {command}%; s%#instance%notify_backup {command}%'");
        cluster.sh("d2", &format!("restore; track x 'weight -2'; {lines}; restart_vrrpd"));
        // This also searches the report for the password.
        wait_for_report(host, command, |report| report["status"] == "warning");
        let findings = host.sh("vrrpd check /etc/keepalived/keepalived.conf 2>&1").stdout;
        assert!(findings.contains("warning") && !findings.contains("s3cret"), "{findings}");
    }
}
