//! The kernel's IPVS sync daemons: at most one sender and one receiver per network namespace.

use std::net::IpAddr;
use std::path::Path;

use lvs_core::addr::Family;
use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::{Daemon, DaemonRole, Op, SYNC_GROUP, SYNC_PORT};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use serde::{Deserialize, Serialize};

use crate::config::DaemonConfig;
use crate::host::leftovers::Leftover;
use crate::host::snapshot::HostSnapshot;

/// Marks the temporary sync daemons of a planned handover as vrrpd's. The TTL has no effect on a receiver, or on a sender
/// that uses the loopback interface.
pub const HANDOVER_TTL: u8 = 112;

/// A foreign daemon that is back at the check after each of this many replacements has an owner that restores it.
const MAX_REPLACEMENTS: u32 = 3;

/// An IPVS sync daemon that vrrpd has started or adopted. It is part of the state file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnedDaemon {
    daemon: Daemon,
    /// The kernel binds a daemon to the interface index, and a sender also to the interface's address. When either changes, the
    /// daemon is still listed but no longer works.
    link: u32,
    source: Option<IpAddr>,
}

impl OwnedDaemon {
    /// Returns `daemon` with the interface index and source address that it would be bound to now, or `None` if its
    /// interface is missing.
    fn bind(daemon: &Daemon, host: &HostSnapshot) -> Option<Self> {
        let link = host.link(&daemon.interface)?.index;
        let is_ipv4_sender =
            daemon.role == DaemonRole::Master && daemon.group.is_none_or(|group| group.is_ipv4());
        let source = is_ipv4_sender.then(|| host.primary(link, Family::Inet, |_| false)).flatten();
        Some(Self { daemon: daemon.clone(), link, source })
    }
}

/// Keeps the kernel's sync daemons in the desired state.
#[derive(Default)]
pub struct SyncDaemons {
    /// The sync daemons that should run. `None` until the instance that `lvs_sync_daemon` names has started.
    desired: Option<Vec<Daemon>>,
    owned: Vec<OwnedDaemon>,
    /// The entries of `owned` that remain once the prepared operations are applied.
    next_owned: Option<Vec<OwnedDaemon>>,
    is_changed: bool,
    needs_check: bool,
    /// The errors of the last attempt, which are not logged again.
    errors: Vec<String>,
    conflicts: Conflicts,
}

/// The foreign daemons that have obstructed the desired ones at each of the latest checks.
#[derive(Default)]
struct Conflicts {
    daemons: Vec<Daemon>,
    checks: u32,
}

impl Conflicts {
    /// Records and logs the result of a check.
    fn observe(&mut self, daemons: Vec<Daemon>) {
        let is_repeated = !daemons.is_empty() && daemons == self.daemons;
        *self = Self { daemons, checks: if is_repeated { self.checks.saturating_add(1) } else { 1 } };

        for Daemon { interface, sync_id, .. } in &self.daemons {
            if !self.are_persistent() {
                log::warn!(
                    "replacing another program's sync daemon on {interface} with ID {sync_id}; \
                     if ipvsadm.service has started it, set DAEMON=none in /etc/default/ipvsadm"
                );
            } else if self.checks == MAX_REPLACEMENTS + 1 {
                log::error!(
                    "another program keeps restoring its sync daemon on {interface} with ID {sync_id}, so that one stays; \
                     give both programs the same lvs_sync_daemon settings"
                );
            }
        }
    }

    fn are_persistent(&self) -> bool {
        self.checks > MAX_REPLACEMENTS
    }
}

impl SyncDaemons {
    /// Takes over the daemons of the previous run.
    pub fn inherit(owned: Vec<OwnedDaemon>) -> Self {
        Self { owned, ..Self::default() }
    }

    /// Returns the daemons that belong in the state file.
    pub fn owned(&self) -> &[OwnedDaemon] {
        &self.owned
    }

    /// Sets the daemons that should run. Returns true if that is a change.
    pub fn set_desired(&mut self, desired: Vec<Daemon>) -> bool {
        let is_changed = self.desired.as_ref() != Some(&desired);
        self.is_changed |= is_changed;
        self.desired = Some(desired);
        is_changed
    }

