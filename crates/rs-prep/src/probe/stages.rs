//! Runs the stages of a probe: address resolution, VRRP master detection and SYN tests.

use std::net::IpAddr;
use std::panic::resume_unwind;
use std::time::Duration;
use std::{slice, thread};

use anyhow::Result;
use lvs_core::ipvs::table::Table;

use super::advert_listener::AdvertListener;
use super::cache_repair::CacheRepair;
use super::instances::Instance;
use super::networks::Networks;
use super::syn_exchange::NEXT_HOP_TIMEOUT;
use super::timing::Timing;
use super::{address_resolution, syn_direct_routing, vrrp_masters};
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;
use crate::probe::targets::RealServers;

const DEFAULT_ADVERT_INTERVAL: Duration = Duration::from_secs(1);
/// Time to wait for advertisements: about the master down interval at the default advertisement interval.
const ADVERT_TIMEOUT: Duration = Duration::from_millis(3500);
const MIN_ADVERT_TIMEOUT: Duration = Duration::from_millis(1500);

/// The inputs of a probe of one VIP.
pub(crate) struct Probe<'a> {
    pub host: &'a HostState,
    pub table: &'a Table,
    pub vip: IpAddr,
    pub instances: &'a [Instance],
    pub servers: &'a RealServers,
    pub networks: Networks<'a>,
    pub timeout: Duration,
    pub dad: bool,
}

impl Probe<'_> {
    /// Returns the survey of the VIP's network, and those of the others. Each has a thread, so that the waits overlap.
    pub(crate) fn run(&self) -> Result<(Survey, Vec<Survey>)> {
        let Networks { vip_device, targets } = &self.networks;
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for device in targets.keys().filter(|device| *device != vip_device) {
                threads.push(scope.spawn(|| self.survey(device)));
            }
            let of_vip = self.survey(vip_device)?;

            let mut others = Vec::new();
            for thread in threads {
                others.push(thread.join().unwrap_or_else(|panic| resume_unwind(panic))?);
            }
            Ok((of_vip, others))
        })
    }

    /// Resolves the VIP and the real servers on one interface, then tests the ports of the servers behind it.
    fn survey(&self, device: &str) -> Result<Survey> {
        let Self { host, vip, dad, timeout, .. } = *self;
        let timing = Timing::without_deadline(timeout);
        let wire = &mut PacketSocket::on(device)?;
        let vip_device = self.networks.vip_device.to_owned();
        let mut survey = Survey { dad, vip_device, ..Survey::of(vip, wire, host, self.table)? };

        // A server of another network may have a second interface on this one, and leak the VIP there.
        let mut others = self.servers.holders.clone();
        others.retain(|rip| host.addresses_of(*rip).next().is_none());
        others.extend(self.servers.targets.iter().map(|target| target.rip));
        survey.set_servers(&self.networks.targets[device], others);

        // Advertisements queue up during the other stages, so that the waits overlap.
        let reports_vrids = dad && survey.is_on_vip_network();
        let mut listener = if reports_vrids { Some(self.listen(wire, ADVERT_TIMEOUT)?) } else { None };
        address_resolution::resolve(wire, host, slice::from_mut(&mut survey), timing)?;

        // The SYN tests must know whether a real server is the master.
        match &mut listener {
            Some(listener) => vrrp_masters::identify(listener, wire, &mut survey, Survey::has_possible_leak)?,
            None => self.find_masters(wire, &mut survey)?,
        }
        survey.tests_announcements = !dad && can_revert_announcement(wire, &survey, timeout)?;
        syn_direct_routing::test(wire, host, slice::from_mut(&mut survey), timing)?;

        if let Some(listener) = &mut listener {
            vrrp_masters::identify(listener, wire, &mut survey, Survey::has_unknown_responder)?;
        }
        Ok(survey)
    }

    /// Listens for advertisements if they can explain an apparent leak or split brain.
    fn find_masters(&self, wire: &mut PacketSocket, survey: &mut Survey) -> Result<()> {
        // If this host has the VIP without VRRP, no VRRP master is expected.
        if survey.held_here && self.host.director_daemons.is_empty() {
            return Ok(());
        }

        // lvs-doctor has no time for this wait. It uses a shorter timeout, and gets the master's address from vrrpd.
        let is_in_doubt = if may_be_one_master(survey) && self.timeout >= DEFAULT_ADVERT_INTERVAL {
            Survey::has_unknown_responder
        } else if survey.has_possible_leak() {
            Survey::has_possible_leak
        } else {
            return Ok(());
        };

        // If this host holds the VIP, another answer is an error either way, so a short timeout may cut the wait.
        let wait = if survey.held_here {
            self.timeout.mul_f32(3.5).clamp(MIN_ADVERT_TIMEOUT, ADVERT_TIMEOUT)
        } else {
            ADVERT_TIMEOUT
        };
        vrrp_masters::identify(&mut self.listen(wire, wait)?, wire, survey, is_in_doubt)
    }

    fn listen(&self, wire: &PacketSocket, wait: Duration) -> Result<AdvertListener<'_>> {
        AdvertListener::open(wire, self.host, self.vip, self.instances, wait)
    }
}

/// Returns true if what looks like a split brain may be several interfaces of one master.
fn may_be_one_master(survey: &Survey) -> bool {
    survey.is_on_vip_network() && !survey.held_here && !survey.active_active && survey.holders().len() > 1
}

/// Returns true if the probe would see a server announce the VIP, and could then restore the neighbors' entries.
fn can_revert_announcement(wire: &PacketSocket, survey: &Survey, timeout: Duration) -> Result<bool> {
    // The socket receives no neighbor solicitations.
    let would_see = survey.vip.is_ipv4() && timeout >= NEXT_HOP_TIMEOUT;
    Ok(would_see && !survey.has_other_director() && CacheRepair::new(wire.link()).is_possible(survey.vip)?)
}
