//! An admin follows the advice of `lvs-doctor` on both directors of the recommended setup.

use lab::fixtures::doctor_cluster::{
    DoctorCluster, Fault, Topology, assert_healthy, report, wait_for_report,
};
use lab::fixtures::units;
use lab::{SECONDS, pause, wait};
use serde_json::Value;

/// Replaces the keepalived.conf with rules and options. The health page has a port of its own, so it can fail alone.
const CONFIGURE: &str = r#"configure() {
    ipvsctl apply $F; rm $F; mkdir -p /etc/lvs; ipvsctl -Sn | tee /run/rules >/etc/lvs/rules
    tee /run/options >/etc/default/lvs-tools <<END
TCPCHECK_OPTIONS="--rules /etc/lvs/rules --check 10.0.0.100:80=http://:81/"
VRRPD_OPTIONS="--interface ens192 --vrid 51 --vip 10.0.0.100${MORE_OPTIONS:+ $MORE_OPTIONS}"
END
}"#;

/// Returns `script`, preceded by functions that start the daemons as the units do.
pub(crate) fn with_units(script: &str) -> String {
    let [tcpcheck, vrrpd] = units::DIRECTOR.map(units::command);
    format!(
        "{CONFIGURE}; start_tcpcheck() {{ [ ! -e $F ] || configure; start tcpcheck {tcpcheck}; }}
        start_vrrpd() {{ start vrrpd {vrrpd}; }}; {script}"
    )
}

/// Returns a healthy cluster whose master is d1.
pub(crate) fn twins() -> DoctorCluster {
    twins_with("")
}

/// Like [`twins`], with more options for vrrpd.
pub(crate) fn twins_with(options: &str) -> DoctorCluster {
    let first_boot = "case $(uname -n) in r?) start page lab app page 81;; d2) start_vrrpd() { :; };; esac";
    let cluster = DoctorCluster::start(
        Topology::Direct,
        &with_units(&format!("MORE_OPTIONS='{options}'; {first_boot}")),
    );
    cluster.sh("d2", &with_units("start_vrrpd"));
    cluster.wait_for_service();
    wait_for_report(cluster.host("d1"), "the backup", |report| {
        report["status"] == "healthy" && report["crash"]["connections_survive"] == true
    });
    cluster
}

fn has_problem(report: &Value, code: &str) -> bool {
    report["problems"].as_array().is_some_and(|all| all.iter().any(|problem| problem["code"] == code))
}

#[test]
fn advice_for_a_wrong_health_page_keeps_the_site_up() {
    let cluster = twins();
    cluster.sh("r1 r2", "stop page; start page lab app page 81=404");
    for name in ["d1", "d2", "d1"] {
        let found = wait_for_report(cluster.host(name), "the checks", |r| has_problem(r, "quorum-lost"));
        assert!(!found.to_string().contains("clients are refused"), "{found}");
        for problem in found["problems"].as_array().unwrap() {
            cluster.host(name).sh(problem["fix"].as_str().unwrap());
        }
    }
    cluster.wait_for_service();
}

#[test]
fn advice_for_a_changed_file_does_not_load_a_harmful_change() {
    let cluster = twins();
    let master = cluster.host("d1");
    cluster.sh("d1", "sed -i 's/-w 1/-w 0/' /etc/lvs/rules");
    let found = wait_for_report(master, "the change", |r| r["problems"][0]["code"] == "config-changed");
    let refused = master.sh(found["problems"][0]["fix"].as_str().unwrap());
    assert!(refused.status == 1 && cluster.serves(), "{refused}");
}

#[test]
fn report_claims_only_what_it_has_observed() {
    let cluster = twins();
    let master = cluster.host("d1");
    cluster.sh("d2", "vrrpd release");
    for name in ["d1", "d2"] {
        let found =
            wait_for_report(cluster.host(name), "no promise", |r| r["crash"]["connections_survive"] != true);
        assert!(found["crash"]["reason"].to_string().contains("take over"), "{found}");
    }

    cluster.sh("d2", "stop vrrpd");
    let found = wait_for_report(master, "the lost backup", |r| has_problem(r, "sync-unconfirmed"));
    assert!(
        found["problems"][0]["cause"].as_str().unwrap().starts_with("there may be no director"),
        "{found}"
    );

    cluster.sh("r1", "ip link set ens192 down");
    let found = wait_for_report(master, "the dead server", |r| has_problem(r, "server-down"));
    assert!(found["problems"][0]["cause"].to_string().contains("does not answer ARP"), "{found}");
}

