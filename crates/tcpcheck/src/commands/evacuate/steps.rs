//! The steps of an evacuation: drain the servers, wait while the daemon moves their clients, and remove them.

use std::cell::Cell;
use std::mem;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::sys::clock;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::netlink::ipvs;
use lvs_core::sys::output::Results;
use lvs_core::text::pluralize;
use lvs_protocol::ipvs_sysctl::{IpvsSysctl, Layout};
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{Client, Drained, Request, RequestError, Status};

use super::end_conditions::{Fate, Sample, Traffic};
use super::follow;
use super::mark_connections::MarkConnections;
use super::preconditions::{
    DirectedVips, Refusal, are_evacuated, check_no_flows, check_quorum, check_schedulers, vips_of,
};
use crate::commands::attendance::attend;
use crate::commands::client::{print_response, warn};
use crate::commands::confirmation;
use crate::commands::drain_wait::{
    DrainWait, TableEntries, check_still_drained, read_entries, stays_drained,
};
use crate::commands::other_directors::{require_confirmations, warn_of_unshared_drain};
use crate::commands::servers::{ServersArgs, entries};
use crate::drain::evacuation::{Visibility, is_mark, is_udp, must_leave};
use crate::scale_out::by_vip::LocalVips;

/// Runs `tcpcheck drain --evacuate`.
///
/// # Errors
/// Fails if the evacuation is refused, which changes nothing, or if its wait fails, which leaves a plain drain.
pub(crate) fn run(args: &ServersArgs, timeout: Duration) -> Result<()> {
    let mut evacuation = Evacuation::read(args)?;
    if evacuation.has_leader {
        let visibility = |cluster: &Confirmations| evacuation.visibility_in(cluster);
        follow::wait_for_master(&evacuation.daemon, &args.servers, timeout, visibility)?;
        evacuation = Evacuation::read(args)?;
    }
    ensure!(!evacuation.is_cut_off, "nothing is changed: {}", Refusal::CutOff);
    if evacuation.visibility.get() != Visibility::All && are_evacuated(&evacuation.status, &args.servers) {
        return evacuation.report();
    }

    evacuation.check().context("nothing is changed")?;
    attend(&evacuation.daemon, &args.servers)?;
    print_response(&evacuation.daemon.send(&Request::BeginEvacuation(args.servers.clone()))?);
    if !evacuation.is_shared {
        warn_of_unshared_drain(&evacuation.daemon, &args.servers);
    }

    let last = evacuation.run(timeout)?;
    if last.left.active > 0 && evacuation.visibility.get() == Visibility::All {
        let connections = pluralize(last.left.active.try_into()?, "idle connection");
        Results::print(&format!("{connections} remained, without a packet for 2 minutes\n"));
    }
    if last.flows > 0 {
        Results::print(&format!("{} ended\n", pluralize(last.flows.try_into()?, "UDP flow")));
    }
    evacuation.report()
}

struct Evacuation<'a> {
    args: &'a ServersArgs,
    daemon: Client,
    /// The daemon's status at the start.
    status: Status,
    /// The kernel's table at the start.
    table: Table,
    /// The servers' entries, including those that the kernel lacks.
    entries: TableEntries,
    /// Those of the entries that the last step always removes.
    leaving: TableEntries,
    /// True if the kernel drops a removed server's connections before their next packet.
    drops_at_once: bool,
    /// True if `expire_nodest_conn` must stay off. TCP clients still leave, because a director sees the connections of
    /// its own server close completely.
    may_loop: bool,
    /// True if `expire_nodest_conn` stays on afterwards, for as long as the servers have connections.
    keeps_rescheduling: bool,
    /// True if this director shares its drains, but sees no client and knows no other director.
    is_cut_off: bool,
    /// True with shared drains.
    is_shared: bool,
    /// True if this director had a VIP or was a master at the start.
    was_master: bool,
    /// True if the master's evacuation will reach this director.
    has_leader: bool,
    /// The least that this director has seen of the clients. The result ends their connections wherever it is adopted, so it
    /// is shared only after seeing all.
    visibility: Cell<Visibility>,
}

