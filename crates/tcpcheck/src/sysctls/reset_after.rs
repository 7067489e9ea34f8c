//! `--reset-after`: reads what [`demand`] needs from the kernel, and sets the two sysctls.
//!
//! Without that option, it only frees the clients of the parked servers, and never changes `expire_nodest_conn`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::clock;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::{Time, earliest};
use lvs_protocol::ipvs_sysctl::IpvsSysctl::{ExpireNodestConn, ExpireQuiescentTemplate};
use lvs_protocol::sysctl_command::set_permanently;

use super::demand::{self, Counters, Demand, Entry, Removal, TemplateSysctl, UnhealthyServers};
use super::lease::Lease;
use super::orphans::{Deletions, FLUSH_TIME, Orphans};
use super::restart_time::RestartTimes;
use super::servers_file::ServersFile;
use super::{counters, pause, roll};

/// For this long after a server has got weight 0, a handover may bring its first entries, just before their clients.
const ARRIVAL_TIME: Duration = Duration::from_secs(30);
/// The time between two updates while such entries would find a sysctl off; a handover takes longer. It also applies while
/// a weight of 0 from another program would move sticky clients.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time between two updates while a sticky or parked server is down. On a backup, its entries can arrive at any time.
const FAILURE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time between two updates while another server has weight 0.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// After an update, this many times its duration passes before the next. That bounds the cost in a large table.
const BACKOFF_FACTOR: u32 = 20;
/// The kernel's default timeout of an open TCP connection, which is its longest.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(900);

/// What the daemon must do after an update of the sysctls.
#[derive(Debug, Default)]
pub(crate) struct Followup {
    /// The failed servers to remove now, because nothing else can move their clients.
    pub stranding: BTreeSet<Entry>,
    /// True if the suspects of persistent services must keep their weights.
    pub spares_sticky_suspects: bool,
    /// True if another program has raised a weight of 0, perhaps that of a failed server.
    pub has_raised_weight: bool,
}

/// The sysctls that depend on the table of a daemon.
pub(crate) struct ResetSysctls {
    is_enabled: bool,
    nodest: Lease,
    template: Lease,
    orphans: Orphans,
    servers_file: ServersFile,
    restart_times: RestartTimes,
    /// True if the kernel drops the connections of a removed server at once.
    flushes: bool,
    /// The servers that had weight 0 at the last update.
    idle: BTreeSet<Entry>,
    /// When the [`ARRIVAL_TIME`] of the newest of them ends.
    arrivals_end: Time,
    due: Option<Time>,
    earliest_update: Time,
    has_checked_template: bool,
    /// The result of [`Self::opposes_template`] at the last update.
    opposes_template: bool,
}

impl ResetSysctls {
    /// Creates the state of a daemon without `--reset-after`.
    pub(crate) fn new(servers_file: PathBuf) -> Self {
        Self {
            is_enabled: false,
            nodest: Lease::new(ExpireNodestConn),
            template: Lease::new(ExpireQuiescentTemplate),
            orphans: Orphans::default(),
            servers_file: ServersFile::new(servers_file),
            restart_times: RestartTimes::default(),
            flushes: KernelVersion::running().is_some_and(KernelVersion::flushes_removed_servers),
            idle: BTreeSet::new(),
            arrivals_end: Time::ZERO,
            due: None,
            earliest_update: Time::ZERO,
            has_checked_template: false,
            opposes_template: false,
        }
    }

    /// Turns the option on or off. `has_sticky_services` is true if it applies to a persistent service.
    pub(crate) fn configure(
        &mut self,
        is_enabled: bool,
        has_sticky_services: bool,
        client: &mut Client,
        now: Time,
    ) {
        self.request_immediate_update(now);
        let was_enabled = std::mem::replace(&mut self.is_enabled, is_enabled);
        if !is_enabled {
            self.orphans = Orphans::default();
            self.servers_file.remove();
        } else if !was_enabled {
            self.begin(client, now);
        }

        if is_enabled && has_sticky_services && !self.has_checked_template {
            self.has_checked_template = true;
            if self.template.is_unavailable() {
                log::warn!(
                    "{ExpireQuiescentTemplate} is read-only, so a server of a persistent service loses its connections \
                     as soon as it fails; install this release's sandbox drop-in, or let tcpcheck write that sysctl"
                );
            }
        }
    }

    fn begin(&mut self, client: &mut Client, now: Time) {
        if self.nodest.is_unavailable() {
            let command = set_permanently(ExpireNodestConn.name(), 1);
            log::warn!(
                "--reset-after cannot reset connections: {ExpireNodestConn} is read-only; run: {command}"
            );
        }

        self.orphans = Orphans::resume(self.servers_file.load());
        // The previous daemon may have removed a server just now.
        if ExpireNodestConn.is_temporary() {
            self.orphans.hold(now + if self.flushes { FLUSH_TIME } else { lifetime(client) });
        }
    }

    /// Returns when [`Self::update`] should run next.
    pub(crate) fn deadline(&self) -> Option<Time> {
        Some(self.due?.max(self.earliest_update))
    }

    /// Returns true if the daemon cannot borrow `expire_quiescent_template`, or that would move a drained server's clients.
    pub(crate) fn opposes_template(&self) -> bool {
        self.opposes_template
    }

    /// Returns what the removal of a server would do to its clients now.
    pub(crate) fn removal(&self, client: &mut Client) -> Removal {
        let resets = if self.is_enabled { !self.nodest.is_unavailable() } else { ExpireNodestConn.is_on() };
        Removal { resets, flushes: self.flushes && resets, lifetime: lifetime(client) }
    }

    /// Records that the table or the health of a server may have changed.
    pub(crate) fn request_update(&mut self, now: Time) {
        self.due = Some(now);
    }

