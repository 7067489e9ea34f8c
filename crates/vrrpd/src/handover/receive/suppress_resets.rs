//! Drops local TCP replies from IPVS service ports, so that connections that IPVS does not know yet are not reset.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::ipvs::wire::sync::{FTP, FTP_MARK};
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::{Mute, Rtnl};
use lvs_core::time::Time;
use nix::errno::Errno;

use crate::config::Spec;

/// Limits the number of policy rules, because each adds a comparison to every route lookup.
const MAX_RULES: usize = 256;
/// How long the list of services is cached. Many instances often change state together and can share one read.
const CACHE_LIFETIME: Duration = Duration::from_secs(1);

/// The addresses and ports of the IPVS services.
#[derive(Default)]
struct ServicePorts {
    /// The TCP service ports of each address. Port 0 means all ports. The set is empty if no service uses TCP.
    ports: BTreeMap<IpAddr, BTreeSet<u16>>,
    /// The address families that have firewall mark services, which can match any address and port.
    marked: BTreeSet<Family>,
    /// True if a TCP service uses the FTP port.
    has_ftp: bool,
}

/// The policy routing rules that drop this host's TCP replies during a handover.
#[derive(Default)]
pub(in crate::handover) struct ReplyMute {
    rules: Vec<Mute>,
    served: Option<(Time, ServicePorts)>,
    /// True if the kernel supports protocol and port selectors in rules; `None` until the first rule is added.
    supports_ports: Option<bool>,
}

impl ReplyMute {
    /// Returns true if an IPVS service may use one of the instance's VIPs.
    pub(super) fn has_services(&mut self, spec: &Spec, now: Time) -> bool {
        let served = self.served(now);
        spec.vips.iter().any(|v| served.serves(v.prefix.addr))
    }

    /// Returns true if there is an IPVS service for FTP.
    pub(super) fn has_ftp_service(&mut self, now: Time) -> bool {
        self.served(now).has_ftp
    }

    /// Adds rules that drop local TCP replies from the service ports of the instance's VIPs.
    pub(in crate::handover) fn mute(&mut self, spec: &Spec, now: Time, rtnl: &mut Rtnl) {
        let served = self.served(now);
        let rules: Vec<Mute> = spec.vips.iter().flat_map(|v| served.rules(v.prefix.addr)).collect();
        rules.iter().for_each(|rule| self.mute_one(*rule, rtnl));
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

    fn served(&mut self, now: Time) -> &ServicePorts {
        let fresh = self.served.take().filter(|(at, _)| now - *at < CACHE_LIFETIME);
        &self.served.insert(fresh.unwrap_or_else(|| (now, ServicePorts::read()))).1
    }
}

impl ServicePorts {
    fn read() -> Self {
        let mut served = Self::default();
        let Ok(mut client) = Client::open() else { return served };
        if let Err(e) = client.services(|s| served.add(&s.key)) {
            log::debug!("cannot read the services for the handover: {e}");
        }
        served
    }

    fn add(&mut self, key: &ServiceKey) {
        match *key {
            // The FTP helper service receives no packets.
            ServiceKey::Mark { mark: FTP_MARK, .. } => {}
            ServiceKey::Mark { family, .. } => drop(self.marked.insert(family)),
            ServiceKey::Addr { protocol, vip } => {
                let ports = self.ports.entry(vip.addr).or_default();
                if protocol == Protocol::Tcp {
                    // FTP data connections use other ports.
                    let is_ftp = vip.port == FTP;
                    ports.insert(if is_ftp { 0 } else { vip.port });
                    self.has_ftp |= is_ftp;
                }
            }
        }
    }

    fn serves(&self, vip: IpAddr) -> bool {
        self.marked.contains(&Family::of(vip)) || self.ports.contains_key(&vip)
    }

    /// Returns the policy rules that drop local replies from the TCP service ports of `vip`.
    fn rules(&self, vip: IpAddr) -> Vec<Mute> {
        let ports = self.ports.get(&vip).into_iter().flatten();
        let is_any = self.marked.contains(&Family::of(vip)) || ports.clone().any(|port| *port == 0);
        let ports = if is_any { vec![0] } else { ports.copied().collect() };
        ports.into_iter().map(|port| Mute { from: vip, port }).collect()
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

#[cfg(test)]
mod tests {
    use lvs_core::addr::Endpoint;

    use super::*;

    #[test]
    fn wildcard_services_mute_all_ports() {
        let vip: IpAddr = "10.0.0.200".parse().unwrap();
        let addr = |protocol, port| ServiceKey::Addr { protocol, vip: Endpoint::new(vip, port) };
        let mark = |family| ServiceKey::Mark { mark: 7, family };
        for (keys, ports) in [
            (vec![addr(Protocol::Tcp, 80), addr(Protocol::Tcp, 443)], vec![80, 443]),
            (vec![addr(Protocol::Tcp, 80), addr(Protocol::Tcp, 0)], vec![0]),
            (vec![addr(Protocol::Tcp, FTP)], vec![0]),
            (vec![mark(Family::Inet)], vec![0]),
            (vec![addr(Protocol::Udp, 53)], vec![]),
        ] {
            let mut served = ServicePorts::default();
            keys.iter().for_each(|key| served.add(key));
            assert!(served.serves(vip), "{keys:?}");
            assert_eq!(served.rules(vip).iter().map(|rule| rule.port).collect::<Vec<_>>(), ports, "{keys:?}");
        }
        let mut other = ServicePorts::default();
        other.add(&mark(Family::Inet6));
        assert!(!other.serves(vip) && other.rules(vip).is_empty());
    }
}
