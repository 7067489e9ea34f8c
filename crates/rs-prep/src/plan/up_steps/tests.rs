use std::net::IpAddr;
use std::time::Duration;

use lvs_core::sys::clock;
use proptest::prelude::*;

use super::*;
use crate::host::testing::{bare_host, held, nic, with};
use crate::host::{Nic, Route, Settings};

fn vip(addr: &str) -> Vip {
    Vip::direct(addr.parse().unwrap())
}

fn text(steps: &[Step]) -> Vec<String> {
    steps.iter().map(ToString::to_string).collect()
}

#[test]
fn settings_precede_address_and_route() {
    let steps = up(&bare_host(), &[vip("192.168.15.111")], &UpOptions::default()).unwrap();
    assert_eq!(
        text(&steps),
        [
            "sysctl -qw net.ipv4.conf.ens192.arp_announce=2",
            "sysctl -qw net.ipv4.conf.ens192.arp_ignore=1",
            "sysctl -qw net.ipv4.conf.all.arp_announce=2",
            "sysctl -qw net.ipv4.conf.all.arp_ignore=1",
            "ip address add 192.168.15.111/32 broadcast 192.168.15.111 dev lo label lo:0",
            "ip route add 192.168.15.111/32 dev lo src 192.168.15.111",
        ]
    );
}

#[test]
fn up_is_idempotent() {
    let options = UpOptions::default();
    let vips = [vip("192.168.15.111"), vip("192.168.15.112"), vip("2001:db8::111")];
    let steps = up(&bare_host(), &vips, &options).unwrap();
    let after = with(bare_host(), &steps);
    assert_eq!(up(&after, &vips, &options), Ok(vec![]));
}

#[test]
fn interrupted_up_resumes_to_same_state() {
    let (options, vips) = (UpOptions::default(), [vip("192.168.15.111"), vip("192.168.15.112")]);
    let steps = up(&bare_host(), &vips, &options).unwrap();
    for done in 0..steps.len() {
        let half = with(bare_host(), &steps[..done]);
        let rest = up(&half, &vips, &options).unwrap();
        assert_eq!(with(half, &rest), with(bare_host(), &steps), "after {done} steps");
    }
}

#[test]
fn each_vip_gets_a_label() {
    let host = with(bare_host(), &up(&bare_host(), &[vip("10.0.0.1")], &UpOptions::default()).unwrap());
    let steps = up(&host, &[vip("10.0.0.2"), vip("10.0.0.3")], &UpOptions::default()).unwrap();
    let labels: Vec<_> = steps
        .iter()
        .filter_map(|step| match step {
            Step::AddAddress(p) => p.label.as_deref(),
            _ => None,
        })
        .collect();
    assert_eq!(labels, ["lo:1", "lo:2"]);
    let options = UpOptions { label: Some("lo:vip".to_owned()), ..UpOptions::default() };
    let refused = up(&host, &[vip("10.0.0.2"), vip("10.0.0.3")], &options);
    assert!(matches!(&refused, Err(UpError::Usage(why)) if why.contains("2 were given")), "{refused:?}");
}

/// A quadratic label search would take minutes for the maximum number of VIPs.
#[test]
fn planning_4096_vips_is_fast() {
    let vips: Vec<_> =
        (0x0a00_0001_u32..).take(4096).map(|addr| Vip::direct(IpAddr::V4(addr.into()))).collect();
    let start = clock::now();
    let steps = text(&up(&bare_host(), &vips, &UpOptions::default()).unwrap());
    assert!(steps.iter().any(|step| step.ends_with("label lo:4095")), "{:?}", steps.last());
    assert!(clock::now() - start < Duration::from_secs(10));
}

#[test]
fn ipv6_needs_neither_settings_nor_route() {
    let steps = up(&bare_host(), &[vip("2001:db8::111")], &UpOptions::default()).unwrap();
    assert_eq!(text(&steps), ["ip address add 2001:db8::111/128 dev lo nodad"]);
}

