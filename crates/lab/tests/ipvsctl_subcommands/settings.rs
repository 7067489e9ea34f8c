//! `ipvsctl settings`.

use lab::{Daemon, SECONDS, pause, wait};
use lvs_core::ipvs::sysctl_advice::EXPIRE_NODEST_CONN_RULE;

use crate::{Cluster, VIP};

#[test]
fn check_confirms_a_default_only_in_json() {
    let cluster = Cluster::new("-s rr");
    let rules = cluster.director.ok("ipvsctl -Sn");
    let text = cluster.director.input("ipvsctl check -", &rules);
    assert!(text.status == 0 && !text.stdout.contains("expire_nodest_conn"), "{text}");
    let json = cluster.director.input("ipvsctl check --json -", &rules).stdout;
    assert!(json.contains("expire_nodest_conn is 0") && json.contains(EXPIRE_NODEST_CONN_RULE), "{json}");
}

/// Shows the client impact of each discouraged sysctl value and of the recommended one.
#[test]
fn settings_advice_matches_client_impact() {
    let cluster = Cluster::new("-s rr");
    let director = &cluster.director;
    let advised = || {
        let text = director.ok("ipvsctl settings --json");
        let all: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        let advised = |s: &&serde_json::Value| !s["advised"].is_null();
        let names = all.as_array().expect("a list").iter().filter(advised).map(|s| s["name"].to_string());
        names.collect::<Vec<_>>()
    };
    let set = |name: &str, value: u8| director.ok(&format!("sysctl -qw net.ipv4.vs.{name}={value}"));
    let findings = || director.input("ipvsctl check -", &director.ok("ipvsctl -Sn")).stdout;

    // Counters do not advance without estimation.
    assert_eq!(advised(), ["\"expire_nodest_conn\""]);
    let counted = || {
        director.ok("ipvsctl metrics").contains(
            "ipvs_service_connections_total{local_address=\"192.168.15.111\",\
        local_port=\"80\",local_mark=\"\",proto=\"TCP\"} 2\n",
        )
    };
    set("run_estimation", 0);
    let clients = [cluster.connection(), cluster.connection()];
    pause(3 * SECONDS);
    assert!(!counted());
    assert_eq!(advised().len(), 2);
    set("run_estimation", 1);
    wait(10 * SECONDS, "both connections are counted", counted);
    drop(clients);

    // The client of a removed server either hangs or is disconnected.
    for (value, disconnected) in [(0, false), (1, true)] {
        let servers = cluster.servers.iter();
        let _echoes: Vec<Daemon> = servers.map(|(host, _)| host.serve("lab echo r 81")).collect();
        director.ok(&format!("ipvsctl -A -t {VIP}:81 -s rr"));
        director.ok(&format!("ipvsctl -a -t {VIP}:81 -r 192.168.15.102"));
        set("expire_nodest_conn", value);
        let connection = cluster.client.spawn(&format!("lab echo-client {VIP}:81"));
        connection.wait_for_line("r 3", 10 * SECONDS);
        director.ok(&format!("ipvsctl -D -t {VIP}:81"));
        if disconnected {
            assert_eq!(connection.wait_for_exit(5 * SECONDS), 1, "{}", connection.log());
        } else {
            pause(3 * SECONDS);
            assert!(connection.running(), "{}", connection.log());
        }
    }
    assert_eq!(advised(), [""; 0]);

    // A persistent client either stays on a server with weight 0 or is rescheduled.
    director.ok(&format!("ipvsctl -E -t {VIP}:80 -s rr -p 600"));
    let get = || cluster.client.ok(&format!("lab get {VIP}:80"));
    let first = get();
    let bound = if first == "r102\n" { "192.168.15.102" } else { "192.168.15.103" };
    director.ok(&format!("ipvsctl -e -t {VIP}:80 -r {bound} -w 0"));
    assert_eq!((get(), advised()), (first.clone(), vec!["\"expire_quiescent_template\"".to_owned()]));

    let fixed = director.ok("ipvsctl settings --fix --persist");
    assert!(fixed.contains("expire_quiescent_template = 1") && !fixed.contains("advised"), "{fixed}");
    assert_ne!(get(), first);
    assert_eq!((advised(), findings().contains("net.ipv4.vs")), (Vec::new(), false));
    // Simulate a reboot.
    set("expire_quiescent_template", 0);
    set("expire_nodest_conn", 0);
    assert!(director.ok("cat /etc/modules-load.d/lvs-director.conf").ends_with("\nip_vs\n"));
    director.ok("sysctl -p /etc/sysctl.d/90-lvs-director.conf");
    assert_eq!(advised(), [""; 0]);
}

#[test]
fn fix_names_the_cost_of_expire_nodest_conn_except_beside_mh() {
    let host = lab::Lab::new().host("director", &["10.0.0.1/24"]);
    let value = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    host.ok("ipvsctl -A -t 10.0.0.100:80 -s rr");
    let listing = host.ok("ipvsctl settings");
    assert!(listing.contains(EXPIRE_NODEST_CONN_RULE) && !listing.contains("advised"), "{listing}");

    let fixed = host.run("ipvsctl settings --fix --persist");
    assert_eq!(value(), "1\n");
    let (_, undo) = fixed.stderr.split_once("to undo it: ").expect("a note");
    host.ok(&["sh", "-c", undo]);
    host.ok("sysctl -p /etc/sysctl.d/90-lvs-director.conf");
    assert_eq!(value(), "0\n");

    host.ok("ipvsctl -E -t 10.0.0.100:80 -s mh");
    assert_eq!((host.run("ipvsctl settings --fix").stderr, value()), (String::new(), "1\n".to_owned()));
}

#[test]
fn advised_sysctls_survive_a_boot() {
    let lab = lab::Lab::new();
    let host = lab.host("director", &["10.0.0.1/24"]);
    for key in ["net.ipv4.vs.expire_nodest_conn", "net.ipv4.vs.sloppy_sctp", "net/ipv4/conf/ens192/rp_filter"]
    {
        let output = host.sh(&lvs_protocol::sysctl_command::set_permanently(key, 1));
        assert_eq!(output.status, 0, "{output}");
        assert_eq!(host.ok(&format!("sysctl -n {key}")), "1\n");
        assert!(host.read("/etc/modules-load.d/lvs-director.conf").ends_with("\nip_vs\n"));

        host.ok(&format!("sysctl -w {key}=0"));
        host.sh("sysctl -p /etc/sysctl.d/9?-lvs-*.conf");
        assert_eq!(host.ok(&format!("sysctl -n {key}")), "1\n", "{key}");
    }
}
