//! Drops local TCP replies from IPVS service ports, so that connections that IPVS does not know yet are not reset.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::{Mute, Rtnl};
use nix::errno::Errno;

/// Limits the number of policy rules, because each adds a comparison to every route lookup.
const MAX_RULES: usize = 256;

/// The policy routing rules that drop this host's TCP replies during a handover.
#[derive(Default)]
pub(in crate::handover) struct ReplyMute {
    rules: Vec<Mute>,
    /// True if the kernel supports protocol and port selectors in rules; `None` until the first rule is added.
    supports_ports: Option<bool>,
}

impl ReplyMute {
    /// Adds rules that drop local TCP replies from these addresses and ports. Port 0 means all ports.
    pub(in crate::handover) fn mute(&mut self, ports: impl IntoIterator<Item = Endpoint>, rtnl: &mut Rtnl) {
        ports.into_iter().for_each(|from| self.mute_one(Mute { from: from.addr, port: from.port }, rtnl));
    }

    fn mute_one(&mut self, rule: Mute, rtnl: &mut Rtnl) {
        if !self.rules.contains(&rule) && self.rules.len() < MAX_RULES && self.supports_ports != Some(false) {
            match rtnl.mute(&rule) {
                Ok(()) if self.supports_ports(&rule, rtnl) => self.rules.push(rule),
                Ok(()) => remove(&rule, rtnl),
                Err(e) => log::debug!("cannot suppress TCP resets from {}:{}: {e}", rule.from, rule.port),
            }
        }
    }

    /// Returns true if the kernel stored `rule` unchanged. Linux before 4.17 ignores the protocol and port selectors,
    /// which would mute the whole address.
    fn supports_ports(&mut self, rule: &Mute, rtnl: &mut Rtnl) -> bool {
        *self.supports_ports.get_or_insert_with(|| {
            let supports_ports = rtnl.mutes(Family::of(rule.from)).is_ok_and(|set| set.contains(rule));
            if !supports_ports {
                log::warn!("this kernel has no policy rules for ports: a handover may reset connections");
            }
            supports_ports
        })
    }

    /// Returns true if replies from this address and port are dropped.
    pub(super) fn covers(&self, from: IpAddr, port: u16) -> bool {
        self.rules.iter().any(|rule| rule.from == from && [0, port].contains(&rule.port))
    }

    /// Removes the reply-dropping policy rules of all addresses for which `is_muted` returns false.
    pub(super) fn keep(&mut self, is_muted: impl Fn(IpAddr) -> bool, rtnl: &mut Rtnl) {
        self.rules.retain(|rule| {
            let stays = is_muted(rule.from);
            if !stays {
                remove(rule, rtnl);
            }
            stays
        });
    }

    /// Removes all rules.
    pub(in crate::handover) fn end(&mut self, rtnl: &mut Rtnl) {
        self.rules.drain(..).for_each(|rule| remove(&rule, rtnl));
    }
}

/// Removes the policy rules that an earlier run left behind and returns their number.
///
/// # Errors
/// Fails if the kernel refuses to delete a rule.
pub(in crate::handover) fn clean(rtnl: &mut Rtnl) -> Result<usize, NetlinkError> {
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
