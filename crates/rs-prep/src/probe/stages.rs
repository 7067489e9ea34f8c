//! Runs the stages of a probe: address resolution, VRRP master detection and SYN tests.

use std::net::IpAddr;
use std::path::Path;
use std::slice;
use std::time::Duration;

use anyhow::Result;
use lvs_core::ipvs::table::Table;

use super::cache_repair::CacheRepair;
use super::syn_exchange::NEXT_HOP_TIMEOUT;
use super::timing::Timing;
use super::vrrp_owners::AdvertListener;
use super::{address_resolution, syn_direct_routing, vrrp_masters};
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;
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
    let timing = Timing::without_deadline(timeout);
    let holders = servers.holders.iter().filter(|rip| host.addresses_of(**rip).next().is_none());
    survey.set_servers(&servers.targets, holders.copied());
    // Advertisements queue up during the other stages, so that the waits overlap.
    let mut adverts = if dad { Some(AdvertListener::open(wire, host, vip, file)?) } else { None };
    address_resolution::resolve(wire, host, slice::from_mut(&mut survey), timing)?;
    match &mut adverts {
        // The SYN tests must know whether a real server is the master.
        Some(adverts) if survey.has_possible_leak() => adverts.identify_owners(wire, &mut survey)?,
        Some(_) => {}
        None => vrrp_masters::find(wire, host, &mut survey, file, timeout)?,
    }
    survey.tests_announcements = !dad && can_revert_announcement(wire, &survey, timeout)?;
    syn_direct_routing::test(wire, host, slice::from_mut(&mut survey), timing)?;
    if let Some(adverts) = &mut adverts {
        adverts.identify_owners(wire, &mut survey)?;
    }
    Ok(survey)
}

/// Returns true if the probe would see a server announce the VIP, and could then restore the neighbors' entries.
fn can_revert_announcement(wire: &PacketSocket, survey: &Survey, timeout: Duration) -> Result<bool> {
    // The socket receives no neighbor solicitations.
    let would_see = survey.vip.is_ipv4() && timeout >= NEXT_HOP_TIMEOUT;
    Ok(would_see && !survey.has_other_director() && CacheRepair::new(wire.link()).is_possible(survey.vip)?)
}
