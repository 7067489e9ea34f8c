//! `lvs-doctor` reports nothing on the clusters of the documentation and the examples, and disturbs no client.

use lab::fixtures::doctor_cluster::{DoctorCluster, Topology, assert_healthy};
use lab::fixtures::example_cluster::{Director, ExampleCluster, FILE, Side};
use lab::fixtures::manual;
use lab::fixtures::scale_out::{Guide, Routing, ScaleOutCluster};
use lab::fixtures::two_machines::{self, TwoMachines};
use lab::{Lab, SECONDS, bin};

const WEB: &str = "10.0.0.100:80";

#[test]
fn example_configurations() {
    let cluster = ExampleCluster::new(Side::Ours);
    let _router = cluster.client.lab().host("router", &["192.168.8.1/21"]);
    let servers = [102, 103, 109, 110].map(|last| cluster.real_server(last));
    servers.iter().for_each(|server| drop(server.host.ok("rs-prep up")));
    let mut directors = [100, 101].map(|last| cluster.director(last));
    directors.iter_mut().for_each(Director::start);
    directors[0].wait_for_vip(20 * SECONDS);
    let hosts = [&directors[0].host, &directors[1].host, &servers[0].host];
    hosts.iter().for_each(|host| assert_healthy(host, &[]));

    let example = include_str!("../../../../examples/keepalived.conf");
    for (host, priority) in hosts.iter().zip(["priority 100", "priority 90"]) {
        host.write(FILE, &example.replace("priority 100", priority));
        host.ok("vrrpd reload");
        host.ok("tcpcheck reload");
    }
    hosts[2].write(FILE, example);
    hosts.iter().for_each(|host| assert_healthy(host, &[]));
}

#[test]
fn floating_ip_guide() {
    let file = manual::block("vip#configure-both-machines:1");
    let file = file.replace("\"tcpcheck", &format!("\"{}", bin("tcpcheck").display()));
    let lab = Lab::new();
    let nodes = [100, 90].map(|priority| {
        let host = lab.host(&format!("d{priority}"), &[&format!("192.168.15.{priority}/21")]);
        // The path is not the default, so lvs-doctor must query the daemon for it.
        host.write("/etc/vip.conf", &file.replace("priority 100", &format!("priority {priority}")));
        let daemons = [host.serve("lab server web 443"), host.spawn("vrrpd --config /etc/vip.conf")];
        (host, daemons)
    });
    nodes[0].1[1].wait_for_line("becoming master", 20 * SECONDS);
    nodes.iter().for_each(|(host, _)| assert_healthy(host, &[]));
}

#[test]
fn floating_ip_with_its_own_command_line_beside_an_options_file() {
    let host = Lab::new().host("d1", &["10.0.0.101/24"]);
    host.write("/etc/vip.conf", &lab::fixtures::vrrp_routers::file(100, ""));
    for line in ["TCPCHECK_OPTIONS=--rules /etc/missing", "VRRPD_OPTIONS=-v", "VRRPD_OPTIONS=-f /etc/missing"]
    {
        host.write("/etc/default/lvs-tools", line);
        let daemon = host.spawn("vrrpd --config /etc/vip.conf -v");
        daemon.wait_for_line("becoming master", 20 * SECONDS);
        let output = host.run("lvs-doctor");
        assert_eq!(output.status, 0, "{line}: {output}");
        daemon.stop(10 * SECONDS);
    }
}

#[test]
fn two_machines_guide() {
    for (file, options) in [(two_machines::config(), ""), (two_machines::split_config(), "--by-vip")] {
        let mut cluster = TwoMachines::new(&file, [Side::Ours; 2]);
        for director in &mut cluster.machines {
            director.options = options;
            director.host.ok("ip route add default via 192.168.15.9");
        }
        cluster.start();
        let load = cluster.start_clients("192.168.15.111");
        cluster.machines.iter().for_each(|director| assert_healthy(&director.host, &[]));
        let impact = load.finish();
        assert_eq!((impact.broken.len(), impact.new.failed()), (0, 0), "{impact}");
    }
}

#[test]
fn scale_out_guide() {
    let cluster = ScaleOutCluster::new(&[Routing::Bird; 2], Guide { bfd_interval_ms: 1000, has_sync: true });
    cluster.directors.iter().for_each(|director| assert_healthy(&director.host, &[]));
}

#[test]
fn connection_sync_and_the_drop_in() {
    let cluster =
        DoctorCluster::start(Topology::Direct, r"edit '1i global_defs {\nlvs_sync_daemon ens192 VI\n}'");
    cluster.assert_undisturbed(WEB);
    let link = format!("ln -s {} /run/keepalived-link/keepalived", bin("vrrpd").display());
    cluster.sh("d2 d1", &format!("stop vrrpd; stop tcpcheck; mkdir /run/keepalived-link; {link}"));
    // Only the drop-in accepts the extra brace.
    cluster.sh("d1 d2", "echo } >>$F; start drop-in /run/keepalived-link/keepalived -n -l");
    cluster.assert_undisturbed(WEB);
}

#[test]
fn udp_service() {
    let cluster = DoctorCluster::start(
        Topology::Nat,
        "edit 's/protocol TCP/protocol UDP/'; serve() { start server lab app web 80 80=udp; }",
    );
    cluster.assert_undisturbed("10.0.0.100:80 --protocol udp");
}

