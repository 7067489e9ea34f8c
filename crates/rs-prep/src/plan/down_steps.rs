//! Plans the removal of VIPs. Addresses are removed before the original ARP settings are restored.

use lvs_core::sys::sysctl::Key;

use crate::cluster::vip::{self, Vip};
use crate::host::step::{Step, backup_only};
use crate::host::{Address, HostState};
use crate::plan::saved_state::{SavedSetting, SavedState};

/// The plan for `down`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Down {
    /// Removals of routes, then of addresses, then the restoration of settings.
    pub steps: Vec<Step>,
    /// The state to save after the steps.
    pub saved: SavedState,
    /// The VIPs that the steps remove from this host.
    pub gone: Vec<Vip>,
    /// Messages about anything that is left unchanged.
    pub notices: Vec<String>,
}

/// Plans the removal of `vips`. The original sysctls are restored when the last IPv4 VIP is removed.
///
/// `now` returns the current value of a sysctl, or `None` if its interface no longer exists.
pub(crate) fn down(
    host: &HostState,
    vips: &[Vip],
    saved: &SavedState,
    now: impl Fn(&Key) -> Option<i32>,
) -> Down {
    // State files of earlier versions may list a VIP twice, for lo and for the tunnel.
    let vips = &vip::dedup(vips);
    let mut down = Down { saved: saved.without(vips), ..Down::default() };
    for vip in vips {
        let routes = host.host_routes(vip.addr).filter(|route| host.lacks_arp(&route.device));
        down.steps
            .extend(routes.map(|route| Step::RemoveRoute { addr: vip.addr, device: route.device.clone() }));
    }
    for vip in vips {
        let known = saved.vips.iter().any(|known| known.addr == vip.addr);
        down.remove(host, *vip, known);
    }
    down.take_tunnels_down(host, vips);
    if down.saved.vips.iter().all(|vip| vip.addr.is_ipv6()) {
        down.restore(host, vips, now);
    }
    down
}

impl Down {
    fn remove(&mut self, host: &HostState, vip: Vip, known: bool) {
        let (hidden, exposed): (Vec<_>, Vec<_>) =
            host.addresses_of(vip.addr).partition(|held| host.is_vip(held));
        match (exposed.is_empty(), hidden.is_empty() && !known) {
            (true, true) => self.notices.push(format!("{vip}: not on this host, nothing to undo")),
            (true, false) => self.gone.push(vip),
            (false, _) => {}
        }
        for Address { device, .. } in exposed {
            self.notices
                .push(format!("{vip}: left on {device}, where rs-prep never puts a VIP (a director's?)"));
        }
        let remove =
            |held: &Address| Step::RemoveAddress { prefix: held.prefix, device: held.device.clone() };
        self.steps.extend(hidden.into_iter().map(remove));
    }

    /// Takes down the tunnel devices that no longer have any VIP, because they accept packets from any sender.
    fn take_tunnels_down(&mut self, host: &HostState, gone: &[Vip]) {
        for device in std::mem::take(&mut self.saved.links) {
            let ours = self.saved.vips.iter().any(|vip| vip.device() == device);
            let other = others(host.vips_on(&device), gone).next().filter(|_| !ours);
            self.notices.extend(other.map(|held| format!("{device} stays up: {} is on it too", held.prefix)));
            if ours || other.is_some() {
                self.saved.links.push(device);
            } else {
                self.steps.push(Step::LinkDown { device });
            }
        }
    }

    fn restore(&mut self, host: &HostState, gone: &[Vip], now: impl Fn(&Key) -> Option<i32>) {
        let needs_settings =
            |held: &&Address| held.prefix.addr.is_ipv4() && !self.saved.foreign.contains(&held.prefix);
        let other = others(host.non_arp_vips(), gone).find(needs_settings);
        if let Some(held) = other.filter(|_| !self.saved.settings.is_empty()) {
            self.notices.push(format!(
                "settings kept: {} is on {} too, and without them this host would answer ARP for it",
                held.prefix, held.device
            ));
            return;
        }
        // backup_only is needed while any VIP remains, including IPv6 ones.
        let is_due = |setting: &SavedSetting| setting.key != backup_only() || self.saved.vips.is_empty();
        let (due, later) = self.saved.settings.drain(..).partition::<Vec<_>, _>(is_due);
        self.saved.settings = later;
        for mut setting in due.into_iter().rev() {
            let renamed =
                host.nics.iter().find(|nic| nic.index == setting.link).filter(|_| setting.link != 0);
            setting.key = renamed.map_or(setting.key.clone(), |nic| setting.key.of(&nic.name));
            let value = now(&setting.key);
            self.restore_setting(setting, value);
        }
    }

    fn restore_setting(&mut self, setting: SavedSetting, now: Option<i32>) {
        let SavedSetting { key, before, given, .. } = setting;
        match now {
            Some(now) if now == before => {}
            Some(now) if now == given => self.steps.push(Step::Set { key, from: now, to: before }),
            Some(now) => {
                self.notices.push(format!("{key} left at {now}: it was changed after rs-prep up"));
            }
            // The interface is gone, and its settings with it.
            None => {}
        }
    }
}

/// Filters out the addresses that are being removed.
fn others<'a>(held: impl Iterator<Item = &'a Address>, gone: &[Vip]) -> impl Iterator<Item = &'a Address> {
    held.filter(|held| !gone.iter().any(|vip| vip.addr == held.prefix.addr))
}

#[cfg(test)]
mod tests;
