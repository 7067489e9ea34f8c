//! Every correct change passes the tests.

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::{self, OPTIONS_FILE};
use lab::{Host, SECONDS, bin, wait};
use lvs_core::sys::clock;

use crate::cluster::{Cluster, connect};
use crate::files::{BOOT_FILES, Files, NEW_VIP, Setup, VIP, append, edit};
use crate::run::{apply_twice, confirm_twice, lvs_apply, with_status};
use crate::web_server::{Condition, WebServer};

const PROXY_ARP: &str = "/proc/sys/net/ipv4/conf/ens192/proxy_arp";

fn add_vips_in_both_orders(setup: Setup) {
    let cluster = Cluster::running(setup);
    let backup = cluster.start_backup();
    let (master, backup) = (&cluster.master.host, &backup.host);
    cluster.prepare_servers(NEW_VIP);
    cluster.prepare_servers(113);
    cluster.without_failed_request(|| {
        for host in [backup, master] {
            cluster.files.with_new_site().write(host);
            apply_twice(host).has_test("ok", "vip-unused", "").has_test("ok", "vip-on-servers", "");
        }
        cluster.wait_for_service(NEW_VIP);

        let files = cluster.files.with_vips(&[VIP, NEW_VIP, 113]).with_services(&[VIP, NEW_VIP, 113]);
        files.write(master);
        apply_twice(master);
        cluster.wait_for_service(113);
        files.write(backup);
        apply_twice(backup).has_test("note", "vip-unused", "the master already has");
    });
    assert_eq!(backup.run("vrrpd is-master").stdout, "BACKUP\n");
}

#[test]
fn vip_is_added_on_either_director_first() {
    add_vips_in_both_orders(Setup::Recommended);
}

#[test]
fn ipv6_vip_is_added_on_either_director_first() {
    add_vips_in_both_orders(Setup::Ipv6);
}

#[test]
fn vip_of_the_other_family_is_added_on_the_master_first() {
    for (setup, other) in [(Setup::Recommended, Setup::Ipv6), (Setup::Ipv6, Setup::Recommended)] {
        let cluster = Cluster::running(setup);
        let backup = cluster.start_backup();
        let (master, backup) = (&cluster.master.host, &backup.host);
        let add_vip = |host: &Host, number: u8| {
            cluster.files.write(host);
            let first = format!("--vip {}", setup.address(VIP));
            edit(host, OPTIONS_FILE, &first, &format!("{first} --vip {}", other.address(number)));
        };
        let _neighbor = connect(master.lab(), other, 50);
        add_vip(backup, 50);
        lvs_apply(backup, "", "refused").has_test("failed", "vip-unused", "another host has");

        add_vip(master, NEW_VIP);
        apply_twice(master).has_test("ok", "vip-unused", "");
        add_vip(backup, NEW_VIP);
        apply_twice(backup).has_test("note", "vip-unused", "the master already has");
    }
}

#[test]
fn failing_servers_and_dropped_edits_are_named() {
    let mut cluster = Cluster::running(Setup::Recommended);
    cluster.add_server(3, &[]);
    let host = &cluster.master.host;
    cluster.files.with_servers(&[1, 2, 3]).write(host);
    // The default probe would leave a server that has never had the VIP in service until its clients fail.
    cluster.leaves_alone("-n", "refused");

    cluster.files.write(host);
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.2:80 -g -w 5");
    wait(10 * SECONDS, "the unsaved edit", || host.tcpcheck_status().unsaved_changes == Some(1));
    edit(host, RULES_FILE, "10.0.0.2:80 -g -w 1", "10.0.0.2:80 -g -w 2");
    let run = with_status(host.run("lvs-apply --json --strict --yes"), "applied");
    run.lists("changes", &["unsaved edit", "-w 5"]);

    cluster.prepare_servers(NEW_VIP);
    cluster.servers[0].host.unplug();
    wait(30 * SECONDS, "a failed server", || !cluster.server_states()[0].up);
    cluster.without_failed_request(|| {
        cluster.files.with_new_site().write(host);
        apply_twice(host).has_test("ok", "checks", "1 of 2 servers pass");
    });
    cluster.wait_for_service(NEW_VIP);
}