#[test]
fn ipv6_with_a_link_local_first_vip() {
    let script = r#"ip address add fd00::$(uname -n)/64 dev ens192 nodad
        printf 'vrrp_instance V6 {\ninterface ens192\nvirtual_router_id 6\nvirtual_ipaddress {\nfe80::100\nfd00::100\n}\n}\n' >>$F"#;
    let cluster = DoctorCluster::start(Topology::FloatingIp, script);
    cluster.sh("router", "ip address add fd00::254/64 dev ens192 nodad");
    cluster.assert_undisturbed("[fd00::100]:80");
}

#[test]
fn vmac_and_unicast_peers() {
    for lines in ["use_vmac", r"unicast_peer {\n@d2 10.0.0.1\n@d1 10.0.0.2\n}"] {
        DoctorCluster::start(Topology::FloatingIp, &format!("edit 's/#instance/{lines}/'"))
            .assert_undisturbed(WEB);
    }
}

#[test]
fn vlan_on_a_bond() {
    let cluster = DoctorCluster::start(Topology::FloatingIp, ":");
    if cluster.host("router").run("ip link add spare type bond").status != 0 {
        return lab::skip("the kernel has no bonding driver");
    }
    cluster.sh("d2 d1", "stop vrrpd; edit s/ens192/vlan/");
    for (host, last) in [("router", 254), ("d1", 1), ("d2", 2)] {
        cluster
            .sh(host, "ip address flush ens192; ip link set ens192 down; ip link add both type bond mode 1");
        cluster.sh(host, "ip link set ens192 master both; ip link set both up");
        cluster.sh(
            host,
            &format!(
                "ip link add link both name vlan up type vlan id 20; ip address add 10.0.0.{last}/24 dev vlan"
            ),
        );
    }
    cluster.sh("d1 d2", "start_vrrpd");
    cluster.assert_undisturbed(WEB);
}

#[test]
fn more_vips_than_are_probed() {
    let script = r#"for n in $(seq 101 164); do
            printf 'virtual_server 10.0.0.%s 80 {\nprotocol TCP\nlb_kind DR\nreal_server 10.0.0.11 80 {\n}\n}\n' $n
            vips="$vips\\n10.0.0.$n"
        done >>$F; edit "s/^10.0.0.100/&$vips/""#;
    DoctorCluster::start(Topology::Direct, script).assert_undisturbed(WEB);
}

#[test]
fn floating_ip_for_sftp_for_ntp_or_for_a_gateway() {
    let cluster = DoctorCluster::start(Topology::FloatingIp, "track '/usr/bin/test ! -e /etc/maintenance'");
    cluster.sh("d1 d2", "stop server; serve 22");
    assert_healthy(cluster.host("d1"), &[]);
    cluster.assert_undisturbed("10.0.0.100:22");
    cluster.sh("d1 d2", "stop server; start server lab app time 123=udp");
    cluster.assert_undisturbed("10.0.0.100:123 --protocol udp");

    let beyond = cluster.host("d1").lab().host("beyond", &["10.0.0.9/24", "10.9.0.1/32"]);
    let _server = beyond.serve("lab server web 80");
    cluster.sh("d1 d2", "stop server; sysctl -qw net.ipv4.ip_forward=1; ip route add 10.9.0.1 via 10.0.0.9");
    cluster.sh("router", "ip route add 10.9.0.1 via 10.0.0.100");
    cluster.assert_undisturbed("10.9.0.1:80");
}

#[test]
fn database_pair() {
    let script = r"serve() { start server lab server db 5432; }; uname -n >/etc/role; track '/bin/grep -q d1 /etc/role'";
    let cluster = DoctorCluster::start(Topology::FloatingIp, script);
    assert_healthy(cluster.host("d2"), &["replica"]);
    cluster.assert_undisturbed("10.0.0.100:5432");
    // The service now runs on the master only.
    cluster.sh(
        "d2",
        r"stop server; edit 's|^script.*|&\nweight -5|; s|#instance|notify_master /bin/true|'; restart_vrrpd",
    );
    cluster.assert_undisturbed("10.0.0.100:5432");
}

/// One request without the site's name would make nginx stop using both backends for 10 seconds.
#[test]
fn nginx_with_backends_that_need_the_name_of_the_site() {
    let cluster = DoctorCluster::start(Topology::FloatingIp, "serve() { :; }");
    let nginx = |hosts, http: &str| {
        let file = format!(
            "daemon off; master_process off; pid /run/nginx.pid; events {{}} http {{ access_log off; {http} }}"
        );
        cluster.sh(
            hosts,
            &format!("echo '{file}' >/etc/proxy.conf; start nginx nginx -e stderr -c /etc/proxy.conf"),
        );
    };
    nginx("router", "server { listen 81; listen 82; if ($host != shop) { return 444; } return 200; }");
    nginx(
        "d1 d2",
        "upstream shop { server 10.0.0.254:81; server 10.0.0.254:82; }
         server { listen 80; location / { proxy_pass http://shop; proxy_set_header Host $host; } }",
    );
    cluster.sh("d1 d2", "echo 'server { listen 80; proxy_pass http://10.0.0.77:80; }' >/etc/nginx/old.conf");
    let request =
        r"exec 3<>/dev/tcp/10.0.0.100/80; printf 'GET / HTTP/1.0\r\nHost: shop\r\n\r\n' >&3; cat <&3";
    let is_served = || cluster.host("router").run(&["bash", "-c", request]).stdout.contains("200 OK");
    lab::wait(20 * SECONDS, "nginx to serve the site", is_served);
    for host in ["d1", "d2"].map(|name| cluster.host(name)) {
        assert_healthy(host, &[]);
        assert!(is_served());
        assert_eq!(host.ok("ip neighbor show 10.0.0.77"), "", "the backend of the unused file is left alone");
    }
}
