//! The protections that the daemons have by default with `--rules` and `--vip`, as both statuses report them.

use std::fmt;

use serde::{Deserialize, Serialize};

string_enum! {
    /// A protection that needs no option.
    SafeguardKind {
        /// vrrpd keeps a copy of the connections on the backup.
        SyncConnections = "sync-connections",
        /// vrrpd gives up the VIPs if this director cannot serve them.
        FollowChecks = "follow-checks",
        /// tcpcheck ends the connections of a server that stays down.
        ResetAfter = "reset-after",
        /// tcpcheck probes the VIP on each server.
        ViaVip = "via-vip",
        /// tcpcheck exchanges its drains with the other directors.
        ShareDrains = "share-drains",
        /// tcpcheck keeps its drains through a reboot.
        StoreDrains = "store-drains",
    }
}

string_enum! {
    /// Whether a safeguard is in effect.
    SafeguardState {
        /// It is in effect.
        Active = "active",
        /// The admin has turned it off.
        Off = "off",
        /// This host does not meet its condition.
        Inactive = "inactive",
    }
}

/// The state of one safeguard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Safeguard {
    /// Which one this is.
    pub name: SafeguardKind,
    /// Whether it is in effect.
    pub state: SafeguardState,
    /// The option that has turned it off or forces it, or why it is inactive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl SafeguardKind {
    /// Returns the safeguard as active.
    pub fn active(self) -> Safeguard {
        Safeguard { name: self, state: SafeguardState::Active, reason: None }
    }

    /// Returns the safeguard as turned off by `option`.
    pub fn off(self, option: &str) -> Safeguard {
        Safeguard { name: self, state: SafeguardState::Off, reason: Some(option.to_owned()) }
    }

    /// Returns the safeguard as inactive for this reason.
    pub fn inactive(self, reason: impl fmt::Display) -> Safeguard {
        Safeguard { name: self, state: SafeguardState::Inactive, reason: Some(reason.to_string()) }
    }
}

impl Safeguard {
    /// Returns true if the safeguard is in effect.
    pub fn is_active(&self) -> bool {
        self.state == SafeguardState::Active
    }
}

impl fmt::Display for Safeguard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.name, self.state)?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}

/// Returns the lines of a status: one that names the active safeguards, and one for each other.
pub fn describe(safeguards: &[Safeguard]) -> String {
    let (active, others): (Vec<_>, Vec<_>) = safeguards.iter().partition(|safeguard| safeguard.is_active());
    let names: Vec<_> = active.iter().map(|safeguard| safeguard.name.name()).collect();
    let mut text =
        if names.is_empty() { String::new() } else { format!("safeguards: {}\n", names.join(", ")) };
    for safeguard in others {
        text.push_str(&format!("safeguard {safeguard}\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::SafeguardKind::{ResetAfter, ShareDrains, StoreDrains, ViaVip};
    use super::*;

    #[test]
    fn status_names_the_active_ones_and_explains_the_others() {
        let all = [
            ResetAfter.active(),
            ViaVip.off("--via rip"),
            ShareDrains.active(),
            StoreDrains.inactive("no space"),
        ];
        let expected = "safeguards: reset-after, share-drains\n\
            safeguard via-vip is off: --via rip\n\
            safeguard store-drains is inactive: no space\n";
        assert_eq!(describe(&all), expected);
        assert_eq!(describe(&[]), "");
    }
}