#[test]
fn timeouts_during_an_overload_are_no_failure() {
    let mut cluster = Cluster::running(Setup::Recommended);
    cluster.add_server(3, &[VIP]);
    for server in &cluster.servers {
        server.set(Condition::Overloaded);
    }
    cluster.wait_for_servers("timeouts", |server| server.checks.iter().any(|check| check.failed > 0));
    let host = &cluster.master.host;
    cluster.files.with_health_page("/ready").write(host);
    // A new check that times out may be wrong too, so it needs confirmation.
    cluster.leaves_alone("-n --yes", "passed").has_test("note", "checks", "timed out lately");
    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_new_site().write(host);
    edit(host, OPTIONS_FILE, "112:80/healthz", "112:80/ready");
    cluster.leaves_alone("-n --yes", "passed").has_test("note", "checks", "10.0.0.112:80: no server passes");
    cluster.without_failed_request(|| {
        cluster.files.with_servers(&[1, 2, 3]).write(host);
        apply_twice(host).lists("changes", &["server 10.0.0.3:80"]);
    });
}

fn start_proxy_arp_router(cluster: &Cluster) -> Host {
    let lab = cluster.client.lab();
    let router = connect(lab, cluster.files.setup, 254);
    lab.segment("uplink");
    router.nic_on("uplink", "ens224", &["10.9.0.1/24"]);
    router.ok("ip route add 10.0.0.112 dev ens224");
    router.write("/proc/sys/net/ipv4/ip_forward", "1");
    router.write(PROXY_ARP, "1");
    router.write("/proc/sys/net/ipv4/neigh/ens192/proxy_delay", "0");
    let probe = cluster.master.host.run("rs-prep probe 10.0.0.112 --json");
    assert!(probe.stdout.contains("02:00:0a:00:00:fe"), "the router does not answer: {probe}");
    router
}

#[test]
fn nat_firewall_marks_and_proxy_arp_pass() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    if host.run("iptables-legacy -t mangle -S").status != 0 {
        return lab::skip("this kernel lacks iptables");
    }
    let router = start_proxy_arp_router(&cluster);
    host.write("/proc/sys/net/ipv4/ip_forward", "1");
    host.ok("iptables-legacy -t mangle -A PREROUTING -d 10.0.0.111 -p tcp --dport 80 -j MARK --set-mark 7");
    for rules in [
        "-A -t 10.0.0.112:80 -s rr\n-a -t 10.0.0.112:80 -r 10.0.0.1:80 -m\n",
        "-A -f 7 -s rr\n-a -f 7 -r 10.0.0.1:80 -g\n",
    ] {
        cluster.files.with_vips(&[VIP, NEW_VIP]).write(host);
        append(host, RULES_FILE, rules);
        router.write(PROXY_ARP, "1");
        lvs_apply(host, "-n", "passed").has_test("ok", "vip-unused", "no other host has 10.0.0.112");
        // The router would compete with the director for the VIP's clients, which the diagnosis reports.
        router.write(PROXY_ARP, "0");
        apply_twice(host);
        cluster.files.write(host);
        confirm_twice(host).lists("changes", &["removed", "VIP 10.0.0.112"]);
    }
}

#[test]
fn tests_that_cannot_run_are_notes() {
    let cluster = Cluster::running(Setup::KeepalivedConf);
    let host = &cluster.master.host;
    host.script("/etc/keepalived/check", "echo >/run/checked");
    edit(host, FILE, "HTTP_GET {", "MISC_CHECK {\nmisc_path /etc/keepalived/check\n}\nHTTP_GET {");
    cluster.leaves_alone("-n", "passed").has_test("note", "server-state", "a check script");
    assert_eq!(host.try_read("/run/checked"), None);

    // Routing rules stand in for a firewall that admits the VIPs only from clients, because some test kernels lack iptables.
    cluster.prepare_servers(NEW_VIP);
    for server in &cluster.servers {
        server.host.ok("ip rule add from 10.0.0.96/27 to 10.0.0.100 blackhole");
    }
    cluster.files.with_new_site().write(host);
    lvs_apply(host, "", "applied").has_test(
        "note",
        "vip-on-servers",
        "does not work for today's VIPs either",
    );
    cluster.wait_for_service(NEW_VIP);
    // Without a change, nothing tells such a firewall from a missing VIP.
    lvs_apply(host, "--force", "unchanged").lists("diagnosis", &["vip-missing"]);
}

#[test]
fn director_without_vrrpd_passes() {
    let cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host;
    edit(host, OPTIONS_FILE, "VRRPD_OPTIONS", "#VRRPD_OPTIONS");
    edit(host, BOOT_FILES[1], "VRRPD_OPTIONS", "#VRRPD_OPTIONS");
    host.ok("ip address add 10.0.0.111/32 dev ens192");
    let _tcpcheck = units::start(host, "tcpcheck");
    edit(host, RULES_FILE, "-w 1", "-w 2");
    apply_twice(host).lists("changes", &["weight 1 to 2"]);
}

