//! Notes about VIPs that a network manager may expose or may have removed, addresses that may be VIPs, and
//! interfaces that may drop clients. They never affect the result of `check`.

use super::rp_filter;
use crate::cluster::expected::Expected;
use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::host::{Address, HostState};
use crate::observe::Observed;
use crate::observe::persisted::Persisted;
use crate::plan::boot_files::{self, Format};

pub(crate) fn notes(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut notes = Vec::new();
    if let Some(persisted) = &observed.persisted {
        for vip in &persisted.vips {
            // An expected VIP gets the error vip-missing instead.
            let is_expected = expected.vips.iter().any(|other| other.addr == vip.addr);
            if !is_expected && host.addresses_of(vip.addr).next().is_none() {
                notes.push(lost(*vip, persisted));
            }
        }
    }
    if expected.vips.is_empty() && expected.nat.services.is_empty() {
        notes.extend(unchecked_addresses(host));
    }
    // A director also has the VIP on its network interface whenever it is master.
    if observed.has_network_manager && host.director_daemons.is_empty() {
        for vip in expected.vips.iter().filter(|vip| vip.addr.is_ipv4()) {
            let is_global =
                |held: &Address| held.device == vip.device() && held.prefix.is_host() && !held.host_scope;
            if host.addresses_of(vip.addr).any(is_global) {
                notes.push(global_scope(*vip, observed.persisted.as_ref()));
            }
        }
    }
    for nic in &observed.filtering_nics {
        let has_finding = observed.routing.filtered.iter().any(|filtered| filtered.nic == *nic);
        if !has_finding {
            notes.push(rp_filter::note(nic));
        }
    }
    notes
}

/// Names the addresses on other interfaces without ARP, such as a dummy. They may be VIPs, or serve another purpose.
fn unchecked_addresses(host: &HostState) -> Option<Finding> {
    const MAX_NAMED: usize = 5;
    let candidates: Vec<_> = host.non_arp_vips().filter(|held| !host.is_loopback(&held.device)).collect();
    let first = candidates.first()?;
    let named = &candidates[..candidates.len().min(MAX_NAMED)];
    let places: Vec<_> =
        named.iter().map(|held| format!("{} on {}", held.prefix.addr, held.device)).collect();
    let addresses: Vec<_> = named.iter().map(|held| held.prefix.addr.to_string()).collect();
    let sentence = format!(
        "an address outside lo is checked as a VIP only if you name it, such as {}",
        places.join(", ")
    );
    let note = Finding::note("vip-unchecked", &first.prefix.addr, sentence);
    Some(note.command(format!("rs-prep check {}", addresses.join(" "))))
}

fn lost(vip: Vip, persisted: &Persisted) -> Finding {
    let sentence = format!(
        "/{} adds {vip} at boot, but it is not on this host now, so packets that a director sends for it are dropped",
        persisted.format.path()
    );
    let arguments = boot_files::arguments(&[vip], &persisted.host_scoped).concat();
    Finding::note("vip-lost", &vip, sentence)
        .command(format!("{} up {arguments}", persisted.program()))
        .advice(format!("or, if the VIP is retired: {}", persisted.retire_command(&[vip])))
}

/// While NetworkManager activates a connection, the interface has routes but no address. The kernel then takes any global
/// address as the sender of its ARP requests, regardless of `arp_announce`.
fn global_scope(vip: Vip, persisted: Option<&Persisted>) -> Finding {
    let sentence = format!(
        "{vip} has scope global, so during 'nmcli connection up' this host can send ARP requests from it, and reset the \
         clients of the other real servers"
    );
    let arguments = boot_files::arguments(&[vip], &[vip.addr].into()).concat();
    let program = persisted.map_or("rs-prep".to_owned(), Persisted::program);
    // The local route keeps the connections open while the address is replaced.
    let route = format!("local {vip} dev lo metric 9");
    let note = Finding::note("vip-scope", &vip, sentence).command(format!(
        "ip route replace {route} && ip address del {} dev {} && {program} up {arguments} && ip route del {route}",
        vip.prefix(),
        vip.device()
    ));
    let persist = format!("{program} persist {arguments} --format unit --write");
    if persisted.is_some_and(|persisted| persisted.format == Format::Unit && persisted.has(vip.addr)) {
        return note.command(persist);
    }
    note.advice(format!("replace whatever adds the VIP at boot with: {persist}"))
}
