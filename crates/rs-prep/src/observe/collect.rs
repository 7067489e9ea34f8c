//! Collects the inputs of `check` beyond `HostState` into one [`Observed`].

use std::net::IpAddr;
use std::path::Path;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::{Protocol, Table};
use lvs_core::sys::proc_net;
use lvs_core::sys::process::discovery;
use lvs_core::sys::sysctl::{self, Key};

use super::boot_config::{self, BootConfig};
use super::gateway_arp_query::{self, Gateways};
use super::nat_reply_path;
use super::persisted::Persisted;
use super::route_lookups::{self, PacketRoutes};
use crate::cluster::expected::Expected;
use crate::firewall::{self, DnatRule, Rules};
use crate::host::HostState;
use crate::host::kernel::{Kernel, ipvs_table, sync_daemons};

/// The sysctls with which connection tracking accepts a connection that it has not seen completely.
pub(crate) const LENIENT_CONNTRACK: [&str; 2] =
    ["net.netfilter.nf_conntrack_tcp_loose", "net.netfilter.nf_conntrack_tcp_be_liberal"];

/// The inputs of `check` other than the [`HostState`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Observed {
    /// Listening TCP sockets and bound UDP sockets, including those of kernel tunnels. SCTP is not inspected.
    pub listeners: Vec<(Protocol, Endpoint)>,
    /// The firewall rules, or `None` if they cannot be listed.
    pub rules: Option<Rules>,
    /// True if all of [`LENIENT_CONNTRACK`] are on.
    pub is_conntrack_lenient: bool,
    /// The results of route lookups for VIP traffic.
    pub routing: PacketRoutes,
    /// The result of checking whether the gateways that carry replies to clients are directors.
    pub routers: Gateways,
    /// The next hop of replies for each NAT real server address.
    pub nat_replies: Vec<nat_reply_path::ReplyPath>,
    /// The interfaces on which `rp_filter` would drop distant clients, whether or not a director uses them.
    pub filtering_nics: Vec<String>,
    /// The number of packets that the reverse path filter has dropped.
    pub rp_filter_drops: u64,
    /// ifcfg files of `lo` that let ifup announce the VIP.
    pub announcing_ifcfg: Vec<String>,
    /// This host's own IPVS table.
    pub ipvs_table: Table,
    /// The roles of the running IPVS sync daemons.
    pub sync_daemons: Vec<DaemonRole>,
    /// Why the table and the sync daemons are unknown. Both are then empty.
    pub ipvs_error: Option<String>,
    /// The configuration that applies at the next boot.
    pub boot: BootConfig,
    /// The VIPs that `persist` has stored.
    pub persisted: Option<Persisted>,
    /// True if NetworkManager runs in this network namespace.
    pub has_network_manager: bool,
}

impl Observed {
    /// Returns the first DNAT or REDIRECT rule that matches the destination. `None` matches any protocol or port.
    pub(crate) fn dnat(
        &self,
        protocol: Option<Protocol>,
        addr: IpAddr,
        port: Option<u16>,
        is_held: bool,
    ) -> Option<&DnatRule> {
        let mut rules = self.rules.iter().flat_map(|rules| &rules.dnat);
        rules.find(|rule| rule.matches_protocol(protocol) && rule.matches_destination(addr, port, is_held))
    }
}

/// Collects all observations. Unreadable sources yield empty values, or `None` for the firewall rules.
pub(crate) fn observe(kernel: &mut Kernel, host: &HostState, expected: &Expected) -> Observed {
    let routing = route_lookups::look_up(host, expected, |flow| kernel.route_lookup(flow));
    let (ipvs_table, sync_daemons, ipvs_error) = match (ipvs_table(), sync_daemons()) {
        (Ok(table), Ok(daemons)) => (table, daemons, None),
        (Err(error), _) | (_, Err(error)) => (Table::default(), Vec::new(), Some(error.to_string())),
    };
    Observed {
        listeners: listeners(),
        rules: firewall::list_rules(),
        is_conntrack_lenient: LENIENT_CONNTRACK.iter().all(|name| is_on(name)),
        routers: gateway_arp_query::query_with_forwarding(host, expected, &routing),
        routing,
        nat_replies: nat_reply_path::reply_paths(kernel, host, &expected.nat),
        filtering_nics: route_lookups::filtering_nics(host, &expected.vips, |flow| kernel.route_lookup(flow)),
        rp_filter_drops: proc_net::counter("netstat", "IPReversePathFilter"),
        announcing_ifcfg: boot_config::announcing_ifcfg_files(),
        ipvs_table,
        sync_daemons,
        ipvs_error,
        boot: boot_config::read_config(Path::new("/")),
        persisted: Persisted::read(),
        has_network_manager: !discovery::running(&["NetworkManager"]).is_empty(),
    }
}

fn is_on(name: &str) -> bool {
    matches!(sysctl::read(&Key::path(&name.replace('.', "/"))), Ok(Some(1..)))
}

/// Returns the listening TCP sockets and the unconnected UDP sockets.
pub(crate) fn listeners() -> Vec<(Protocol, Endpoint)> {
    proc_net::listeners().iter().map(|socket| (socket.protocol, socket.local)).collect()
}

#[cfg(test)]
mod tests;