#[test]
fn lost_rules_are_a_warning_before_a_boot_and_critical_after_it() {
    let cluster = twins();
    let master = cluster.host("d1");
    for cause in [": >/etc/lvs/rules", "rm /etc/lvs/rules"] {
        cluster.check_faults(&[Fault { on: "d1", cause, repair: "", expect: &[("d1", "config-changed")] }]);
        assert_eq!(master.read("/etc/lvs/rules"), master.read("/run/rules"));
    }

    cluster.sh("d2 d1", "stop vrrpd; stop tcpcheck; rm -r /run/lvs; ipvsctl -C; : >/etc/lvs/rules");
    cluster.sh("d1", &with_units("start_tcpcheck; start_vrrpd"));
    let found = wait_for_report(master, "the empty table", |r| r["problems"][0]["code"] == "empty-table");
    assert!(found["status"] == "critical" && !cluster.serves(), "{found}");
    let fix = found["problems"][0]["fix"].as_str().unwrap();
    cluster.sh("d1", &format!("EDITOR='cp /run/rules' {fix}"));
    cluster.wait_for_service();
}

#[test]
fn options_are_reported_until_they_are_valid_and_applied() {
    let cluster = twins();
    let master = cluster.host("d1");
    for mistake in ["s/--check/--chek/", "s/^VRRPD/VRRP/", "/^VRRPD/d"] {
        cluster.sh("d1", &format!("sed -i '{mistake}' /etc/default/lvs-tools"));
        let found = report(master);
        assert!(found["status"] == "warning" && found["problems"][0]["code"] == "invalid-options", "{found}");
        let fix = found["problems"][0]["fix"].as_str().unwrap();
        cluster.sh("d1", &format!("EDITOR='cp /run/options' {fix}"));
    }

    cluster.sh("d1", "sed -i 's/--check/--interval 2s &/' /etc/default/lvs-tools");
    let found = report(master);
    let note = found["notes"].as_array().unwrap().iter().find(|note| note["code"] == "options-changed");
    assert!(found["status"] == "healthy" && note.is_some(), "{found}");
    cluster.sh("d1", note.unwrap()["fix"].as_str().unwrap());
    assert_healthy(master, &[]);
}

#[test]
fn survival_is_not_promised_while_the_backup_lacks_a_vip() {
    let cluster = twins();
    let add_vip =
        "sed -i 's/--vip 10.0.0.100/& --vip 10.0.0.200/' /etc/default/lvs-tools; vrrpd reload --all";
    cluster.sh("d1", add_vip);
    // An unconfirmed sync also withdraws the promise, but for another reason.
    let found = wait_for_report(cluster.host("d1"), "the missing VIP as the reason", |report| {
        report["crash"]["reason"] == "director 10.0.0.2 lacks the VIP 10.0.0.200"
    });
    assert!(found["status"] == "healthy" && found["crash"]["connections_survive"] != true, "{found}");
    assert_eq!(found["planned_failover"]["reason"], found["crash"]["reason"], "{found}");
    cluster.sh("d2", add_vip);
    wait_for_report(cluster.host("d1"), "the promise", |r| r["crash"]["connections_survive"] == true);
}

#[test]
fn vip_whose_only_service_was_deleted_is_failing() {
    let cluster = twins();
    // The backup would take over from a master without usable servers, and only a master gives a verdict.
    cluster.sh("d2", "stop vrrpd");
    cluster.sh(
        "d1",
        "sed -i 's/--vip 10.0.0.100/& --vip 10.0.0.200 --vip 10.0.0.201/' /etc/default/lvs-tools; vrrpd reload --all
        ipvsctl -A -t 10.0.0.201:80; ipvsctl -D -t 10.0.0.100:80",
    );
    let found =
        wait_for_report(cluster.host("d1"), "the unused check", |r| has_problem(r, "check-without-service"));
    for (vip, verdict) in [("10.0.0.100", "failing"), ("10.0.0.200", "not-tested")] {
        let mut services = found["services"].as_array().unwrap().iter();
        assert!(services.any(|service| service["name"] == vip && service["verdict"] == verdict), "{found}");
    }
}

