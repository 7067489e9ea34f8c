//! The options and polling loop of `drain`, and the table update that `resume` shares.

use std::io::{IsTerminal, stdout};
use std::time::Duration;

use lvs_core::draining::{Progress, RemainingConnections};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::{Ipvs, ServerState};
use lvs_core::runtime::cli::dynamic_candidates;
use lvs_core::runtime::ownership::service_owner;
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::{Interest, Poll, Signals};
use lvs_core::time::parse_duration;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::running_table::Store;
use nix::sys::signal::Signal;

use super::resume::resume;
use super::{messages, targets};
use crate::commands::completions::real_servers;
use crate::commands::drain::end_conditions::{Drain, Interference, Limits, Status};
use crate::commands::drain::targets::Target;
use crate::commands::service_args::{RealServer, ServiceArgs};
use crate::drain_hash_adjustments::Listing;
use crate::drain_saved_weights::SavedWeights;
use crate::error::Failure;
use crate::output::{Results, print_error};
use crate::snapshot::entries;
use crate::table_lock::TableLock;

/// How often the connections are counted.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments that select real servers for `drain` and `resume`.
#[derive(Debug, clap::Args)]
pub(crate) struct ServersArgs {
    /// The real servers; all ports if none is given, and all services unless one is selected
    #[arg(value_name = "RIP[:PORT]", required_unless_present = "real_server", add = dynamic_candidates(real_servers))]
    servers: Vec<RealServer>,
    /// Alternative to the RIP[:PORT] argument
    #[arg(short, long, value_name = "RIP[:PORT]", hide_short_help = true, add = dynamic_candidates(real_servers))]
    real_server: Vec<RealServer>,
    #[command(flatten)]
    service: ServiceArgs,
}

/// The options of `drain`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Stop waiting after TIME (30s, 10m, 2h) and leave the servers at weight 0 [default: no limit]
    #[arg(long, visible_alias = "timeout", value_name = "TIME", value_parser = parse_duration, conflicts_with = "undo")]
    wait: Option<Duration>,
    /// Remove the servers from their services once they have no connections
    #[arg(long, conflicts_with = "undo")]
    remove: bool,
    /// Do not wait for inactive connections (closing TCP connections and all UDP flows)
    #[arg(long, conflicts_with = "undo")]
    skip_inactive: bool,
    /// Do not wait for clients that persistence binds to the servers; they can return until the servers are removed
    #[arg(long, conflicts_with = "undo")]
    skip_persistent: bool,
    /// Drain the servers even if a service is left without a real server
    #[arg(long, conflicts_with = "undo")]
    force: bool,
    /// Refuse to drain even a service's only server
    #[arg(long, conflicts_with = "undo", hide_short_help = true)]
    require_quorum: bool,
    /// Restore the previous weights, like 'ipvsctl resume'
    #[arg(long, hide_short_help = true)]
    undo: bool,
    #[command(flatten)]
    which: ServersArgs,
}

impl ServersArgs {
    /// Locks the table and returns the selected real servers. Fails if one is missing or another program owns the table.
    pub(super) fn find(
        &self,
        client: &mut Client,
        subcommand: &str,
    ) -> Result<(Vec<Target>, TableLock), Failure> {
        let service = self.service.key()?;
        let named = || self.servers.iter().chain(&self.real_server);
        let lock = TableLock::take("ipvsctl drain");
        let targets = targets::select(&entries(client)?, service, named().copied())
            .map_err(|e| Failure::Refused(e.to_string()))?;
        // A daemon that owns the table would restore the weight within seconds.
        match lock {
            Ok(lock) => Ok((targets, lock)),
            Err(OwnerError::Taken(who)) => {
                let servers: Vec<_> = named().map(ToString::to_string).collect();
                let is_tcpcheck = service_owner::any_claimed();
                Err(Failure::Refused(table_owned_message(&who, is_tcpcheck, subcommand, &servers.join(" "))))
            }
            Err(e) => Err(Failure::Refused(e.to_string())),
        }
    }
}

