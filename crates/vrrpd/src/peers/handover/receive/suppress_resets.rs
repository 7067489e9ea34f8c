//! Drops local TCP replies from IPVS service ports, so that connections that IPVS does not know yet are not reset.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::{Mute, Rtnl};
use nix::errno::Errno;

use crate::instance::OwnerId;

/// Limits the number of policy rules, because each adds a comparison to every route lookup.
const MAX_RULES: usize = 256;

/// The policy routing rules that drop this host's TCP replies during a handover.
#[derive(Default)]
pub(in crate::peers) struct ReplyMute {
    rules: Vec<(OwnerId, Mute)>,
    /// True if the kernel supports protocol and port selectors in rules; `None` until the first rule is added.
    supports_ports: Option<bool>,
}

impl ReplyMute {
    /// Adds rules that drop local TCP replies from these addresses and ports. Port 0 means all ports.
    pub(in crate::peers) fn mute(&mut self, owner: OwnerId, ports: &[Endpoint], rtnl: &mut Rtnl) {
        for port in ports {
            let rule = Mute { from: port.addr, port: port.port };
            let exists = self.rules.iter().any(|(_, other)| *other == rule);
            if exists || self.rules.len() >= MAX_RULES || self.supports_ports == Some(false) {
                continue;
            }
            match rtnl.mute(&rule) {
                Ok(()) if self.supports_ports(&rule, rtnl) => self.rules.push((owner, rule)),
                Ok(()) => remove(&rule, rtnl),
                Err(e) => log::debug!("cannot suppress TCP resets from {}:{}: {e}", rule.from, rule.port),
            }
        }
    }

    /// Returns true if the kernel stored `rule` unchanged. Linux before 4.17 ignores the protocol and port selectors,
    /// which would mute the whole address.
    fn supports_ports(&mut self, rule: &Mute, rtnl: &mut Rtnl) -> bool {
        if let Some(known) = self.supports_ports {
            return known;
        }
        let is_stored = rtnl.mutes(Family::of(rule.from)).is_ok_and(|set| set.contains(rule));
        if !is_stored {
            log::warn!("this kernel has no policy rules for ports: a handover may reset connections");
        }
        *self.supports_ports.insert(is_stored)
    }

    /// Returns true if replies from this address and port are dropped.
    pub(super) fn covers(&self, from: IpAddr, port: u16) -> bool {
        self.rules.iter().any(|(_, rule)| rule.from == from && [0, port].contains(&rule.port))
    }

    /// Removes the rules of an instance.
    pub(in crate::peers) fn unmute(&mut self, owner: OwnerId, rtnl: &mut Rtnl) {
        for (_, rule) in self.rules.iter().filter(|(id, _)| *id == owner) {
            remove(rule, rtnl);
        }
        self.rules.retain(|(id, _)| *id != owner);
    }
}

/// Removes the policy rules that an earlier run left behind and returns their number.
///
/// # Errors
/// Fails if the kernel refuses to delete a rule.
pub(in crate::peers) fn clean(rtnl: &mut Rtnl) -> Result<usize, NetlinkError> {
    let mut found = 0;
    for family in [Family::Inet, Family::Inet6] {
        // A kernel without policy routing cannot have any of these rules.
        for rule in rtnl.mutes(family).unwrap_or_default() {
            rtnl.unmute(&rule)?;
            found += 1;
        }
    }
    Ok(found)
}

fn remove(rule: &Mute, rtnl: &mut Rtnl) {
    match rtnl.unmute(rule) {
        Ok(()) => (),
        Err(e) if e.errno == Errno::ENOENT => (),
        Err(e) => log::error!(
            "cannot remove the rule that drops replies from {}:{} (see 'ip rule'; restart vrrpd to remove it): {e}",
            rule.from,
            rule.port
        ),
    }
}
