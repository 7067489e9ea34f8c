//! Runs the stages of a probe: address resolution, VRRP master detection and SYN tests.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use lvs_core::ipvs::table::Table;

use super::{address_resolution, syn_direct_routing, vrrp_masters};
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::{Server, Survey};
use crate::probe::targets::RealServers;

/// Resolves the VIP and its real servers, then tests their ports. `file` is the `--config` argument.
pub(crate) fn run_survey(
    wire: &mut PacketSocket,
    host: &HostState,
    table: &Table,
    vip: IpAddr,
    servers: &RealServers,
    file: Option<&Path>,
    timeout: Duration,
) -> Result<Survey> {
    let mut survey = Survey::of(vip, wire, host, table)?;
    let targets = servers.targets.iter().map(|service| (service.rip, true));
    let holders = servers.holders.iter().filter(|rip| host.addresses_of(**rip).next().is_none());
    for (rip, selected) in targets.chain(holders.map(|rip| (*rip, false))) {
        if survey.servers.iter().all(|server| server.rip != rip) {
            survey.servers.push(Server {
                rip,
                selected,
                macs: Vec::new(),
                ports: Vec::new(),
                has_vip: None,
                loses_replies: false,
            });
        }
    }
    address_resolution::resolve(wire, host, &mut survey, timeout)?;
    vrrp_masters::find(wire, host, &mut survey, file, timeout)?;
    syn_direct_routing::test_ports(wire, host, &mut survey, &servers.targets, timeout)?;
    syn_direct_routing::test_vip_presence(wire, host, &mut survey, timeout)?;
    syn_direct_routing::test_reply_path(wire, host, &mut survey, timeout)?;
    Ok(survey)
}