/// Returns the error message for a table that `who` owns, with the alternative to use.
fn table_owned_message(who: &str, is_tcpcheck: bool, subcommand: &str, servers: &str) -> String {
    if is_tcpcheck {
        format!(
            "{who} manages this table and would restore the weight; use instead: tcpcheck {subcommand} {servers}"
        )
    } else {
        format!(
            "{who} manages this table and might restore the weight; try again when it has exited, or stop it"
        )
    }
}

/// Runs `drain`. Fails if a server is missing, the kernel rejects a change, or the drain does not complete.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    if args.undo {
        return resume(&args.which, false);
    }
    let mut client = Client::open()?;
    let (targets, lock) = args.which.find(&mut client, "drain")?;
    if !args.force {
        let mut guarded = entries(&mut client)?;
        // A service with a single server cannot stay up during its maintenance in any case.
        guarded.retain(|entry| args.require_quorum || entry.servers.len() > 1);
        if let Some(key) = targets::emptied_service(&guarded, &targets) {
            return Err(Failure::Refused(format!(
                "nothing is drained, because {key} would be left without a real server, and refuse its clients; \
                 resume or add another first, or drain with --force"
            )));
        }
    }
    if Store::exists() {
        print_error("ipvsctl", "warning: starting tcpcheck will undo this drain, but not 'ipvsctl -e -w 0'");
    }
    let saved = SavedWeights::open().map_err(saved_weights_error)?;
    drain_targets(&mut client, &saved, targets, lock, args)
}

fn drain_targets(
    client: &mut Client,
    saved: &SavedWeights,
    mut targets: Vec<Target>,
    lock: TableLock,
    args: &Args,
) -> Result<u8, Failure> {
    let signals = Signals::new(&[Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP])
        .map_err(|e| Failure::File("signals".to_owned(), e))?;

    for t in &mut targets {
        let adjustments = saved.adjustments(&t.key).map_err(saved_weights_error)?;
        t.server.weight = adjustments.own_weight(t.endpoint, t.server.weight);
        saved.save(&t.key, t.endpoint, &t.to_save()).map_err(saved_weights_error)?;
    }

    let changes: Vec<_> = targets.iter().map(|t| t.set_weight(0)).collect();
    let notes = change(client, saved, &targets, &changes)?;
    drop(lock);

    Results::print(
        &(messages::opening(
            &targets,
            IpvsSysctl::ExpireQuiescentTemplate.admin_value().is_some_and(|value| value != 0),
        ) + &notes),
    );
    let limits = Limits {
        timeout: args.wait,
        skip_inactive: args.skip_inactive,
        skip_persistent: args.skip_persistent,
    };
    let drain = Drain::new(targets, limits, clock::now());
    let mut view = Progress::new(stdout().is_terminal(), drain.begun(), drain.deadline());
    let outcome = wait_for_drain(client, &drain, &mut view, &signals)?;
    Results::draw(view.clear());

    let saved_weight = |t: &Target| saved.get(&t.key, t.endpoint).ok().flatten().map(|r| r.weight);
    match outcome {
        Outcome::Drained => finish(client, saved, &drain, args.remove),
        Outcome::Stopped(why, left) => {
            Err(Failure::Refused(messages::incomplete(drain.targets(), &why, left, saved_weight)))
        }
        Outcome::Interfered(changed, left) => {
            for (target, _) in &changed {
                saved.forget(&target.key, target.endpoint).map_err(saved_weights_error)?;
            }
            Err(Failure::Refused(messages::interfered(&drain, &changed, left, saved_weight)))
        }
    }
}

/// How a drain ended.
enum Outcome {
    Drained,
    Stopped(String, RemainingConnections),
    Interfered(Vec<(Target, Interference)>, RemainingConnections),
}