    /// Returns true if another program's daemon stays in the place of a desired one.
    pub fn is_displaced(&self) -> bool {
        self.conflicts.are_persistent() && self.desired.as_ref().is_some_and(|desired| !desired.is_empty())
    }

    /// Makes the next [`SyncDaemons::prepare`] query the kernel even if no interface has changed.
    pub fn request_check(&mut self) {
        self.needs_check = true;
    }

    /// Returns the necessary operations. Daemons that they start count as owned from now on, so that the caller can save the
    /// state file before [`SyncDaemons::apply`].
    pub fn prepare(&mut self, host: &HostSnapshot) -> Vec<Op> {
        let Some(desired) = &self.desired else { return Vec::new() };
        // While its interface is missing, a daemon stays as it is: with `backup_only`, stopping a receiver resumes forwarding.
        let current = |daemon: &Daemon| self.owned.iter().find(|owned| owned.daemon == *daemon).cloned();
        let bound: Vec<OwnedDaemon> = desired
            .iter()
            .filter_map(|daemon| OwnedDaemon::bind(daemon, host).or_else(|| current(daemon)))
            .collect();
        let is_due = self.is_changed || self.needs_check || !self.errors.is_empty() || bound != self.owned;
        let takes_over = std::mem::take(&mut self.is_changed) && !desired.is_empty();
        self.needs_check = false;
        if !is_due || desired.is_empty() && self.owned.is_empty() {
            return Vec::new();
        }
        let without_link = desired.first().filter(|daemon| host.link(&daemon.interface).is_none());
        if let Some(daemon) = without_link.filter(|_| takes_over) {
            log::error!(
                "lvs_sync_daemon: there is no interface {}: it starts when the interface appears",
                daemon.interface
            );
        }

        let running = running();
        let mut conflicts = Vec::new();
        if !takes_over && without_link.is_none() {
            conflicts.clone_from(&running);
            conflicts.retain(|daemon| bound.iter().any(|own| obstructs(daemon, &own.daemon)));
        }
        self.conflicts.observe(conflicts);

        let foreign = if takes_over {
            Foreign::Stop
        } else if without_link.is_some() || self.conflicts.are_persistent() {
            Foreign::Keep
        } else {
            Foreign::StopIfObstructing
        };
        let operations = plan(&bound, &self.owned, &running, foreign);
        let new: Vec<OwnedDaemon> =
            bound.iter().filter(|daemon| !self.owned.contains(daemon)).cloned().collect();
        self.owned.extend(new);
        self.next_owned = Some(bound);
        operations
    }

    /// Applies the prepared operations. Returns true if the state file may need an update.
    pub fn apply(&mut self, operations: &[Op]) -> bool {
        let Some(owned) = self.next_owned.take() else { return false };
        self.owned = owned;
        let errors = execute(operations);
        errors.iter().filter(|error| !self.errors.contains(error)).for_each(|error| log::error!("{error}"));
        self.errors = errors;
        true
    }
}

/// What happens to the sync daemons that vrrpd does not own.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Foreign {
    Keep,
    /// Only one that [`obstructs`] a desired daemon is stopped.
    StopIfObstructing,
    /// A state change with `lvs_sync_daemon` hands both of the kernel's slots to vrrpd.
    Stop,
}

/// Returns the operations that lead from `running` to `desired`.
fn plan(desired: &[OwnedDaemon], owned: &[OwnedDaemon], running: &[Daemon], foreign: Foreign) -> Vec<Op> {
    let must_stop = |running: &&Daemon| {
        let is_it = |candidate: &&OwnedDaemon| matches(&candidate.daemon, running);
        match (owned.iter().find(is_it), foreign) {
            (Some(owned), _) => !desired.contains(owned),
            (None, Foreign::Keep) => false,
            (None, Foreign::StopIfObstructing) => desired.iter().any(|own| obstructs(running, &own.daemon)),
            (None, Foreign::Stop) => !desired.iter().any(|daemon| is_it(&daemon)),
        }
    };
    let (stopped, kept): (Vec<&Daemon>, Vec<&Daemon>) = running.iter().partition(must_stop);
    let missing = desired.iter().filter(|new| !kept.iter().any(|daemon| daemon.role == new.daemon.role));
    let stops = stopped.iter().map(|daemon| Op::StopDaemon(daemon.role, daemon.sync_id));
    stops.chain(missing.map(|new| Op::StartDaemon(new.daemon.clone()))).collect()
}

