//! Causes that lie beyond a listening socket: routes, interfaces and NAT rules.

use lvs_core::addr::Prefix;

use super::*;

fn at(endpoint: &str) -> Endpoint {
    endpoint.parse().unwrap()
}

/// Gives the host one interface for each of these addresses: eth0, eth1 and so on.
fn with_interfaces(addresses: &[&str], mut evidence: Evidence) -> Evidence {
    for (index, address) in (0..).zip(addresses) {
        let link = Link { index, name: format!("eth{index}"), up: true, arp: true, ..Link::default() };
        evidence.network.links.push(link);
        evidence.network.fixed.push((address.parse().unwrap(), index));
    }
    evidence
}

#[test]
fn waiting_connections_are_a_problem_only_if_the_queue_is_full() {
    let mut evidence = master("", &["0.0.0.0:80"]);
    evidence.sockets.edit().listeners[0].backlog = 4;
    assert_verdict(&evidence, NotTested, &[]);
    evidence.probes.answers.insert(at("10.0.0.1:80"), Answer::Silent);
    assert_verdict(&evidence, Failing, &["not-accepting"]);
}

#[test]
fn dead_link_gets_the_fix_for_its_state() {
    let status = json!({"name": "V", "state": "FAULT", "interface": "eth0", "faults": ["link"]});
    let mut evidence = director(&status, &status, &[]);
    assert!(text(&evidence).contains("eth0 does not exist"));
    evidence = with_interfaces(&["10.0.0.2/24"], evidence);
    assert!(text(&evidence).contains("eth0 has no carrier"));
    evidence.network.links[0].up = false;
    assert!(text(&evidence).contains("ip link set eth0 up"));
}

#[test]
fn persistence_explains_why_one_server_has_all_connections() {
    let mut evidence = balancer("tcp", &[("9.9.9.9:1000", "ESTABLISHED", 899)]);
    for (persistence, on_other, is_noted) in
        [(json!({}), 0, true), (json!({}), 1, false), (json!(null), 0, false)]
    {
        let server = |address, count| {
            json!({"address": address, "port": 80, "forward": "masq", "weight": 1,
            "upper_threshold": 0, "active_connections": 0, "inactive_connections": count})
        };
        let service = &mut evidence.ipvs.table.edit().services[0];
        service.servers = from_value(json!([server("10.1.0.2", 5), server("10.1.0.3", on_other)])).unwrap();
        service.persistence = from_value(persistence).unwrap();
        assert_eq!(text(&evidence).contains("because persistence"), is_noted);
    }
}

#[test]
fn missing_default_route_does_not_explain_a_nearby_client() {
    for (client, first) in [("9.9.9.9", "no-gateway"), ("10.0.0.9", "no-replies")] {
        let ports = [1000, 1001].map(|port| format!("{client}:{port}"));
        let stalled = ports.each_ref().map(|client| (client.as_str(), "SYN_RECV", 55));
        let mut evidence = with_interfaces(&["10.0.0.2/24"], balancer("tcp", &stalled));
        evidence.network.vips.get_mut(&VIP.into()).unwrap().distant_clients = DistantClients::NoRoute;
        assert_eq!(diagnose(&evidence, HOUR).notes[0].code.to_string(), first);
    }
}

#[test]
fn split_brain_is_explained_by_the_path_of_the_advertisements() {
    for (device, cause, expected) in [
        ("eth0", "silent", "do not arrive on eth0"),
        ("eth1", "silent", "reachable on eth1"),
        ("eth0", "one_way", "a NAT rule there"),
    ] {
        let conflict =
            json!({"address": "10.0.0.1", "mac": "", "host": "10.0.0.254", "advice": "", "cause": cause});
        let status = json!({"name": "V", "state": "MASTER", "interface": "eth0", "rivals": [conflict]});
        let Evidence { daemons, .. } = director(&status, &status, &[]);
        let mut evidence = Evidence { daemons, ..master("", &["0.0.0.0:80"]) };
        let gateway = Some(([10, 0, 0, 254].into(), [10, 0, 0, 2].into()));
        evidence
            .network
            .vips
            .insert(VIP.into(), HeldVip { device: device.to_owned(), gateway, ..HeldVip::default() });
        assert!(text(&evidence).contains(expected), "{}", text(&evidence));
    }
}

