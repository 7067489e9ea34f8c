//! Sysctls of interfaces that vrrpd did not create. The original value is recorded and restored afterwards.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::sysctl::{self, Key};
use lvs_core::time::Time;
use serde::{Deserialize, Serialize};

use crate::host::snapshot::HostSnapshot;

/// A setting is written again only within this time, in which udev or a network manager may still be configuring a new
/// interface. A later change is the administrator's and stays.
const ENFORCE_PERIOD: Duration = Duration::from_secs(5);

/// An interface sysctl that an instance needs, with its acceptable values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requirement {
    key: Key,
    /// The acceptable values. The first is written if necessary.
    accepted: &'static [i32],
}

impl Requirement {
    /// Requires `arp_ignore` on the parent of a VMAC, which must not answer ARP requests for the VMAC's addresses.
    pub fn arp_ignore(interface: &str) -> Self {
        Self { key: Key::conf(Family::Inet, interface, "arp_ignore"), accepted: &[1, 2, 8] }
    }

    /// Requires the `promote_secondaries` sysctl on an interface, for the configuration keyword of that name.
    pub fn promote_secondaries(interface: &str) -> Self {
        Self { key: Key::conf(Family::Inet, interface, "promote_secondaries"), accepted: &[1] }
    }
}

/// A setting that vrrpd has changed. It is part of the state file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedSysctl {
    key: Key,
    /// The index of the interface. A new interface of the same name has its own settings.
    link: u32,
    original: i32,
    value: i32,
    #[serde(skip)]
    enforce_until: Time,
}

impl ChangedSysctl {
    /// Returns true if this host may be a real server that relies on the setting not to answer ARP requests for its VIPs.
    fn hides_vips(&self, host: &HostSnapshot) -> bool {
        self.key.interface().is_some_and(|name| Requirement::arp_ignore(name).key == self.key)
            && host.has_hidden_ipv4()
    }
}

/// The settings that vrrpd has changed.
#[derive(Default)]
pub struct Sysctls {
    changed: Vec<ChangedSysctl>,
    /// True if `changed` has shrunk since the last [`Sysctls::apply`].
    has_shrunk: bool,
}

impl Sysctls {
    /// Takes over the settings that the previous run changed.
    pub fn inherit(mut changed: Vec<ChangedSysctl>, now: Time) -> Self {
        changed.iter_mut().for_each(|setting| setting.enforce_until = now + ENFORCE_PERIOD);
        Self { changed, has_shrunk: false }
    }

    pub(super) fn changed(&self) -> &[ChangedSysctl] {
        &self.changed
    }

    /// Restores the settings that are no longer required, unless someone else has changed them since. Then records and returns
    /// the necessary writes, so that the caller can save the state file before [`Sysctls::apply`].
    pub fn prepare(
        &mut self,
        required: &BTreeSet<&Requirement>,
        host: &HostSnapshot,
        now: Time,
    ) -> Vec<(Key, i32)> {
        let index = |key: &Key| Some(host.link(key.interface()?)?.index);
        let current = |key: &Key| sysctl::read(key).ok().flatten();

        self.changed.retain(|setting| {
            let is_same_link = index(&setting.key) == Some(setting.link);
            let stays = is_same_link && required.iter().any(|r| r.key == setting.key);
            if !stays
                && is_same_link
                && current(&setting.key) == Some(setting.value)
                && !setting.hides_vips(host)
            {
                write(&setting.key, setting.original);
            }
            self.has_shrunk |= !stays;
            stays
        });

        let mut writes = Vec::new();
        for Requirement { key, accepted } in required {
            let Some(original) = current(key).filter(|value| !accepted.contains(value)) else { continue };
            let (Some(link), value) = (index(key), accepted[0]) else { continue };
            match self.changed.iter_mut().find(|setting| setting.key == *key) {
                Some(setting) if now >= setting.enforce_until => continue,
                Some(setting) => setting.original = original,
                None => {
                    let enforce_until = now + ENFORCE_PERIOD;
                    self.changed.push(ChangedSysctl {
                        key: key.clone(),
                        link,
                        original,
                        value,
                        enforce_until,
                    });
                }
            }
            writes.push((key.clone(), value));
        }
        writes
    }

    /// Performs the writes. Returns true if the state file lists settings that were restored.
    pub fn apply(&mut self, writes: &[(Key, i32)]) -> bool {
        writes.iter().for_each(|(key, value)| write(key, *value));
        std::mem::take(&mut self.has_shrunk)
    }
}

fn write(key: &Key, value: i32) {
    if let Err(e) = sysctl::write_for_interface(key, value) {
        log::warn!("{e}");
    }
}
