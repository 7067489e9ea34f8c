//! Writes changes to the kernel's IPVS table, and periodically reverts the changes of other programs.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader};
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::ipvs::plan::{Op, Timeouts};
use lvs_core::ipvs::proc_ip_vs;
use lvs_core::ipvs::table::{ServiceEntry, ServiceKey, Table};
use lvs_core::rate_limit::RateLimiter;
use lvs_core::runtime::ownership::service_owner::ServiceOwner;
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::process::discovery;
use lvs_core::text::pluralize;
use lvs_core::time::Time;

use crate::config::server_order::ServerOrder;
use crate::monitor::service::manual_edits::detect::ServerEdits;
use crate::scale_out::mh_order::IdleWeights;
use crate::sysctls::demand::UnhealthyServers;
use crate::sysctls::reset_after::Followup;
use crate::table::reconcile::{Keep, Reconciler, RejectedOp};
use crate::table::writer::Writer;

/// The maximum number of operations logged for one resync.
const MAX_LOGGED_CHANGES: usize = 20;
/// The upper bound on how long vrrpd sets weights to 0 during a handover.
const MAX_HANDOVER_TIME: Duration = Duration::from_secs(2);
/// The time to the next resync after an error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The maximum time between full reads over netlink. In between, the /proc listing is compared. That is ten times faster,
/// but omits thresholds and the flags of schedulers and tunnels.
const FULL_READ_INTERVAL: Duration = Duration::from_secs(60);

/// The kernel's IPVS table, in which this process owns the configured services.
pub(crate) struct KernelTable {
    reconciler: Reconciler<Writer>,
    /// The lock that keeps other daemons from claiming these services.
    pub owner: ServiceOwner,
    /// The time between two resyncs (`--resync`).
    pub interval: Duration,
    /// When the table is read again.
    pub next_resync: Time,
    /// The time of the last full read, and the hash of the /proc listing at that time. A write clears the hash.
    read: Time,
    listed: Option<u64>,
    /// True if the last read failed.
    unreadable: bool,
    timeouts: Option<Timeouts>,
    /// The kernel's timeouts before `lvs_timeouts` changed them.
    original_timeouts: Option<Timeouts>,
    /// Rate-limits the search for competing programs.
    competitor_scan: RateLimiter,
    /// The path of the state file.
    pub state_file: PathBuf,
}

impl KernelTable {
    /// Wraps a reconciler and resyncs its table every `interval`.
    pub(crate) fn new(
        reconciler: Reconciler<Writer>,
        owner: ServiceOwner,
        interval: Duration,
        state_file: PathBuf,
    ) -> Self {
        // Zero would be a busy loop.
        let interval = interval.max(Duration::from_millis(500));
        Self {
            reconciler,
            owner,
            interval,
            next_resync: Time::ZERO,
            read: Time::ZERO,
            listed: None,
            unreadable: false,
            timeouts: None,
            original_timeouts: None,
            competitor_scan: RateLimiter::default(),
            state_file,
        }
    }

    /// Brings the services in `want` to their desired state and removes those in `gone`.
    pub(crate) fn apply(&mut self, want: Table, gone: &BTreeSet<ServiceKey>, now: Time) {
        let (sent, refused) = self.reconciler.apply(want, gone);
        if sent > 0 {
            self.listed = None;
        }
        if !refused.is_empty() {
            log_rejected(&refused);
            self.next_resync = self.next_resync.min(now + RETRY_DELAY);
        }
    }

    /// Sets the order in which later writes add servers. With `idle_weights`, they produce the same `mh` table as on other
    /// directors instead.
    pub(crate) fn set_order(&mut self, order: &Arc<ServerOrder>, idle_weights: Option<IdleWeights>) {
        self.reconciler.order = Arc::clone(order);
        if let Some(idle_weights) = idle_weights {
            self.reconciler.set_idle_weights(idle_weights);
        }
    }

    pub(crate) fn writer(&mut self) -> &mut Writer {
        self.reconciler.parts().0
    }

    /// Returns when [`Self::update_sysctls`] should run next.
    pub(crate) fn sysctls_due(&self) -> Option<Time> {
        self.reconciler.ipvs().sysctls.deadline()
    }

    /// Sets the sysctls of `--reset-after`. Returns what the daemon must do in addition.
    pub(crate) fn update_sysctls(&mut self, unhealthy: &UnhealthyServers, now: Time) -> Followup {
        let (writer, contents) = self.reconciler.parts();
        writer.sysctls.update(&mut writer.client, contents, unhealthy, now)
    }

    /// Sets which changes of a real server a resync offers for adoption.
    pub(crate) fn set_server_edits(&mut self, server_edits: ServerEdits) {
        self.reconciler.server_edits = server_edits;
    }

