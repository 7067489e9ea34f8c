//! Directors with `--rules` report how they differ from each other.

use lab::{Daemon, Host, Lab, SECONDS, Signal, pause, wait};
use serde_json::{Value, json};

use crate::site::{FILE, WEB, listen, web};

const CHECKS: &str = "--interval 5 --retries 0";
const ROUTER: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";

/// The switch, and the real servers 10.0.0.1 to 10.0.0.3.
struct Network {
    lab: Lab,
    _farm: (Host, socket2::Socket),
}

struct Director {
    host: Host,
    tcpcheck: Daemon,
    vrrpd: Daemon,
}

impl Network {
    fn new() -> Self {
        let lab = Lab::new();
        let (farm, _) =
            lab.real_server("farm", &["10.0.0.1/24", "10.0.0.2/24", "10.0.0.3/24"], "10.0.0.100", &[]);
        let listener = farm.on_net(|| listen("0.0.0.0:80"));
        Self { lab, _farm: (farm, listener) }
    }

    /// Boots the host 10.0.0.`last`, whose rules file has two real servers.
    fn host(&self, last: u8) -> Host {
        let addresses = [format!("10.0.0.{last}/24"), format!("fd00::{last}/64")];
        let host = self.lab.host(&format!("d{last}"), &addresses.each_ref().map(String::as_str));
        host.write(FILE, &web(&[(1, 1), (2, 1)]));
        host
    }

    /// Returns the master 10.0.0.101 and the backup 10.0.0.102, which know that they are equal.
    fn twins(&self) -> [Director; 2] {
        let master = Director::start(self.host(101), ROUTER);
        wait(20 * SECONDS, "a master", || master.host.holds("10.0.0.100"));
        let twins = [master, Director::start(self.host(102), ROUTER)];
        expect_on_both(&twins, "equal");
        twins
    }
}

