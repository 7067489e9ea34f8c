//! `vrrpd status` and metrics of an instance with a tracked script.

use lab::fixtures::vrrp_routers::Program;

use crate::scenario::{GLOBALS, Scenario, instance};

#[test]
fn status_shows_state_history_and_reason() {
    let chk = "vrrp_script chk {\n script \"/etc/chk\"\n interval 1\n timeout 20\n weight -20\n}\n";
    let file = [GLOBALS, chk, &instance("A", 51, 100, "track_script {\n chk\n }")].concat();
    let s = Scenario::start(Program::Vrrpd, &file, |host| host.script("/etc/chk", "exit 3"));
    s.until_master("A", 80);
    let status = s.host.ok("vrrpd status --json");
    let json: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    let a = &json["instances"][0];
    assert_eq!((a["name"].as_str(), a["state"].as_str()), (Some("A"), Some("MASTER")), "{status}");
    assert_eq!((a["priority"].as_u64(), a["base_priority"].as_u64()), (Some(80), Some(100)), "{status}");
    assert_eq!(a["why"], "80 = 100 - 20 (script chk)", "{status}");
    assert_eq!(a["tracked"][0]["last_result"], "exit status 3", "{status}");
    assert_eq!(a["tracked"][0]["exit_status"], 3, "{status}");
    assert_eq!(a["tracked"][0]["last_failure"]["exit_status"], 3, "{status}");
    let transitions = a["transitions"].as_array().map_or(&[][..], Vec::as_slice);
    let moves: Vec<_> = transitions.iter().map(|t| format!("{} {}", t["from"], t["to"])).collect();
    assert_eq!(moves, ["\"INIT\" \"BACKUP\"", "\"BACKUP\" \"MASTER\""], "{status}");
    assert!(
        a["age"].as_f64().is_some_and(|age| age < 60.0) && a["counters"]["sent"].as_u64() > Some(0),
        "{status}"
    );
    let text = s.host.ok("vrrpd status");
    assert!(text.contains("script chk is down: -20 (last run: exit status 3)"), "{text}");
    let metrics = s.host.ok("vrrpd metrics");
    let labels = "instance=\"A\",interface=\"ens192\",vrid=\"51\"";
    for line in
        [format!("vrrpd_state{{{labels},state=\"MASTER\"}} 1"), format!("vrrpd_priority{{{labels}}} 80")]
    {
        assert!(metrics.lines().any(|l| l == line), "{line}\n{metrics}");
    }
    let validation =
        s.host.sh("vrrpd metrics | $($LVS_LAB_CHECKOUT/scripts/lab/find-promtool) check metrics");
    assert_eq!(
        (validation.status, validation.stdout.as_str(), validation.stderr.as_str()),
        (0, "", ""),
        "{validation}"
    );
}