#[test]
fn active_active_director_needs_no_vrrpd_for_its_connection_sync() {
    let drop_in = "env TCPCHECK_OPTIONS=--announce=vip0 /etc/keepalived/keepalived --dont-fork --log-console";
    for command in [units::command("tcpcheck"), drop_in.to_owned()] {
        let cluster = Cluster::boot(Files::new(Setup::KeepalivedConf));
        let host = &cluster.master.host;
        host.ok(&format!("ln -s {} /etc/keepalived/keepalived", bin("vrrpd").display()));
        let text = host.read(FILE);
        let services = &text[text.find("virtual_server").expect("a service")..];
        host.write(FILE, &format!("global_defs {{\nlvs_sync_daemon ens192\n}}\n{services}"));
        lvs_apply(host, "", "refused").lists("obstacles", &["vrrpd is not running"]);

        units::write_options(host, "--announce=vip0", "");
        let daemon = host.spawn(&command);
        daemon.wait_for_line("watching 1 service", 30 * SECONDS);
        cluster.wait_for_servers("the first checks", |server| server.up);
        lvs_apply(host, "", "unchanged");
        edit(host, FILE, "HTTP_GET {", "weight 2\nHTTP_GET {");
        apply_twice(host).lists("changes", &["weight 1 to 2"]);
    }
}

#[test]
fn drop_in_gains_and_loses_its_checker() {
    let files = Files::new(Setup::DropIn);
    let mut cluster = Cluster::boot(files.with_services(&[]));
    cluster.start();
    let host = &cluster.master.host;
    lvs_apply(host, "", "unchanged");
    files.write(host);
    apply_twice(host).has_test("ok", "checks", "2 of 2 servers pass");
    cluster.wait_for_service(VIP);

    cluster.prepare_servers(NEW_VIP);
    cluster.without_failed_request(|| {
        cluster.refuses(&files.with_health_page("/helthz"), "checks", "no server passes");
        files.with_new_site().write(host);
        apply_twice(host);
    });
    cluster.wait_for_service(NEW_VIP);
    cluster.files.write(host);
    confirm_twice(host);
}

#[test]
fn drop_in_keeps_the_errors_that_its_reload_accepts() {
    let mut cluster = Cluster::boot(Files::new(Setup::DropIn));
    let host = &cluster.master.host.clone();
    edit(host, FILE, "delay_loop 1\n", "delay_loop 1\nreal_server 10.0.0.300 80 {\n}\n");
    edit(host, FILE, "virtual_ipaddress {\n", "virtual_ipaddress {\n10.0.0.301\n");
    cluster.start();
    lvs_apply(host, "", "unchanged");
    edit(host, FILE, "/healthz", "/ready");
    apply_twice(host).lists("warnings", &["10.0.0.300"]);

    edit(host, FILE, "connect_timeout 1\n}\n", "connect_timeout 1\n");
    for command in ["lvs-apply", "lvs-apply --force"] {
        let output = host.run(command);
        assert!(output.status == 1 && output.stderr.contains("missing-brace"), "{output}");
        assert_eq!(cluster.server_states().len(), 2);
    }
}

#[test]
fn thousand_servers_are_tested_within_the_time_limit() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let farm = WebServer::start(connect(host.lab(), Setup::Recommended, 3));
    let (mut addresses, mut neighbors, mut rules) = (String::new(), String::new(), String::new());
    for number in 0..1000 {
        let server = format!("10.0.{}.{}", 1 + number / 250, 1 + number % 250);
        addresses += &format!("address add {server}/32 dev ens192\n");
        // All hosts share the kernel's limit of 1,024 neighbors, which does not count permanent ones.
        neighbors += &format!("neighbor add {server} lladdr 02:00:0a:00:00:03 dev ens192\n");
        rules += &format!("-a -t 10.0.0.111:80 -r {server}:80 -g\n");
    }
    assert_eq!(farm.host.input("ip -batch -", &addresses).status, 0);
    assert_eq!(host.input("ip -batch -", &neighbors).status, 0);
    append(host, RULES_FILE, &rules);

    let start = clock::now();
    let run = lvs_apply(host, "-n", "refused");
    let duration = clock::now() - start;
    run.has_test("failed", "vip-on-servers", "10.0.4.250 do not accept 10.0.0.111");
    assert!(duration < 11 * SECONDS, "{duration:?}");
}
