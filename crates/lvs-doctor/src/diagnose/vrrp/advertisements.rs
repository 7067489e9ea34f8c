//! Finds out why the routers of a VRRP instance miss or reject each other's advertisements.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::runtime::firewall::{Action, Inbound, Rule, Translation};
use lvs_core::shell::word;
use lvs_protocol::vrrpd::{Router, State};

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::observe::vrrp_support::VRRP;
use crate::report::Severity::{Hint, Note, Warning};
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let Router { name, interface, .. } = instance;
    if let Some(trouble) = &instance.trouble {
        let fix = format!("tcpdump -ni {}  # check the cable, the VLAN and the firewall", word(interface));
        found.add(Warning, Code::VrrpNetwork, name, &format!("{name}: {trouble}"), &fix);
    }
    // A switch that converts multicast to unicast looks the same, and does no harm.
    if instance.multicast_missing {
        let cause = format!("{name} receives no multicast from the master, only direct copies");
        let fix = "let the network pass multicast, or use unicast_peer in a keepalived.conf";
        found.add(Note, Code::NoMulticast, name, &cause, fix);
    }
    own_addresses(evidence, instance, found);
    unicast_peers(evidence, instance, found);
    let earlier: BTreeMap<_, _> = evidence.daemons.earlier(instance).error_counters().collect();
    for (counter, count) in instance.error_counters() {
        match counter {
            _ if earlier.get(counter).is_none_or(|before| *before >= count) => {}
            // Sites that share one file list every host as a unicast_peer, and each then receives its own advertisements.
            "own_address" if !evidence.config.peers_of(name).is_disjoint(&evidence.network.addresses) => {}
            "send_errors" => not_sent(evidence, instance, found),
            _ => rejected(evidence, name, counter, found),
        }
    }
}

/// Offers causes for a split brain that lie in this host's addresses.
fn own_addresses(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let Router { name, interface, .. } = instance;
    let Some(config) = evidence.config.instance(name) else { return };
    if let Some(source) = config.source.as_deref().filter(|source| !evidence.network.has(**source)) {
        let cause = format!("{name} advertises from {source}, which is not an address of this host");
        let fix = fixes::edit_vrrp_keyword(
            evidence,
            "correct unicast_src_ip here and unicast_peer on the other hosts",
        );
        found.add(Hint, Code::SourceMissing, name, &cause, &fix);
    }
    if let Some(Rule { text, .. }) = translating_rule(evidence, instance) {
        let cause = format!("a NAT rule changes the source address of the advertisements of {name} ({text})");
        found.add(Hint, Code::AdvertNat, name, &cause, "iptables -t nat -I POSTROUTING -p 112 -j ACCEPT");
    }
    for address in config.addresses.iter().filter(|address| *address.dev == *interface) {
        let vip = address.prefix.addr;
        let Some(link) = evidence.network.other_link_to(vip, interface) else { continue };
        let cause = format!("{name} uses {interface}, but its VIP {vip} is in the network of {}", link.name);
        let fix = fixes::change_interface(evidence, &link.name);
        found.add(Hint, Code::WrongInterface, name, &cause, &fix);
    }
}

/// Offers causes for a split brain in a `unicast_peer` that is no other router, or is behind another interface.
fn unicast_peers(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let (Router { name, interface, .. }, network) = (instance, &evidence.network);
    let peers = evidence.config.peers_of(name);
    let fix = fixes::edit_vrrp_keyword(evidence, "list the other director's address");
    let are_own = peers.iter().all(|peer| network.has(*peer) || evidence.config.instance_of(*peer).is_some());
    if are_own && !peers.is_empty() {
        let cause = format!("the unicast_peer of {name} is this host's own address or a VIP");
        found.add(Hint, Code::PeerMissing, name, &cause, &fix);
    }
    for &peer in peers.difference(&network.addresses) {
        if instance.state == State::Master
            && peers.is_disjoint(&network.neighbours)
            && network.is_on_link(peer)
        {
            let cause = format!("no host answers for {peer}, the unicast_peer of {name}");
            found.add(Hint, Code::PeerMissing, name, &cause, &fix);
        }
        if let Some(link) = network.other_link_to(peer, interface) {
            let cause = format!("{name} uses {interface}, but its unicast_peer {peer} is on {}", link.name);
            let fix =
                fixes::edit_vrrp_keyword(evidence, &format!("write interface {} on both hosts", link.name));
            found.add(Hint, Code::PeerOffInterface, name, &cause, &fix);
        }
    }
}

