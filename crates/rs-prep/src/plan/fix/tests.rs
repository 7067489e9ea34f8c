use super::*;
use crate::cluster::expected::Expected;
use crate::firewall::Rules;
use crate::host::testing::{bare_host, held, with};
use crate::host::{Address, Route};
use crate::observe::Observed;
use crate::{checks, finding};
use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey, Table};
use std::net::IpAddr;

fn expected(vip: &str) -> Expected {
    Expected { vips: vec![Vip::direct(vip.parse().unwrap())], named: true, ..Expected::default() }
}

/// Asserts that `codes` are found and that the planned steps make the host ready. Returns the steps.
fn fixed(host: HostState, expected: &Expected, codes: &[&str]) -> Vec<String> {
    let found = checks::run_all(&host, expected, &Observed::default());
    let observed: Vec<_> =
        found.iter().map(|finding| finding.code).filter(|code| *code != "no-gateway").collect();
    assert_eq!(observed, codes);
    let FixPlan { steps, .. } = plan(&host, &expected.vips, &found, BTreeSet::new());
    let after = with(host, &steps);
    let rest = checks::run_all(&after, expected, &Observed::default());
    assert!(finding::ready(&rest), "{rest:?}");
    steps.iter().map(ToString::to_string).collect()
}

#[test]
fn vip_moves_from_nic_to_lo_after_arp_settings() {
    let mut host = bare_host();
    host.addresses.push(held("192.168.15.111/24", "ens192", "ens192:1"));
    let steps = fixed(host, &expected("192.168.15.111"), &["vip-on-nic", "arp-ignore", "arp-announce"]);
    assert_eq!(
        steps[4..],
        [
            "ip address del 192.168.15.111/24 dev ens192",
            "ip address add 192.168.15.111/32 broadcast 192.168.15.111 dev lo label lo:0",
            "ip route add 192.168.15.111/32 dev lo src 192.168.15.111",
        ]
    );
}

#[test]
fn recorded_vip_with_wide_mask_is_fixed() {
    let mut host = bare_host();
    host.addresses.push(held("192.168.15.111/24", "lo", "lo:0"));
    let recorded = Expected { recorded: vec![VIP.parse().unwrap()], ..Expected::default() };
    let steps = fixed(host, &recorded, &["vip-mask"]);
    assert!(steps[0].starts_with("sysctl"), "{steps:?}");
    assert!(steps.contains(&"ip address del 192.168.15.111/24 dev lo".to_owned()), "{steps:?}");
}

#[test]
fn no_findings_yield_empty_plan() {
    assert_eq!(plan(&bare_host(), &[], &[], BTreeSet::new()), FixPlan::default());
}

const VIP: &str = "192.168.15.111";

/// Plans the fixes for a host with these addresses on ens192. The flag marks secondary addresses.
fn steps(
    addresses: &[(&str, bool)],
    expected: &Expected,
    observed: &Observed,
    change: impl Fn(&mut HostState),
) -> FixPlan {
    let mut host = bare_host();
    host.addresses.truncate(1);
    host.addresses.extend(
        addresses
            .iter()
            .map(|(prefix, secondary)| Address { secondary: *secondary, ..held(prefix, "ens192", "") }),
    );
    change(&mut host);
    plan(&host, &expected.vips, &checks::run_all(&host, expected, observed), BTreeSet::new())
}

const NO_CHANGE: fn(&mut HostState) = |_| {};

