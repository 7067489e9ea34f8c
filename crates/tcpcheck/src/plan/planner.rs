//! Runs the plan once in each cycle, and remembers which services must be written.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::{Time, earliest};
use lvs_protocol::tcpcheck::Drained;

use super::decide::{SysctlPlan, plan};
use super::entry::{Entry, wants_template};
use super::facts::{Control, Drain, EntryId, Health, Host, Server};
use super::observation::{Listings, Observed, Reads};
use super::table::{self, Layout, WantedTable};
use super::watch_list::{Moves, WatchList, Watched};
use crate::config::build_checks::ServerId;
use crate::config::service_names::name;
use crate::config::zero_weight::StickyClients;
use crate::monitor::Monitor;
use crate::monitor::event::seconds;

/// After a reading, this many times its duration passes before the next. That bounds the cost in a large table.
const REST_FACTOR: u32 = 20;
const MAX_REST: Duration = Duration::from_secs(1);

/// The facts that last from one cycle to the next.
///
/// A cycle calls [`Self::update`], [`Self::reads`], [`Self::decide`] and [`Self::take_table`], in that order.
#[derive(Default)]
pub(crate) struct Planner {
    servers: WatchList,
    moves: Moves,
    moves_clients: bool,
    /// The virtual servers that must be written, and the services that must be removed.
    changed: BTreeSet<u32>,
    gone: BTreeSet<ServiceKey>,
    /// What the last reading of all persistent services has shown. `None` while no server needs that.
    has_foreign_sticky_clients: Option<bool>,
    has_built: bool,
    next_poll: Option<Time>,
    next_timer: Option<Time>,
}

impl Planner {
    /// Returns when the next cycle is due even if nothing changes.
    pub(crate) fn deadline(&self) -> Option<Time> {
        earliest([self.next_poll, self.next_timer])
    }

    /// Iterates over the services in which a timer has just ended.
    pub(crate) fn expiring(&self, now: Time) -> impl Iterator<Item = &ServiceKey> {
        let has_ended =
            move |limit: Time| self.next_timer.is_some_and(|first| (first..=now).contains(&limit));
        let servers = self.servers.iter().filter(move |(_, server)| server.facts.is_listed);
        servers
            .filter(move |(_, server)| server.facts.time_limit().is_some_and(has_ended))
            .map(|(key, _)| key)
    }

    /// Collects the facts of the virtual servers that have `changed`. After a reload, those are all.
    pub(crate) fn update(
        &mut self,
        monitor: &Monitor,
        (changed, gone): (Vec<u32>, BTreeSet<ServiceKey>),
        moves: &Moves,
        is_listed: impl Fn(&EntryId) -> bool,
        now: Time,
    ) {
        for key in &gone {
            self.servers.remove(key);
        }
        self.gone.extend(gone);
        self.moves_clients = monitor.options().resets_connections() || moves.has_command;

        let update = |servers: &mut WatchList, vs: u32| {
            servers.update(monitor, &monitor.services()[vs as usize], moves, &is_listed, now);
        };
        for vs in changed {
            update(&mut self.servers, vs);
            self.changed.insert(vs);
        }

        if self.moves != *moves {
            self.moves = moves.clone();
            let drained = self.servers.iter().filter(|(_, server)| server.facts.state.drain.is_some());
            for vs in BTreeSet::from_iter(drained.map(|(_, server)| server.id.vs)) {
                update(&mut self.servers, vs);
                self.changed.insert(vs);
            }
        }
    }

    /// Returns what [`Self::decide`] needs from the kernel. Between two polls, that concerns only the changed services.
    pub(crate) fn reads(&self, now: Time) -> Reads {
        let moves_clients = self.moves_clients || self.facts().any(Server::is_sticky_move);
        let is_poll = self.next_poll.is_none_or(|due| due <= now);

        let mut reads = Reads::default();
        for (key, server) in self.servers.iter() {
            if server.facts.is_listed && (moves_clients || server.facts.awaits_script()) {
                reads.addresses.insert(server.endpoint.addr);
                if is_poll || self.changed.contains(&server.id.vs) {
                    reads.services.insert(*key);
                }
            }
        }
        reads.services.extend(self.expiring(now));
        reads.all_persistent =
            self.has_leaving_server(now) && (is_poll || self.has_foreign_sticky_clients.is_none());
        reads
    }

    fn facts(&self) -> impl Iterator<Item = &Server> + Clone {
        self.servers.iter().map(|(_, server)| &server.facts)
    }

    fn has_leaving_server(&self, now: Time) -> bool {
        self.facts().any(|server| wants_template(server, now))
    }

    /// Makes the plan. Returns its sysctls, and the log lines about entries that no event explains.
    pub(crate) fn decide(
        &mut self,
        monitor: &Monitor,
        reads: &Reads,
        observed: &Observed,
        now: Time,
    ) -> (SysctlPlan, Vec<String>) {
        self.servers.record_clients(&observed.listings);
        if reads.all_persistent {
            let is_found = self
                .servers_whose_clients_must_stay(&observed.listings)
                .any(|(_, watched)| watched.is_none());
            self.has_foreign_sticky_clients = Some(is_found);
        }

        let host = Host {
            moves_clients: self.moves_clients,
            has_command: self.moves.has_command,
            has_foreign_sticky_clients: self.has_foreign_sticky_clients == Some(true),
            ..observed.host
        };
        let plan = plan(self.facts(), host, now);

        let mut notes = Vec::new();
        for (server, entry) in self.servers.iter_mut().zip(plan.entries) {
            if server.entry != Some(entry) {
                notes.extend(explain(monitor, server, entry, host, now));
                self.changed.insert(server.id.vs);
            }
            server.entry = Some(entry);
            server.facts.is_listed = entry != Entry::Absent;
            if entry == Entry::Absent {
                server.facts.clients = Default::default();
            }
        }
        // The services of a group share their servers.
        let mut seen = BTreeSet::new();
        notes.retain(|line| seen.insert(line.clone()));

        if !self.has_leaving_server(now) {
            self.has_foreign_sticky_clients = None;
        }
        self.schedule(plan.poll, observed, now);
        (plan.sysctls, notes)
    }

