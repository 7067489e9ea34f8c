//! Checks for settings that expose a VIP in ARP, and for proxy ARP.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::shell::word;
use lvs_core::sys::sysctl::Key;

use crate::checks::redirect;
use crate::cluster::expected::Expected;
use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::firewall::ArpRule;
use crate::host::arp_settings::{self, Leak};
use crate::host::step::Step;
use crate::host::{HostState, Nic, Settings};
use crate::observe::Observed;

/// The arp_ignore value that hides only addresses with scope host.
const SCOPE_HOST_IS_HIDDEN: i32 = 3;

pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found = Vec::new();
    // IPv6 VIPs on lo need no ARP settings, and neither do VIPs served by a redirect rule.
    let needs_hiding =
        |vip: &&Vip| vip.addr.is_ipv4() && redirect::rule(host, expected, observed, **vip).is_none();
    if expected.vips.iter().find(needs_hiding).is_some() {
        let rules = ArpRules::of(expected, observed);
        let hidden = hidden_by_scope(host, expected);
        let mut filtered = false;
        for nic in host.arp_nics().filter(|nic| nic.up) {
            let leaks = arp_settings::leaks(host, nic).into_iter();
            let leaks = leaks.filter(|leak| !(hidden && *leak == Leak::Answers(SCOPE_HOST_IS_HIDDEN)));
            let (by_rules, exposed): (Vec<_>, Vec<_>) = leaks.partition(|leak| rules.hides(*leak));
            filtered |= !by_rules.is_empty();
            found.extend(exposed.into_iter().map(|leak| finding(host, nic, leak)));
        }
        found.extend(filtered.then(|| rules.finding()).flatten());
    }
    found.extend(
        host.arp_nics().filter(|nic| host.has_ipv4(&nic.name)).filter_map(|nic| proxy_arp(host, nic)),
    );
    found.extend(proxies(host, expected));
    found
}

/// The firewall's ARP rules, which can hide VIPs in place of the sysctls.
struct ArpRules<'a> {
    vips: Vec<IpAddr>,
    rules: &'a [ArpRule],
}

impl<'a> ArpRules<'a> {
    fn of(expected: &Expected, observed: &'a Observed) -> Self {
        let vips = expected.vips.iter().map(|vip| vip.addr).filter(IpAddr::is_ipv4).collect();
        Self { vips, rules: observed.rules.as_ref().map_or(&[], |rules| &rules.arp) }
    }

    /// Returns true if the rules prevent this kind of leak for every VIP.
    fn hides(&self, leak: Leak) -> bool {
        self.vips.iter().all(|vip| {
            self.rules.iter().any(|rule| match leak {
                Leak::Answers(_) => rule.hides_answers(*vip),
                Leak::Announces(_) => rule.hides_sender(*vip),
                Leak::Mute => false,
            })
        })
    }

    /// Warns that ARP rules hide the VIP. Rule order is not evaluated, so only `probe` can confirm that they work.
    fn finding(&self) -> Option<Finding> {
        let vip = self.vips.first()?;
        let rule = self.rules.iter().find(|rule| rule.hides_answers(*vip) || rule.hides_sender(*vip))?;
        let sentence = format!(
            "ARP firewall rules hide the VIP instead of the settings; earlier rules that may accept these packets were not evaluated: {}",
            rule.rule.text
        );
        let advice = format!("verify from another host on the LAN: rs-prep probe {vip} --dev IFACE");
        Some(Finding::warning("arp-rules", vip, sentence).advice(advice))
    }
}

/// Returns true if all IPv4 VIPs are configured on this host with scope host.
fn hidden_by_scope(host: &HostState, expected: &Expected) -> bool {
    let mut vips = expected.vips.iter().filter(|vip| vip.addr.is_ipv4());
    vips.all(|vip| {
        let mut addresses_of = host.addresses_of(vip.addr).peekable();
        addresses_of.peek().is_some() && addresses_of.all(|held| held.host_scope)
    })
}

