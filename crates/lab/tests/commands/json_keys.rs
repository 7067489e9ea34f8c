//! The man pages list every key of the commands' JSON.

use std::collections::BTreeSet;

use lab::fixtures::doctor_cluster::{DoctorCluster, Topology};
use lab::{SECONDS, wait};
use serde_json::{Deserializer, Value};

/// The objects whose keys are data, such as the names of instances.
const MAPS: [&str; 6] = ["rejected", "states", "keywords", "sync", "services", "servers"];

fn collect_keys(value: &Value, is_map: bool, keys: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        collect_keys(item, false, keys);
    }
    for (key, item) in value.as_object().into_iter().flatten() {
        if !is_map {
            keys.insert(key.clone());
        }
        collect_keys(item, MAPS.contains(&key.as_str()), keys);
    }
}

/// Returns the words that a page marks as literals or calls keys. Prose does not count, because many keys are common words.
fn documented_keys(page: &str) -> BTreeSet<String> {
    let text = std::fs::read_to_string(format!("../../{page}")).expect(page);
    let names_keys = |line: &&str| ["Li ", "Va ", "the keys ", "\":"].iter().any(|mark| line.contains(mark));
    let is_separator = |c: char| !c.is_alphanumeric() && c != '_';
    text.lines().filter(names_keys).flat_map(|line| line.split(is_separator)).map(str::to_owned).collect()
}

#[test]
fn every_key_is_documented() {
    let cluster = DoctorCluster::start(Topology::Direct, ":");
    cluster.wait_for_service();
    let director = cluster.host("d1");
    // Faults and edits bring out the optional keys.
    cluster.sh("r2", "stop server");
    cluster.sh(
        "d1",
        r"edit '/^ *vrrp_instance/a track_script {\nfails\n}\nno_such_keyword'
        edit '1i vrrp_script fails {\nscript /bin/false\nweight -1\n}'
        vrrpd reload && ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.11 -w 5",
    );
    wait(30 * SECONDS, "the failures", || {
        director.run("tcpcheck status").status == 1
            && director.ok("vrrpd status --json").contains("last_failure")
    });
    let mut missing = Vec::new();
    for (command, referenced) in [
        ("vrrpd status", None),
        ("tcpcheck status", None),
        ("tcpcheck explain 10.0.0.12", None),
        ("tcpcheck 10.0.0.11:80", None),
        ("tcpcheck check", Some("man/lvs-keepalived.conf.5")),
        ("ipvsctl list", Some("crates/ipvsctl/schema/list.schema.json")),
        ("ipvsctl diff", Some("crates/ipvsctl/schema/list.schema.json")),
        ("ipvsctl connections", None),
        ("ipvsctl hash-check", None),
        ("ipvsctl settings", None),
        ("rs-prep check 10.0.0.100", None),
        ("rs-prep probe 10.0.0.100 --port 80", None),
        ("lvs-doctor", None),
        ("lvs-apply -n", None),
    ] {
        let (output, mut keys) = (director.run(&format!("{command} --json")), BTreeSet::new());
        for value in Deserializer::from_str(&output.stdout).into_iter() {
            collect_keys(&value.expect(command), false, &mut keys);
        }
        assert!(!keys.is_empty(), "{output}");
        let mut documented = documented_keys(&format!("man/{}.8", command.split(' ').next().unwrap()));
        documented.extend(referenced.into_iter().flat_map(documented_keys));
        missing.extend(keys.difference(&documented).map(|key| format!("{command}: {key}")));
    }
    assert_eq!(missing, [""; 0]);
}
