//! A fix must be safe to run on every director, and a report must claim only what was observed.

use lvs_protocol::checksums::Checksum;
use lvs_protocol::sysctl_command::set_permanently;

use super::*;
use crate::evidence::{Table, TableService};
use crate::observe::ipvsadm_service::IpvsadmService;
use crate::observe::layout::Layout;
use crate::report::{Problem, Severity};

/// Returns the problem or note with this code.
#[track_caller]
fn finding(evidence: &Evidence, code: &Code) -> Problem {
    let report = diagnose(evidence, HOUR);
    let found = report.problems.iter().chain(&report.notes).find(|problem| problem.code == *code);
    found.unwrap_or_else(|| panic!("no {code} in {report:?}")).clone()
}

#[test]
fn lost_quorum_refuses_clients_only_without_a_kept_server() {
    for kept in [false, true] {
        let server = json!({"address": "10.1.0.2:80", "kept": kept});
        let service = json!({"name": "10.0.0.1:80", "quorum": false, "sorry": false, "servers": [server]});
        let mut evidence = balancer("tcp", &[]);
        evidence.daemons.checks = check_status(json!({"services": [service]}));
        assert_eq!(finding(&evidence, &Code::QuorumLost).effect.contains("refused"), !kept);
    }
}

#[test]
fn gateway_without_an_uplink_releases_only_to_a_successor() {
    let mut evidence = master("", &[]);
    evidence.network.vips.get_mut(&VIP.into()).unwrap().distant_clients =
        DistantClients::LinkDown("eth1".into());
    assert!(finding(&evidence, &Code::UplinkDown).fix.starts_with("vrrpd release V"));
}

/// Makes a director one with `tcpcheck watch --rules`.
fn with_rules(mut evidence: Evidence) -> Evidence {
    let config = &mut evidence.config;
    (config.file, config.has_rules, config.is_table) = ("/etc/lvs/rules".to_owned(), true, true);
    config.saved_table = Some(Checksum::of(""));
    let loaded = json!({"file": config.file, "id": "", "changed_on_disk": false});
    evidence.daemons.checks = check_status(json!({"config": loaded}));
    evidence
}

#[test]
fn instance_beside_a_rules_file_is_edited_in_its_own_file() {
    let status = json!({"name": "V", "state": "FAULT", "faults": ["peer"]});
    let mut evidence = with_rules(director(&status, &status, &[]));
    evidence.config.vrrp_file = Some("/etc/vrrp.conf".to_owned());
    assert!(finding(&evidence, &Code::VrrpFault).fix.starts_with("vi /etc/vrrp.conf && lvs-apply"));
}

#[test]
fn changed_rules_file_is_reloaded_only_if_that_loses_nothing() {
    for (is_empty, has_unsaved_changes, command) in [
        (false, false, "lvs-apply"),
        (false, true, "ipvsctl diff /etc/lvs/rules"),
        (true, false, "ipvsctl save /etc/lvs/rules"),
        (true, true, "ipvsctl save /etc/lvs/rules"),
    ] {
        let mut evidence = with_rules(balancer("tcp", &[]));
        evidence.daemons.checks =
            check_status(json!({"config": {"file": "", "id": "", "changed_on_disk": true}}));
        evidence.config.has_no_saved_rules = is_empty;
        evidence.config.has_unsaved_changes = has_unsaved_changes;
        let fix = finding(&evidence, &Code::ConfigChanged).fix;
        assert!(fix.starts_with(command), "{fix}");
        if has_unsaved_changes {
            assert_eq!(finding(&evidence, &Code::UnsavedChanges).fix, fix);
        }
    }
}

#[test]
fn untested_reload_is_advised_only_where_lvs_apply_cannot_work() {
    for (layout, running, command) in [
        (Layout::Standard, "tcpcheck", "lvs-apply"),
        (Layout::HalfOfKeepalived, "tcpcheck vrrpd", "lvs-apply"),
        (Layout::HalfOfKeepalived, "tcpcheck", "tcpcheck reload"),
        (Layout::Custom, "tcpcheck vrrpd", "tcpcheck reload"),
    ] {
        let mut evidence = balancer("tcp", &[]);
        evidence.daemons.checks =
            check_status(json!({"config": {"file": "", "id": "", "changed_on_disk": true}}));
        evidence.daemons.layout = layout;
        evidence.daemons.running = running.split(' ').collect();
        assert_eq!(finding(&evidence, &Code::ConfigChanged).fix, command, "{layout:?} with {running}");
    }
}