#[test]
fn scope_and_route_options_apply() {
    let options = UpOptions { route: false, host_scope: Some(true), label: None, ..UpOptions::default() };
    let steps = up(&bare_host(), &[vip("10.0.0.1")], &options).unwrap();
    let last = steps.last().unwrap().to_string();
    assert_eq!(last, "ip address add 10.0.0.1/32 broadcast 10.0.0.1 dev lo label lo:0 scope host");
}

#[test]
fn tunnel_is_set_up_before_its_address() {
    let vips = [Vip::tunnel("10.0.0.1".parse().unwrap()), Vip::tunnel("10.0.0.2".parse().unwrap())];
    let steps = text(&up(&bare_host(), &vips, &UpOptions::default()).unwrap());
    assert_eq!(steps[0], "modprobe ipip");
    let place = |start: &str| steps.iter().position(|s| s.starts_with(start)).unwrap();
    assert!(place("sysctl -qw net.ipv4.conf.tunl0.rp_filter=2") < place("ip link set dev tunl0 up"));
    assert!(place("ip link set dev tunl0 up") < place("ip address add 10.0.0.1/32"));
    assert_eq!(steps.iter().filter(|s| s.contains("link set")).count(), 1);
    assert!(
        steps.contains(&"ip address add 10.0.0.2/32 broadcast 10.0.0.2 dev tunl0 label tunl0:1".to_owned())
    );
}

#[test]
fn vip_on_nic_or_with_wide_mask_is_rejected() {
    let mut host = bare_host();
    host.addresses.push(held("192.168.15.111/24", "ens192", "ens192:0"));
    let error = up(&host, &[vip("192.168.15.111")], &UpOptions::default()).unwrap_err();
    assert!(error.to_string().contains("it is on ens192 as"), "{error}");
    assert!(!error.to_string().contains("address del"), "the address may be the host's own: {error}");
    host.addresses = vec![held("192.168.15.111/24", "lo", "lo:0")];
    let error = up(&host, &[vip("192.168.15.111")], &UpOptions::default()).unwrap_err();
    assert!(error.to_string().contains("that whole network"), "{error}");
    host.nics.push(nic("wg0", false, Settings::default()));
    host.addresses = vec![held("192.168.15.111/24", "wg0", "")];
    let error = up(&host, &[vip("192.168.15.111")], &UpOptions::default()).unwrap_err();
    assert!(error.to_string().contains("the own address of wg0"), "{error}");
}

#[test]
fn vip_cannot_be_on_both_lo_and_tunnel() {
    let addr = "10.0.0.1".parse().unwrap();
    let mut host = bare_host();
    host.nics.push(nic("tunl0", false, Settings::default()));
    for (first, then) in [(Vip::direct(addr), Vip::tunnel(addr)), (Vip::tunnel(addr), Vip::direct(addr))] {
        let host = with(host.clone(), &up(&host, &[first], &UpOptions::default()).unwrap());
        let error = up(&host, &[then], &UpOptions::default()).unwrap_err();
        let words = [first.device(), "held once", "rs-prep down 10.0.0.1"];
        assert!(words.iter().all(|word| error.to_string().contains(word)), "{error}");
    }
}

#[test]
fn different_label_or_scope_is_rejected() {
    let held = with(bare_host(), &up(&bare_host(), &[vip("10.0.0.1")], &UpOptions::default()).unwrap());
    let label = |label: &str| UpOptions { label: Some(label.to_owned()), ..UpOptions::default() };
    let scope = |host| UpOptions { host_scope: Some(host), ..UpOptions::default() };
    for (options, reason) in [
        (label("lo:0"), None),
        (label("lo:4"), Some("with the label lo:0; omit --label")),
        (scope(false), None),
        (scope(true), Some("with scope global; omit --scope")),
    ] {
        let error = up(&held, &[vip("10.0.0.1")], &options).err().map(|error| error.to_string());
        assert_eq!(error.is_some(), reason.is_some(), "{error:?}");
        assert!(error.unwrap_or_default().contains(reason.unwrap_or_default()), "{reason:?}");
    }
    let error = up(&bare_host(), &[vip("2001:db8::1")], &label("lo:4"));
    assert_eq!(error, Err(UpError::Usage("2001:db8::1: IPv6 addresses have no label".to_owned())));
}