#[test]
fn very_short_idle_timeout_is_a_problem_once_there_are_clients() {
    for (timeout, connections, problems) in [(5, 1, &["idle-timeout"][..]), (5, 0, &[]), (30, 1, &[])] {
        let mut evidence = balancer("tcp", &[]);
        let table = evidence.ipvs.table.edit();
        (table.timeouts.tcp, table.services[0].stats.connections) = (timeout, connections);
        assert_eq!(codes(&evidence), problems);
    }
}

#[test]
fn script_is_named_without_its_arguments_or_variables() {
    for (line, shown) in [("/bin/check http://a/s3cret", "(/bin/check at f:2"), ("A=s3cret check", "(A=***")]
    {
        let mut evidence = with_failed_script("BACKUP", master("track_script {\nweb\n}", &["0.0.0.0:80"]));
        evidence.config.model.edit().scripts[0].command.argv.value =
            line.split(' ').map(str::to_owned).collect();
        let text = text(&evidence);
        assert!(text.contains(shown) && !text.contains("s3cret"), "{text}");
    }
}

#[test]
fn director_that_masquerades_needs_no_gateway_as_a_real_server() {
    for (matches, problems) in
        [("-p tcp --dport 80", &[][..]), ("-s 172.17.0.0/16 ! -o docker0", &["nat-gateway"])]
    {
        let Evidence { mut probes, .. } = director(&json!({}), &json!({}), &[("nat-gateway", "10.0.0.2")]);
        let rules = Ruleset::from_saved("ip", &format!("*nat\n-A POSTROUTING {matches} -j MASQUERADE\n"));
        let evidence = Evidence {
            real_server: check_report(json!({"findings": probes.vips[0].edit().findings})),
            rules: Seen(rules),
            ..master("", &["0.0.0.0:80"])
        };
        assert_eq!(codes(&evidence), problems, "{matches}");
    }
}

#[test]
fn half_open_connections_are_a_note_unless_other_distant_clients_are_served() {
    let mut evidence = with_interfaces(&["10.0.0.2/24"], master("", &["0.0.0.0:80"]));
    evidence.sockets.edit().connections.extend([client([8; 4], Progress::HalfOpen); 3]);
    assert_notes(&evidence, &[]);
    evidence.sockets.edit().connections[0].peer = [10, 0, 0, 9].into();
    assert_notes(&evidence, &["no-replies"]);
    evidence.network.vips.get_mut(&VIP.into()).unwrap().distant_clients =
        DistantClients::Asymmetric("eth1".into());
    assert_notes(&evidence, &["asymmetric-route", "no-replies"]);
}

#[test]
fn gateway_needs_its_uplink_and_forwarding() {
    let mut evidence = with_interfaces(&["10.0.0.2/24", "10.1.0.2/24"], master("", &["0.0.0.0:22"]));
    evidence.network.has_unforwarded_packets = true;
    assert_verdict(&evidence, NotTested, &[]);
    evidence.rules = Seen(Ruleset::from_saved("ip", "*nat\n-A POSTROUTING -o eth1 -j MASQUERADE\n"));
    assert_notes(&evidence, &["forwarding"]);
    let distant_clients = DistantClients::LinkDown("eth1".into());
    evidence
        .network
        .vips
        .insert(VIP.into(), HeldVip { forwards: true, distant_clients, ..HeldVip::default() });
    assert_verdict(&evidence, Failing, &["uplink-down"]);
}

#[test]
fn vip_of_another_interface_is_only_offered_as_a_cause() {
    let mut evidence = with_interfaces(&["10.1.0.2/24", "10.0.0.2/24"], master("", &["0.0.0.0:80"]));
    assert_verdict(&evidence, Served, &[]);
    let status = json!({"name": "V", "state": "MASTER", "interface": "eth0"});
    let Evidence { daemons, probes, .. } = director(&status, &status, &[("two-holders", "10.0.0.1")]);
    evidence = Evidence { daemons, probes, ..evidence };
    assert_eq!(codes(&evidence), ["wrong-interface", "two-holders"]);
}

