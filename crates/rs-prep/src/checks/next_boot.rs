//! Checks that the ARP settings will still hide the VIP after a reboot.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::shell::word;
use lvs_core::sys::sysctl::Key;

use crate::cluster::expected::Expected;
use crate::finding::Finding;
use crate::host::arp_settings::{ARP_ANNOUNCE, ARP_IGNORE};
use crate::host::{HostState, Nic};
use crate::observe::Observed;
use crate::observe::boot_config::{BootConfig, Line};
use crate::plan::boot_files;

/// Each sysctl with the value that `persist` writes and all values that hide a VIP.
const SETTINGS: [(&str, i32, &[i32]); 2] =
    [("arp_ignore", ARP_IGNORE, &[ARP_IGNORE, 2]), ("arp_announce", ARP_ANNOUNCE, &[ARP_ANNOUNCE])];

pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let on_lo = |addr| host.addresses_of(addr).any(|held| host.is_loopback(&held.device));
    let Some(vip) = expected.vips.iter().find(|vip| vip.addr.is_ipv4() && on_lo(vip.addr)) else {
        return Vec::new();
    };
    if applies_settings(&observed.boot, vip.addr) {
        return Vec::new();
    }
    let Some(nic) = host.arp_nics().find(|nic| nic.up && host.has_ipv4(&nic.name)) else { return Vec::new() };
    let found = SETTINGS.into_iter().filter_map(|(name, required, safe_values)| {
        let key = Key::conf(Family::Inet, "all", name);
        match effective_line(&observed.boot, nic, name) {
            Some(line) if safe_values.contains(&line.value) => None,
            Some(line) => {
                let sentence = format!(
                    "at the next boot {} sets {name} to {}, which exposes {vip} in ARP",
                    line.place, line.value
                );
                Some(Finding::warning("next-boot", name, sentence).advice(format!("write there: {key} = {required}")))
            }
            None => {
                let (file, _) = observed.boot.files_mentioning(vip.addr).next()?;
                let sentence =
                    format!("{file} brings {vip} back at the next boot, but no file sets {name} then, which exposes {vip} in ARP");
                let persist = "rs-prep persist --format sysctl.d --write".to_owned();
                Some(Finding::warning("next-boot", name, sentence).command(persist))
            }
        }
    });
    found.collect()
}

/// Returns true if a file that mentions `vip` applies the settings itself, as ifupdown's pre-up lines and the rs-prep unit do.
/// One such file is enough, since other files may mention the VIP for another reason, for example as a name server.
fn applies_settings(boot: &BootConfig, vip: IpAddr) -> bool {
    boot.files_mentioning(vip).any(|(_, text)| {
        text.contains("arp_ignore") || text.contains("rs-prep up") || boot_files::is_generated_unit(text)
    })
}

/// Returns true if a boot file gives `arp_ignore` a value for all interfaces that hides `vip`.
pub(crate) fn hides_vip(boot: &BootConfig, vip: IpAddr) -> bool {
    let [(name, _, safe_values), _] = SETTINGS;
    applies_settings(boot, vip)
        || boot.setting("all", name).is_some_and(|line| safe_values.contains(&line.value))
}

/// Returns the sysctl line that takes effect on `nic` at boot: the larger of `all` and the interface's value.
fn effective_line<'a>(boot: &'a BootConfig, nic: &Nic, name: &str) -> Option<&'a Line> {
    let own = boot.setting(&nic.name, name).or_else(|| boot.setting("default", name));
    own.into_iter().chain(boot.setting("all", name)).max_by_key(|line| line.value)
}

/// Returns a warning for each sysctl line that overrides what `persist` writes.
pub(crate) fn overriding_lines(boot: &BootConfig) -> Vec<String> {
    let warnings = SETTINGS.into_iter().filter_map(|(name, required, safe_values)| {
        let line = boot.setting("all", name).filter(|line| !safe_values.contains(&line.value))?;
        let key = Key::conf(Family::Inet, "all", name);
        Some(format!(
            "{}: sets {key} to {} again at each boot, after the file that was written: write {required} there, or the VIPs are \
             exposed in ARP",
            line.place, line.value
        ))
    });
    warnings.collect()
}

/// Reports an ifcfg file that lets ifup send gratuitous ARP for a VIP on `lo`.
pub(super) fn ifup_announces(file: &str) -> Finding {
    let sentence = format!(
        "{file} lets ifup announce its address with gratuitous ARP at the next boot: ARPUPDATE=no is missing"
    );
    Finding::warning("ifup-announces", file, sentence).command(format!("echo ARPUPDATE=no >> {}", word(file)))
}
