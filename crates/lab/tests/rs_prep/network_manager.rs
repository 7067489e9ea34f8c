//! The notes about what NetworkManager does to a VIP. packaging/tests/host-software runs the real program.

use lab::fixtures::doctor_cluster::report;
use lab::{Host, Lab, SECONDS, wait};

use crate::{VIP, has_host_scope, real_server, reboot};

/// Runs the fix of lvs-doctor's only note, which must have this code.
fn fix_note(host: &Host, code: &str) {
    let before = report(host);
    assert!(before["notes"][0]["code"] == code && before["problems"][0].is_null(), "{before}");
    host.ok(&["sh", "-ec", before["notes"][0]["fix"].as_str().expect("a fix")]);
    let after = report(host);
    assert!(
        after["roles"][0] == "real server" && after["problems"][0].is_null() && after["notes"][0].is_null(),
        "{after}"
    );
}

fn persisted_server(lab: &Lab, scope: &str) -> Host {
    let host = real_server(lab);
    host.ok("ip route add default via 192.168.8.1");
    host.ok(&format!("rs-prep persist {VIP} --scope {scope} --format unit --write"));
    reboot(&host);
    host
}

#[test]
fn a_global_vip_is_noted_only_where_network_manager_runs() {
    let lab = Lab::new();
    let host = persisted_server(&lab, "global");
    assert!(!host.ok("rs-prep check").contains("vip-scope"));
    host.ok("ln -s /bin/sleep /run/NetworkManager");
    let _manager = host.spawn("/run/NetworkManager infinity");
    wait(20 * SECONDS, "the note", || host.ok("rs-prep check").contains("note [vip-scope]"));
    assert_eq!(host.ok("rs-prep check --quiet"), "");
    fix_note(&host, "vip-scope");
    reboot(&host);
    assert!(has_host_scope(&host, VIP));
}

#[test]
fn a_persisted_vip_that_has_vanished_is_noted() {
    let lab = Lab::new();
    let host = persisted_server(&lab, "host");
    host.ok("ip address del 192.168.15.111/32 dev lo");
    fix_note(&host, "vip-lost");
    assert!(has_host_scope(&host, VIP));
}