    /// Makes the next resync read the whole table, including what the /proc listing omits.
    pub(crate) fn require_full_read(&mut self) {
        self.listed = None;
    }

    /// Returns true if the kernel had this service at the last read or write.
    pub(crate) fn has(&self, key: &ServiceKey) -> bool {
        self.reconciler.has(key)
    }

    /// Returns the services that the kernel had at the last read or write.
    pub(crate) fn keys(&self) -> impl Iterator<Item = ServiceKey> {
        self.reconciler.keys()
    }

    /// Removes all services except those of other tcpcheck daemons, and logs the removed ones that are not in `own`.
    pub(crate) fn clear(&mut self, own: &BTreeSet<ServiceKey>) {
        match self.reconciler.clear(&self.owner.services_of_others()) {
            Ok((done, refused)) => {
                let foreign = |op: &&Op| !matches!(op, Op::DelService(key) if own.contains(key));
                done.iter()
                    .filter(foreign)
                    .for_each(|op| log::warn!("lvs_flush_on_stop: {op}, which was not ours"));
                log_rejected(&refused);
            }
            Err(e) => log::error!("lvs_flush_on_stop: the IPVS table cannot be read: {e}"),
        }
    }

    /// Sets the connection timeouts now and after each reload of the IPVS module. Those that an earlier call has set and this
    /// one omits get their original values back.
    pub(crate) fn set_timeouts(&mut self, timeouts: Option<Timeouts>) {
        if timeouts.is_some() && self.original_timeouts.is_none() {
            self.original_timeouts = Client::open().ok().and_then(|mut client| client.timeouts().ok());
        }
        let before = std::mem::replace(&mut self.timeouts, timeouts);
        let [new, old, original] = [timeouts, before, self.original_timeouts].map(Option::unwrap_or_default);
        // 0 leaves a timeout unchanged.
        let choose =
            |of: fn(Timeouts) -> u32| if of(new) == 0 && of(old) != 0 { of(original) } else { of(new) };
        let wanted =
            Timeouts { tcp: choose(|t| t.tcp), tcp_fin: choose(|t| t.tcp_fin), udp: choose(|t| t.udp) };
        if let Some(Err(e)) = timeouts.or(before).map(|_| self.reconciler.execute(Op::SetTimeouts(wanted))) {
            log::error!("lvs_timeouts: {e}");
        }
    }

    /// Returns true, and schedules the next resync, if the /proc listing shows that a full read can be skipped.
    pub(crate) fn can_skip_resync(&mut self, now: Time) -> bool {
        let is_unchanged =
            now < self.read + FULL_READ_INTERVAL && self.listed.is_some() && self.listed == listed();
        if is_unchanged {
            self.next_resync = now + self.interval;
        }
        is_unchanged
    }

    /// Reads the table after `ipvsctl` has changed it, so that its changes are neither repeated nor taken for another program's.
    pub(crate) fn reread(&mut self, now: Time) {
        self.listed = None;
        if !self.reconciler.reread() {
            self.next_resync = now;
        }
    }

    /// Like [`Self::reread`], but only for these services.
    pub(crate) fn reread_services(&mut self, keys: BTreeSet<ServiceKey>) {
        self.listed = None;
        for key in keys {
            // The next resync restores a service that is missing.
            if let Some(entry) = read_service(&mut self.writer().client, &key) {
                self.reconciler.replace_service(key, entry);
            }
        }
    }

