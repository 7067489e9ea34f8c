//! The state saved between `up` and `down`: the original settings and the VIPs that depend on the new ones.

use lvs_core::addr::Prefix;
use lvs_core::sys::sysctl::Key;
use serde::{Deserialize, Serialize};

use crate::cluster::vip::Vip;
use crate::host::step::Step;
use crate::host::{Address, HostState};

/// The record of what rs-prep changed in one network namespace, so that `down` can undo it. It is written before each
/// change, so it is complete even after a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SavedState {
    /// The kernel's boot ID. State from another boot is discarded.
    pub boot: String,
    /// The VIPs that `up` added. The settings stay while any IPv4 VIP remains.
    pub vips: Vec<Vip>,
    /// The changed sysctls, in the order of the changes.
    pub settings: Vec<SavedSetting>,
    /// The tunnel devices that rs-prep brought up.
    pub links: Vec<String>,
    /// Addresses that were on non-ARP devices before the first `up`. They do not prevent restoring the settings.
    pub foreign: Vec<Prefix>,
}

/// A sysctl that rs-prep changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedSetting {
    pub key: Key,
    /// The original value.
    pub before: i32,
    /// The value that rs-prep wrote.
    pub given: i32,
    /// The interface index, used to follow a rename. 0 if there is none.
    #[serde(default)]
    pub link: u32,
}

impl SavedState {
    /// Returns this state if it belongs to `boot`, and an empty state otherwise.
    pub(crate) fn for_boot(self, boot: &str) -> Self {
        if self.boot == boot { self } else { Self { boot: boot.to_owned(), ..Self::default() } }
    }

    /// Returns the state to save before `steps` are applied for `vips`.
    pub(crate) fn after_up(&self, host: &HostState, vips: &[Vip], steps: &[Step]) -> Self {
        let mut next = self.clone();
        if next.vips.is_empty() && next.settings.is_empty() {
            // Exclude addresses on a tunnel that is being brought up: it may stay up for them, so they must stay
            // hidden.
            let opened: Vec<_> = steps.iter().filter_map(Step::brought_up).collect();
            let is_unaffected = |held: &&Address| !opened.contains(&held.device.as_str());
            next.foreign = host.non_arp_vips().filter(is_unaffected).map(|held| held.prefix).collect();
        }
        next.foreign.retain(|prefix| !vips.iter().any(|vip| vip.addr == prefix.addr));
        next.vips.retain(|known| !vips.iter().any(|vip| vip.addr == known.addr));
        next.vips.extend(vips);
        steps.iter().for_each(|step| next.record(host, step));
        next
    }

    /// Returns the state to save before `check --fix` applies `steps`. VIPs that rs-prep did not add are not recorded,
    /// because `down --all` would remove them.
    pub(crate) fn after_fix(&self, host: &HostState, vips: &[Vip], steps: &[Step]) -> Self {
        let known = |vip: &Vip| self.vips.iter().any(|known| known.addr == vip.addr);
        let added = |vip: &Vip| {
            steps.iter().any(|step| matches!(step, Step::AddAddress(p) if p.prefix.addr == vip.addr))
        };
        let mut next = self.after_up(host, vips, steps);
        next.vips.retain(|vip| known(vip) || added(vip));
        next
    }

    /// Records the change that `step` makes. A repeated change keeps the original value.
    fn record(&mut self, host: &HostState, step: &Step) {
        match step {
            Step::Set { key, from, to } => match self.settings.iter_mut().find(|setting| setting.key == *key)
            {
                Some(setting) => setting.given = *to,
                None => {
                    let link = key.interface().and_then(|name| host.nic(name)).map_or(0, |nic| nic.index);
                    self.settings.push(SavedSetting { key: key.clone(), before: *from, given: *to, link });
                }
            },
            Step::LinkUp { device } if device != "lo" && !self.links.contains(device) => {
                self.links.push(device.clone());
            }
            _ => {}
        }
    }

    /// Returns true if there is nothing for `down` to undo.
    pub(crate) fn is_empty(&self) -> bool {
        self.vips.is_empty() && self.settings.is_empty() && self.links.is_empty()
    }

    /// Returns a copy of the state without `vips`.
    pub(crate) fn without(&self, vips: &[Vip]) -> Self {
        let mut next = self.clone();
        next.vips.retain(|known| !vips.iter().any(|vip| vip.addr == known.addr));
        next
    }
}