/// `--fix` must not remove an address if that would disconnect the host.
#[test]
fn essential_addresses_are_not_removed() {
    let promote: fn(&mut HostState) = |host| host.nics[1].settings.promotes_secondaries = 1;
    let gateway: fn(&mut HostState) = |host| host.routes.push(default_route(Some("10.1.0.1"), None));
    let source: fn(&mut HostState) = |host| host.routes.push(default_route(Some("192.168.8.1"), Some(VIP)));
    let v6 = "2001:db8::111";
    type Row<'a> = (&'a str, &'a [(&'a str, bool)], fn(&mut HostState), Option<&'a str>);
    let table: &[Row] = &[
        (
            VIP,
            &[("192.168.15.102/21", false), ("192.168.15.111/21", true)],
            NO_CHANGE,
            Some("192.168.15.111/21"),
        ),
        (
            VIP,
            &[("192.168.15.102/21", false), ("192.168.15.111/32", false)],
            NO_CHANGE,
            Some("192.168.15.111/32"),
        ),
        // The host's own address, given as a VIP by mistake.
        ("192.168.15.102", &[("192.168.15.102/21", false)], NO_CHANGE, None),
        ("192.168.15.102", &[("192.168.15.102/21", false), ("192.168.15.111/32", false)], NO_CHANGE, None),
        ("192.168.15.102", &[("192.168.15.102/32", false), ("192.168.15.111/32", false)], NO_CHANGE, None),
        // The primary address of its subnet, with and without promote_secondaries.
        (VIP, &[("192.168.15.111/21", false), ("192.168.15.102/21", true)], NO_CHANGE, None),
        (VIP, &[("192.168.15.111/21", false), ("192.168.15.102/21", true)], promote, None),
        (
            VIP,
            &[("10.1.0.2/24", false), ("192.168.15.111/21", false), ("192.168.15.102/21", true)],
            NO_CHANGE,
            None,
        ),
        (
            VIP,
            &[("10.1.0.2/24", false), ("192.168.15.111/21", false), ("192.168.15.102/21", true)],
            promote,
            Some("192.168.15.111/21"),
        ),
        // Routes that need it.
        (VIP, &[("192.168.15.102/21", false), ("192.168.15.111/21", true)], source, None),
        ("10.1.0.111", &[("192.168.15.102/21", false), ("10.1.0.111/24", false)], gateway, None),
        ("10.1.0.111", &[("10.1.0.2/24", false), ("10.1.0.111/24", true)], gateway, Some("10.1.0.111/24")),
        // IPv6: the newest address is listed first, and a link-local address does not count as another address.
        (
            v6,
            &[("2001:db8::111/128", false), ("2001:db8::102/64", false)],
            NO_CHANGE,
            Some("2001:db8::111/128"),
        ),
        (v6, &[("2001:db8::111/64", false), ("fe80::1/64", false)], NO_CHANGE, None),
    ];
    for (vip, addresses, change, removed) in table {
        let fix = steps(addresses, &expected(vip), &Observed::default(), change);
        let gone: Vec<_> =
            fix.steps.iter().filter(|step| matches!(step, Step::RemoveAddress { .. })).collect();
        let want: Vec<_> =
            removed.iter().map(|prefix| format!("ip address del {prefix} dev ens192")).collect();
        assert_eq!(gone.iter().map(ToString::to_string).collect::<Vec<_>>(), want, "{vip} {addresses:?}");
        if removed.is_none() {
            assert_eq!(fix, FixPlan::default(), "{vip} {addresses:?}");
        }
    }
}

fn default_route(gateway: Option<&str>, source: Option<&str>) -> Route {
    let addr = |text: &str| text.parse().unwrap();
    let (gateway, source) = (gateway.map(addr), source.map(addr));
    Route { to: "0.0.0.0/0".parse().unwrap(), device: "ens192".to_owned(), gateway, source, by_kernel: false }
}