#[test]
fn service_is_changed_without_losing_its_other_options_or_unsaved_changes() {
    let mut evidence = with_rules(balancer("tcp", &[]));
    evidence.config.has_unsaved_changes = true;
    let server = &mut evidence.ipvs.table.edit().services[0].servers[0];
    (server.upper_threshold, server.active_connections) = (1, 1);
    assert_eq!(
        finding(&evidence, &Code::Overloaded).fix,
        "lvs-apply --edit  # keep the unsaved changes that it shows, and raise -x"
    );

    evidence.config.vrrp_file = Some("/etc/vrrp.conf".to_owned());
    let fix = finding(&evidence, &Code::Overloaded).fix;
    assert!(fix.starts_with("ipvsctl save /etc/lvs/rules && vi /etc/lvs/rules && lvs-apply"), "{fix}");
}

#[test]
fn empty_table_is_critical_only_where_a_vip_has_no_other_use() {
    let empty = |listeners: &[&str]| {
        with_rules(master("", listeners)).with(|e| e.ipvs.table = Seen(Table::default()))
    };
    assert_verdict(&empty(&["0.0.0.0:22"]), Failing, &["empty-table"]);
    assert_verdict(&empty(&["0.0.0.0:80"]), Served, &[]);
    assert_verdict(&empty(&[]).with(|backup| backup.network.addresses.clear()), NotTested, &[]);
    assert_verdict(&empty(&[]).with(|floating| floating.config.has_rules = false), NotTested, &[]);
}

#[test]
fn director_that_is_a_real_server_keeps_its_service() {
    let fix = |command: &str| {
        let own_table = json!({"code": "own-table", "severity": "error", "subject": "", "sentence": "",
            "commands": [command], "advice": ["vrrpd --sync-connections"]});
        let real_server = check_report(json!({"findings": [own_table]}));
        finding(&Evidence { real_server, ..with_rules(balancer("tcp", &[])) }, &Code::OwnTable).fix
    };
    assert!(!fix("ipvsctl -D -t 10.0.0.1:80").contains("-D"));
    assert!(fix("sysctl -qw net.ipv4.vs.backup_only=1").contains("--sync-connections"));
}

#[test]
fn vips_of_a_stopped_vrrpd_are_not_called_missing() {
    let Evidence { probes, .. } = director(&json!({}), &json!({}), &[("no-holder", "10.0.0.1")]);
    let mut evidence = Evidence { is_director: true, probes, ..Evidence::default() };
    evidence.config.has_vrrp_options = true;
    evidence.daemons.vrrp = Failed(Failure::new("vrrpd status", "no vrrpd runs".to_owned()));
    assert_eq!(codes(&evidence), ["daemon-stopped", "no-holder"]);
}

#[test]
fn units_that_would_not_start_at_boot_are_noted() {
    let both = "tcpcheck.service vrrpd.service";
    for (active, enabled, expected) in [
        ("", "", None),
        (both, "lvs-director.target", None),
        ("lvs-director.target tcpcheck.service vrrpd.service", both, None),
        ("keepalived.service", "keepalived.service", None),
        ("lvs-director.target keepalived.service", "keepalived.service", None),
        (
            both,
            "lvs-director.target keepalived.service",
            Some("systemctl disable keepalived && systemctl mask keepalived"),
        ),
        (both, "", Some("systemctl enable lvs-director.target")),
        ("vrrpd.service", "", Some("systemctl enable vrrpd.service")),
        (
            both,
            "keepalived.service",
            Some("systemctl enable lvs-director.target && systemctl disable keepalived.service"),
        ),
    ] {
        let mut evidence = master("", &["0.0.0.0:80"]);
        evidence.daemons.units.active = active.split_whitespace().collect();
        evidence.daemons.units.enabled = enabled.split_whitespace().collect();
        let report = diagnose(&evidence, HOUR);
        assert_eq!(report.status, Status::Healthy);
        assert_eq!(report.notes.first().map(|note| note.fix.as_str()), expected, "{active}; {enabled}");
    }
}

#[test]
fn fix_that_a_reboot_undoes_says_so() {
    for (command, is_temporary) in [
        ("on 10.1.0.2: rs-prep check --fix 10.0.0.1", true),
        ("iptables -I INPUT -p 112 -j ACCEPT", true),
        ("ip route replace default via 10.0.0.254", true),
        ("sysctl -w net.ipv4.conf.eth0.accept_local=1", true),
        (&set_permanently("net.ipv4.ip_forward", 1), false),
        (&set_permanently("net.ipv4.vs.conntrack", 1), false),
        (
            "firewall-cmd --direct --add-rule ipv4 raw X 0 -j CT && firewall-cmd --permanent --direct --add-rule ipv4 raw X 0 -j CT",
            false,
        ),
    ] {
        let mut evidence = director(&json!({}), &json!({}), &[("leak", "a server")]);
        evidence.probes.vips[0].edit().findings[0].commands.push(command.to_owned());
        let fix = finding(&evidence, &Code::Leak).fix;
        assert_eq!(fix.contains("  # for the next boot"), is_temporary, "{fix}");
        assert_eq!(fix.contains("'rs-prep up 10.0.0.1'"), command.contains("--fix"), "{fix}");
    }
}

