use super::*;

fn filtered(network: &str) -> FilteredClients {
    FilteredClients { nic: "ens192".to_owned(), network: network.parse().unwrap() }
}

#[test]
fn strict_rp_filter_reports_affected_clients() {
    let host = good();
    let observed = |networks: &[&str]| {
        let filtered = networks.iter().map(|network| filtered(network)).collect();
        let routing = PacketRoutes { filtered, ..PacketRoutes::default() };
        Observed { routing, rp_filter_drops: 7, listeners: tcp(&["0.0.0.0:80"]), ..Observed::default() }
    };
    let serving = Expected { served: vec![served(80)], ..expected() };
    for (networks, clients, expected, severity) in [
        (&["0.0.0.0/0", "8.0.0.0/8"][..], "distant clients", &expected(), Severity::Warning),
        (&["0.0.0.0/0"], "distant clients", &serving, Severity::Error),
        (&["8.0.0.0/8", "9.0.0.0/8"], "clients of 8.0.0.0/8, 9.0.0.0/8", &serving, Severity::Warning),
    ] {
        let found = run_all(&host, expected, &observed(networks));
        let [finding] = &found[..] else { panic!("{found:?}") };
        assert_eq!((finding.code, finding.severity), ("rp-filter", severity), "{networks:?}");
        assert!(
            finding.sentence.contains(clients) && finding.sentence.contains("7 dropped so far"),
            "{finding:?}"
        );
        assert_eq!(finding.commands, ["sysctl -qw net.ipv4.conf.ens192.rp_filter=2"]);
    }
    let mut no_route = observed(&["0.0.0.0/0"]);
    no_route.routing.no_route = vec![Family::Inet];
    assert_eq!(codes(&host, &serving, &no_route), ["no-gateway"], "rp_filter is irrelevant without a route");
}