#[test]
fn director_keeps_its_vip() {
    let addresses = [("192.168.15.102/21", false), ("192.168.15.111/32", false)];
    let key = ServiceKey::tcp(VIP.parse::<IpAddr>().unwrap(), 7885);
    let entry = ServiceEntry { service: Service::new("rr", key.family()), servers: [].into() };
    let scheduling =
        Observed { ipvs_table: Table { services: [(key, entry)].into() }, ..Observed::default() };
    let daemon = |host: &mut HostState| host.director_daemons = vec!["vrrpd".to_owned()];
    let daemon: &dyn Fn(&mut HostState) = &daemon;
    for (change, observed, evidence) in [
        (daemon, &Observed::default(), "vrrpd runs here"),
        (&NO_CHANGE, &scheduling, "IPVS here has a service for 192.168.15.111"),
    ] {
        assert_eq!(steps(&addresses, &expected(VIP), observed, change), FixPlan::default());
        let mut host = bare_host();
        change(&mut host);
        host.addresses.push(held("192.168.15.111/32", "ens192", ""));
        let found = checks::run_all(&host, &expected(VIP), observed);
        assert_eq!(found[0].code, "vip-on-nic");
        assert!(found[0].sentence.contains(evidence), "{}", found[0].sentence);
        let manual_commands = ["ip address del 192.168.15.111/32 dev ens192", "rs-prep up 192.168.15.111"];
        // A master keeps the VIP on the NIC even if it is also a real server.
        assert_eq!(found[0].commands, manual_commands[usize::from(!host.director_daemons.is_empty())..]);
    }
    // A local IPVS service does not protect the address if the VIP is also on lo.
    let both = |host: &mut HostState| host.addresses.push(held("192.168.15.111/32", "lo", "lo:0"));
    assert!(!steps(&addresses, &expected(VIP), &scheduling, both).steps.is_empty());
}

/// Only the firewall rules, if they can be listed, link a mark to a VIP.
#[test]
fn fwmark_director_keeps_its_vip() {
    let addresses = [("192.168.15.102/21", false), ("192.168.15.111/32", false)];
    let is_kept = |family, rules: Option<&str>| {
        let entry = ServiceEntry { service: Service::new("rr", family), servers: [].into() };
        let services = [(ServiceKey::Mark { mark: 7, family }, entry)].into();
        let rules =
            rules.map(|rule| Rules::from_nft(&format!("table ip m {{\nchain p {{\n{rule}\n}}\n}}\n")));
        let observed = Observed { ipvs_table: Table { services }, rules, ..Observed::default() };
        steps(&addresses, &expected(VIP), &observed, NO_CHANGE).steps.is_empty()
    };
    for (rules, want) in [
        (None, true),
        (Some("ip daddr 192.168.15.111 meta mark set 0x7"), true),
        (Some("ip daddr @vips meta mark set 0x7"), true),
        (Some("ip daddr 192.168.15.111 meta mark set 0x8"), false),
        (Some("ip daddr 192.168.15.112 meta mark set 0x7"), false),
        (Some(""), false),
    ] {
        assert_eq!(is_kept(Family::Inet, rules), want, "{rules:?}");
    }
    assert!(!is_kept(Family::Inet6, None));
}

/// A VIP that must stay on the NIC does not block the fixes for another VIP.
#[test]
fn other_vips_are_still_fixed() {
    let expected = Expected {
        vips: [VIP, "10.0.0.1"].map(|a| Vip::direct(a.parse().unwrap())).to_vec(),
        ..expected(VIP)
    };
    let fix = steps(&[("192.168.15.111/21", false)], &expected, &Observed::default(), NO_CHANGE);
    assert_eq!(fix.vips, expected.vips[1..]);
    assert!(fix.steps.iter().any(|step| step.to_string().contains("address add 10.0.0.1/32")), "{fix:?}");
}

#[test]
fn shared_step_is_applied_once() {
    use crate::host::Settings;
    use crate::host::testing::nic;
    let mut host = bare_host();
    host.nics.push(nic("ens224", true, Settings::default()));
    host.addresses.push(held("10.0.0.2/24", "ens224", "ens224"));
    host.all.proxy_arp = 1;
    let named = Expected { fix_codes: vec!["proxy-arp".to_owned()], ..Expected::default() };
    let found = checks::run_all(&host, &named, &Observed::default());
    assert_eq!(found.iter().map(|finding| finding.code).collect::<Vec<_>>(), ["proxy-arp", "proxy-arp"]);
    let steps: Vec<_> =
        plan(&host, &[], &found, BTreeSet::new()).steps.iter().map(ToString::to_string).collect();
    assert_eq!(steps, ["sysctl -qw net.ipv4.conf.all.proxy_arp=0"]);
}
