//! The verdicts of floating IPs and virtual services.

use lvs_core::sys::process::deployment::Deployment;

use super::*;

#[test]
fn floating_ip_without_a_known_service_is_at_most_a_note() {
    assert_verdict(&master("", &["0.0.0.0:22", "0.0.0.0:80"]), Served, &[]);
    for (listeners, notes) in [
        (&[][..], &["no-listener"][..]),
        (&["0.0.0.0:22", "10.0.0.2:80"], &["rip-only"]),
        (&["0.0.0.0:22", "127.0.0.1:3306"], &["rip-only"]),
        (&["0.0.0.0:22", "0.0.0.0:9100"], &[]),
    ] {
        assert_verdict(&master("", listeners), NotTested, &[]);
        assert_notes(&master("", listeners), notes);
    }
}

#[test]
fn only_another_host_can_show_that_the_network_delivers_the_vip() {
    let idle = master("", &["0.0.0.0:80"]).with(|evidence| evidence.sockets.edit().connections = [].into());
    assert_verdict(&idle, NotTested, &[]);
    let backup = |at_vip, at_master| {
        let status = json!({"name": "V", "state": "BACKUP", "master": "10.0.0.2"});
        let Evidence { daemons, .. } = director(&status, &status, &[]);
        let requests =
            [(Endpoint::new(VIP, 80), at_vip), (Endpoint::new([10, 0, 0, 2], 80), at_master)].into();
        let mut evidence = Evidence { daemons, ..master("", &["0.0.0.0:80"]) }.with(|evidence| {
            evidence.probes.answers = requests;
            evidence.network.addresses = [].into();
        });
        evidence.network.fixed.push(("10.0.0.3/24".parse().unwrap(), 0));
        evidence
    };
    assert_verdict(&backup(Answer::Accepted, Answer::Accepted), Served, &[]);
    assert_notes(&backup(Answer::Silent, Answer::Accepted), &["vip-unreachable"]);
    assert_verdict(&backup(Answer::Silent, Answer::Silent), NotTested, &[]);
}

#[test]
fn fix_for_a_script_that_cannot_run_includes_the_reload() {
    let finding = json!({"code": "no-program", "severity": "warning", "file": "f", "line": 2, "message": ""});
    let mut evidence = master("", &[]);
    evidence.config.findings = seen(json!([finding]));
    evidence.config.findings.edit()[0].unexecutable_script = Some("/a b".into());
    evidence.daemons.vrrp.edit().config = from_value(json!({"file": "f", "id": ""})).unwrap();
    assert_eq!(diagnose(&evidence, HOUR).problems[0].fix, "chmod +x '/a b' && vrrpd reload");
}

#[test]
fn missing_default_route_leaves_the_service_untested() {
    let mut evidence = master("", &["0.0.0.0:80"]);
    evidence
        .network
        .vips
        .insert(VIP.into(), HeldVip { distant_clients: DistantClients::NoRoute, ..HeldVip::default() });
    assert_verdict(&evidence, NotTested, &[]);
    assert!(text(&evidence).contains("no default route"));
}