#[test]
fn vip_on_dummy_is_accepted() {
    let mut host = bare_host();
    host.nics.push(nic("kube-dummy", false, Settings::default()));
    host.addresses.push(held("10.0.0.1/32", "kube-dummy", ""));
    let steps = up(&host, &[vip("10.0.0.1")], &UpOptions::default()).unwrap();
    assert!(!text(&steps).iter().any(|step| step.contains("address add")), "{steps:?}");
}

#[test]
fn stricter_value_is_kept_and_harmful_value_is_reported() {
    let mut host = bare_host();
    host.all = Settings { arp_ignore: 2, arp_announce: 2, ..Settings::default() };
    host.nics[1].settings = Settings { arp_ignore: 3, arp_announce: 9, ..Settings::default() };
    let vips = [vip("10.0.0.1")];
    let steps = up(&host, &vips, &UpOptions::default()).unwrap();
    assert_eq!(
        text(&steps)[..2],
        ["sysctl -qw net.ipv4.conf.ens192.arp_announce=2", "sysctl -qw net.ipv4.conf.ens192.arp_ignore=1"]
    );
    let messages = notices(&host, &vips, &steps);
    assert_eq!(messages.len(), 2, "{messages:?}");
    assert!(messages[0].starts_with("ens192: arp_ignore was 3"), "{messages:?}");
}

#[test]
fn effective_values_are_not_rewritten() {
    let mut host = bare_host();
    host.all = Settings { arp_ignore: 1, arp_announce: 2, rp_filter: 2, ..Settings::default() };
    let tunnel = Nic { up: false, ..nic("tunl0", false, Settings::default()) };
    host.nics.push(tunnel);
    for vip in [vip("10.0.0.1"), Vip::tunnel("10.0.0.1".parse().unwrap())] {
        let steps = up(&host, &[vip], &UpOptions::default()).unwrap();
        assert!(!steps.iter().any(|step| matches!(step, Step::Set { .. })), "{:?}", text(&steps));
    }
}

#[test]
fn previously_exposed_vip_suggests_heal() {
    let mut host = bare_host();
    host.addresses.push(held("10.0.0.1/32", "lo", "lo:0"));
    let vips = [vip("10.0.0.1")];
    let steps = up(&host, &vips, &UpOptions::default()).unwrap();
    let messages = notices(&host, &vips, &steps);
    assert!(messages[0].contains("rs-prep heal 10.0.0.1"), "{messages:?}");
}

#[test]
fn kernel_route_does_not_replace_host_route() {
    let mut host = bare_host();
    let to = "10.0.0.1/32".parse().unwrap();
    host.routes.push(Route { to, device: "lo".to_owned(), gateway: None, source: None, by_kernel: true });
    let steps = up(&host, &[vip("10.0.0.1")], &UpOptions::default()).unwrap();
    assert!(matches!(steps.last(), Some(Step::AddRoute { .. })));
}

#[test]
fn existing_route_is_kept_and_reported() {
    let mut host = bare_host();
    let (to, device, gateway) =
        ("10.0.0.1/32".parse().unwrap(), "ens192".to_owned(), "192.168.8.1".parse().ok());
    host.routes.push(Route { to, device, gateway, source: None, by_kernel: false });
    let vips = [vip("10.0.0.1")];
    let steps = up(&host, &vips, &UpOptions::default()).unwrap();
    assert!(matches!(steps.last(), Some(Step::AddAddress { .. })));
    let messages = notices(&host, &vips, &steps);
    assert!(messages[0].contains("a route to it through ens192 already exists"), "{messages:?}");
}