/// Returns true if `running` was started as `configured`. The kernel reports its defaults for options that were left open.
fn matches(configured: &Daemon, running: &Daemon) -> bool {
    (configured.role, &configured.interface, configured.sync_id)
        == (running.role, &running.interface, running.sync_id)
        && destination(configured) == destination(running)
        && [0, running.ttl].contains(&configured.ttl)
}

/// Returns true if `running` has the role of `desired`, but exchanges no connections with the other directors' daemons.
fn obstructs(running: &Daemon, desired: &Daemon) -> bool {
    if running.role != desired.role || is_handover_sender(running) || is_handover_receiver(running) {
        return false;
    }

    let accepts_any_id = running.role == DaemonRole::Backup && running.sync_id == 0;
    running.interface != desired.interface
        || destination(running) != destination(desired)
        || running.sync_id != desired.sync_id && !accepts_any_id
}

fn destination(daemon: &Daemon) -> (IpAddr, u16) {
    (daemon.group.unwrap_or(SYNC_GROUP.into()), if daemon.port == 0 { SYNC_PORT } else { daemon.port })
}

/// Loads the IPVS module if the configuration has `lvs_sync_daemon`. That may run `modprobe`, so it must not be left to the
/// event loop.
pub fn load_module(setup: &DaemonConfig) {
    if setup.sync_daemon.is_some() || setup.instances.iter().any(|spec| spec.sync_daemon.is_some()) {
        if let Err(e) = Client::open() {
            log::error!("lvs_sync_daemon: {e}");
        }
    }
}

/// Opens IPVS only if its module is loaded.
fn client() -> Option<Client> {
    Path::new("/proc/net/ip_vs").exists().then(Client::open)?.ok()
}

fn running() -> Vec<Daemon> {
    client().and_then(|mut client| client.daemons().ok()).unwrap_or_default()
}

/// Returns log messages for the daemons that could not be started.
fn execute(operations: &[Op]) -> Vec<String> {
    let Some(mut client) = (!operations.is_empty()).then(client).flatten() else { return Vec::new() };
    let failures = operations.iter().zip(client.apply(operations)).filter_map(|result| match result {
        (Op::StartDaemon(daemon), Err(e)) => Some(format!("lvs_sync_daemon on {}: {e}", daemon.interface)),
        _ => None,
    });
    failures.collect()
}

/// Returns true if a sync daemon runs that vrrpd has not started. With `backup_only`, the receiver of `own` outlasts vrrpd.
pub fn has_foreign(owned: &[OwnedDaemon], own: &SyncDaemon) -> bool {
    let receiver = is_backup_only().then(|| own.in_role(DaemonRole::Backup));
    running().iter().any(|daemon| {
        let mut ours = owned.iter().map(|owned| &owned.daemon).chain(&receiver);
        !ours.any(|own| matches(own, daemon)) && !is_handover_sender(daemon) && !is_handover_receiver(daemon)
    })
}

/// Returns true if `net.ipv4.vs.backup_only` is set: IPVS then forwards nothing while a receiver runs.
pub fn is_backup_only() -> bool {
    IpvsSysctl::BackupOnly.is_on()
}

/// Makes the kernel run exactly these sync daemons, without recording them in the state file.
pub fn replace_all(desired: Vec<Daemon>, host: &HostSnapshot) {
    let mut daemons = SyncDaemons::default();
    daemons.set_desired(desired);
    let operations = daemons.prepare(host);
    daemons.apply(&operations);
}

/// Stops the sync daemons that a killed vrrpd started for a planned handover.
pub fn stop_handover_daemons(report: &mut dyn FnMut(Leftover)) {
    stop(|d| is_handover_sender(d) || is_handover_receiver(d), report);
}

/// Stops the sender of a planned handover, unless `lvs_sync_daemon` has replaced it.
pub fn stop_handover_sender() {
    stop(is_handover_sender, &mut drop);
}

/// Stops the receiver of a planned handover, unless `lvs_sync_daemon` has replaced it.
pub fn stop_handover_receiver() {
    stop(is_handover_receiver, &mut drop);
}

fn is_handover_receiver(daemon: &Daemon) -> bool {
    (daemon.role, daemon.sync_id, daemon.ttl) == (DaemonRole::Backup, 0, HANDOVER_TTL)
}

