//! Runs every check in a fixed order.

use super::{
    arp_leaks, default_gateway, firewall_rules, listener, local_ipvs_table, nat_real_server, next_boot,
    rp_filter, tunnel, vip_address,
};
use crate::cluster::expected::Expected;
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::Observed;

/// Runs all checks. Findings about addresses and ARP leaks come first.
pub(crate) fn run_all(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found = vip_address::findings(host, expected, observed);
    found.extend(arp_leaks::findings(host, expected, observed));
    found.extend(next_boot::findings(host, expected, observed));
    found.extend(rp_filter::findings(host, expected, observed));
    found.extend(default_gateway::findings(host, expected, observed));
    found.extend(firewall_rules::nat(host, expected, observed));
    found.extend(firewall_rules::conntrack_invalid(expected, observed));
    found.extend(observed.announcing_ifcfg.iter().map(|file| next_boot::ifup_announces(file)));
    found.extend(tunnel::findings(host, expected, observed));
    found.extend(local_ipvs_table::findings(host, expected, observed));
    found.extend(listener::findings(host, expected, observed));
    found.extend(nat_real_server::findings(host, &expected.nat, observed));
    found.iter_mut().for_each(|finding| finding.drop_fix_unless_requested(expected));
    found
}