fn values() -> impl Strategy<Value = Settings> {
    (0..=9, 0..=9, 0..=2, 0..=1).prop_map(|(arp_ignore, arp_announce, rp_filter, proxy_arp)| Settings {
        arp_ignore,
        arp_announce,
        rp_filter,
        proxy_arp,
        ..Settings::default()
    })
}

proptest! {
    /// For any initial values, no intermediate state has both the address and an ARP leak.
    #[test]
    fn no_prefix_of_the_plan_leaks(all in values(), one in values(), two in values(), addressed in any::<bool>()) {
        let mut host = bare_host();
        host.all = all;
        host.nics[1].settings = one;
        host.nics.push(nic("ens224", true, two));
        if addressed {
            host.addresses.push(held("10.1.0.1/24", "ens224", "ens224"));
        }
        let steps = up(&host, &[vip("10.0.0.1")], &UpOptions::default()).unwrap();
        for end in 0..=steps.len() {
            let now = with(host.clone(), &steps[..end]);
            let leaks = now.arp_nics().any(|nic| !arp_settings::leaks(&now, nic).is_empty());
            prop_assert!(!leaks || now.addresses_of("10.0.0.1".parse().unwrap()).next().is_none());
        }
        let done = with(host, &steps);
        prop_assert!(done.addresses_of("10.0.0.1".parse().unwrap()).next().is_some());
    }
}

#[test]
fn host_scope_applies_only_to_ipv4() {
    let options = UpOptions { host_scope: Some(true), ..UpOptions::default() };
    let (v4, v6) = (vip("10.0.0.1"), vip("fd00::7"));
    assert!(
        matches!(up(&bare_host(), &[v6], &options), Err(UpError::Usage(why)) if why.contains("no scope host"))
    );
    let steps = up(&bare_host(), &[v4, v6], &options).unwrap();
    let scopes: Vec<_> = text(&steps).iter().filter(|step| step.ends_with("scope host")).cloned().collect();
    assert_eq!(scopes, ["ip address add 10.0.0.1/32 broadcast 10.0.0.1 dev lo label lo:0 scope host"]);
    assert!(ignored_options(&[v4, v6], &options).unwrap().starts_with("fd00::7: "));
    assert_eq!(
        (ignored_options(&[v4], &options), ignored_options(&[v4, v6], &UpOptions::default())),
        (None, None)
    );
    assert_eq!(up(&with(bare_host(), &steps), &[v4, v6], &options), Ok(vec![]), "up is idempotent");
}

#[test]
fn label_must_start_with_device_name() {
    let (direct, tunnel) = (vip("10.0.0.1"), Vip::tunnel("10.0.0.1".parse().unwrap()));
    for (vip, label, is_valid) in [
        (direct, "lo", true),
        (direct, "lo:web", true),
        (direct, "lo1:web", false),
        (direct, "eth9:1", false),
        (direct, "tunl0:0", false),
        (tunnel, "tunl0:0", true),
        (tunnel, "lo:0", false),
    ] {
        let options = UpOptions { label: Some(label.to_owned()), ..UpOptions::default() };
        let plan = up(&bare_host(), &[vip], &options);
        assert_eq!(plan.is_ok(), is_valid, "{label}: {plan:?}");
        assert!(plan.err().is_none_or(|rejection| matches!(rejection, UpError::Usage(_))), "{label}");
    }
}

#[test]
fn broadcast_address_is_rejected() {
    let refused = up(&bare_host(), &[vip("192.168.15.255")], &UpOptions::default());
    assert!(matches!(&refused, Err(UpError::Host(why)) if why.contains("broadcast address")), "{refused:?}");
    for fine in ["192.168.14.255", "127.255.255.1", "192.168.16.255"] {
        assert!(up(&bare_host(), &[vip(fine)], &UpOptions::default()).is_ok(), "{fine}");
    }
    let mut pair = bare_host();
    pair.addresses.push(held("10.0.0.0/31", "ens192", "ens192"));
    assert!(up(&pair, &[vip("10.0.0.1")], &UpOptions::default()).is_ok(), "a /31 has no broadcast address");
}