/// Describes an outgoing advertisement for the firewall.
fn advertisement<'a>(Evidence { config, .. }: &Evidence, instance: &'a Router) -> Option<Inbound<'a>> {
    let group = *config.instance(&instance.name)?.mcast_group;
    let to = config.peers_of(&instance.name).pop_first().unwrap_or(group);
    Some(Inbound::new(&*instance.interface, Family::of(to), VRRP).source(instance.source?).to(to).sent())
}

/// Returns an SNAT rule that certainly gives the advertisements another source address.
fn translating_rule<'a>(evidence: &'a Evidence, instance: &Router) -> Option<&'a Rule> {
    let packet = advertisement(evidence, instance)?;
    let Translation::Yes(rule) = evidence.rules.get()?.translation(&packet) else { return None };
    let Action::Snat(source) = rule.action else { return None };
    (source? != instance.source?).then_some(rule)
}

fn not_sent(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let mut cause = format!("{} cannot send its advertisements", instance.name);
    let mut fix = "ip route  # must lead to the other directors".to_owned();
    let query = evidence.rules.get().zip(advertisement(evidence, instance));
    if let Some(drop) = query.and_then(|(rules, packet)| rules.drops(&packet).pop()) {
        cause += &format!(": the firewall drops them ({})", drop.rule);
        fix = drop.chain.accept_command(VRRP);
    }
    found.add(Warning, Code::AdvertNotSent, &instance.name, &cause, &fix);
}

/// Reports a counter of rejected advertisements that is increasing.
fn rejected(evidence: &Evidence, name: &str, counter: &str, found: &mut Problems) {
    let (code, keyword) = match counter {
        "password" => (Code::PasswordMismatch, "auth_pass"),
        "other_vips" | "foreign" => (Code::VridConflict, "virtual_ipaddress"),
        "interval" => (Code::AdvertRejected, "advert_int"),
        "version" | "auth_type" => (Code::AdvertRejected, counter),
        "group" if evidence.config.has_vrrp_options => (Code::AdvertRejected, "multicast group"),
        "not_peer" | "group" => (Code::AdvertRejected, "unicast_peer or multicast group"),
        _ => {
            let cause = format!("{name} rejects advertisements in this check: {}", counter.replace('_', " "));
            return found.add(Warning, Code::AdvertRejected, name, &cause, "vrrpd status");
        }
    };
    if let Some((other, vip)) = missing_vip(evidence, name).filter(|_| code == Code::VridConflict) {
        let cause = format!("{name}: {other} lacks the VIP {vip} so far");
        let fix = fixes::edit_vips(evidence, &format!("add {vip} there, or remove it here"));
        return found.add(Warning, code, name, &cause, &format!("on {other}: {fix}"));
    }

    let setting = fixes::vrrp_setting(evidence, keyword);
    let cause = format!("{name} receives advertisements with its VRID that do not match its {setting}");
    let change = format!("make the directors agree on {setting}, or give another cluster its own VRID");
    let fix = match code {
        Code::PasswordMismatch => fixes::edit_password(evidence, &change),
        Code::VridConflict => fixes::edit_vips(evidence, &change),
        _ => fixes::edit_vrrp(evidence, &change),
    };
    found.add(Warning, code, name, &cause, &fix);
}

/// Returns another director, and a VIP of this instance that it is known to lack, as it does halfway through a change.
fn missing_vip(evidence: &Evidence, instance: &str) -> Option<(IpAddr, IpAddr)> {
    for other in evidence.daemons.vrrp.get()?.directors.iter().flatten() {
        if let Some(vip) =
            other.missing_vips.iter().find(|vip| evidence.config.instance_of(**vip) == Some(instance))
        {
            return Some((other.address, *vip));
        }
    }
    None
}
