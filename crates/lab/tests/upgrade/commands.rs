//! The commands read the files of an earlier release, and keep the shape of its JSON.

use std::mem::discriminant;
use std::net::TcpStream;

use lab::Lab;
use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::fixtures::vrrp_routers::file;
use serde_json::Value;

use crate::recorded::{pre_upgrade_command, use_released_file};
use crate::running_table::RULES;

pub(crate) fn ipvsctl_restores_the_weight_before_a_drain(release: &str) {
    let host = Lab::new().host("d100", &["192.168.15.100/21"]);
    host.ok("ipvsadm -A -t 192.168.15.111:80 -s rr");
    host.ok("ipvsadm -a -t 192.168.15.111:80 -r 192.168.15.102:80 -w 5");
    host.ok(&pre_upgrade_command("ipvsctl drain -r 192.168.15.102"));
    use_released_file(release, &host, "drained", "/run/lvs/drained-*/*");
    host.ok("ipvsctl drain -r 192.168.15.102 --undo");
    assert!(host.ok("ipvsadm -Sn").contains("-r 192.168.15.102:80 -g -w 5"));
    assert_eq!(host.ok("find /run/lvs -path *drained-*/*"), "");
}

pub(crate) fn rs_prep_restores_settings_and_extends_boot_files(release: &str) {
    let host = Lab::new().host("r102", &["192.168.15.102/21"]);
    host.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=3 net.ipv4.conf.all.arp_announce=1");
    let state = || host.ok("ip -o address") + &host.ok("sysctl -a --pattern arp_(ignore|announce)");
    let before = state();
    host.ok(&pre_upgrade_command("rs-prep up 192.168.15.111"));
    use_released_file(release, &host, "rs-prep.json", "/run/rs-prep/*.json");
    host.ok("rs-prep down --all");
    assert_eq!(state(), before);
    assert!(!host.ok("ls /run/rs-prep").contains(".json"));

    for (format, location) in [
        ("networkd", "/etc/systemd/network/90-lvs-real-server.network"),
        ("ifupdown", "/etc/network/interfaces.d/lvs-real-server"),
        ("netplan", "/etc/netplan/90-lvs-real-server.yaml"),
        ("networkmanager", "/etc/NetworkManager/system-connections/lvs-real-server.nmconnection"),
        ("unit", "/etc/systemd/system/rs-prep.service"),
        ("sysctl.d", "/etc/sysctl.d/90-lvs-real-server.conf"),
    ] {
        host.ok(&pre_upgrade_command(&format!(
            "rs-prep persist 192.168.15.111 2001:db8::111 --format {format} --write"
        )));
        use_released_file(release, &host, format, location);
        host.ok(&format!("rs-prep persist 192.168.15.112 --format {format} --write"));
        let text = host.read(location);
        let held = ["192.168.15.111", "2001:db8::111", "192.168.15.112"].map(|vip| text.contains(vip));
        assert_eq!(held, [format != "sysctl.d"; 3], "{text}");
        host.ok("rs-prep unpersist");
        assert_eq!(host.run(&["ls", location]).status, 2, "{location} is removed");
    }
}

pub(crate) fn doctor_reports_a_failed_start(release: &str) {
    let host = Director::new("").host;
    host.run(&pre_upgrade_command("vrrpd --config /etc/missing.conf"));
    use_released_file(release, &host, "start.error", "/run/vrrpd/start-*.error");

    let diagnosis = host.run("lvs-doctor --json");
    assert!(diagnosis.stdout.contains("/etc/missing.conf"), "{diagnosis}");
}

pub(crate) fn rs_prep_down_removes_the_unit_of_a_plain_up(release: &str) {
    const UNIT: &str = "/etc/systemd/system/rs-prep.service";
    let host = Lab::new().host("r102", &["192.168.15.102/21"]);
    host.ok("mkdir -p /run/systemd/system");
    host.ok(&pre_upgrade_command("rs-prep up 192.168.15.111"));
    use_released_file(release, &host, "unit-of-up", UNIT);

    host.ok("rs-prep down 192.168.15.111");
    assert_eq!(host.try_read(UNIT), None);
}

