//! Sets `expire_nodest_conn` and `expire_quiescent_template`, for a plan and for the servers that have left the table.
//!
//! The value [`BORROWED`] is the only record. Several daemons can share a namespace, so each one writes 0 only at its start
//! and when its own need ends, and turns a sysctl on again for as long as it needs it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Forward, Server, ServiceKey, Table, Tunnel};
use lvs_core::sys::file::Open;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::{Time, earliest};
use lvs_protocol::ipvs_sysctl::IpvsSysctl::{self, ExpireNodestConn, ExpireQuiescentTemplate};
use lvs_protocol::ipvs_sysctl::{BORROWED, Layout};
use lvs_protocol::sysctl_command::set_permanently;

use super::deleted::Deleted;
use super::servers_file::ServersFile;
use crate::plan::SysctlPlan;
use crate::plan::facts::{Control, EntryId, Host, lists};

/// How long the kernel needs to drop the entries of a removed server.
const FLUSH_TIME: Duration = Duration::from_millis(100);
/// The kernel's default timeout of an open TCP connection, which is its longest.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(900);

/// Returns who decides the value of a sysctl.
pub(crate) fn control(sysctl: IpvsSysctl) -> Control {
    // access(2) would ignore the capabilities of a user other than root.
    let is_writable = || Open::write().open(sysctl.path()).is_ok();
    match sysctl.value() {
        Some(0 | BORROWED) if is_writable() => Control::Ours,
        Some(0) | None => Control::Off,
        Some(_) => Control::On,
    }
}

/// One sysctl.
struct Switch {
    sysctl: IpvsSysctl,
    was_needed: bool,
    has_failed: bool,
}

impl Switch {
    fn new(sysctl: IpvsSysctl, was_needed: bool) -> Self {
        Self { sysctl, was_needed, has_failed: false }
    }

    /// Turns the sysctl on or off, unless the admin has set it. Only the first of consecutive errors is logged.
    fn set(&mut self, is_needed: bool) {
        if !is_needed && !self.was_needed {
            return;
        }

        let (sysctl, (from, to)) = (self.sysctl, if is_needed { (0, BORROWED) } else { (BORROWED, 0) });
        let result = if sysctl.value() == Some(from) { sysctl.write(to) } else { Ok(()) };
        if let (Err(e), false) = (&result, self.has_failed) {
            log::warn!("{e}; run: sysctl -w {sysctl}={to}");
        }
        self.has_failed = result.is_err();
        self.was_needed = is_needed || self.has_failed;
    }
}

/// Both sysctls, and the deleted servers that depend on one of them.
pub(super) struct Sysctls {
    nodest: Switch,
    template: Switch,
    /// True with `--reset-after`, which also ends the connections of the servers that other programs delete.
    resets_deleted: bool,
    has_warned: [bool; 2],
    deleted: Deleted,
    file: ServersFile,
    /// The last observation, and the plan that has followed.
    host: Host,
    plan: SysctlPlan,
    deadline: Option<Time>,
}

impl Sysctls {
    /// A daemon that `is_alone` in its namespace turns off what the previous one has left on. So does one that resets.
    pub(super) fn new(servers_file: PathBuf, is_alone: bool) -> Self {
        let can_flush = KernelVersion::running().is_some_and(KernelVersion::flushes_removed_servers);
        Self {
            nodest: Switch::new(ExpireNodestConn, is_alone),
            template: Switch::new(ExpireQuiescentTemplate, is_alone),
            resets_deleted: false,
            has_warned: [false; 2],
            deleted: Deleted::default(),
            file: ServersFile::new(servers_file),
            host: Host { can_flush, ..Host::default() },
            plan: SysctlPlan::default(),
            deadline: None,
        }
    }

    /// Turns `--reset-after` on or off. `table` is the kernel's.
    pub(super) fn configure(&mut self, resets: bool, client: &mut Client, table: &Table, now: Time) {
        let did_reset = std::mem::replace(&mut self.resets_deleted, resets);
        if did_reset && !resets {
            self.deleted = Deleted::default();
        }
        if !resets {
            self.file.remove();
        }
        if did_reset || !resets {
            return;
        }

        (self.nodest.was_needed, self.template.was_needed) = (true, true);
        let mut missing = self.file.load();
        missing.retain(|id| !lists(table, id));
        self.deleted.notice(missing, now);
        // The previous daemon may have removed a server just now.
        if ExpireNodestConn.is_temporary() {
            if self.host.can_flush {
                self.deleted.record_flush(now);
            } else {
                self.deleted.hold(now + lifetime(client));
            }
        }
    }

