//! Runs the stages of a probe: address resolution, VRRP master detection and SYN tests.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use lvs_core::ipvs::table::Table;

use super::vrrp_owners::AdvertListener;
use super::{address_resolution, syn_direct_routing, vrrp_masters};
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::{Server, Survey};
use crate::probe::targets::RealServers;

/// The options of `probe` that affect its stages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SurveyOptions<'a> {
    /// The `--config` argument.
    pub file: Option<&'a Path>,
    pub timeout: Duration,
    pub dad: bool,
}

/// Resolves the VIP and its real servers, then tests their ports.
pub(crate) fn run_survey(
    wire: &mut PacketSocket,
    host: &HostState,
    table: &Table,
    vip: IpAddr,
    servers: &RealServers,
    options: SurveyOptions<'_>,
) -> Result<Survey> {
    let SurveyOptions { file, timeout, dad } = options;
    let mut survey = Survey { dad, ..Survey::of(vip, wire, host, table)? };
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
    // Advertisements queue up during the other stages, so that the waits overlap.
    let mut adverts = if dad { Some(AdvertListener::open(wire, host, vip, file)?) } else { None };
    address_resolution::resolve(wire, host, &mut survey, timeout)?;
    match &mut adverts {
        // The SYN tests must know whether a real server is the master.
        Some(adverts) if survey.has_possible_leak() => adverts.identify_owners(wire, &mut survey)?,
        Some(_) => {}
        None => vrrp_masters::find(wire, host, &mut survey, file, timeout)?,
    }
    syn_direct_routing::test_ports(wire, host, &mut survey, &servers.targets, timeout)?;
    syn_direct_routing::test_vip_presence(wire, host, &mut survey, timeout)?;
    syn_direct_routing::test_reply_path(wire, host, &mut survey, timeout)?;
    if let Some(adverts) = &mut adverts {
        adverts.identify_owners(wire, &mut survey)?;
    }
    Ok(survey)
}