fn finding(host: &HostState, nic: &Nic, leak: Leak) -> Finding {
    let name = &nic.name;
    let (code, what, read): (_, _, fn(&Settings) -> i32) = match leak {
        Leak::Answers(0) => ("arp-ignore", "answers ARP for the VIP", |s| s.arp_ignore),
        Leak::Answers(SCOPE_HOST_IS_HIDDEN) => {
            ("arp-ignore", "answers ARP for a VIP of scope global, as 3 allows", |s| s.arp_ignore)
        }
        Leak::Answers(_) => {
            ("arp-ignore", "answers ARP for the VIP, as a reserved value hides nothing", |s| s.arp_ignore)
        }
        Leak::Mute => {
            ("arp-mute", "answers no ARP at all, so this real server is unreachable", |s| s.arp_ignore)
        }
        Leak::Announces(_) => {
            ("arp-announce", "sends ARP requests with the VIP as the sender, which moves the VIP here", |s| {
                s.arp_announce
            })
        }
    };

    let setting = if code == "arp-announce" { "arp_announce" } else { "arp_ignore" };
    let (all, own) = (read(&host.all), read(&nic.settings));
    let mut sentence = format!(
        "{name} {what}: {setting} in effect is {} (the larger of all {all} and {name} {own})",
        all.max(own)
    );
    let on_lo = host.nic("lo").map_or(0, |lo| read(&lo.settings));
    if on_lo > 0 && all == 0 {
        sentence.push_str("; the value of lo has no effect, so set it for all");
    }

    let required = if code == "arp-announce" { arp_settings::ARP_ANNOUNCE } else { arp_settings::ARP_IGNORE };
    let mut found = Finding::error(code, name, sentence);
    if all != required {
        found = found.up(format!("sysctl -w net.ipv4.conf.all.{setting}={required}"));
    }
    if own > required {
        found = found.up(format!(
            "sysctl -w {}",
            word(&format!("{}={required}", Key::conf(Family::Inet, name, setting)))
        ));
    }
    found
}

/// Reports proxy ARP on an interface. The kernel enables it if either `all` or the interface sets it (IN_DEV_ORCONF).
fn proxy_arp(host: &HostState, nic: &Nic) -> Option<Finding> {
    let (all, own) = (&host.all, &nic.settings);
    let steps: Vec<_> = [
        ("all", "proxy_arp", all.proxy_arp),
        (&nic.name, "proxy_arp", own.proxy_arp),
        ("all", "proxy_arp_pvlan", all.proxy_arp_pvlan),
        (&nic.name, "proxy_arp_pvlan", own.proxy_arp_pvlan),
    ]
    .into_iter()
    .filter(|(_, _, value)| *value != 0)
    .map(|(interface, name, from)| Step::Set { key: Key::conf(Family::Inet, interface, name), from, to: 0 })
    .collect();
    let proxied = all.proxy_arp != 0 || own.proxy_arp != 0;
    let sentence = format!(
        "{} answers ARP on behalf of other hosts ({}), so the LAN may send it packets for VIPs that it does not hold",
        nic.name,
        if proxied { "proxy_arp" } else { "proxy_arp_pvlan" }
    );
    (!steps.is_empty()).then(|| Finding::warning("proxy-arp", &nic.name, sentence).steps(steps))
}

/// Reports proxy neighbour entries for a VIP, which answer regardless of the ARP settings.
fn proxies(host: &HostState, expected: &Expected) -> Vec<Finding> {
    let for_vip = |addr| expected.vips.iter().any(|vip| vip.addr == addr);
    let entries = host.proxies.iter().filter(|(addr, _)| for_vip(*addr));
    let found = entries.map(|(addr, device)| {
        let sentence = format!("{device} answers for {addr} on behalf of another host (a proxy entry)");
        Finding::error("proxy-entry", &addr, sentence)
            .steps(vec![Step::RemoveProxy { addr: *addr, device: device.clone() }])
    });
    found.collect()
}