fn wait_for_drain(
    client: &mut Client,
    drain: &Drain,
    view: &mut Progress,
    signals: &Signals,
) -> Result<Outcome, Failure> {
    let io = |e| Failure::File("waiting".to_owned(), e);
    let mut poll = Poll::new().map_err(io)?;
    poll.add(signals, 0, Interest::Read).map_err(io)?;
    let mut events = Vec::new();
    loop {
        let now = clock::now();
        let left = match drain.status(&servers(client, &drain.keys())?, now) {
            Status::Waiting(left) => left,
            Status::Drained(_) => return Ok(Outcome::Drained),
            Status::TimedOut(left) => return Ok(Outcome::Stopped(messages::timed_out(drain), left)),
            Status::Interfered(changed, left) => return Ok(Outcome::Interfered(changed, left)),
        };
        if let Some(text) = view.show(left, now) {
            Results::draw(&text);
        }
        let next = drain.deadline().map_or(now + POLL_INTERVAL, |d| d.min(now + POLL_INTERVAL));
        poll.wait(Some(next), &mut events).map_err(io)?;
        if let Some(signal) = signals.next().map_err(io)? {
            return Ok(Outcome::Stopped(format!("ended by {signal}"), left));
        }
    }
}

fn servers(client: &mut Client, keys: &[ServiceKey]) -> Result<Vec<(ServiceKey, ServerState)>, Failure> {
    let mut all = Vec::new();
    for key in keys {
        client.servers(key, |s| all.push((*key, s)))?;
    }
    Ok(all)
}

fn finish(client: &mut Client, saved: &SavedWeights, drain: &Drain, remove: bool) -> Result<u8, Failure> {
    if remove {
        let removals: Vec<_> = drain.targets().iter().map(Target::remove).collect();
        change(client, saved, drain.targets(), &removals)?;
        for target in drain.targets() {
            saved.forget(&target.key, target.endpoint).map_err(saved_weights_error)?;
        }
    }
    Results::print(&messages::closing(drain, clock::now(), remove));
    Ok(0)
}

/// Applies `changes` to the services of `targets`, with the `sh` and `mh` adjustments that keep the clients of other
/// servers from being rehashed. Returns notes and warnings about the resulting state.
pub(super) fn change(
    client: &mut Client,
    saved: &SavedWeights,
    targets: &[Target],
    changes: &[Op],
) -> Result<String, Failure> {
    let _lock = saved.lock().map_err(saved_weights_error)?;
    let mut notes = String::new();
    for Target { key, service, .. } in targets.chunk_by(|a, b| a.key == b.key).map(|same| &same[0]) {
        let listed = servers(client, &[*key])?.into_iter().map(|(_, s)| (s.endpoint, s.server));
        let listing = Listing { key: *key, service, servers: listed.collect() };
        let before_drain = |endpoint| saved.get(key, endpoint).ok().flatten().map(|record| record.weight);
        let (ops, after) =
            saved.adjustments(key).map_err(saved_weights_error)?.plan(&listing, changes, before_drain);
        saved.set_adjustments(key, &after).map_err(saved_weights_error)?;
        write(client, &ops)?;
        notes += &after.notes(&listing);
        if servers(client, &[*key])?.iter().all(|(_, s)| s.server.weight == 0) {
            notes += &format!("warning: {key} has no real server left, so new clients are refused\n");
        }
    }
    Ok(notes)
}

/// Applies the operations. The error lists the status of each one.
fn write(client: &mut Client, ops: &[Op]) -> Result<(), Failure> {
    let results = client.apply(ops);
    if results.iter().all(Result::is_ok) {
        return Ok(());
    }
    let lines = ops.iter().zip(&results).map(|(op, result)| match result {
        Ok(()) => format!("done: {op}"),
        Err(e) => format!("not done: {op}: {e}"),
    });
    Err(Failure::Refused(lines.collect::<Vec<_>>().join("\n  ")))
}

pub(super) fn saved_weights_error(e: std::io::Error) -> Failure {
    Failure::File("saved drain weights in /run/lvs".to_owned(), e)
}

#[cfg(test)]
mod tests;