#[test]
fn dnat_rule_is_blamed_only_if_it_takes_every_client() {
    for (matches, problems) in [
        ("! -i docker0 -p tcp -m tcp --dport 80", &["dnat"][..]),
        ("-d 10.0.0.1/32 -p tcp --dport 80", &["dnat"]),
        ("-d 10.0.0.2/32 -p tcp --dport 80", &[]),
        ("-s 9.0.0.0/8 -p tcp --dport 80", &[]),
        ("-p tcp --dport 81", &[]),
    ] {
        let rule = format!(
            "*nat\n-A PREROUTING -j DOCKER\n-A DOCKER {matches} -j DNAT --to-destination 172.17.0.2:80\n"
        );
        let evidence = with_interfaces(
            &["10.0.0.2/24"],
            Evidence { rules: Seen(Ruleset::from_saved("ip", &rule)), ..balancer("tcp", &[]) },
        );
        assert_eq!(codes(&evidence), problems, "{matches}");
    }
}

#[test]
fn vip_of_local_programs_needs_no_interface() {
    let with = |own: &str, connections| {
        let Evidence { probes, .. } = director(&json!({}), &json!({}), &[("no-holder", "10.0.0.1")]);
        let addresses = [own.parse::<Prefix>().unwrap().addr].into();
        let node = Evidence { probes, config: Configuration::default(), ..balancer("tcp", connections) }
            .with(|evidence| evidence.network.addresses = addresses);
        codes(&with_interfaces(&[own], node))
    };
    let hanging = [("10.2.0.5:1000", "SYN_RECV", 55), ("10.2.0.5:1001", "SYN_RECV", 57)];
    assert_eq!(with("10.2.0.5/24", &[("10.2.0.5:1000", "ESTABLISHED", 899)]), [""; 0]);
    assert_eq!(with("10.2.0.5/24", &hanging), [""; 0]);
    assert_eq!(with("10.2.0.5/24", &[]), ["vip-not-moved", "no-holder"]);
    assert_eq!(with("10.0.0.5/24", &[("10.0.0.5:1000", "ESTABLISHED", 899)]), ["vip-not-moved", "no-holder"]);
}

#[test]
fn script_may_fail_by_design_on_a_backup() {
    for (lines, listener, problems) in [
        ("", "0.0.0.0:5432", &[][..]),
        ("notify_master /bin/start", "0.0.0.0:22", &[]),
        ("", "0.0.0.0:22", &["tracker-failed"]),
        ("nopreempt", "0.0.0.0:80", &["tracker-failed"]),
    ] {
        assert_eq!(codes(&with_failed_script("BACKUP", master(lines, &[listener]))), problems);
    }
}

#[test]
fn own_table_of_a_master_is_a_note_if_a_script_may_remove_it() {
    let finding = json!({"code": "own-table", "severity": "warning", "subject": "", "sentence": "", "commands": [], "advice": []});
    for (lines, problems) in [("", &["own-table"][..]), ("notify_backup /bin/unload", &[])] {
        let real_server = check_report(json!({"findings": [finding]}));
        let evidence = Evidence { real_server, ..master(lines, &["0.0.0.0:80"]) };
        assert_eq!(codes(&evidence), problems);
    }
}

#[test]
fn daemon_in_a_container_is_not_called_absent() {
    let evidence = master("", &["0.0.0.0:80"]).with(|evidence| {
        evidence.daemons.running = ["vrrpd"].into();
        evidence.daemons.vrrp = Failed(Failure::new("vrrpd status", "no vrrpd runs".to_owned()));
        evidence.daemons.isolated = [("vrrpd", 7)].into();
    });
    assert!(text(&evidence).contains("nsenter --target 7"), "{}", text(&evidence));
}

#[test]
fn hashing_scheduler_without_fallback_fails_beside_a_server_of_weight_0() {
    for (scheduler, has_fallback, problems) in [
        ("mh", false, &["no-fallback"][..]),
        ("sh", false, &["no-fallback"]),
        ("mh", true, &[]),
        ("rr", false, &[]),
    ] {
        let mut evidence = balancer("tcp", &[("9.9.9.9:1000", "ESTABLISHED", 899)]);
        let service = &mut evidence.ipvs.table.edit().services[0];
        let idle = json!({"address": "10.1.0.3", "port": 80, "forward": "masq", "weight": 0,
            "upper_threshold": 0, "active_connections": 0, "inactive_connections": 0});
        service.servers.push(from_value(idle).unwrap());
        service.servers[1].stats.connections = 1;
        (service.scheduler, service.scheduler_flags[0]) = (scheduler.to_owned(), has_fallback);
        assert_eq!(codes(&evidence), problems);

        // Only `sh` gives a share to a server that was added with weight 0.
        evidence.ipvs.table.edit().services[0].servers[1].stats.connections = 0;
        let notes = diagnose(&evidence, HOUR).notes;
        assert_eq!(notes.iter().any(|note| note.code == Code::NoFallback), scheduler == "sh");
    }
}

