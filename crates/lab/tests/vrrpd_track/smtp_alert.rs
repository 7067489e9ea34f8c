//! Email alerts: both programs send the same messages for the same state changes.

use lab::fixtures::vrrp_routers::Program;

use super::scenario::{GLOBALS, Scenario, instance};

#[test]
fn smtp_alert_sends_state_changes() {
    let states = ["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER"];
    both(&file("", "smtp_alert", ""), &states);
}

#[test]
fn global_smtp_alert_and_no_email_faults() {
    let states = ["BACKUP", "MASTER", "BACKUP", "MASTER"];
    both(&file(" smtp_alert off\n smtp_alert_vrrp\n no_email_faults\n", "", "smtp_alert off"), &states);
}

/// Returns a configuration with extra lines for `global_defs`, for group G and its member A (`own`), and for instance
/// B (`other`).
fn file(globals: &str, own: &str, other: &str) -> String {
    let mails = "router_id LVS_A\n notification_email {\n admin@example.org\n root@localhost\n }\n \
                 notification_email_from director@example.org\n smtp_server 127.0.0.1 2525\n \
                 smtp_connect_timeout 20\n smtp_helo_name d100.example.org\n";
    let globals = GLOBALS.replace("}\n", &format!("{mails}{globals}}}\n"));
    let group = format!("vrrp_sync_group G {{\n group {{\n A\n }}\n {own}\n}}\n");
    [globals, group, instance("A", 51, 150, own), instance("B", 52, 150, other)].concat()
}

/// Asserts that both programs send emails for exactly these states.
fn both(file: &str, states: &[&str]) {
    let wanted = sorted(states.iter().flat_map(|s| subjects(s)).collect());
    let faults = 2 * states.iter().filter(|s| **s == "FAULT").count();
    std::thread::scope(|scope| {
        for program in [Program::Keepalived, Program::Vrrpd] {
            let wanted = &wanted;
            scope.spawn(move || assert_eq!(mails(program, file, faults), *wanted, "{program:?}"));
        }
    });
}

/// Returns the emails from startup until recovery from a fault, expecting `faults` about the fault itself. Each step
/// waits for the previous emails, because keepalived sends them concurrently.
fn mails(program: Program, file: &str, faults: usize) -> Vec<String> {
    let mut mailbox = None;
    let scenario = Scenario::start(program, file, |host| {
        let server = host.serve("lab smtp 2525");
        mailbox = Some(server);
    });
    let lines = || mailbox.iter().flat_map(lab::Daemon::lines).map(|l| l.text).skip(1).collect::<Vec<_>>();
    let until = |what: &str, count| scenario.wait(what, || lines().len() == count);
    until("the BACKUP and MASTER emails", 4);
    scenario.host.ok("ip link set ens192 down");
    scenario.until("G", "FAULT 0");
    until("the FAULT emails", 4 + faults);
    scenario.host.ok("ip link set ens192 up");
    until("the BACKUP and MASTER emails after recovery", 8 + faults);
    sorted(lines())
}

/// Returns the expected emails for the group and its member entering `state`.
fn subjects(state: &str) -> [String; 2] {
    let to = "d100.example.org director@example.org admin@example.org root@localhost: [LVS_A] VRRP";
    let owns = if state == "MASTER" { "now" } else { "no longer" };
    [
        format!(
            "{to} Group G - Entering {state} state => All VRRP group instances are now in {state} state <="
        ),
        format!("{to} Instance A - Entering {state} state => VRRP Instance is {owns} owning VRRP VIPs <="),
    ]
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}