#[test]
fn different_vips_are_repaired_by_a_reload_instead_of_a_copy() {
    let other =
        json!({"address": "10.0.0.3", "state": "different", "differences": ["vips"], "different_for": 90});
    let mut evidence = with_rules(balancer("tcp", &[]));
    evidence.config.has_vrrp_options = true;
    let status = evidence.daemons.vrrp.edit();
    status.directors = from_value(json!([other])).unwrap();
    status.options_checksum = Some(String::new());
    let fix = finding(&evidence, &Code::DirectorsDiffer).fix;
    assert!(fix.starts_with("lvs-apply --edit both  #"), "{fix}");
}

#[test]
fn ipvsadm_service_is_masked_only_once_the_table_is_saved() {
    for (has_unsaved_changes, command) in [(true, "lvs-apply --edit  #"), (false, "systemctl mask ipvsadm")] {
        let mut evidence = with_rules(balancer("tcp", &[]));
        evidence.config.has_unsaved_changes = has_unsaved_changes;
        evidence.config.saved_table = Some(Checksum::of("saved"));
        evidence.ipvsadm_service = Some(IpvsadmService::default());

        let fix = finding(&evidence, &Code::IpvsadmService).fix;
        assert!(fix.starts_with(command), "{fix}");
    }
}

#[test]
fn ipvsadm_service_is_a_problem_only_if_it_would_load_rules() {
    for (is_in_use, has_rules, severity) in
        [(true, true, Severity::Warning), (true, false, Severity::Note), (false, true, Severity::Note)]
    {
        let mut evidence = with_rules(balancer("tcp", &[]));
        evidence.ipvsadm_service = Some(IpvsadmService { is_in_use, has_rules, ..IpvsadmService::default() });
        assert_eq!(finding(&evidence, &Code::IpvsadmService).severity, severity);
    }
}

#[test]
fn missing_multicast_is_noted() {
    let status = json!({"state": "BACKUP", "multicast_missing": true});
    assert_notes(&director(&status, &status, &[]), &["no-multicast"]);
}

#[test]
fn advice_for_an_uneven_service_names_a_scheduler_that_hashes_the_address() {
    for (scheduler, hashes_port, needs_change) in
        [("rr", false, false), ("sh", false, true), ("mh", true, false)]
    {
        let server = |address: &str, connections: u64| {
            json!({"address": address, "port": 80, "forward": "masq", "weight": 1,
                "upper_threshold": 0, "active_connections": connections, "inactive_connections": 0})
        };
        let service = json!({"protocol": "tcp", "address": "10.0.0.1", "port": 80, "scheduler": scheduler,
            "scheduler_flags": [false, hashes_port, false], "persistence": 600,
            "servers": [server("10.1.0.2", 9), server("10.1.0.3", 0)]});
        let mut evidence = balancer("tcp", &[]);
        evidence.ipvs.table.edit().services = vec![from_value(service).unwrap()];
        let fix = finding(&evidence, &Code::Persistence).fix;
        assert_eq!(fix.contains("lb_algo wlc"), needs_change, "{scheduler}: {fix}");
    }
}

#[test]
fn scheduler_is_not_blamed_if_the_idle_server_has_had_clients() {
    // The connections that the service and its idle server have counted, and the rate of the service.
    for (of_service, of_idle, rate, have_moved) in
        [(100, 0, 0, false), (101, 1, 0, true), (150, 0, 1, true), (150, 0, 20, false)]
    {
        let server = |address: &str, connections: u64| {
            json!({"address": address, "port": 80, "forward": "masq", "weight": 1,
                "upper_threshold": 0, "active_connections": connections, "inactive_connections": 0})
        };
        let mut service: TableService = from_value(json!({"protocol": "tcp", "address": "10.0.0.1", "port": 80,
            "scheduler": "sh", "persistence": 600, "servers": [server("10.1.0.2", 9), server("10.1.0.3", 0)]}))
        .unwrap();
        (service.stats.connections, service.stats.connections_per_second) = (of_service, rate);
        service.servers[0].stats.connections = 100;
        service.servers[1].stats.connections = of_idle;
        let mut evidence = balancer("tcp", &[]);
        evidence.ipvs.table.edit().services = vec![service];

        let Problem { cause, fix, .. } = finding(&evidence, &Code::Persistence);

        assert_eq!(cause.contains("moved during a drain"), have_moved, "{of_service}, {rate}: {cause}");
        assert_eq!(fix.contains("lb_algo wlc"), !have_moved, "{of_service}, {rate}: {fix}");
    }
}