#[test]
fn master_with_a_failed_script_is_critical_if_its_service_is_gone() {
    let dead = with_failed_script("MASTER", master("nopreempt", &["0.0.0.0:22"]));
    assert_verdict(&dead, Failing, &["tracker-failed", "no-listener"]);
    let text = output_formats::text(&diagnose(&dead, HOUR));
    for part in
        ["1 problem", "critical [tracker-failed]", "nopreempt", "/bin/check at f:2", "vrrpd release V"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    let alive = with_failed_script("MASTER", master("", &["0.0.0.0:80"]));
    assert_eq!(diagnose(&alive, HOUR).status, Status::Warning);
}

#[test]
fn replica_is_told_from_a_backup_whose_service_is_dead() {
    assert_eq!(codes(&with_failed_script("FAULT", master("nopreempt", &["0.0.0.0:5432"]))), [""; 0]);
    assert_eq!(codes(&with_failed_script("FAULT", master("nopreempt", &["0.0.0.0:22"]))), ["vrrp-fault"]);
    let mut timed_out = with_failed_script("FAULT", master("nopreempt", &["0.0.0.0:5432"]));
    timed_out.daemons.vrrp.edit().instances[0].tracked[0].exit_status = None;
    assert_eq!(codes(&timed_out), ["vrrp-fault"]);
}

#[test]
fn stalled_handshakes_are_a_note() {
    let retries = [("9.9.9.9:1000", "SYN_RECV", 55), ("9.9.9.9:1001", "SYN_RECV", 57)];
    let with = |other| balancer("tcp", &[&retries[..], &[other]].concat());
    assert_notes(&with(("9.9.9.9:999", "FIN_WAIT", 112)), &["no-replies"]);
    assert_verdict(&with(("9.9.9.9:1002", "ESTABLISHED", 899)), Served, &[]);
    let scans = [("9.9.9.9:1000", "SYN_RECV", 55), ("9.9.9.8:1000", "SYN_RECV", 57)];
    assert_notes(&balancer("tcp", &scans), &[]);
    let from_the_director = [("10.0.0.1:1000", "SYN_RECV", 55), ("10.0.0.1:1001", "SYN_RECV", 57)];
    assert_notes(&balancer("tcp", &from_the_director), &["inside-client"]);
    assert_verdict(&balancer("udp", &[]), NotTested, &[]);
}

#[test]
fn udp_client_of_a_removed_server_is_explained() {
    let mut evidence = balancer("udp", &[("9.9.9.9:1000", "UDP", 290)]);
    evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
    let service = json!({"name": "10.0.0.1:80/udp", "quorum": true, "sorry": false, "servers": [{"address": "10.1.0.3:80"}]});
    evidence.daemons.checks = check_status(json!({"services": [service]}));
    for (value, expected) in [(0, &["expire_nodest_conn", "server-down"][..]), (1, &["server-down"])] {
        let setting = json!({"name": "expire_nodest_conn", "key": "", "value": value, "meaning": "", "severity": "advice"});
        evidence.ipvs.settings = seen(json!([setting]));
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn udp_clients_of_a_drained_server_are_a_problem_only_if_its_host_is_gone() {
    for (expires, answers_arp, has_problem) in [(290, false, true), (290, true, false), (100, false, false)] {
        let mut evidence = balancer("udp", &[("9.9.9.9:1000", "UDP", expires)]);
        let drained = json!({"address": "10.1.0.3", "port": 80, "forward": "masq", "weight": 0,
            "upper_threshold": 0, "active_connections": 0, "inactive_connections": 1});
        let servers = &mut evidence.ipvs.table.edit().services[0].servers;
        servers.push(from_value(drained).unwrap());
        servers[1].stats.packets_in = 3;
        evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
        evidence.network.links.push(Link { index: 2, arp: true, ..Link::default() });
        evidence.network.fixed.push(("10.1.0.1/24".parse().unwrap(), 2));
        evidence
            .network
            .neighbours
            .extend(answers_arp.then_some(evidence.ipvs.connections.edit()[0].server.addr));
        assert_verdict(&evidence, NotTested, if has_problem { &["udp-inhibit"] } else { &[] });
    }
}

#[test]
fn arp_leak_is_one_problem() {
    let conflict = json!({"address": "10.0.0.1", "mac": "", "advice": "", "cause": "silent"});
    let status = json!({"name": "V", "state": "MASTER", "rivals": [conflict]});
    for (finding, expected) in [("leak", "leak"), ("two-holders", "split-brain")] {
        let Evidence { daemons, mut probes, .. } = director(&status, &status, &[(finding, "10.0.0.1")]);
        probes.vips[0].edit().vip = VIP.into();
        assert_verdict(&Evidence { daemons, probes, ..master("", &["0.0.0.0:80"]) }, Failing, &[expected]);
    }
}

#[test]
fn firewall_that_blocks_the_handover_is_named() {
    let handover = json!({"state": "unconfirmed", "cause": "no_answer", "detail": "", "interface": "eth0",
        "group": "224.0.0.81", "port": 8848});
    let mut evidence = balancer("tcp", &[]);
    evidence.daemons.vrrp.edit().handover = handover_status(handover);
    let survival =
        |evidence: &Evidence| diagnose(evidence, HOUR).planned_failover.unwrap().connections_survive;
    assert_eq!((codes(&evidence).len(), survival(&evidence)), (0, None));
    evidence.rules = Seen(Ruleset::from_saved("ip", "*filter\n-A INPUT -p udp -j DROP\n"));
    assert_eq!((codes(&evidence), survival(&evidence)), (vec!["sync-firewall".to_owned()], Some(false)));
}

#[test]
fn backup_notes_a_port_that_the_master_refuses() {
    let status = json!({"name": "V", "state": "BACKUP", "master": "10.0.0.2"});
    let mut evidence = master("", &["0.0.0.0:6443", "0.0.0.0:16443"]);
    evidence.daemons = director(&status, &status, &[]).daemons;
    assert_verdict(&evidence, Served, &[]);
    evidence.probes.answers.insert(Endpoint::new(VIP, 16443), Answer::Refused);
    assert_notes(&evidence, &["no-listener"]);
}

#[test]
fn nat_gateway_is_a_problem_only_if_real_clients_fail() {
    let with = |connections| {
        let Evidence { probes, .. } = director(&json!({}), &json!({}), &[("nat-gateway", "10.1.0.2:80")]);
        Evidence { probes, ..balancer("tcp", connections) }
    };
    assert_verdict(&with(&[]), NotTested, &[]);
    assert_verdict(&with(&[("9.9.9.9:1000", "SYN_RECV", 55)]), Failing, &["nat-gateway"]);
    let mut removed = with(&[]);
    removed.ipvs.table.edit().services[0].servers[0].address = [10, 1, 0, 9].into();
    assert_verdict(&removed, NotTested, &[]);
    let mut never_replied = Evidence { probes: with(&[]).probes, ..balancer("udp", &[]) };
    never_replied.ipvs.table.edit().services[0].servers[0].stats.packets_in = 3;
    assert_verdict(&never_replied, Failing, &["nat-gateway"]);
    assert!(text(&never_replied).contains("MASQUERADE"));
}

#[test]
fn nat_server_of_a_firewall_mark_need_not_identify_its_gateway() {
    for (name, skipped, status) in [
        ("10.1.0.2:0", "nat-gateway: why", Status::Healthy),
        ("10.1.0.2:0", "nat, arp-rules: why", Status::Unknown),
        ("10.0.0.1", "nat-gateway: why", Status::Unknown),
    ] {
        let real_server = check_report(json!({"vips": [name], "not_checked": [skipped]}));
        assert_eq!(diagnose(&Evidence { real_server, ..Evidence::default() }, HOUR).status, status);
    }
}

#[test]
fn hanging_request_from_a_real_server_is_explained() {
    let evidence = balancer("tcp", &[("10.1.0.2:1000", "SYN_RECV", 55), ("9.9.9.9:1", "ESTABLISHED", 899)]);
    assert_verdict(&evidence, NotTested, &[]);
    assert!(text(&evidence).contains("from the real server 10.1.0.2 hang"));
}

#[test]
fn ignored_virtual_server_explains_a_vip_without_a_listener() {
    let finding =
        json!({"code": "no-real-server", "severity": "warning", "file": "f", "line": 2, "message": ""});
    let evidence = master("", &[]).with(|evidence| evidence.config.findings = seen(json!([finding])));
    assert_notes(&evidence, &["no-real-server", "no-listener"]);
}

#[test]
fn director_without_a_vip_is_not_called_healthy() {
    let status = json!({"name": "V", "state": "MASTER"});
    assert!(!text(&director(&status, &status, &[])).contains("healthy"));
}

#[test]
fn vip_that_the_master_advertises_in_vain_is_blamed_on_the_network() {
    let status = json!({"name": "V", "state": "BACKUP", "master": "10.0.0.2"});
    let Evidence { daemons, mut probes, .. } = director(&status, &status, &[("no-holder", "10.0.0.1")]);
    probes.vips[0].edit().vip = VIP.into();
    let evidence = Evidence { daemons, probes, ..master("", &[]) }
        .with(|evidence| evidence.network.addresses = [].into());
    assert_verdict(&evidence, Failing, &["vip-unreachable", "no-holder"]);
}

#[test]
fn reused_port_that_leads_to_a_failed_server_is_explained() {
    let mut evidence = balancer("tcp", &[("9.9.9.9:1000", "CLOSE", 9)]);
    evidence.ipvs.table.edit().services[0].servers[0].weight = 0;
    let service = json!({"name": "10.0.0.1:80", "quorum": true, "sorry": false, "servers": [{"address": "10.1.0.2:80"}]});
    evidence.daemons.checks = check_status(json!({"services": [service]}));
    for is_kept in [false, true] {
        evidence.network.keeps_server_on_port_reuse = is_kept;
        assert_eq!(codes(&evidence).contains(&"conn_reuse_mode".to_owned()), is_kept);
    }
}

#[test]
fn host_may_be_its_own_unicast_peer() {
    let sample = |count: u32| json!({"name": "V", "state": "MASTER", "rejected": {"own_address": count}});
    for (lines, expected) in [("unicast_peer {\n10.0.0.2\n10.0.0.3\n}", &[][..]), ("", &["advert-rejected"])]
    {
        let Evidence { daemons, .. } = director(&sample(1), &sample(2), &[]);
        let mut evidence = Evidence { daemons, ..master(lines, &["0.0.0.0:80"]) };
        evidence.network.addresses.insert([10, 0, 0, 2].into());
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn unread_sockets_are_not_an_outage() {
    let sockets = Failed(Failure::timeout("listeners"));
    assert_verdict(&Evidence { sockets, ..master("", &[]) }, NotTested, &[]);
}

#[test]
fn vip_that_the_gateway_misses_is_a_note() {
    for (own, code) in [("10.0.0.2/24", "vip-unreachable"), ("10.0.1.2/24", "vip-off-network")] {
        let mut evidence =
            master("", &["0.0.0.0:80"]).with(|evidence| evidence.probes.undelivered = [VIP.into()].into());
        evidence.network.fixed.push((own.parse().unwrap(), 0));
        let gateway = Some(([10, 0, 0, 254].into(), evidence.network.fixed[0].0.addr));
        evidence.network.vips.insert(VIP.into(), HeldVip { gateway, ..HeldVip::default() });
        assert_verdict(&evidence, NotTested, &[]);
        assert_notes(&evidence, &[code]);
        evidence.rules =
            Seen(Ruleset::from_saved("ip", "*filter\n-A INPUT -d 10.0.0.1/32 -p icmp -j DROP\n"));
        assert_notes(&evidence, &[]);
    }
}

#[test]
fn master_may_answer_with_all_of_its_mac_addresses() {
    let holders = |macs: &[&str]| from_value(macs.iter().map(|mac| json!({"mac": mac})).collect()).unwrap();
    for (lines, answers, expected) in [
        ("use_vmac", ["00:00:5e:00:01:01", "a"], &[][..]),
        ("use_vmac", ["00:00:5e:00:01:01", "x"], &["two-holders"]),
        ("", ["a", "b"], &[]),
        ("", ["a", "x"], &["two-holders"]),
    ] {
        let status = json!({"name": "V", "state": "BACKUP", "master": "10.0.0.2"});
        let Evidence { daemons, mut probes, .. } = director(&status, &status, &[("two-holders", "10.0.0.1")]);
        (probes.vips[0].edit().vip, probes.vips[0].edit().answers) = (VIP.into(), holders(&answers));
        let master_interfaces = holders(&["a", "b"]);
        let evidence = Evidence { daemons, probes, ..master(lines, &[]) }.with(|evidence| {
            evidence.probes.master_interfaces = master_interfaces;
            evidence.network.addresses = [].into();
        });
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn failed_start_is_reported_even_without_a_configuration() {
    let evidence =
        Evidence::default().with(|evidence| evidence.daemons.start_failure = Some("f: not found".to_owned()));
    assert!(
        text(&evidence)
            .contains("[daemon-stopped] vrrpd is not running: its last start failed: f: not found")
    );
}

#[test]
fn keepalived_without_work_is_a_problem() {
    for (running, expected) in [(true, &["no-vip"][..]), (false, &[])] {
        let deployment = Deployment::KeepalivedCommand { running };
        assert_eq!(
            codes(&Evidence { is_director: true, ..Evidence::default() }.with(|evidence| {
                evidence.config.is_file_read = true;
                evidence.daemons.deployment = deployment;
            })),
            expected
        );
    }
}

#[test]
fn nat_rule_is_blamed_only_if_it_applies_to_the_advertisements() {
    let conflict = json!({"address": "10.0.0.1", "mac": "", "advice": "", "cause": "one_way"});
    let status = json!({"name": "V", "state": "MASTER", "source": "10.0.0.2", "rivals": [conflict]});
    for (matches, first) in
        [("-s 10.0.0.0/24", "advert-nat"), ("-s 10.1.0.0/24", "split-brain"), ("-p tcp", "split-brain")]
    {
        let rules = Ruleset::from_saved(
            "ip",
            &format!("*nat\n-A POSTROUTING {matches} -j SNAT --to-source 9.9.9.9\n"),
        );
        let evidence = Evidence {
            rules: Seen(rules),
            daemons: director(&status, &status, &[]).daemons,
            ..master("", &["0.0.0.0:80"])
        };
        assert_eq!(codes(&evidence)[0], first);
    }
}

#[test]
fn checks_that_have_never_passed_or_cannot_start_are_reported() {
    for (standing, flag, part) in [
        ("up", "not_started", "cannot start"),
        ("off", "not_started", "until the next reload"),
        ("down", "never_passed", "has never passed"),
    ] {
        let tracker =
            json!({"kind": "script", "name": "web", "standing": standing, "effect": "none", flag: true});
        let status = json!({"name": "V", "state": "MASTER", "tracked": [tracker]});
        let text = text(&director(&status, &status, &[]));
        assert!(text.contains(part) && text.contains("NOT HEALTHY"), "{text}");

        let server = json!({"address": "10.1.0.2:80", "up": true, "checks": [{flag: true}]});
        let mut evidence = balancer("tcp", &[]);
        evidence.daemons.checks = check_status(
            json!({"services": [{"name": "", "quorum": true, "sorry": false, "servers": [server]}]}),
        );
        assert_eq!(codes(&evidence), ["no-program"]);
    }
}

#[test]
fn ineffective_nopreempt_is_a_problem_after_it_has_moved_the_vip() {
    let finding =
        json!({"code": "master-nopreempt", "severity": "warning", "file": "f", "line": 2, "message": ""});
    for (theirs, age, expected) in [(90, 5, &["master-nopreempt"][..]), (90, 900, &[]), (110, 5, &[])] {
        let peer = json!({"priority": theirs, "adverts": 3});
        let status = json!({"name": "V", "state": "MASTER", "priority": 100, "age": age, "peers": [peer]});
        let mut evidence = master("state MASTER\nnopreempt", &["0.0.0.0:80"]);
        evidence.daemons = director(&status, &status, &[]).daemons;
        evidence.config.findings = seen(json!([finding]));
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn failed_check_is_compared_with_a_connection_to_the_server() {
    let server = json!({"address": "10.1.0.2:80", "checks": [{"reason": "failed"}]});
    let service = json!({"name": "10.0.0.1:80", "quorum": false, "sorry": false, "servers": [server]});
    let mut evidence = balancer("tcp", &[])
        .with(|evidence| evidence.daemons.checks = check_status(json!({"services": [service]})));
    let at = crate::collect::failed_tcp_servers(evidence.daemons.checks.get().unwrap())[0];
    evidence.probes.answers.insert(at, Answer::Accepted);
    assert!(text(&evidence).contains("the check may be wrong"));
    evidence.daemons.checks.edit().services[0].servers[0].checks[0].what =
        "fetch / from 10.1.0.2:9200".to_owned();
    assert!(text(&evidence).contains("the check connects to 10.1.0.2:9200"));
    evidence.probes.answers.insert(at, Answer::Silent);
    assert!(!text(&evidence).contains("firewall"));
    evidence.network.neighbours.insert(at.addr);
    assert!(!text(&evidence).contains("firewall"), "a neighbour entry outlasts its host");
    for (macs, expected) in [(json!([]), "does not answer ARP"), (json!(["02:00:00:00:00:01"]), "firewall")] {
        let probed = json!([{"rip": at.addr, "macs": macs, "ports": []}]);
        evidence.probes.vips[0].edit().servers = from_value(probed).unwrap();
        assert!(text(&evidence).contains(expected), "{}", text(&evidence));
    }
    evidence.probes.sources.insert(at.addr, VIP.into());
    assert!(text(&evidence).contains("the checks leave from the VIP"));
}

#[test]
fn conflict_that_has_ended_is_not_reported() {
    let conflict = json!({"address": "10.0.0.1", "mac": "m", "advice": "", "cause": "silent"});
    let status = json!({"name": "V", "state": "MASTER", "rivals": [conflict]});
    for (lines, answers, expected) in [
        ("", json!([]), &[][..]),
        ("", json!([{"mac": "m"}]), &["split-brain"]),
        ("use_vmac", json!([]), &["split-brain"]),
    ] {
        let vips = vec![probe_report(json!({"vip": "10.0.0.1", "answers": answers}))];
        let daemons = director(&status, &status, &[]).daemons;
        assert_eq!(
            codes(
                &Evidence { daemons, ..master(lines, &["0.0.0.0:80"]) }
                    .with(|evidence| evidence.probes.vips = vips)
            ),
            expected
        );
    }
}

#[test]
fn connection_that_has_just_lost_its_server_is_a_problem() {
    for (expires, expected) in [(890, &["expire_nodest_conn"][..]), (500, &[])] {
        let mut evidence = balancer("tcp", &[("9.9.9.9:1000", "ESTABLISHED", expires)]);
        evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
        assert_verdict(&evidence, NotTested, expected);
    }
}

#[test]
fn fix_for_hanging_connections_suits_the_configuration() {
    for (has_rules, advice) in [(true, "set --reset-after"), (false, "only with inhibit_on_failure")] {
        let mut evidence = balancer("tcp", &[("9.9.9.9:1000", "ESTABLISHED", 890)]);
        evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
        evidence.config.has_rules = has_rules;

        let problems = diagnose(&evidence, HOUR).problems;
        assert!(problems.iter().any(|problem| problem.fix.contains(advice)), "{problems:?}");
    }
}

#[test]
fn no_fix_turns_expire_nodest_conn_on_with_by_vip() {
    for (protocol, state, expires) in [("tcp", "ESTABLISHED", 890), ("udp", "UDP", 290)] {
        let mut evidence = balancer(protocol, &[("9.9.9.9:1000", state, expires)]);
        evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
        evidence.config.has_rules = true;
        let checksums = json!({"table": "0", "drains": "0", "check_options": "0"});
        evidence.daemons.checks =
            check_status(json!({"drains": [], "check_options": ["--by-vip"], "checksums": checksums}));

        let problems = diagnose(&evidence, HOUR).problems;
        let problem = problems.iter().find(|problem| problem.code.to_string() == "expire_nodest_conn");
        assert!(problem.unwrap().fix.contains("bring the server back"), "{problems:?}");
    }
}

#[test]
fn sysctls_that_reset_after_manages_are_no_problem() {
    let is_off = |name| json!({"name": name, "key": "", "value": 0, "meaning": "", "severity": "ok"});
    for (client, state, weight_zero, code) in [
        ("9.9.9.9:1000", "ESTABLISHED", false, "expire_nodest_conn"),
        ("9.9.9.9:0", "ASSURED", true, "expire_quiescent_template"),
    ] {
        let mut evidence = balancer("tcp", &[(client, state, 890)]);
        evidence.ipvs.connections.edit()[0].server = "10.1.0.3:80".parse().unwrap();
        evidence.ipvs.settings = seen(json!([is_off(code)]));
        if weight_zero {
            let failed = json!({"address": "10.1.0.3", "port": 80, "forward": "masq", "weight": 0,
                "upper_threshold": 0, "active_connections": 0, "inactive_connections": 1});
            evidence.ipvs.table.edit().services[0].servers.push(from_value(failed).unwrap());
        }
        let service = json!({"name": "10.0.0.1:80", "quorum": true, "sorry": false, "servers": [{"address": "10.1.0.3:80"}]});
        evidence.daemons.checks = check_status(json!({"services": [service]}));

        for has_reset_after in [false, true] {
            evidence.ipvs.has_reset_after = has_reset_after;
            let report = diagnose(&evidence, HOUR);
            let mut findings = report.problems.iter().chain(&report.notes);
            assert_eq!(findings.any(|found| found.code.to_string() == code), !has_reset_after, "{code}");
        }
    }
}

#[test]
fn vip_must_not_widen_the_network() {
    for (vip, expected) in [("10.0.0.1/8", &["vip-mask"][..]), ("10.0.0.1/24", &[]), ("10.0.0.1/32", &[])] {
        let mut evidence = master("", &["0.0.0.0:80"]);
        evidence.network.floating.push((vip.parse().unwrap(), 2));
        evidence.network.fixed.push(("10.0.0.2/24".parse().unwrap(), 2));
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn directors_without_vrrp_may_share_only_a_routed_vip() {
    for (own, expected) in [("10.0.0.2/24", &["two-holders"][..]), ("10.9.0.2/24", &[])] {
        let Evidence { probes, .. } = director(&json!({}), &json!({}), &[("two-holders", "10.0.0.1")]);
        let mut evidence = Evidence { probes, config: Configuration::default(), ..balancer("tcp", &[]) }
            .with(|evidence| evidence.daemons.vrrp = Skipped);
        evidence.network.fixed.push((own.parse().unwrap(), 0));
        evidence.network.links.push(Link { arp: true, ..Link::default() });
        assert_eq!(codes(&evidence), expected);
        evidence.probes.vips = vec![probe_report(json!({"vip": "10.0.0.1", "answers": [{"mac": "m"}]}))];
        assert!(text(&evidence).contains("m answers for 10.0.0.1 on this network"));
    }
}

#[test]
fn long_idle_connection_gets_a_note() {
    for (expires, has_note) in [(100, true), (800, false)] {
        let evidence = balancer("tcp", &[("9.9.9.9:1000", "ESTABLISHED", expires)]);
        assert_eq!(text(&evidence).contains("idle for 900 s"), has_note);
    }
}

#[test]
fn replies_to_some_udp_clients_do_not_vouch_for_those_of_a_removed_server() {
    for (server, expires, verdict, expected) in [
        ("10.1.0.2:80", 290, Served, &[][..]),
        ("10.1.0.3:80", 290, NotTested, &["expire_nodest_conn"]),
        ("10.1.0.3:80", 100, NotTested, &[]),
    ] {
        let mut evidence = balancer("udp", &[("9.9.9.9:1000", "UDP", expires)]);
        evidence.ipvs.connections.edit()[0].server = server.parse().unwrap();
        evidence.ipvs.table.edit().services[0].stats.packets_out_per_second = 1;
        assert_verdict(&evidence, verdict, expected);
    }
}

#[test]
fn blocked_port_is_a_problem_only_if_the_vip_has_no_other_use() {
    for (port, other, problems) in [(80, 22, &["firewall"][..]), (9000, 80, &[]), (9000, 22, &[])] {
        let mut evidence = master("", &[&format!("0.0.0.0:{port}"), &format!("0.0.0.0:{other}")]);
        evidence.rules =
            Seen(Ruleset::from_saved("ip", &format!("*filter\n-A INPUT -p tcp --dport {port} -j DROP\n")));
        assert_eq!(codes(&evidence), problems);
    }
}

#[test]
fn verdict_says_where_the_client_was() {
    for (client, is_nearby) in [("10.0.0.9:1000", true), ("9.9.9.9:1000", false)] {
        let mut evidence = balancer("tcp", &[(client, "ESTABLISHED", 899)]);
        evidence.network.fixed.push(("10.0.0.2/24".parse().unwrap(), 0));
        for part in ["a client from this host's own network", "not tested: clients of other networks"] {
            assert_eq!(text(&evidence).contains(part), is_nearby, "{part}");
        }
    }
}

#[test]
fn rules_for_a_mark_name_its_vips() {
    let saved = |rule| Ruleset::from_saved("ip", &format!("*mangle\n-A PREROUTING {rule}\n"));
    let nft = |rule| Ruleset::from_nft(&format!("table ip t {{\nchain c {{\n{rule} # handle 2\n}}\n}}\n"));
    let service = from_value(json!({"mark": 7, "servers": []})).unwrap();
    for (rules, sets, addresses) in [
        (saved("-d 10.0.0.1/32 -p tcp -j MARK --set-xmark 0x7/0xffffffff"), true, 1),
        (saved("-d 10.0.0.0/24 -j MARK --set-xmark 0x7/0xff"), true, 0),
        (saved("-d 10.0.0.1/32 -j MARK --set-xmark 0x8/0xffffffff"), false, 0),
        (saved("-j MARK --set-xmark 0x4000/0x4000"), false, 0),
        (saved("-j CONNMARK --restore-mark"), true, 0),
        (nft("ip daddr { 10.0.0.1, 10.0.0.2 } meta mark set 0x00000007"), true, 2),
        (nft("meta mark set ip daddr map @marks"), true, 0),
        (nft("meta mark 0x00000007 accept"), false, 0),
        (saved("! -d 10.0.0.1/32 -j MARK --set-xmark 0x7/0xff"), true, 0),
    ] {
        let evidence = Evidence { rules: Seen(rules), ..Evidence::default() };
        assert_eq!(!evidence.mark_rules(7).unwrap().is_empty(), sets, "{:?}", evidence.rules);
        assert_eq!(evidence.vips_of(&service).len(), addresses, "{:?}", evidence.rules);
    }
}