impl<'a> Evacuation<'a> {
    fn read(args: &'a ServersArgs) -> Result<Self> {
        let entries = entries(args)?;
        let table = ipvs::Client::open()?.read()?;
        let mut leaving = TableEntries::new();
        for &(key, endpoint) in &entries {
            let Some(found) = table.services.get(&key) else { continue };
            if must_leave(&key, &found.service.scheduler, found.service.persistence.is_some()) {
                leaving.insert((key, endpoint));
            }
        }

        let drops_at_once = KernelVersion::running().is_some_and(KernelVersion::flushes_removed_servers);
        let layout = Layout::read(entries.iter().map(|(_, server)| server.addr))?;
        let may_loop = !IpvsSysctl::ExpireNodestConn.is_safe_in(layout);
        let daemon = args.daemon.client()?;
        let cluster = confirmation::discover(&daemon)?;
        let mut evacuation = Self {
            args,
            status: daemon.status()?,
            keeps_rescheduling: daemon.resets_connections()?
                || IpvsSysctl::ExpireNodestConn.admin_value() != Some(0),
            is_cut_off: false,
            daemon,
            table,
            entries,
            leaving,
            drops_at_once,
            may_loop,
            is_shared: cluster.is_some(),
            was_master: false,
            has_leader: false,
            visibility: Cell::new(Visibility::All),
        };

        if let Some(cluster) = &cluster {
            let visibility = evacuation.visibility_in(cluster)?;
            evacuation.was_master = cluster.is_master || visibility != Visibility::None;
            evacuation.has_leader = follow::has_leader(cluster, visibility);
            evacuation.is_cut_off = !evacuation.was_master && cluster.directors.is_empty();
            evacuation.visibility.set(visibility);
        }
        Ok(evacuation)
    }

    fn visibility_in(&self, cluster: &Confirmations) -> Result<Visibility> {
        Ok(DirectedVips::new(&self.status).visibility(&self.entries, &LocalVips::read()?, cluster))
    }

    /// With shared drains, records which clients this director sees. Returns false if it has stopped being a master.
    fn update_visibility(&self) -> Result<bool> {
        if !self.is_shared {
            return Ok(true);
        }
        // A daemon that does not respond may be restarting. The last step then fails, or a later test sees the loss.
        let Ok(Some(cluster)) = self.daemon.confirmations() else { return Ok(true) };
        if cluster.is_starting && !cluster.is_relayed {
            return Ok(true);
        }

        let visibility = self.visibility_in(&cluster)?;
        self.visibility.set(visibility.min(self.visibility.get()));
        Ok(!self.was_master || cluster.is_master || visibility != Visibility::None)
    }

    /// Prints where the servers are evacuated. Fails if a live director would still give them new clients.
    fn report(&self) -> Result<()> {
        let servers = &self.args.servers;
        let (mut spread, mut cluster) = (confirmation::Spread::default(), Confirmations::default());
        if self.is_shared {
            spread = confirmation::wait(&self.daemon, servers)?.unwrap_or_default();
            cluster = self.daemon.confirmations()?.unwrap_or_default();
            // The other directors would confirm a newer resume just as well.
            let status = self.daemon.status()?;
            if let Some(server) = servers.iter().find(|server| !are_evacuated(&status, &[**server])) {
                bail!(RequestError::Resumed(*server));
            }
        }

        for server in servers {
            let only_here = &cluster.evacuated_only_here;
            let is_partial =
                only_here.contains(server) || only_here.contains(&Drained::Host(server.address()));
            let others = match spread.confirmed_by() {
                Some(directors) if is_partial => format!(", and drained on {directors}"),
                Some(directors) => format!(" and on {directors}"),
                None => String::new(),
            };
            Results::print(&format!("{server} is evacuated on this director{others}\n"));
            if is_partial {
                warn(&format!(
                    "this host does not see all clients of {server}; before you switch it off, evacuate it on {} too, \
                     unless you have",
                    other_masters(&cluster)
                ));
            }
        }
        for gap in &spread.gaps {
            warn(&gap.to_string());
        }
        require_confirmations(&spread, servers)
    }

    /// Fails if the evacuation would harm a service, or the clients of another server.
    fn check(&self) -> Result<()> {
        self.daemon.send(&Request::CanMove(self.args.servers.clone()))?;
        if self.may_loop {
            check_no_flows(&self.entries)?;
        }
        check_schedulers(&self.table, &self.entries)?;
        Ok(check_quorum(&self.status, &self.args.servers)?)
    }

    /// Evacuates the drained servers, and returns their counters at the end of the wait.
    fn run(&self, timeout: Duration) -> Result<Sample> {
        let mut marks = MarkConnections::read(&self.entries)?;
        let last = self.move_clients(timeout, &mut marks)?;
        self.remove(&marks)?;
        Ok(last)
    }

