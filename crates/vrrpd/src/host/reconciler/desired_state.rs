//! The desired host state, as a pure function of the configuration and the router's state.

use std::collections::BTreeSet;

use crate::config::{IpLine, StaticConfig, Vip, Vmac};
use crate::host::interface_sysctls::Requirement;
use crate::instance::Instance;
use crate::process::vrid_lock;
use crate::protocol::params::OWNER;

/// Whether the addresses, routes and rules of an instance belong on the host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Presence {
    /// The addresses, routes and rules must not be on the host.
    #[default]
    Absent,
    /// The addresses, routes and rules are absent, but a takeover is near. The state file lists them already, so that
    /// the takeover need not write it.
    Imminent,
    /// The addresses, routes and rules must be on the host, and missing ones are added.
    Present,
    /// Another router is taking over. Existing addresses, routes and rules stay for a moment, and nothing is added.
    Lingering,
}

impl Presence {
    /// Returns whether the instance's addresses, routes and rules belong on the host in its current state.
    pub fn of(instance: &Instance) -> Self {
        match &instance.router {
            router if router.may_transmit() => Self::Present,
            router if router.holds_vips() => Self::Lingering,
            _ if instance.is_prepared => Self::Imminent,
            _ => Self::Absent,
        }
    }

    /// Returns true if existing addresses, routes and rules stay.
    pub fn keeps(self) -> bool {
        matches!(self, Self::Present | Self::Lingering)
    }
}

/// What one instance, or the static configuration, needs on the host. The default needs nothing.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DesiredState {
    /// The name used in log messages.
    pub name: String,
    /// The name of the instance's VRID lock. Empty for the static configuration.
    pub claim: String,
    /// Whether `addresses` and `ip_lines` belong on the host. Both are empty while this is [`Presence::Absent`].
    pub presence: Presence,
    /// Addresses, in the order of the configuration.
    pub addresses: Vec<Vip>,
    /// Routes and rules, in the order of the configuration.
    pub ip_lines: Vec<IpLine>,
    /// The VMAC interfaces, which exist in every state.
    pub vmacs: Vec<Vmac>,
    /// The required sysctls of interfaces that vrrpd did not create.
    pub sysctls: BTreeSet<Requirement>,
    /// An address that exists already becomes ours. True for VIPs, which must be on the master only. False for static addresses
    /// and for an address owner (priority 255), where an existing address belongs to the host.
    pub adopts_addresses: bool,
    /// `no_accept`: packets to the addresses are dropped.
    pub drops_packets: bool,
    /// The instance is no longer configured. Its VMACs stay until it has stopped, but are not created again.
    pub retired: bool,
}

impl DesiredState {
    /// Returns what an instance needs in its current state.
    pub fn of(instance: &Instance) -> Self {
        let (spec, presence) = (&instance.spec, Presence::of(instance));
        let is_address_owner = spec.params.priority == OWNER;
        let promoted = spec.vips.iter().filter(|vip| spec.promote_secondaries && vip.prefix.addr.is_ipv4());
        let sysctls = promoted.map(|vip| Requirement::promote_secondaries(&vip.dev));
        let is_absent = presence == Presence::Absent;
        Self {
            name: spec.name.clone(),
            claim: vrid_lock::name(spec),
            presence,
            addresses: if is_absent { Vec::new() } else { spec.vips.clone() },
            ip_lines: if is_absent { Vec::new() } else { spec.ip_lines.clone() },
            vmacs: spec.vmacs().cloned().collect(),
            sysctls: sysctls.chain(spec.vmacs().map(|vmac| Requirement::arp_ignore(&vmac.base))).collect(),
            adopts_addresses: !is_address_owner,
            drops_packets: !spec.accept && !is_address_owner,
            retired: instance.retired,
        }
    }

    /// Returns what `static_ipaddress`, `static_routes` and `static_rules` need while the daemon runs.
    pub fn of_static(config: &StaticConfig) -> Self {
        Self {
            name: "static".to_owned(),
            presence: Presence::Present,
            addresses: config.addresses.clone(),
            ip_lines: config.ip_lines.clone(),
            ..Self::default()
        }
    }

    /// Returns the routes and rules that must not be removed.
    pub fn kept_ip_lines(&self) -> &[IpLine] {
        if self.presence.keeps() { &self.ip_lines } else { &[] }
    }

    /// Returns the addresses that must not be removed.
    pub fn kept_addresses(&self) -> &[Vip] {
        if self.presence.keeps() { &self.addresses } else { &[] }
    }
}