    /// Reads these services, and returns the edits that other programs have made in them. As in a resync, the changes
    /// of a competing program are no edits.
    pub(crate) fn outside_edits<'k>(&mut self, keys: impl Iterator<Item = &'k ServiceKey>) -> Vec<Op> {
        let mut found = Table::default();
        for key in keys {
            // The next resync reports a table that cannot be read.
            if let Some(entry) = read_service(&mut self.writer().client, key) {
                found.services.insert(*key, entry);
            }
        }
        if found.services.is_empty() {
            return Vec::new();
        }

        let edits = self.reconciler.outside_edits(&found);
        if edits.is_empty() || competitors().is_some() { Vec::new() } else { edits }
    }

    /// Returns the kernel's table as of the last read or write.
    pub(crate) fn contents(&mut self) -> &Table {
        self.reconciler.parts().1
    }

    /// Returns true if the last resync found a weight of 0, which only the next one adopts.
    pub(crate) fn is_decision_deferred(&self) -> bool {
        self.reconciler.is_decision_deferred()
    }

    /// Records a manual edit that `ipvsctl` reported.
    pub(crate) fn note(&mut self, op: &Op) {
        self.listed = None;
        self.reconciler.note(op);
    }

    /// Records that `ipvsctl` deleted a service or flushed the table.
    pub(crate) fn record_cleared(&mut self, op: &Op) {
        self.listed = None;
        self.reconciler.record_cleared(op);
    }

    /// Reads the table and reverts outside changes to the services in `want`. `keep` decides which manual edits stay. If a
    /// competing program such as keepalived is running, all changes are attributed to it and reverted.
    pub(crate) fn resync(&mut self, want: &Table, gone: &BTreeSet<ServiceKey>, now: Time, keep: Keep<'_>) {
        self.next_resync = now + self.interval;
        // Hash the listing before the read, so that the next resync detects concurrent changes.
        let listed = listed();
        let keep: Keep<'_> = &mut |changes| competitors().map_or_else(|| keep(changes), |_| None);
        let mut result = self.reconciler.resync(want, gone, keep);
        if result.is_err() {
            // A reloaded IPVS module has a new netlink family number, so open a new socket.
            if let Ok(client) = Client::open() {
                self.writer().client = client;
                result = self.reconciler.resync(want, gone, keep);
                self.set_timeouts(self.timeouts);
            }
        }
        match result {
            Err(e) => {
                if !std::mem::replace(&mut self.unreadable, true) {
                    log::error!("the IPVS table cannot be read: {e}; trying again every second");
                }
                self.next_resync = now + RETRY_DELAY.min(self.interval);
            }
            Ok((done, refused)) => {
                if std::mem::take(&mut self.unreadable) {
                    log::warn!("the IPVS table can be read again");
                }
                log_restored(&done, &mut self.competitor_scan, now);
                log_rejected(&refused);
                let waits = self.reconciler.is_decision_deferred();
                if waits {
                    self.next_resync = now + MAX_HANDOVER_TIME.min(self.interval);
                }
                let is_clean = !waits && done.is_empty() && refused.is_empty();
                (self.read, self.listed) = (now, listed.filter(|_| is_clean));
            }
        }
    }
}

fn read_service(client: &mut Client, key: &ServiceKey) -> Option<ServiceEntry> {
    let service = client.service(key).ok()??.service;
    let mut servers = Vec::new();
    client.servers(key, |found| servers.push((found.endpoint, found.server))).ok()?;
    Some(ServiceEntry { service, servers: servers.into_iter().collect() })
}

/// Returns a hash of the table's /proc listing, ignoring connection counts.
fn listed() -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    for line in BufReader::new(file::open(proc_ip_vs::PATH).ok()?).lines() {
        proc_ip_vs::stable_fields(&line.ok()?).for_each(|word| word.hash(&mut hasher));
    }
    Some(hasher.finish())
}

fn log_restored(done: &[Op], competitor_scan: &mut RateLimiter, now: Time) {
    if done.is_empty() {
        return;
    }
    log::warn!(
        "the IPVS table was changed by another process; {} to restore it:",
        pluralize(done.len(), "change")
    );
    done.iter().take(MAX_LOGGED_CHANGES).for_each(|op| log::warn!("restored: {op}"));
    // Scanning all processes is slow, and two competing programs change the table continually.
    if let Some(who) = competitor_scan.pass(now).and_then(|_| competitors()) {
        log::warn!(
            "{who} runs here, too: if it manages this table, remove these services from one of the two programs"
        );
    }
}

fn log_rejected(refused: &[RejectedOp]) {
    for (op, e) in refused.iter().take(MAX_LOGGED_CHANGES) {
        log::error!("'{op}' was refused: {e}");
    }
    if refused.len() > MAX_LOGGED_CHANGES {
        log::error!("... and {} more rejected operations", refused.len() - MAX_LOGGED_CHANGES);
    }
}

/// Other programs that manage IPVS tables.
const COMPETING_PROGRAMS: [&str; 4] = ["keepalived", "kube-proxy", "kube-router", "ldirectord"];

/// The interface that kube-proxy creates only in IPVS mode.
const KUBE_PROXY: &str = "/sys/class/net/kube-ipvs0";

/// Returns the names and PIDs of running programs that also manage IPVS tables, if there are any.
fn competitors() -> Option<String> {
    let mut found = discovery::running(&COMPETING_PROGRAMS);
    found.retain(|(name, _)| *name != "kube-proxy" || Path::new(KUBE_PROXY).exists());
    // The parent process is vrrpd running under the name keepalived.
    found.retain(|(_, process)| *process != parent_id());
    // These programs fork workers, so list each name once.
    found.dedup_by_key(|(name, _)| *name);
    let found: Vec<_> = found.iter().map(|(name, process)| format!("{name} (process {process})")).collect();
    (!found.is_empty()).then(|| found.join(" and "))
}
