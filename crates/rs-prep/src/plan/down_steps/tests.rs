use std::collections::HashMap;

use proptest::prelude::*;

use super::*;
use crate::host::testing::{bare_host, held, nic, read, with};
use crate::host::{Nic, Settings, arp_settings};
use crate::plan::up_steps;
use crate::plan::up_validation::UpOptions;

fn vip(addr: &str) -> Vip {
    Vip::direct(addr.parse().unwrap())
}

/// Returns the host state and the saved state after `up`.
fn after_up(host: &HostState, saved: &SavedState, vips: &[Vip]) -> (HostState, SavedState) {
    let steps = up_steps::up(host, vips, &UpOptions::default()).unwrap();
    (with(host.clone(), &steps), saved.after_up(host, vips, &steps))
}

fn after_down(host: &HostState, saved: &SavedState, vips: &[Vip]) -> (HostState, Down) {
    let down = down(host, vips, saved, |key| read(host, key));
    (with(host.clone(), &down.steps), down)
}

#[test]
fn address_is_removed_before_settings() {
    let (host, saved) = after_up(&bare_host(), &SavedState::default(), &[vip("10.0.0.1")]);
    let (_, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    let text: Vec<_> = down.steps.iter().map(ToString::to_string).collect();
    assert_eq!(
        text,
        [
            "ip route del 10.0.0.1/32 dev lo",
            "ip address del 10.0.0.1/32 dev lo",
            "sysctl -qw net.ipv4.conf.all.arp_ignore=0",
            "sysctl -qw net.ipv4.conf.all.arp_announce=0",
            "sysctl -qw net.ipv4.conf.ens192.arp_ignore=0",
            "sysctl -qw net.ipv4.conf.ens192.arp_announce=0",
        ]
    );
    assert!(down.saved.is_empty());
}

#[test]
fn settings_stay_until_last_vip_is_removed() {
    let (host, saved) = after_up(&bare_host(), &SavedState::default(), &[vip("10.0.0.1"), vip("10.0.0.2")]);
    let (host, first) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert!(first.steps.iter().all(|step| !step.is_setting()), "{first:?}");
    assert_eq!(host.all.arp_ignore, 1);
    let (host, last) = after_down(&host, &first.saved, &[vip("10.0.0.2")]);
    assert_eq!(host.all, Settings::default());
    assert!(last.saved.is_empty());
}

/// `check --fix` changed settings for a VIP that rs-prep did not add. `down --all` keeps both.
#[test]
fn down_all_keeps_foreign_vip_after_fix() {
    let mut host = bare_host();
    host.addresses.push(held("10.0.0.1/32", "lo", "lo:0"));
    let steps = arp_settings::settings(&host);
    let saved = SavedState::default().after_fix(&host, &[vip("10.0.0.1")], &steps);
    let host = with(host, &steps);
    let (after, all) = after_down(&host, &saved, &saved.vips);
    assert_eq!((after, all.gone), (host.clone(), vec![]), "{:?}", all.steps);
    assert!(all.notices[0].contains("10.0.0.1/32 is on lo too"), "{:?}", all.notices);
    let (after, _) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!(after, bare_host());
}

#[test]
fn ipv6_vip_does_not_keep_settings() {
    let (host, saved) =
        after_up(&bare_host(), &SavedState::default(), &[vip("10.0.0.1"), vip("2001:db8::1")]);
    let (host, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!(host.all, Settings::default());
    assert_eq!(down.saved.vips, [vip("2001:db8::1")]);
}

#[test]
fn only_later_manual_vips_keep_settings() {
    // The kernel answers ARP even for the addresses of a dummy that is down.
    for (device, up) in [("lo", true), ("dum0", true), ("dum0", false)] {
        let mut start = bare_host();
        start.nics.push(Nic { up, ..nic("dum0", false, Settings::default()) });
        start.addresses.push(held("10.9.9.9/32", device, ""));
        let (mut host, saved) = after_up(&start, &SavedState::default(), &[vip("10.0.0.1")]);
        let (gone, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
        assert_eq!((gone.all, down.notices), (Settings::default(), vec![]));

        host.addresses.push(held("10.0.0.2/32", device, ""));
        let (kept, first) = after_down(&host, &saved, &[vip("10.0.0.1")]);
        assert_eq!(kept.all.arp_ignore, 1);
        assert!(first.notices[0].contains("10.0.0.2/32"), "{:?}", first.notices);
        // Another up and down must not mistake the manually added VIP for a pre-existing one.
        let (again, saved) = after_up(&kept, &first.saved, &[vip("10.0.0.1")]);
        let (kept, second) = after_down(&again, &saved, &[vip("10.0.0.1")]);
        assert_eq!(kept.all.arp_ignore, 1);
        // After its removal, any down restores the settings.
        let free = HostState { addresses: start.addresses, ..kept };
        let (free, third) = after_down(&free, &second.saved, &[]);
        assert_eq!(free.all, Settings::default());
        assert!(third.saved.is_empty());
    }
}

/// kube-proxy's service addresses and VPN addresses are not VIPs.
#[test]
fn non_vip_addresses_do_not_keep_settings() {
    let mut start = bare_host();
    start.nics.push(Nic { up: false, ..nic("kube-ipvs0", false, Settings::default()) });
    start.nics.push(Nic { up: false, private: true, ..nic("wg0", false, Settings::default()) });
    start.addresses.push(held("10.96.0.1/32", "kube-ipvs0", ""));
    let (mut host, saved) = after_up(&start, &SavedState::default(), &[vip("10.0.0.1")]);
    host.nics[3].up = true;
    host.addresses.extend([held("10.96.0.2/32", "kube-ipvs0", ""), held("10.8.0.2/32", "wg0", "")]);
    let (after, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!((after.all, down.notices), (Settings::default(), vec![]));
}

#[test]
fn externally_changed_setting_is_kept() {
    let (mut host, saved) = after_up(&bare_host(), &SavedState::default(), &[vip("10.0.0.1")]);
    host.all.arp_ignore = 2;
    let (host, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!((host.all.arp_ignore, host.all.arp_announce), (2, 0));
    assert!(down.notices[0].contains("net.ipv4.conf.all.arp_ignore left at 2"), "{:?}", down.notices);
}

#[test]
fn removed_interface_is_ignored() {
    let (mut host, saved) = after_up(&bare_host(), &SavedState::default(), &[vip("10.0.0.1")]);
    host.nics.truncate(1);
    let (host, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!((host.all, down.notices), (Settings::default(), vec![]));
}

#[test]
fn renamed_interface_is_restored() {
    let mut start = bare_host();
    start.nics[1].index = 2;
    let (mut host, saved) = after_up(&start, &SavedState::default(), &[vip("10.0.0.1")]);
    host.nics[1].name = "lan0".to_owned();
    let (host, down) = after_down(&host, &saved, &[vip("10.0.0.1")]);
    assert_eq!((host.nics[1].settings, down.notices), (Settings::default(), vec![]));
}

#[test]
fn director_and_vpn_addresses_are_kept() {
    let mut host = bare_host();
    host.nics.push(nic("wg0", false, Settings::default()));
    host.addresses.push(held("10.0.0.1/32", "ens192", "ens192"));
    host.addresses.push(held("10.0.0.1/24", "wg0", ""));
    let (after, down) = after_down(&host, &SavedState::default(), &[vip("10.0.0.1"), vip("10.0.0.2")]);
    assert_eq!(after, host);
    assert!(down.notices[0].contains("left on ens192"), "{:?}", down.notices);
    assert!(down.notices[1].contains("left on wg0"), "{:?}", down.notices);
    assert!(down.notices[2].contains("10.0.0.2: not on this host"), "{:?}", down.notices);
    assert_eq!(down.gone, [], "no VIP was removed");
}

#[test]
fn tunnel_goes_down_with_last_vip() {
    let mut host = bare_host();
    let mut tunnel = nic("tunl0", false, Settings::default());
    tunnel.up = false;
    host.nics.push(tunnel);
    let vips = [Vip::tunnel("10.0.0.1".parse().unwrap()), Vip::tunnel("10.0.0.2".parse().unwrap())];
    let (up, saved) = after_up(&host, &SavedState::default(), &vips);
    let (one, first) = after_down(&up, &saved, &vips[..1]);
    assert!(one.nic("tunl0").unwrap().up);
    let (none, last) = after_down(&one, &first.saved, &vips[1..]);
    assert_eq!(none, host);
    assert!(last.saved.is_empty());
}

/// A foreign VIP keeps the tunnel up and the ARP settings in place, unless the tunnel was up with it before `up`.
#[test]
fn foreign_vip_keeps_tunnel_up() {
    let addr = |text: &str| Vip::tunnel(text.parse().unwrap());
    let (ours, other) = (addr("10.0.0.1"), held("10.0.0.2/32", "tunl0", ""));
    let mut start = bare_host();
    start.nics.push(Nic { up: false, ..nic("tunl0", false, Settings::default()) });
    let (mut host, saved) = after_up(&start, &SavedState::default(), &[ours]);
    host.addresses.push(other.clone());
    let (kept, down) = after_down(&host, &saved, &[ours]);
    assert_eq!((kept.nic("tunl0").unwrap().up, kept.all.arp_ignore), (true, 1));
    assert!(down.notices[0].contains("tunl0 stays up: 10.0.0.2/32"), "{:?}", down.notices);
    assert!(down.notices[1].contains("10.0.0.2/32 is on tunl0 too"), "{:?}", down.notices);
    let (after, down) = after_down(&kept, &down.saved, &[addr("10.0.0.2")]);
    assert_eq!((after, down.saved.is_empty()), (start.clone(), true));

    start.addresses.push(other);
    for open in [false, true] {
        start.nics[2].up = open;
        let (host, saved) = after_up(&start, &SavedState::default(), &[ours]);
        let (after, _) = after_down(&host, &saved, &[ours]);
        assert!(after.nic("tunl0").unwrap().up);
        assert_eq!(after == start, open, "a tunnel that up enabled keeps the ARP settings");
        let fixed = saved.after_fix(&host, &[addr("10.0.0.2")], &[]);
        assert_eq!(
            after_down(&host, &fixed, &[ours]).0.all.arp_ignore,
            1,
            "settings from --fix are kept too"
        );
    }
}

/// Earlier versions recorded `up V` and `up --tunnel V` as two VIPs. The address could be on either device or both.
#[test]
fn duplicate_vip_in_old_state_is_removed_once() {
    let addr = "10.0.0.1".parse().unwrap();
    let mut start = bare_host();
    start.nics.push(Nic { up: false, ..nic("tunl0", false, Settings::default()) });
    let both = [Vip::direct(addr), Vip::tunnel(addr)];
    for devices in [&["lo"][..], &["tunl0"], &["lo", "tunl0"]] {
        let (mut host, mut saved) = after_up(&start, &SavedState::default(), &both[1..]);
        saved.vips = both.to_vec();
        host.addresses.retain(|held| held.prefix.addr != addr);
        host.addresses.extend(devices.iter().map(|device| held("10.0.0.1/32", device, "")));
        let (after, down) = after_down(&host, &saved, &both);
        assert_eq!((after, down.saved.is_empty()), (start.clone(), true), "{devices:?}");
        let removals = down.steps.iter().filter(|step| matches!(step, Step::RemoveAddress { .. }));
        assert_eq!(removals.count(), devices.len(), "{:?}", down.steps);
    }
}

#[test]
fn state_records_latest_forwarding_method() {
    let addr = "10.0.0.1".parse().unwrap();
    let (_, saved) = after_up(&bare_host(), &SavedState::default(), &[Vip::direct(addr)]);
    // The address was removed manually in between.
    let next = saved.after_up(&bare_host(), &[Vip::tunnel(addr)], &[]);
    assert_eq!(next.vips, [Vip::tunnel(addr)]);
}

#[test]
fn state_of_another_boot_is_discarded() {
    let old = SavedState { boot: "a".to_owned(), vips: vec![vip("10.0.0.1")], ..SavedState::default() };
    assert_eq!(old.clone().for_boot("a"), old);
    assert_eq!(old.for_boot("b"), SavedState { boot: "b".to_owned(), ..SavedState::default() });
}

proptest! {
    /// Any sequence of up and down restores the original values, and no intermediate state leaks.
    #[test]
    fn any_sequence_restores_initial_state(
        ops in proptest::collection::vec((any::<bool>(), 0u8..4), 1..20),
        ignore in 0..=8, announce in 0..=3, own in 0..=8,
    ) {
        let mut start = bare_host();
        start.all = Settings { arp_ignore: ignore, arp_announce: announce, ..Settings::default() };
        start.nics[1].settings.arp_ignore = own;
        let (mut host, mut saved) = (start.clone(), SavedState::default());
        let mut present: HashMap<u8, Vip> = HashMap::new();
        for (add, n) in ops {
            let vip = vip(&format!("10.0.0.{n}"));
            let steps = if add {
                present.insert(n, vip);
                let steps = up_steps::up(&host, &[vip], &UpOptions::default()).unwrap();
                saved = saved.after_up(&host, &[vip], &steps);
                steps
            } else {
                present.remove(&n);
                let down = down(&host, &[vip], &saved, |key| read(&host, key));
                saved = down.saved;
                down.steps
            };
            for step in &steps {
                host = with(host, std::slice::from_ref(step));
                let leaks = host.arp_nics().any(|nic| !arp_settings::leaks(&host, nic).is_empty());
                prop_assert!(!leaks || host.vips_on("lo").next().is_none());
            }
        }
        let rest: Vec<_> = present.into_values().collect();
        let (host, down) = after_down(&host, &saved, &rest);
        prop_assert_eq!(host, start);
        prop_assert!(down.saved.is_empty());
    }
}
