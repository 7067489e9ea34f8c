use super::*;

#[test]
fn missing_or_misplaced_vip_is_reported() {
    let mut host = good();
    host.addresses.pop();
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["vip-missing", "stale-route"]);
    host.routes.retain(|route| route.gateway.is_some());
    host.addresses.push(held("192.168.15.111/21", "ens192", "ens192:0"));
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["vip-on-nic"]);
    host.addresses.pop();
    host.addresses.push(held("192.168.15.111/24", "lo", "lo:0"));
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["vip-mask"]);
}

/// AnyIP: a whole subnet on lo that is not a VIP.
#[test]
fn anyip_subnet_is_not_changed() {
    let mut host = good();
    host.addresses.extend([held("198.51.100.1/24", "lo", "lo"), held("2001:db8:5::1/64", "lo", "")]);
    let found = run_all(&host, &expected(), &Observed::default());
    assert_eq!(found.iter().map(|f| f.code).collect::<Vec<_>>(), ["vip-mask", "vip-mask"]);
    assert!(ready(&found) && found.iter().all(|f| f.steps.is_empty() && f.commands.is_empty()), "{found:?}");
    let recorded = Expected { recorded: vec!["198.51.100.1".parse().unwrap()], ..expected() };
    assert!(!ready(&run_all(&host, &recorded, &Observed::default())), "an address added by up is a VIP");
}

#[test]
fn down_device_is_reported() {
    let mut host = good();
    host.nics[0].up = false;
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["device-down"]);
}

#[test]
fn vpn_addresses_and_routes_are_ignored() {
    let mut host = good();
    host.nics.push(nic("wg0", false, Settings::default()));
    host.addresses.push(held("10.7.0.1/24", "wg0", "wg0"));
    let to = "10.8.0.1/32".parse().unwrap();
    host.routes.push(Route { to, device: "wg0".to_owned(), gateway: None, source: None, by_kernel: false });
    assert_eq!(run_all(&host, &expected(), &Observed::default()), []);
}