    fn schedule(&mut self, poll: Option<Duration>, observed: &Observed, now: Time) {
        let rest = observed.cost + (observed.cost * REST_FACTOR).min(MAX_REST);
        let pending = self.next_poll.filter(|due| now < *due);
        self.next_poll = poll.and_then(|interval| earliest([pending, Some(now + interval.max(rest))]));

        let limits = self.facts().filter(|server| server.is_listed).filter_map(Server::time_limit);
        self.next_timer = limits.filter(|limit| now < *limit).min();
    }

    /// Iterates over the servers with weight 0 whose sticky clients must stay. Those of other programs are not watched.
    fn servers_whose_clients_must_stay<'a>(
        &'a self,
        listings: &'a Listings,
    ) -> impl Iterator<Item = (EntryId, Option<&'a Watched>)> {
        let all = listings.iter().flat_map(|(key, servers)| servers.iter().map(move |found| (key, found)));
        let sticky = all.filter(|(_, found)| found.server.weight == 0 && found.clients.has_sticky_clients);
        sticky.filter_map(|(key, found)| {
            let watched = self.servers.of(key).iter().find(|server| server.endpoint == found.endpoint);
            // An entry that is about to get its weight back is no longer watched either.
            let must_stay = watched.map_or(!found.is_own_zero, |server| server.facts.must_keep_clients());
            must_stay.then_some(((*key, found.endpoint), watched))
        })
    }

    /// Returns a server whose sticky clients would move together with those of `servers`. `listings` has all persistent services.
    pub(crate) fn bystander(&self, servers: &[Drained], listings: &Listings) -> Option<EntryId> {
        let is_named = |endpoint: Endpoint| servers.iter().any(|server| server.selects(endpoint));
        self.servers_whose_clients_must_stay(listings)
            .find(|(_, watched)| !watched.is_some_and(|server| is_named(server.configured)))
            .map(|(id, _)| id)
    }

    /// Returns true if a stopped roll's server has left all of its persistent services.
    pub(crate) fn has_left(&self, rolled: Drained) -> bool {
        let own =
            self.servers.iter().map(|(_, server)| server).filter(|server| rolled.selects(server.configured));
        let mut sticky = own.filter(|server| server.facts.is_sticky_move()).peekable();
        sticky.peek().is_some() && sticky.all(|server| server.entry == Some(Entry::Absent))
    }

    /// Iterates over the suspects that keep their weights.
    pub(crate) fn spared(&self) -> impl Iterator<Item = ServerId> {
        self.servers
            .iter()
            .filter(|(_, server)| server.entry == Some(Entry::Serving))
            .map(|(_, server)| server.id)
    }

    /// Returns the changed services whose weights depend on the order of the kernel's list.
    pub(crate) fn ordered_services(&self, monitor: &Monitor) -> BTreeSet<ServiceKey> {
        let keys = self.changed.iter().flat_map(|vs| monitor.services()[*vs as usize].keys());
        let lends_slots = |server: &Watched| {
            server.facts.service.has_slots() && !matches!(server.facts.state.drain, None | Some(Drain::Out))
        };
        keys.filter(|key| self.servers.of(key).iter().any(lends_slots)).copied().collect()
    }

    /// Returns the services that have changed since the last call, or `None` if there are none.
    pub(crate) fn take_table(&mut self, monitor: &Monitor, layout: &Layout<'_>) -> Option<WantedTable> {
        let (changed, gone) = (std::mem::take(&mut self.changed), std::mem::take(&mut self.gone));
        if changed.is_empty() && gone.is_empty() {
            return None;
        }
        let is_first = !std::mem::replace(&mut self.has_built, true);
        Some(table::build(monitor, &self.servers, changed.into_iter(), gone, layout, is_first))
    }

    /// Returns all services, as the last plan has them, but not adapted to the host.
    pub(crate) fn whole_table(&self, monitor: &Monitor) -> WantedTable {
        let all = 0..monitor.services().len() as u32;
        table::build(monitor, &self.servers, all, BTreeSet::new(), &Layout::default(), false)
    }
}

/// Returns the log line about a server's new entry, if it needs one.
fn explain(monitor: &Monitor, server: &Watched, entry: Entry, host: Host, now: Time) -> Option<String> {
    let (facts, endpoint) = (&server.facts, server.configured);
    let service = || name(monitor.services()[server.id.vs as usize].config());
    if entry == Entry::Serving {
        return Some(format!(
            "{}: {endpoint} keeps its weight for now, because weight 0 would move its sticky clients",
            service()
        ));
    }

    let is_reset = entry == Entry::Absent && facts.is_listed && facts.state.health == Health::Down;
    let waits = facts.policy.reset_after.is_some_and(|time| !time.is_zero());
    if !is_reset || !waits || host.nodest == Control::Off || facts.state.drain == Some(Drain::Out) {
        return None;
    }
    let reason = if !facts.has_time_left(now) {
        format!("which has had weight 0 for {}", seconds(facts.age(now)))
    } else if facts.service.suffices_for(facts.policy.cause(StickyClients::Move)) {
        "because nothing else can move only its sticky clients".to_owned()
    } else {
        return None;
    };
    Some(format!("{}: resetting the connections of {endpoint}, {reason}", service()))
}