    fn move_clients(&self, timeout: Duration, marks: &mut MarkConnections) -> Result<Sample> {
        let servers = &self.args.servers;
        let mut traffic = Traffic::new(clock::now(), timeout, !IpvsSysctl::RunEstimation.is_off());
        let (vips, mut directed) = (&vips_of(&self.entries) | &marks.vips, DirectedVips::new(&self.status));
        let mut wait = DrainWait::start(servers, timeout)?;
        let mut are_marks_quiet = false;
        loop {
            // A daemon that does not respond may be restarting, which keeps its drains.
            if let Ok(status) = self.daemon.status() {
                check_still_drained(&status, servers)?;
                if let Err(refusal) = check_quorum(&status, servers) {
                    bail!("{refusal}; {}", stays_drained(servers));
                }
            }

            let mut sample = self.sample(marks)?;
            sample.are_marks_quiet = are_marks_quiet;
            if let Err(refusal) = directed.check(&vips, &LocalVips::read()?) {
                bail!("{refusal}; {}", stays_drained(servers));
            }
            if !self.update_visibility()? {
                bail!("{}; {}", Refusal::RoleLost, stays_drained(servers));
            }

            match traffic.observe(&sample, clock::now()) {
                Some(obstacle) => wait.pause(sample.left, &obstacle.to_string())?,
                None => return Ok(sample),
            }

            // A drained server gets no new flows, and without flows the counters are enough.
            are_marks_quiet = false;
            if !marks.flows.is_empty() {
                let earlier = mem::replace(marks, MarkConnections::read(&self.entries)?);
                are_marks_quiet = marks.is_quiet_since(&earlier);
            }
        }
    }

    /// Returns true if the last step removes this entry. The UDP flows of a mark move only then.
    fn is_leaving(&self, key: &ServiceKey, server: Endpoint, marks: &MarkConnections) -> bool {
        self.leaving.contains(&(*key, server)) || self.has_movable_flows(key, server, marks)
    }

    fn has_movable_flows(&self, key: &ServiceKey, server: Endpoint, marks: &MarkConnections) -> bool {
        is_mark(key) && !self.may_loop && marks.flows.contains_key(&server.addr)
    }

    fn sample(&self, marks: &MarkConnections) -> Result<Sample> {
        let (mut sample, mut uncounted_flows) = (Sample::default(), marks.flows.clone());
        for (key, server) in read_entries(&self.entries)? {
            let fate = if self.may_loop {
                Fate::Kept
            } else if self.drops_at_once && self.is_leaving(&key, server.endpoint, marks) {
                Fate::Dropped
            } else if self.keeps_rescheduling {
                Fate::Rescheduled
            } else {
                Fate::Kept
            };

            let mut flows = if is_udp(&key) { u64::from(server.inactive) } else { 0 };
            if self.has_movable_flows(&key, server.endpoint, marks) {
                // The connection table does not say which of a server's marks a flow has.
                let uncounted = uncounted_flows.entry(server.endpoint.addr).or_default();
                flows = u64::from(server.inactive).min(*uncounted);
                *uncounted -= flows;
            }
            sample.add(&key, &server, flows, fate);
        }
        Ok(sample)
    }

    fn remove(&self, marks: &MarkConnections) -> Result<()> {
        let mut leaving = self.entries.clone();
        leaving.retain(|(key, server)| self.is_leaving(key, *server, marks));
        let because_of_flows = &leaving - &self.leaving;
        let mut with_flows = self.args.servers.clone();
        with_flows.retain(|one| because_of_flows.iter().any(|(_, server)| one.selects(*server)));

        let servers = self.args.servers.clone();
        let has_flows = !with_flows.is_empty();
        let (leave_marks, finish) = match self.visibility.get() {
            Visibility::All => (Request::LeaveMarks(with_flows), Request::FinishEvacuation(servers)),
            _ => (Request::LeaveOwnMarks(with_flows), Request::FinishOwnEvacuation(servers)),
        };
        if has_flows {
            self.daemon.send(&leave_marks)?;
        }
        self.daemon.send(&finish)?;

        // The daemon goes by its configuration, which lacks persistence that was added by hand.
        if let Some((key, server)) = read_entries(&leaving)?.first() {
            bail!(
                "{key} still has {}, so clients can return; remove it with 'tcpcheck drain --now'",
                server.endpoint
            );
        }
        Ok(())
    }
}

fn other_masters(cluster: &Confirmations) -> String {
    let addresses: Vec<_> = cluster.masters.iter().flatten().map(ToString::to_string).collect();
    if addresses.is_empty() { "the other masters".to_owned() } else { addresses.join(" and ") }
}
