//! Assigns VMAC interfaces and their names, once the whole configuration has been read.
//!
//! Measured with keepalived 2.2.7: names are generated in configuration order, addresses with the same interface and
//! MAC address share a VMAC, and each VMAC belongs to one instance.

use std::collections::{HashMap, HashSet};

use crate::addr::{Family, Mac};
use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{Address, AddressVmac, Config, Instance, LeftOut};
use crate::conf::schema::block_names::INSTANCE;

/// Identifies a macvlan by its parent interface and MAC address.
type Key = (String, Mac);

/// Leaves out an instance that needs the same VMAC as an earlier one.
pub(super) fn leave_out_shared(
    findings: &mut Findings,
    instances: &mut Vec<Instance>,
    left: &mut Vec<LeftOut>,
) {
    let mut claimed: HashMap<Key, At<String>> = HashMap::new();
    instances.retain(|i| {
        let keys = keys(i);
        if let Some((key, first)) = keys.iter().find_map(|k| Some((k, claimed.get(k)?))) {
            left.push(report_shared_vmac(findings, i, key, first));
            return false;
        }
        claimed.extend(keys.into_iter().map(|k| (k, i.name.clone())));
        true
    });
}

/// Discards a VMAC name that an earlier instance already uses.
pub(super) fn drop_duplicate_names(findings: &mut Findings, instances: &mut [Instance]) {
    let mut seen: HashMap<String, At<String>> = HashMap::new();
    for i in instances {
        let Some(vmac) = i.vmac.as_mut().filter(|v| v.name.is_written()) else { continue };
        let Some(first) = seen.get(&vmac.name.value) else {
            seen.insert(vmac.name.value.clone(), i.name.clone());
            continue;
        };
        let message =
            format!("{} already has a VMAC named {}; a different name is generated", first.value, *vmac.name);
        findings
            .warning("duplicate-vmac", vmac.name.place, message)
            .help("give each VMAC its own name, or none")
            .related_location("the first is here", first.place);
        vmac.name = At::default();
    }
}

/// Generates the missing VMAC names of the remaining instances.
pub(super) fn set_names(config: &mut Config) {
    avoid_vmac_names(config, []);
}

/// Generates the VMAC names that the configuration leaves open anew, and skips the `taken` ones.
pub fn avoid_vmac_names(config: &mut Config, taken: impl IntoIterator<Item = String>) {
    let global = &config.global;
    let own_prefix = global.vmac_prefix.as_ref().map_or("vrrp", |p| p.as_str());
    let prefix = global.vmac_addr_prefix.as_ref().map_or(own_prefix, |p| p.as_str());
    let own = config.instances.iter().filter_map(|i| i.vmac.as_ref());
    let mut names =
        Names(own.filter(|v| v.name.is_written()).map(|v| v.name.value.clone()).chain(taken).collect());
    for i in &mut config.instances {
        name_instance_vmac(i, own_prefix, &mut names);
        name_addresses(i, prefix, &mut names);
    }
}

/// Returns the VMACs that an instance needs.
fn keys(i: &Instance) -> HashSet<Key> {
    let interface = i.interface.as_ref().map(|n| n.value.clone()).unwrap_or_default();
    let own = i.vmac.iter().map(|v| (interface.clone(), *v.mac));
    own.chain(i.addresses.iter().chain(&i.excluded).filter(|a| needs_own_vmac(i, a)).map(|a| key(i, a)))
        .collect()
}

/// Returns true if the address needs a VMAC other than its instance's.
fn needs_own_vmac(i: &Instance, a: &Address) -> bool {
    let own_link = i.interface.as_ref().is_some_and(|n| n.value == a.dev.value);
    let same_family = Family::of(a.prefix.addr) == *i.family;
    let is_covered = i.vmac.as_ref().is_some_and(|v| own_link && same_family || v.name.value == a.dev.value);
    !is_covered && (a.use_vmac || *i.vmac_addresses && !(own_link && same_family))
}

/// Returns the VMAC that an address needs. A MAC address that the instance configures applies to all its VMACs.
fn key(i: &Instance, a: &Address) -> Key {
    let written = i.vmac.as_ref().filter(|v| v.mac.is_written()).map(|v| *v.mac);
    let defaults = || Mac::virtual_router(Family::of(a.prefix.addr), *i.vrid);
    (a.dev.value.clone(), written.unwrap_or_else(defaults))
}

/// Reports two virtual routers with the same MAC address on one network, which would steal each other's frames.
fn report_shared_vmac(findings: &mut Findings, i: &Instance, key: &Key, first: &At<String>) -> LeftOut {
    let name = &i.name.value;
    let message = format!(
        "{name} and {} both need a VMAC with the address {} on interface {}; {name} is left out",
        first.value, key.1, key.0
    );
    findings
        .error("duplicate-vmac", i.vrid.place, message)
        .help("give one of them another virtual_router_id, on all routers of the instance")
        .related_location("the first is here", first.place);
    LeftOut::named(INSTANCE, name.clone(), i.name.place, 1)
}

fn name_instance_vmac(i: &mut Instance, prefix: &str, names: &mut Names) {
    if let Some(vmac) = i.vmac.as_mut().filter(|v| !v.name.is_written()) {
        vmac.name.value = names.find(prefix, *i.family, *i.vrid);
    }
}

fn name_addresses(i: &mut Instance, prefix: &str, names: &mut Names) {
    let interface = i.interface.as_ref().map(|n| n.value.clone()).unwrap_or_default();
    let own = i.vmac.iter().map(|v| ((interface.clone(), *v.mac), v.name.value.clone()));
    let mut known: HashMap<Key, String> = own.collect();
    let all = i.addresses.iter().chain(&i.excluded);
    let keys: Vec<Option<Key>> = all.map(|a| needs_own_vmac(i, a).then(|| key(i, a))).collect();
    for (a, key) in i.addresses.iter_mut().chain(&mut i.excluded).zip(keys) {
        let family = Family::of(a.prefix.addr);
        a.vmac = key.map(|key| {
            let mac = key.1;
            let name = known.entry(key).or_insert_with(|| names.find(prefix, family, *i.vrid));
            AddressVmac { name: name.clone(), mac }
        });
    }
}

/// The VMAC interface names that are in use.
struct Names(HashSet<String>);

impl Names {
    /// Returns the first unused name of `vrrp.51`, `vrrp6.51` (IPv6 only), `vrrp1.51`, `vrrp2.51` and so on.
    fn find(&mut self, prefix: &str, family: Family, vrid: u8) -> String {
        let six = (family == Family::Inet6).then(|| format!("{prefix}6.{vrid}"));
        let rest = (1_usize..).map(|n| format!("{prefix}{n}.{vrid}"));
        let mut all = [format!("{prefix}.{vrid}")].into_iter().chain(six).chain(rest);
        let name = all.find(|n| !self.0.contains(n)).unwrap_or_default();
        self.0.insert(name.clone());
        name
    }
}

#[cfg(test)]
mod tests;