    /// Like [`Self::request_update`], but without the backoff. The sysctls must be right when a command returns.
    pub(crate) fn request_immediate_update(&mut self, now: Time) {
        self.due = Some(now);
        self.earliest_update = now;
    }

    /// Runs `write`, which sends `ops` to the kernel, with the value of `expire_nodest_conn` that they need.
    pub(crate) fn around_write<T>(
        &mut self,
        client: &mut Client,
        ops: &dyn Ops,
        write: impl FnOnce(&mut Client) -> T,
    ) -> T {
        let deletions = Deletions::of(ops);
        if self.is_enabled && !deletions.is_empty() {
            let is_flushed = self.flushes && !deletions.reorders;
            let lifetime = if is_flushed { None } else { Some(lifetime(client)) };
            self.orphans.record(&deletions, lifetime, clock::now());
            // The kernel reads the sysctl during the removal.
            self.nodest.reconcile(true);
        }

        if deletions.reorders { pause::without_expiry(|| write(client)) } else { write(client) }
    }

    /// Sets both sysctls for the kernel's `table`. Returns what the daemon must do in addition.
    pub(crate) fn update(
        &mut self,
        client: &mut Client,
        table: &Table,
        unhealthy: &UnhealthyServers,
        now: Time,
    ) -> Followup {
        if !self.is_enabled && unhealthy.parked.is_empty() {
            self.restart_times = RestartTimes::default();
            self.release();
            return Followup::default();
        }

        let began = clock::now();
        let (counters, removal) = (counters::read(client, table, unhealthy), self.removal(client));
        if self.is_enabled {
            let busy = counters.idle.iter().filter(|server| server.has_connections);
            self.orphans.observe(table, busy.map(|server| server.entry), removal.lifetime, now);
            self.servers_file.save(self.orphans.servers());
        }

        let Demand { mut stranding, spares_sticky_suspects, .. } =
            self.borrow(&counters, unhealthy, removal, now);
        let template = self.template_sysctl();
        self.opposes_template =
            template == TemplateSysctl::ReadOnly || demand::has_clients_that_must_stay(&counters, unhealthy);
        stranding.append(&mut self.restart_times.observe(&counters.idle, unhealthy, template, now));

        let ended = clock::now();
        self.earliest_update = ended + (ended.since(began) * BACKOFF_FACTOR).min(FAILURE_POLL_INTERVAL);
        Followup { stranding, spares_sticky_suspects, has_raised_weight: counters.has_raised_weight }
    }

    /// Borrows the sysctls that are needed, restores the others, and schedules the next update.
    fn borrow(
        &mut self,
        counters: &Counters,
        unhealthy: &UnhealthyServers,
        removal: Removal,
        now: Time,
    ) -> Demand {
        let decide =
            |template| demand::decide(counters, unhealthy, self.orphans.must_end(), template, removal);
        let mut demand = decide(self.template_sysctl());
        if demand.expire_quiescent_template {
            self.template.reconcile(true);
            if !ExpireQuiescentTemplate.is_on() {
                demand = decide(TemplateSysctl::ReadOnly);
            }
        } else {
            self.template.reconcile(false);
        }
        self.nodest.reconcile(self.is_enabled && demand.expire_nodest_conn);

        let before =
            std::mem::replace(&mut self.idle, counters.idle.iter().map(|server| server.entry).collect());
        if !self.idle.is_subset(&before) {
            self.arrivals_end = now + ARRIVAL_TIME;
        }
        self.due = earliest([self.next_poll(&demand, unhealthy, now), self.orphans.deadline()]);
        demand
    }

    /// Returns when to read the counters again. The kernel reports no change of them.
    fn next_poll(&self, demand: &Demand, unhealthy: &UnhealthyServers, now: Time) -> Option<Time> {
        let has_sticky_outage = unhealthy.has_sticky_outage;
        let is_prepared =
            demand.expire_nodest_conn && (demand.expire_quiescent_template || !has_sticky_outage);

        if self.idle.is_empty() {
            None
        } else if (!is_prepared && now < self.arrivals_end)
            || (has_sticky_outage && demand.spares_sticky_suspects)
        {
            Some(now + FAST_POLL_INTERVAL)
        } else if has_sticky_outage || !unhealthy.parked.is_empty() {
            Some(now + FAILURE_POLL_INTERVAL)
        } else {
            Some(now + POLL_INTERVAL)
        }
    }

    fn template_sysctl(&self) -> TemplateSysctl {
        if !ExpireQuiescentTemplate.is_on() {
            return if self.template.is_unavailable() {
                TemplateSysctl::ReadOnly
            } else {
                TemplateSysctl::Switchable
            };
        }

        let is_leased = ExpireQuiescentTemplate.is_temporary() && !roll::needs(ExpireQuiescentTemplate);
        if is_leased { TemplateSysctl::Switchable } else { TemplateSysctl::KeptOn }
    }

    /// Leaves nothing for the next daemon, because this one has removed its services.
    pub(crate) fn clear(&mut self) {
        self.servers_file.remove();
        self.release();
    }

    /// Restores both sysctls, unless another daemon or a roll needs them.
    fn release(&mut self) {
        self.due = None;
        self.nodest.reconcile(false);
        self.template.reconcile(false);
    }

    /// Recreates the files in /run/lvs after a deletion.
    pub(crate) fn restore_files(&mut self) {
        self.nodest.restore_files();
        self.template.restore_files();
    }
}

/// Returns how long a removed server can have connections. No packet renews their entries.
fn lifetime(client: &mut Client) -> Duration {
    let Ok(timeouts) = client.timeouts() else { return DEFAULT_LIFETIME };
    Duration::from_secs(timeouts.tcp.max(timeouts.tcp_fin).max(timeouts.udp).into())
}
