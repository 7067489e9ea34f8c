use super::*;

#[test]
fn local_ipvs_service_intercepts_forwarded_packets() {
    use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey};
    let key = ServiceKey::tcp(VIP.parse::<IpAddr>().unwrap(), 7885);
    let observed = |servers: &[(&str, Forward, u32)]| {
        let server = |(at, forward, weight): &(&str, Forward, u32)| {
            (at.parse().unwrap(), Server::new(*forward, *weight))
        };
        let servers = servers.iter().map(server).collect();
        let entry = ServiceEntry { service: Service::new("rr", key.family()), servers };
        Observed { ipvs_table: Table { services: [(key, entry)].into() }, ..Observed::default() }
    };
    let (own, other) = ("192.168.15.102:7885", "192.168.15.103:7885");
    let both = observed(&[(own, Forward::Local, 1), (other, Forward::Route, 1)]);
    let found = run_all(&good(), &expected(), &both);
    let [finding] = &found[..] else { panic!("{found:?}") };
    assert_eq!((finding.code, finding.severity), ("own-table", Severity::Error));
    assert_eq!(finding.commands, ["ipvsctl -D -t 192.168.15.111:7885"]);

    let none: [&str; 0] = [];
    let harmless = observed(&[(own, Forward::Local, 1), (other, Forward::Route, 0)]);
    assert_eq!(codes(&good(), &expected(), &harmless), none, "only its own service gets new connections");
    for servers in [&[][..], &[(own, Forward::Local, 0)], &[(other, Forward::Route, 0)]] {
        let found = run_all(&good(), &expected(), &observed(servers));
        let [finding] = &found[..] else { panic!("{found:?}") };
        assert_eq!((finding.code, finding.severity), ("own-table", Severity::Error));
        assert!(finding.sentence.contains("refuses every new connection"), "{}", finding.sentence);
        assert_eq!(finding.commands, ["ipvsctl -D -t 192.168.15.111:7885"]);
    }
    assert_eq!(
        codes(&good(), &expected(), &observed(&[(own, Forward::Local, 1)])),
        none,
        "a backup director"
    );
    assert_eq!(
        codes(&good(), &expected(), &observed(&[(own, Forward::Route, 1)])),
        none,
        "as the kernel shows it"
    );
    let another = Expected { vips: vec![], named: true, ..Expected::default() };
    assert_eq!(codes(&good(), &another, &both), none);
    let mut master = good();
    master.addresses.push(held("192.168.15.111/32", "ens192", "ens192"));
    assert!(!codes(&master, &expected(), &both).contains(&"own-table"), "no director forwards to the master");
}

#[test]
fn fwmark_service_loops_without_mac_match() {
    use crate::firewall::MarkRule;
    use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey};
    let with_weight = |weight, rule: &str, mark: u32, has_mac_match| {
        let key = ServiceKey::Mark { mark: 7, family: Family::Inet };
        let servers = [("192.168.15.103:0".parse().unwrap(), Server::new(Forward::Route, weight))].into();
        let entry = ServiceEntry { service: Service::new("rr", key.family()), servers };
        let marks =
            vec![MarkRule { mark, ..Rules::from_rule("ip mangle p", "prerouting", rule).marks.remove(0) }];
        let rules = Some(Rules { marks, has_mac_match, ..Rules::default() });
        Observed { ipvs_table: Table { services: [(key, entry)].into() }, rules, ..Observed::default() }
    };
    let observed = |rule: &str, mark, has_mac_match| with_weight(1, rule, mark, has_mac_match);
    let rule = "-A PREROUTING -d 192.168.15.111/32 -j MARK --set-xmark 0x7/0xffffffff";
    let found = run_all(&good(), &expected(), &observed(rule, 7, false));
    let [finding] = &found[..] else { panic!("{found:?}") };
    assert_eq!((finding.code, finding.severity, &*finding.subject), ("own-table", Severity::Error, VIP));
    assert!(finding.sentence.ends_with(rule), "{}", finding.sentence);
    assert!(finding.commands.is_empty(), "no command: {:?}", finding.commands);
    assert_eq!(finding.advice, ["add to the rule: -m mac ! --mac-source MAC-OF-THE-OTHER-DIRECTOR"]);

    let refusing = run_all(&good(), &expected(), &with_weight(0, rule, 7, false));
    assert!(refusing[0].sentence.contains("refuses every new connection"), "{refusing:?}");
    assert_eq!(refusing[0].commands, ["ipvsctl -D -f 7"]);

    let none: [&str; 0] = [];
    assert_eq!(
        codes(&good(), &expected(), &observed(rule, 7, true)),
        none,
        "the other director's packets are exempt"
    );
    assert_eq!(codes(&good(), &expected(), &observed(rule, 8, false)), none, "another service's mark");
    assert_eq!(
        codes(&good(), &expected(), &observed("-A PREROUTING -d 10.0.0.1/32 -j MARK --set-mark 7", 7, false)),
        none
    );
}
