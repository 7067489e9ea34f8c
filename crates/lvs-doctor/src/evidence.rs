//! The input of the diagnosis, with one module for each source, and the questions that combine several sources.

mod configuration;
mod daemons;
mod ipvs;
mod observed;
mod probes;

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::runtime::firewall::{Action, Field, Rule, Ruleset};
use lvs_protocol::rs_prep::CheckReport;
pub(crate) use lvs_protocol::tcpcheck::{
    Server as CheckedServer, Service as CheckedService, Status as CheckStatus,
};
pub(crate) use lvs_protocol::vrrpd::Report as VrrpStatus;
use lvs_protocol::vrrpd::Router;

pub(crate) use self::configuration::{ConfigFinding, Configuration};
pub(crate) use self::daemons::{Daemon, Daemons};
pub(crate) use self::ipvs::{Ipvs, Table, TableServer, TableService};
pub(crate) use self::observed::{Failure, Observed};
pub(crate) use self::probes::{Finding, Probe, Probes};
use crate::observe::network::Network;
use crate::observe::sockets::Sockets;

/// Everything that is known about this host.
#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub host: String,
    pub is_director: bool,
    pub network: Network,
    pub config: Configuration,
    pub daemons: Daemons,
    pub ipvs: Ipvs,
    pub probes: Probes,
    pub rules: Observed<Ruleset>,
    pub sockets: Observed<Sockets>,
    /// The result of `rs-prep check`.
    pub real_server: Observed<CheckReport<Finding>>,
}

impl Evidence {
    /// Returns the failures that leave the result of the run unknown.
    pub(crate) fn failures(&self) -> impl Iterator<Item = &Failure> {
        let failures = [
            self.config.model.failure(),
            self.config.findings.failure(),
            self.ipvs.table.failure(),
            self.ipvs.settings.failure(),
            self.sockets.failure(),
            self.real_server.failure(),
        ];
        failures.into_iter().chain(self.probes.vips.iter().map(Observed::failure)).flatten()
    }

    /// Returns the status of the VRRP instance that moves `vip`.
    pub(crate) fn router_of(&self, vip: IpAddr) -> Option<&Router> {
        self.daemons.instance(self.config.instance_of(vip)?)
    }

    /// Returns the rules that may set a firewall mark, or `None` if the rules are unknown.
    pub(crate) fn mark_rules(&self, mark: u32) -> Option<Vec<&Rule>> {
        let may_set = |rule: &&Rule| match rule.action {
            Action::Mark { value, mask } => value != 0 && value == mark & mask,
            ref action => *action == Action::ComputedMark,
        };
        Some(self.rules.get()?.rules().filter(may_set).collect())
    }

    /// Returns the address of a service, or those that the rules for its firewall mark select.
    pub(crate) fn vips_of(&self, service: &TableService) -> BTreeSet<IpAddr> {
        let mut vips = BTreeSet::from_iter(service.address);
        let Some(mark) = service.mark else { return vips };
        for rule in self.mark_rules(mark).unwrap_or_default() {
            vips.extend(rule.addresses(Field::Destination));
        }
        vips.retain(|vip| vip.is_ipv6() == service.is_ipv6());
        vips
    }

    /// Returns the VIPs of the virtual services in the configuration and in the IPVS table.
    pub(crate) fn balanced_vips(&self) -> BTreeSet<IpAddr> {
        let configured = self.config.summary.services.values().filter_map(|service| service.vip);
        configured.chain(self.ipvs.services().iter().flat_map(|service| self.vips_of(service))).collect()
    }
}