#[test]
fn election_at_a_common_start_is_no_flapping() {
    let changes = [
        (50.0, "INIT", "BACKUP"),
        (46.1, "BACKUP", "MASTER"),
        (46.0, "MASTER", "BACKUP"),
        (20.0, "BACKUP", "MASTER"),
        (5.0, "MASTER", "BACKUP"),
    ];
    let changes = changes.map(|(age, from, to)| json!({"age": age, "from": from, "to": to, "cause": ""}));
    let tracker = json!({"kind": "script", "name": "a", "standing": "up", "effect": "none"});
    let instance = json!({"interval": 1, "transitions": changes, "tracked": [tracker]});
    assert_eq!(codes(&director(&instance, &instance, &[])), [""; 0]);
}

#[test]
fn takeover_at_the_start_despite_nopreempt_is_explained() {
    for (lines, waited, problems) in
        [("nopreempt", 3.6, &["flapping"][..]), ("nopreempt", 30.0, &[]), ("", 3.6, &[])]
    {
        let changes = [(10.0 + waited, "BACKUP"), (10.0, "MASTER")]
            .map(|(age, to)| json!({"age": age, "to": to, "cause": ""}));
        let status = json!({"name": "V", "state": "MASTER", "age": 10, "interval": 1, "priority": 101, "transitions": changes,
            "peers": [{"address": "10.0.0.3", "priority": 100, "adverts": 1}]});
        let Evidence { daemons, .. } = director(&status, &status, &[]);
        assert_eq!(codes(&Evidence { daemons, ..master(lines, &["0.0.0.0:80"]) }), problems);
    }
}

#[test]
fn flapping_names_the_script_that_has_failed() {
    let changes = [("BACKUP", "MASTER"), ("MASTER", "BACKUP")].repeat(2);
    let changes = changes.iter().map(|(from, to)| json!({"age": 5, "from": from, "to": to, "cause": ""}));
    let script = |name, failure| json!({"kind": "script", "name": name, "standing": "up", "effect": "none", "last_failure": failure});
    let failure = json!({"age": 7, "result": "exit status 124", "exit_status": 124});
    let status = json!({"name": "V", "state": "MASTER", "interval": 1, "transitions": Vec::from_iter(changes),
        "tracked": [script("steady", Value::Null), script("web", failure)]});
    let Evidence { daemons, .. } = director(&status, &status, &[]);

    let text = text(&Evidence { daemons, ..master("", &["0.0.0.0:80"]) });
    assert!(
        text.contains("script web fails") && text.contains("exit status 124") && text.contains("fall 3"),
        "{text}"
    );
    assert!(!text.contains("steady"), "{text}");
}

#[test]
fn stalled_responses_are_a_note_if_most_connections_of_a_client_have_them() {
    for (working, notes) in [(1, &["mtu"][..]), (37, &[])] {
        let mut evidence = master("", &["0.0.0.0:80"]);
        evidence.sockets.edit().connections = vec![client([9; 4], Progress::Connected); working];
        evidence.sockets.edit().connections.extend([client([9; 4], Progress::Stalled); 3]);
        assert_notes(&evidence, notes);
    }
}

#[test]
fn failed_start_explains_a_vip_without_a_holder() {
    let Evidence { probes, .. } = director(&json!({}), &json!({}), &[("no-holder", "10.0.0.1")]);
    let mut evidence = Evidence { is_director: true, probes, ..Evidence::default() };
    evidence.daemons.start_failure = Some("no such file".to_owned());
    let text = text(&evidence);
    assert!(text.contains("systemctl start vrrpd") && !text.contains("ip address add"), "{text}");
}
