use super::*;

/// Returns observations in which replies to distant clients leave through this device and gateway.
fn replies_via(device: &str, gateway: &str) -> Observed {
    let out = vec![ReplyRoute { device: device.to_owned(), gateway: Some(gateway.parse().unwrap()) }];
    Observed { routing: PacketRoutes { replies: out, ..PacketRoutes::default() }, ..Observed::default() }
}

#[test]
fn director_as_gateway_and_missing_gateway_are_reported() {
    let mut host = good();
    let with = Expected { directors: vec!["192.168.15.100".parse().unwrap()], ..expected() };
    assert_eq!(codes(&host, &with, &replies_via("ens192", "192.168.15.100")), ["gateway-director"]);
    assert_eq!(codes(&host, &expected(), &replies_via("ens192", "192.168.15.100")), [""; 0]);
    assert_eq!(codes(&host, &expected(), &replies_via("ens192", VIP)), ["gateway-director"]);
    // The kernel reports one of two next hops, but half of the replies use the other.
    host.routes.push(default("192.168.15.100", "ens192"));
    assert_eq!(codes(&host, &with, &replies_via("ens192", "192.168.8.1")), ["gateway-director"]);
    // If a policy rule selects another table, the main table's default route is irrelevant.
    assert_eq!(codes(&host, &with, &replies_via("ens192", "192.168.8.2")), [""; 0]);
    let no_route = |families: &[Family]| Observed {
        routing: PacketRoutes { no_route: families.to_vec(), ..PacketRoutes::default() },
        ..Observed::default()
    };
    assert_eq!(codes(&host, &expected(), &no_route(&[Family::Inet])), ["no-gateway"]);
    let found = run_all(&host, &expected(), &no_route(&[Family::Inet, Family::Inet6]));
    let commands: Vec<_> = found.iter().flat_map(|finding| &finding.commands).collect();
    assert_eq!(commands, ["ip route add default via ROUTER", "ip -6 route add default via ROUTER"]);
    assert!(ready(&found));
}