    /// Warns once about each sysctl that `--reset-after` needs and cannot change.
    pub(super) fn warn_if_read_only(&mut self, has_sticky_services: bool) {
        let [nodest, template] = &mut self.has_warned;
        if !std::mem::replace(nodest, true) && control(ExpireNodestConn) == Control::Off {
            let command = set_permanently(ExpireNodestConn.name(), 1);
            log::warn!(
                "cannot reset connections to failed servers: {ExpireNodestConn} is read-only; on the host, run: {command}"
            );
        }
        if has_sticky_services
            && !std::mem::replace(template, true)
            && control(ExpireQuiescentTemplate) == Control::Off
        {
            log::warn!(
                "{ExpireQuiescentTemplate} is read-only, so a server of a persistent service loses its connections \
                 as soon as it fails; install this release's sandbox drop-in, or let tcpcheck write that sysctl"
            );
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    /// Turns `expire_nodest_conn` off before ipvsctl deletes something, which it may add again.
    pub(super) fn expect_deletion(&mut self, now: Time) {
        self.deleted.announce(now);
        if self.deleted.is_rebuilding(now) {
            self.nodest.set(false);
        }
        self.deadline = earliest([self.deadline, self.deleted.deadline(now)]);
    }

    /// Returns true if a server is missing only because ipvsctl is rebuilding the table.
    pub(super) fn awaits(&self, id: &EntryId, now: Time) -> bool {
        self.deleted.awaits(id, now)
    }

    /// Records the servers that another program has deleted.
    pub(super) fn notice_deletions(&mut self, servers: Vec<EntryId>, now: Time) {
        if self.resets_deleted {
            self.deleted.notice(servers, now);
        }
    }

    /// Reads who decides the sysctls. `addresses` are those of the servers that are out of service.
    pub(super) fn observe(&mut self, addresses: impl Iterator<Item = IpAddr>, now: Time) -> Host {
        let mut nodest = control(ExpireNodestConn);
        let addresses = addresses.chain(self.deleted.servers().map(|(_, server)| server.addr));
        if nodest == Control::Ours && (self.deleted.is_rebuilding(now) || may_loop(addresses)) {
            nodest = Control::Off;
        }
        self.host = Host { nodest, template: control(ExpireQuiescentTemplate), ..self.host };
        self.host
    }

    /// The first step of a write, before any server gets a weight.
    pub(super) fn before_opening(&mut self, plan: SysctlPlan) {
        if !plan.template {
            self.template.set(false);
        }
    }

    /// The second step, before servers get weight 0 and `removed` leave. The kernel reads the sysctl during a removal.
    pub(super) fn before_closing(
        &mut self,
        plan: SysctlPlan,
        removed: Vec<EntryId>,
        client: &mut Client,
        now: Time,
    ) {
        self.template.set(plan.template);
        if plan.nodest {
            self.nodest.set(true);
        }
        if removed.is_empty() {
            return;
        }

        self.host.flush_end = now + FLUSH_TIME;
        if plan.resets_removed {
            self.nodest.set(true);
        }
        if plan.resets_removed && self.host.can_flush {
            self.deleted.record_flush(now);
        } else if plan.resets_removed || (self.resets_deleted && self.deleted.is_rebuilding(now)) {
            self.deleted.expire(removed, now + lifetime(client));
        }
    }

    /// The last step, when the kernel has `table`. `own` are the configured services.
    pub(super) fn after_write(
        &mut self,
        plan: SysctlPlan,
        client: &mut Client,
        table: &Table,
        own: &BTreeSet<ServiceKey>,
        now: Time,
    ) {
        self.plan = plan;
        let overdue = self.deleted.advance(|id| lists(table, id), now);
        if !overdue.is_empty() {
            let (expiring, retired): (Vec<_>, Vec<_>) =
                overdue.into_iter().partition(|(key, _)| own.contains(key));
            let end = now + lifetime(client);
            self.deleted.expire(expiring, end);
            self.deleted.retire(retired, end);
        }

        let has_service = |(key, _): &EntryId| table.services.contains_key(key);
        let must_end = self.host.nodest == Control::Ours && self.deleted.must_end(has_service);
        self.nodest.set(plan.nodest || must_end);
        if must_end && self.host.can_flush {
            let server = self.deleted.expiring().find(has_service);
            if server.is_some_and(|id| flush(client, id)) {
                self.deleted.record_flush(now);
            }
        }
        self.deadline =
            earliest([self.deleted.deadline(now), Some(self.host.flush_end).filter(|end| now < *end)]);
    }

    /// Tells the next daemon which servers may have connections. `listed` are those in the daemon's services.
    pub(super) fn save(&mut self, listed: impl Iterator<Item = EntryId> + Clone) {
        if self.resets_deleted {
            self.file.save(listed.chain(self.deleted.servers()));
        }
    }

    /// Turns `expire_nodest_conn` off at a stop, if only a past removal keeps it on.
    pub(super) fn end_hold(&mut self) {
        if self.host.can_flush && !self.plan.nodest && self.deleted.expiring().next().is_none() {
            self.nodest.set(false);
        }
    }

    /// Turns both sysctls off and leaves nothing for the next daemon, because this one removes its services.
    pub(super) fn clear(&mut self) {
        self.file.remove();
        self.nodest.set(false);
        self.template.set(false);
    }
}

/// Returns true if `expire_nodest_conn` could send a client of these servers back and forth between two directors.
pub(crate) fn may_loop(addresses: impl Iterator<Item = IpAddr>) -> bool {
    Layout::read(addresses).is_ok_and(|layout| !ExpireNodestConn.is_safe_in(layout))
}

/// Makes the kernel drop the connections of all missing servers, by adding one of them and deleting it again.
fn flush(client: &mut Client, (key, endpoint): EntryId) -> bool {
    let mut succeeds = |op| client.apply(&[op]).iter().all(Result::is_ok);
    // Only a tunnel suits a server of either address family.
    let server = Server::new(Forward::Tunnel(Tunnel::Ipip), 0);
    // The addition fails if a script has just added the server, which must then stay.
    succeeds(Op::AddServer(key, endpoint, server)) && succeeds(Op::DelServer(key, endpoint))
}

/// Returns how long a removed server can have connections. No packet renews their entries.
fn lifetime(client: &mut Client) -> Duration {
    let Ok(timeouts) = client.timeouts() else { return DEFAULT_LIFETIME };
    Duration::from_secs(timeouts.tcp.max(timeouts.tcp_fin).max(timeouts.udp).into())
}