#[test]
fn run_directory_is_reported_only_when_it_is_full() {
    let mount = "mkdir -p /run/lvs; mount -t tmpfs -o size=256k,nr_inodes=64,mode=755 none /run/lvs";
    let cluster = DoctorCluster::start(Topology::Direct, mount);
    cluster.sh("d1", "head -c 200k /dev/zero >/run/lvs/other");
    assert_healthy(cluster.host("d1"), &[]);
    for cause in ["! cat /dev/zero >/run/lvs/other", "! seq -f /run/lvs/other%g 64 | xargs touch"] {
        cluster.check_faults(&[Fault {
            on: "d1",
            cause,
            repair: "rm /run/lvs/other*",
            expect: &[("d1", "run-full")],
        }]);
    }
}

#[test]
fn reverse_path_filter_is_noted_once_it_drops_clients() {
    let second_network = "ip link add eth1 up type veth; ip address add 172.16.0.2/24 dev eth1";
    for cause in [second_network, "ip route del default"] {
        let cluster = DoctorCluster::new(Topology::Direct);
        cluster.sh("d1", &format!("sysctl -qw net.ipv4.conf.all.rp_filter=1; {cause}"));
        assert_healthy(cluster.host("d1"), &[]);
        assert!(!cluster.serves());
        assert_healthy(cluster.host("d1"), &["rp-filter"]);
        let found = report(cluster.host("d1"));
        let note = found["notes"].as_array().unwrap().iter().find(|note| note["code"] == "rp-filter");
        cluster.sh("d1", &note.unwrap()["fix"].as_str().unwrap().replace("ROUTER", "10.0.0.254"));
        cluster.wait_for_service();
    }
}

#[test]
fn kernels_that_hash_differently_are_noted_until_the_advice_is_followed() {
    let cluster = twins();
    let checksum = |host| cluster.host(host).ok("ipvsctl hash-check");
    cluster.sh("d1 d2", "ipvsctl -E -t 10.0.0.100:80 -s sh\ntcpcheck status");
    // A running daemon would sort the servers, but a restart keeps their order.
    let server = "-t 10.0.0.100:80 -r 10.0.0.11";
    let reorder = format!("stop tcpcheck; ipvsadm -d {server}; ipvsadm -a {server} -g; start_tcpcheck");
    cluster.sh("d1", &with_units(&reorder));
    wait(10 * SECONDS, "the daemon", || cluster.host("d1").run("tcpcheck status").status == 0);
    assert_ne!(checksum("d1"), checksum("d2"));

    let found = cluster.compare();
    assert_eq!(found["notes"][0]["code"], "service-differs", "{found}");
    let fix = found["notes"][0]["fix"].as_str().unwrap();
    assert!(fix.starts_with("use the scheduler mh") && fix.contains("; or on each director"), "{fix}");

    for command in fix.split('\'').skip(1).step_by(2) {
        cluster.sh("d1 d2", command);
    }
    assert_eq!(checksum("d1"), checksum("d2"));
    let repaired = cluster.compare();
    assert!(!repaired.to_string().contains("service-differs"), "{repaired}");
}

#[test]
fn clients_that_moved_during_a_drain_are_not_blamed_on_the_scheduler() {
    let cluster = twins();
    let send_requests = |count| (0..count).for_each(|_| assert!(cluster.serves()));
    cluster.sh("d1 d2", "ipvsctl -E -t 10.0.0.100:80 -s sh -p 3600\ntcpcheck drain 10.0.0.12 --now");
    send_requests(12);
    cluster.sh("d1 d2", "tcpcheck resume 10.0.0.12\ntcpcheck drain 10.0.0.11 --now");
    send_requests(1);
    // The note needs a server without connections, so the closed ones must expire.
    pause(200 * SECONDS);
    cluster.sh("d1 d2", "tcpcheck resume 10.0.0.11");
    send_requests(4);

    let found = wait_for_report(cluster.host("d1"), "the note", |report| {
        report["notes"].to_string().contains("moved during a drain")
    });
    assert!(!found.to_string().contains("omit -p"), "{found}");
}