pub(crate) fn ipvsctl_undoes_the_adjustments_of_a_hashed_service(release: &str) {
    let host = Director::new("").host;
    host.load_rules(&RULES.replace("80 -s rr", "80 -s sh"));
    let before = host.ok("ipvsadm -Sn");
    host.ok(&pre_upgrade_command("ipvsctl drain 10.0.0.1"));
    use_released_file(release, &host, "adjustments.json", "/run/lvs/drained-*/*adjustments.json");

    host.ok("ipvsctl resume 10.0.0.1");
    assert_eq!(host.ok("ipvsadm -Sn"), before);
}

pub(crate) fn state_of_an_earlier_boot_is_discarded(release: &str) {
    const FIRST_USE: &str = "/run/lvs/.first-use-*.lock";
    let host = Director::new("").host;
    host.load_rules(RULES);
    host.ok(&pre_upgrade_command("ipvsctl drain 10.0.0.1"));
    use_released_file(release, &host, "first-use", FIRST_USE);

    let boot = host.read("/proc/sys/kernel/random/boot_id");
    host.ok(&["sh", "-c", &format!("sed -i s/{}/earlier/ {FIRST_USE}", boot.trim_end())]);
    host.ok("ipvsctl drain 10.0.0.9");
    let saved = host.ok("find /run/lvs -path *drained-*/*");
    assert!(saved.contains("10.0.0.9:1009") && !saved.contains("10.0.0.1:1001"), "{saved}");
}

/// Returns true if `current` has each key of `released`, with a value of the same type.
fn has_shape_of(released: &Value, current: &Value) -> bool {
    match (released, current) {
        (Value::Object(old), Value::Object(new)) => {
            old.iter().all(|(key, value)| new.get(key).is_some_and(|found| has_shape_of(value, found)))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.iter().all(|entry| new.iter().any(|candidate| has_shape_of(entry, candidate)))
        }
        _ => discriminant(released) == discriminant(current),
    }
}

/// Covers the JSON that only scripts read. The tests of lvs-protocol and lvs-apply cover the rest.
pub(crate) fn json_keeps_its_keys_and_types(release: &str) {
    let director = Director::new(RULES);
    let _server = director.serve(1002);
    let host = &director.host;
    host.load_rules(&RULES.replace("80 -s rr", "80 -s sh").replace("-w 9", "-w 8"));
    host.ok("ip address add 10.0.0.100/24 dev ens192");
    let _client = host.on_net(|| TcpStream::connect("10.0.0.100:81").expect("a connection"));
    host.write("/run/mistakes.conf", &(file(100, "priorty 1") + &two_servers("lb_algoo rr")));

    for (name, line) in [
        ("ipvsctl-list", "ipvsctl list --json"),
        ("ipvsctl-connections", "ipvsctl connections --json"),
        ("ipvsctl-diff", "ipvsctl diff --json /run/checks.conf"),
        ("ipvsctl-export", "ipvsctl export -f json"),
        ("ipvsctl-hash-check", "ipvsctl hash-check --json"),
        ("ipvsctl-check", "ipvsctl check --format json /run/mistakes.conf"),
        ("tcpcheck-once", "tcpcheck --json 10.0.0.1:1001 10.0.0.2:1002"),
        ("tcpcheck-check", "tcpcheck check --json /run/mistakes.conf"),
        ("tcpcheck-explain", "tcpcheck explain --json -f /run/checks.conf 10.0.0.2"),
        ("vrrpd-check", "vrrpd check --json /run/mistakes.conf"),
    ] {
        let current = host.run(&pre_upgrade_command(line));
        host.write("/run/output", &current.stdout);
        use_released_file(release, host, &format!("{name}.json"), "/run/output");

        let [old, new] = [&host.read("/run/output"), &current.stdout].map(|text| {
            let documents = serde_json::Deserializer::from_str(text).into_iter::<Value>();
            documents.collect::<Result<Value, _>>().expect(line)
        });
        assert!(old[0] != Value::Null && has_shape_of(&old, &new), "{line}: {old:#}\n{current}");
    }
}