fn is_handover_sender(daemon: &Daemon) -> bool {
    (daemon.role, daemon.interface.as_str(), daemon.ttl) == (DaemonRole::Master, "lo", HANDOVER_TTL)
}

/// Stops the daemons of a killed vrrpd and returns those that must keep running: with `backup_only`, the receiver is what keeps
/// this host from forwarding.
pub fn stop_recorded(owned: Vec<OwnedDaemon>, report: &mut dyn FnMut(Leftover)) -> Vec<OwnedDaemon> {
    let (kept, obsolete): (Vec<_>, Vec<_>) =
        owned.into_iter().partition(|owned| owned.daemon.role == DaemonRole::Backup && is_backup_only());
    stop(|running| obsolete.iter().any(|owned| matches(&owned.daemon, running)), report);
    kept
}

fn stop(is_leftover: impl Fn(&Daemon) -> bool, report: &mut dyn FnMut(Leftover)) {
    let Some(mut client) = client() else { return };
    for daemon in running().into_iter().filter(is_leftover) {
        if client.apply(&[Op::StopDaemon(daemon.role, daemon.sync_id)]).iter().all(Result::is_ok) {
            let role = if daemon.role == DaemonRole::Master { "master" } else { "backup" };
            report(Leftover::Other(format!("the {role} sync daemon on {}", daemon.interface)));
        }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::plan::DaemonRole::{Backup, Master};

    use super::*;

    fn daemon(role: DaemonRole, sync_id: u32) -> Daemon {
        Daemon { role, interface: "eth0".to_owned(), sync_id, ..Daemon::default() }
    }

    fn listed(role: DaemonRole, sync_id: u32) -> Daemon {
        Daemon {
            port: 8848,
            ttl: 1,
            max_len: 1472,
            group: Some([224, 0, 0, 81].into()),
            ..daemon(role, sync_id)
        }
    }

    fn bound(role: DaemonRole, link: u32) -> [OwnedDaemon; 1] {
        [OwnedDaemon { daemon: daemon(role, 51), link, source: None }]
    }

    #[test]
    fn a_state_change_stops_one_role_before_it_starts_the_other() {
        let operations = plan(&bound(Master, 2), &bound(Backup, 2), &[listed(Backup, 51)], Foreign::Stop);
        assert_eq!(operations, [Op::StopDaemon(Backup, 51), Op::StartDaemon(daemon(Master, 51))]);
    }

    #[test]
    fn a_daemon_is_restarted_only_if_its_interface_was_recreated() {
        let running = [listed(Backup, 51)];
        assert_eq!(plan(&bound(Backup, 2), &bound(Backup, 2), &running, Foreign::StopIfObstructing), []);
        assert_eq!(plan(&bound(Backup, 2), &[], &running, Foreign::Stop), [], "a matching daemon is adopted");
        let restart = [Op::StopDaemon(Backup, 51), Op::StartDaemon(daemon(Backup, 51))];
        assert_eq!(plan(&bound(Backup, 3), &bound(Backup, 2), &running, Foreign::StopIfObstructing), restart);
    }

    #[test]
    fn a_foreign_daemon_is_replaced_only_if_it_breaks_the_sync() {
        for (role, running, is_replaced) in [
            (Backup, listed(Backup, 7), true),
            (Backup, listed(Backup, 0), false),
            (Master, listed(Master, 0), true),
            (Master, Daemon { port: 9000, ..listed(Master, 51) }, true),
            (Master, Daemon { interface: "eth1".to_owned(), ..listed(Master, 51) }, true),
            (Master, Daemon { interface: "lo".to_owned(), ttl: HANDOVER_TTL, ..listed(Master, 0) }, false),
        ] {
            let (own, running) = (bound(role, 2), [running]);
            let replacement = [Op::StopDaemon(role, running[0].sync_id), Op::StartDaemon(daemon(role, 51))];

            let operations = plan(&own, &own, &running, Foreign::StopIfObstructing);

            assert_eq!(operations, if is_replaced { &replacement[..] } else { &[] }, "{running:?}");
            assert_eq!(plan(&own, &own, &running, Foreign::Keep), []);
            assert_eq!(plan(&[], &own, &running, Foreign::StopIfObstructing), [], "at the shutdown");
        }
    }
}