/// Starts tcpcheck without shared drains, so that the drains of two directors can differ.
fn watch(host: &Host, options: &str) -> Daemon {
    let daemon = host.spawn(&format!("tcpcheck watch --rules {FILE} --no-share-drains {options}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    daemon
}

fn configure(host: &Host, vips: &str) {
    let settings = format!("interface ens192\n virtual_router_id 51\n virtual_ipaddress {{\n{vips}\n}}");
    host.write("/etc/vrrp.conf", &format!("vrrp_instance V {{\n{settings}\n}}\n"));
}

fn json(host: &Host, command: &str) -> Value {
    serde_json::from_str(&host.run(&format!("{command} --json")).stdout).unwrap_or_default()
}

/// Returns the problems with this code in a report of lvs-doctor.
fn problems(report: &Value, code: &str) -> Vec<Value> {
    let all = report["problems"].as_array().expect("a report");
    all.iter().filter(|problem| problem["code"] == code).cloned().collect()
}

impl Director {
    fn start(host: Host, router: &str) -> Self {
        let tcpcheck = watch(&host, CHECKS);
        Self { vrrpd: host.spawn(&format!("vrrpd {router}")), tcpcheck, host }
    }

    fn restart_tcpcheck(&mut self, options: &str) {
        self.tcpcheck.stop(5 * SECONDS);
        self.tcpcheck = watch(&self.host, options);
    }

    /// Returns a line for each other director, such as `10.0.0.102 different table drains`.
    fn others(&self) -> Vec<String> {
        let (status, mut lines) = (json(&self.host, "vrrpd status"), Vec::new());
        for other in status["directors"].as_array().into_iter().flatten() {
            let differences = other["differences"].as_array().expect("a list");
            let words = [&other["address"], &other["state"]].into_iter().chain(differences);
            lines.push(words.filter_map(Value::as_str).collect::<Vec<_>>().join(" "));
        }
        lines
    }

    #[track_caller]
    fn expect(&self, others: &[&str]) {
        wait(20 * SECONDS, &format!("{others:?} on {}", self.host.name()), || self.others() == others);
    }
}

#[track_caller]
fn expect_on_both([master, backup]: &[Director; 2], result: &str) {
    master.expect(&[&format!("10.0.0.102 {result}")]);
    backup.expect(&[&format!("10.0.0.101 {result}")]);
}

#[test]
fn each_kind_of_difference_is_reported_on_both_until_it_ends() {
    let network = Network::new();
    let mut twins = network.twins();
    for (command, result) in [
        (format!("ipvsctl -a {WEB} -r 10.0.0.3 -g"), "different table"),
        ("tcpcheck drain 10.0.0.1".to_owned(), "different drains"),
        ("tcpcheck drain --now 10.0.0.1".to_owned(), "different drains"),
        (format!("ipvsctl -D {WEB}"), "different table drains"),
    ] {
        twins[0].host.ok(&command);
        expect_on_both(&twins, result);
        twins[1].host.ok(&command);
        expect_on_both(&twins, "equal");
    }

    // The tables are now empty, so the VIP may have moved to the second director, which then has no successor.
    twins[1].host.ok("vrrpd release --force");
    twins[1].restart_tcpcheck("--interval 4 --retries 0");
    twins[0].expect(&["10.0.0.102 different check_options"]);
    assert!(twins[0].host.ok("vrrpd status").contains("it differs in the check options"));
    twins[1].restart_tcpcheck("--retries=0 --interval 5000ms --rise 1 --resync 20");
    expect_on_both(&twins, "equal");
}

#[test]
fn vips_are_compared_after_each_reload() {
    let network = Network::new();
    let twins = [101, 102].map(|last| {
        let host = network.host(last);
        configure(&host, "10.0.0.100");
        Director::start(host, "--config /etc/vrrp.conf")
    });
    expect_on_both(&twins, "equal");

    configure(&twins[0].host, "10.0.0.100\n10.0.0.99");
    twins[0].host.ok("vrrpd reload");
    let release = twins[0].host.run("vrrpd release --force");
    assert!(release.stderr.contains("differs from this one in the VIPs"), "{release}");
    expect_on_both(&twins, "different vips");

    configure(&twins[1].host, "10.0.0.99\n10.0.0.100");
    twins[1].host.ok("vrrpd reload");
    expect_on_both(&twins, "equal");
}

#[test]
fn the_backup_reports_missing_multicast_until_it_arrives() {
    let network = Network::new();
    let twins = network.twins();
    let reports = |director: &Director| director.host.ok("vrrpd status").contains("multicast  none arrives");
    assert!(!twins.iter().any(reports));
    for (flood, is_reported) in [("off", true), ("on", false)] {
        for director in &twins {
            let port = network.lab.port(director.host.name(), "ens192");
            network.lab.switch().ok(&format!("bridge link set dev {port} mcast_flood {flood}"));
        }
        wait(40 * SECONDS, "the status to follow the switch", || twins.iter().any(reports) == is_reported);
    }
}

#[test]
fn health_other_services_and_a_running_roll_are_no_difference() {
    let network = Network::new();
    let twins = network.twins();
    let [master, backup] = &twins;
    backup.host.ok("ipvsadm -A -t 10.96.0.1:443 -s rr");
    backup.host.ok("ip route add unreachable 10.0.0.2");
    wait(20 * SECONDS, "a failed server", || backup.host.run("tcpcheck status").status == 1);
    master.host.script("/run/update", "#!/bin/sh\necho updating\nsleep 15\nexit 1\n");
    let roll = master.host.spawn("tcpcheck roll 10.0.0.1 -- /run/update");
    roll.wait_for_line("updating", 20 * SECONDS);
    pause(5 * SECONDS);
    assert_eq!([master.others(), backup.others()], [["10.0.0.102 equal"], ["10.0.0.101 equal"]]);

    assert_eq!(roll.wait_for_exit(30 * SECONDS), 1);
    expect_on_both(&twins, "different drains");
    assert_eq!(json(&master.host, "tcpcheck status")["drains"], json!(["10.0.0.1"]));
}

#[test]
fn director_without_current_checksums_is_unknown() {
    let network = Network::new();
    let mut twins = network.twins();
    twins[0].host.ok("tcpcheck drain 10.0.0.1");
    twins[1].tcpcheck.signal(Signal::SIGSTOP);
    expect_on_both(&twins, "unknown");
    twins[1].tcpcheck.signal(Signal::SIGCONT);
    expect_on_both(&twins, "different drains");

    twins[1].vrrpd.stop(5 * SECONDS);
    twins[1].vrrpd = twins[1].host.spawn(&format!("vrrpd {ROUTER} --no-connection-handover"));
    expect_on_both(&twins, "unknown");
}

#[test]
fn only_directors_of_the_same_cluster_with_rules_are_compared() {
    let network = Network::new();
    let twins = network.twins();
    let third = Director::start(network.host(103), ROUTER);
    let stranger = Director::start(network.host(104), "--interface ens192 --vrid 52 --vip 10.0.0.200");
    let without_rules = network.host(105);
    let _vrrpd = without_rules.spawn(&format!("vrrpd {ROUTER}"));
    third.host.ok("tcpcheck drain 10.0.0.1");
    pause(5 * SECONDS);

    twins[0].expect(&["10.0.0.102 equal", "10.0.0.103 different drains"]);
    third.expect(&["10.0.0.101 different drains", "10.0.0.102 different drains"]);
    assert_eq!(json(&stranger.host, "vrrpd status")["directors"], json!([]));
    let status = json(&without_rules, "vrrpd status");
    assert!(status["instances"].is_array() && status["directors"].is_null(), "{status}");
    assert_eq!(without_rules.ok("ss -Huan"), "");
}

#[test]
fn ipv6_unicast_peers_are_compared_without_multicast() {
    let network = Network::new();
    let [first, second] = [101, 102].map(|last| {
        let host = network.host(last);
        let port = network.lab.port(host.name(), "ens192");
        network.lab.switch().ok(&format!("bridge link set dev {port} mcast_flood off"));
        let (peer, own) = (203 - last, host.ok("cat /sys/class/net/ens192/address"));
        host.write(
            "/run/vrrp.conf",
            &format!(
                "vrrp_instance V {{\ninterface ens192\nvirtual_router_id 51\nunicast_src_ip fd00::{last}\n\
                 unicast_peer {{\nfd00::{peer}\n}}\nvirtual_ipaddress {{\nfd00::100\n}}\n}}\n"
            ),
        );
        (Director::start(host, "--config /run/vrrp.conf"), own)
    });
    // Neighbor discovery would need multicast.
    first.0.host.ok(&format!("ip neighbor replace fd00::102 dev ens192 lladdr {}", second.1.trim()));
    second.0.host.ok(&format!("ip neighbor replace fd00::101 dev ens192 lladdr {}", first.1.trim()));
    first.0.expect(&["fd00::102 equal"]);
    first.0.host.ok("tcpcheck drain 10.0.0.1");
    second.0.expect(&["fd00::101 different drains"]);
}

#[test]
fn release_warns_about_a_difference_and_goes_on() {
    let network = Network::new();
    let twins = network.twins();
    let [first, second] = &twins;
    first.host.ok("tcpcheck drain 10.0.0.1");
    let release = first.host.run("vrrpd release");
    assert_eq!(release.status, 0, "{release}");
    assert!(release.stderr.contains("director 10.0.0.102 differs from this one in the drains"), "{release}");
    assert!(second.host.holds("10.0.0.100"));

    first.host.ok("vrrpd resume");
    second.host.ok("tcpcheck drain 10.0.0.1");
    assert_eq!(first.host.run("vrrpd release").stderr, "", "the difference has just ended");
}

#[test]
fn release_that_requires_a_successor_keeps_a_service_whose_vip_all_others_lack() {
    const RELEASE: &str = "vrrpd release";
    let network = Network::new();
    let (first, second) = (network.host(101), network.host(102));
    configure(&first, "10.0.0.100\n10.0.0.99\n10.0.0.98");
    configure(&second, "10.0.0.100");
    let master = Director::start(first, "--config /etc/vrrp.conf");
    wait(20 * SECONDS, "a master", || master.host.holds("10.0.0.99"));
    let backup = Director::start(second, "--config /etc/vrrp.conf");
    master.host.ok("ipvsctl -A -t 10.0.0.99:80");
    master.expect(&["10.0.0.102 different table vips"]);

    for instance in ["", " V"] {
        let refused = master.host.run(&format!("{RELEASE}{instance}"));
        assert!(refused.status == 1 && refused.stderr.contains("would take 10.0.0.99;"), "{refused}");
        assert!(master.host.holds("10.0.0.99") && !backup.host.holds("10.0.0.100"));
    }

    // The backup still lacks 10.0.0.98, which has no service.
    configure(&backup.host, "10.0.0.100\n10.0.0.99");
    backup.host.ok("vrrpd reload");
    let release = master.host.run(RELEASE);
    assert!(release.status == 0 && release.stderr.contains("and the VIPs"), "{release}");
    wait(10 * SECONDS, "the VIP on the backup", || backup.host.holds("10.0.0.99"));

    // A backup gives up no VIP.
    master.host.ok("ipvsctl -A -t 10.0.0.98:80");
    master.host.ok("vrrpd resume --wait 20s");
    master.host.ok(RELEASE);
}

#[test]
fn release_that_requires_a_successor_only_warns_about_a_vip_in_another_instance() {
    for (interface, others) in
        [("ens192", "10.0.0.91\n10.0.0.92\n10.0.0.93\n10.0.0.94"), ("ens224", "10.0.0.91")]
    {
        let network = Network::new();
        network.lab.segment("second");
        let start = |last: u8, first: &str, second: &str| {
            let host = network.host(last);
            host.nic_on("second", "ens224", &[&format!("10.0.1.{last}/24")]);
            configure(&host, first);
            let settings =
                format!("interface {interface}\n virtual_router_id 52\n virtual_ipaddress {{\n{second}\n}}");
            host.write(
                "/etc/vrrp.conf",
                &format!("{}vrrp_instance W {{\n{settings}\n}}\n", host.read("/etc/vrrp.conf")),
            );
            let director = Director::start(host, "--config /etc/vrrp.conf");
            director.host.ok("ipvsctl -A -t 10.0.0.99:80");
            director
        };
        let master = start(101, "10.0.0.100\n10.0.0.99", others);
        master.host.ok("vrrpd is-master --wait 20s");
        let backup = start(102, "10.0.0.100", &format!("{others}\n10.0.0.99"));
        master.expect(&["10.0.0.102 different vips"]);

        let release = master.host.run("vrrpd release");
        assert!(release.status == 0 && release.stderr.contains("in the VIPs"), "{release}");
        wait(10 * SECONDS, "the VIP on the backup", || backup.host.has_address(interface, "10.0.0.99/32"));
    }
}

#[test]
fn release_that_requires_a_successor_keeps_a_vip_beside_a_silent_network() {
    let network = Network::new();
    network.lab.segment("second");
    let (first, second) = (network.host(101), network.host(102));
    first.nic_on("second", "ens224", &["10.0.1.101/24"]);
    configure(&first, "10.0.0.100\n10.0.0.99");
    let silent =
        "vrrp_instance W {\ninterface ens224\nvirtual_router_id 52\nvirtual_ipaddress {\n10.0.1.100\n}\n}\n";
    first.write("/etc/vrrp.conf", &(first.read("/etc/vrrp.conf") + silent));
    let master = Director::start(first, "--config /etc/vrrp.conf");
    master.host.ok("vrrpd is-master --wait 20s");
    let _backup = Director::start(second, ROUTER);
    master.host.ok("ipvsctl -A -t 10.0.0.99:80");
    master.expect(&["10.0.0.102 different table vips"]);

    let refused = master.host.run("vrrpd release V");
    assert!(refused.status == 1 && refused.stderr.contains("would take 10.0.0.99;"), "{refused}");
    assert!(master.host.holds("10.0.0.99"));
}

#[test]
fn drain_and_resume_name_the_director_that_still_needs_them() {
    let network = Network::new();
    let [master, backup] = network.twins();
    for command in ["tcpcheck drain 10.0.0.1 --wait 5s", "tcpcheck resume 10.0.0.1"] {
        let first = master.host.run(command);
        assert!(first.status == 0 && first.stderr.contains("now run it on 10.0.0.102"), "{first}");

        backup.expect(&["10.0.0.101 different drains"]);
        let second = backup.host.run(command);
        assert!(second.status == 0 && !second.stderr.contains("other director"), "{second}");
        master.expect(&["10.0.0.102 equal"]);
    }

    backup.vrrpd.stop(5 * SECONDS);
    let alone = backup.host.run("tcpcheck drain 10.0.0.1");
    assert!(alone.stderr.contains("this host does not have the VIP 10.0.0.100"), "{alone}");
}

#[test]
fn drain_that_a_reinstallation_has_lost_becomes_a_warning_after_a_minute() {
    let network = Network::new();
    let [rebooted, other] = network.twins();
    for twin in [&rebooted, &other] {
        twin.host.ok("tcpcheck drain 10.0.0.1");
    }
    rebooted.host.ok("vrrpd release");
    rebooted.tcpcheck.stop(5 * SECONDS);
    rebooted.vrrpd.stop(5 * SECONDS);
    assert_eq!(rebooted.host.sh("rm -r /run/lvs /run/vrrpd /var/lib/lvs && ipvsadm -C").status, 0);
    let twins = [Director::start(rebooted.host, ROUTER), other];
    expect_on_both(&twins, "different drains");
    let warnings = |twin: &Director| problems(&json(&twin.host, "lvs-doctor"), "directors-differ");
    assert_eq!(warnings(&twins[0]), [Value::Null; 0]);
    let metric = r#"vrrpd_director_differs{peer="10.0.0.102",part="drains"}"#;
    assert!(twins[0].host.ok("vrrpd metrics").contains(&format!("{metric} 0")));

    pause(60 * SECONDS);
    assert!(twins[0].host.ok("vrrpd metrics").contains(&format!("{metric} 1")));
    for (twin, other) in twins.iter().zip(["10.0.0.102", "10.0.0.101"]) {
        let warnings = warnings(twin);
        let fix = warnings[0]["fix"].as_str().expect("a fix");
        let comparison = format!("lvs-doctor compare <(lvs-doctor --json) <(ssh {other} lvs-doctor --json)");
        assert!(fix.starts_with(&comparison) && fix.contains("repeat the drain"), "{warnings:?}");
    }
    twins[0].host.ok("tcpcheck drain 10.0.0.1");
    expect_on_both(&twins, "equal");
    assert_eq!(warnings(&twins[0]), [Value::Null; 0]);
}

#[test]
fn compare_reports_an_unsaved_edit_and_other_checks() {
    let network = Network::new();
    let mut twins = network.twins();
    let compare = |twins: &[Director; 2]| {
        for twin in twins {
            let report = twin.host.run("lvs-doctor --json").stdout;
            twins[0].host.write(&format!("/run/{}.json", twin.host.name()), &report);
        }
        json(&twins[0].host, "lvs-doctor compare /run/d101.json /run/d102.json")
    };
    let save = |twin: &Director| assert_eq!(twin.host.sh(&format!("ipvsctl -Sn >{FILE}")).status, 0);
    for twin in &twins {
        twin.host.ok(&format!("ipvsctl -d {WEB} -r 10.0.0.2"));
    }
    save(&twins[1]);
    let report = compare(&twins);
    assert_eq!(problems(&report, "saved-table-differs").len(), 1, "{report}");
    assert!(twins[0].host.ok("tcpcheck metrics").contains("tcpcheck_table_unsaved 1"));

    save(&twins[0]);
    wait(20 * SECONDS, "the save", || twins[0].host.ok("tcpcheck metrics").contains("table_unsaved 0"));
    twins[1].restart_tcpcheck(&format!("{CHECKS} --check ping://10.0.0.100"));
    let report = compare(&twins);
    assert_eq!(problems(&report, "saved-table-differs"), [Value::Null; 0]);
    let cause = &problems(&report, "checks-differ")[0]["cause"];
    assert!(cause.as_str().is_some_and(|cause| cause.ends_with("has --check=ping://10.0.0.100")), "{cause}");
}
