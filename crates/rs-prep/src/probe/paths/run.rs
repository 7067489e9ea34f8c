//! Sends the probes of a query. Each interface has its own threads, so that the waits overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::panic::resume_unwind;
use std::thread;

use anyhow::Result;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::paths::{Method, Observation, Path, PathQuery};

use super::route::{self, Lookup, Route};
use super::verdict::{self, Director};
use crate::firewall::Rules;
use crate::host::HostState;
use crate::host::kernel::{Kernel, ipvs_table};
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;
use crate::probe::targets::{self, ProbeTarget};
use crate::probe::timing::Timing;
use crate::probe::{address_resolution, syn_direct_routing, syn_nat_tunnel};

/// More paths could not be probed and rated in time.
const MAX_PATHS: usize = 10_000;

/// Returns the result for each path of the query. `rules` is `None` if they are unknown.
///
/// # Errors
/// Fails if this host's addresses, routes or IPVS table cannot be read.
pub(crate) fn observe(query: &PathQuery, rules: Option<&Rules>, timing: Timing) -> Result<Vec<Observation>> {
    let (host, table, mut rtnl) = (Kernel::open()?.read()?, ipvs_table()?, Rtnl::open()?);
    let mut results = BTreeMap::new();
    let mut by_device: BTreeMap<&str, Vec<Route<'_>>> = BTreeMap::new();
    for path in query.paths.iter().take(MAX_PATHS).take_while(|_| !timing.has_expired()) {
        match route::look_up(&mut rtnl, &host, *path) {
            Lookup::Probe(route) => by_device.entry(route.device).or_default().push(route),
            Lookup::Decided(observation) => results.extend([(*path, observation)]),
        }
    }
    let mut vips: BTreeSet<_> = query.paths.iter().map(|path| path.target.address.ip()).collect();
    vips.extend(table.services.keys().filter_map(|key| Some(key.vip()?.addr)));
    vips.extend(&query.own_vips);
    let director = Director::new(&host, query);
    let run = Run { host: &host, director, table, vips: Vec::from_iter(vips), rules, timing };
    thread::scope(|scope| {
        let threads: Vec<_> =
            by_device.iter().map(|(device, routes)| scope.spawn(|| run.observe_on(device, routes))).collect();
        for thread in threads {
            results.extend(thread.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
    });
    Ok(query
        .paths
        .iter()
        .map(|path| results.get(path).cloned().unwrap_or_else(verdict::out_of_time))
        .collect())
}

/// What the probes of all interfaces share.
struct Run<'a> {
    host: &'a HostState,
    director: Director<'a>,
    table: Table,
    /// All known VIPs. A server may have them too, so they are no source for a probe.
    vips: Vec<IpAddr>,
    rules: Option<&'a Rules>,
    timing: Timing,
}

impl Run<'_> {
    fn observe_on(&self, device: &str, routes: &[Route<'_>]) -> Vec<(Path, Observation)> {
        let observations = self
            .probe(device, routes)
            .unwrap_or_else(|error| vec![Observation::NotTested(format!("{error:#}")); routes.len()]);
        routes.iter().map(|route| route.path).zip(observations).collect()
    }

    fn probe(&self, device: &str, routes: &[Route<'_>]) -> Result<Vec<Observation>> {
        let servers: Vec<_> = routes.iter().filter_map(Route::routed_server).collect();
        let (surveys, routed) = thread::scope(|scope| {
            let routed = scope
                .spawn(|| syn_nat_tunnel::probe(self.host, &self.vips, &servers, self.rules, self.timing));
            (self.survey(device, routes), routed.join().unwrap_or_else(|panic| resume_unwind(panic)))
        });
        let surveys: BTreeMap<_, _> = surveys?.into_iter().map(|survey| (survey.vip, survey)).collect();
        let routed: BTreeMap<_, _> = servers.into_iter().zip(routed?).collect();
        let mut observations = Vec::new();
        for route in routes {
            let result = route.routed_server().and_then(|server| routed.get(&server));
            observations.push(self.director.rate(route, surveys.get(&route.vip()), result));
        }
        Ok(observations)
    }

    /// Asks who answers for the VIPs that servers must have, and tests the servers with direct routing.
    fn survey(&self, device: &str, routes: &[Route<'_>]) -> Result<Vec<Survey>> {
        let mut by_vip: BTreeMap<IpAddr, Vec<&Route<'_>>> = BTreeMap::new();
        for route in routes.iter().filter(|route| route.path.method != Method::Nat) {
            by_vip.entry(route.vip()).or_default().push(route);
        }
        if by_vip.is_empty() {
            return Ok(Vec::new());
        }
        let mut wire = PacketSocket::on(device)?;
        let mut surveys = Vec::new();
        for (vip, routes) in by_vip.into_iter().take_while(|_| !self.timing.has_expired()) {
            surveys.push(self.prepare(vip, device, &routes));
        }
        address_resolution::resolve(&mut wire, self.host, &mut surveys, self.timing)?;
        for survey in surveys.iter_mut().filter(|survey| !survey.answers.is_empty()) {
            let masters = survey.servers.iter().filter(|server| self.director.masters.contains(&server.rip));
            survey.masters = masters.flat_map(|master| master.macs.clone()).collect();
        }
        syn_direct_routing::test(&mut wire, self.host, &mut surveys, self.timing)?;
        Ok(surveys)
    }

    fn prepare(&self, vip: IpAddr, device: &str, routes: &[&Route<'_>]) -> Survey {
        let mut survey = Survey { dad: true, ..Survey::new(vip, device, self.host, self.vips.clone()) };
        let has_source = syn_direct_routing::source(self.host, &survey, vip).is_some();
        let mut targets = Vec::new();
        // A server without the VIP may route the SYN back to the master, so that one of today's servers responds.
        let mut others = targets::holders_in_table(&self.table, vip);
        others.retain(|rip| self.host.addresses_of(*rip).next().is_none());
        others.extend(&self.director.masters);
        for route in routes {
            match (route.path.method, route.gateway) {
                (Method::Direct, None) if has_source => {
                    targets.push(ProbeTarget { rip: route.rip(), port: route.port() });
                }
                (Method::Direct, _) | (_, None) => others.push(route.rip()),
                _ => {}
            }
        }
        survey.set_servers(&targets, others);
        survey
    }
}
