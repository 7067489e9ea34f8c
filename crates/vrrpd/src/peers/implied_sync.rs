//! With `--vip`: decides whether the connections are synchronized, and whether a backup stops forwarding.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::proc_ip_vs;
use lvs_core::sys::clock;
use lvs_core::sys::process::background_task::Background;
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::{BORROWED, IpvsSysctl};
use lvs_protocol::safeguards::{Safeguard, SafeguardKind};

use crate::config::{Choice, Spec};
use crate::host::balancing::Balancing;
use crate::host::snapshot::HostSnapshot;
use crate::host::sync_daemons::{self, OwnedDaemon};

/// The least pause between two readings of the table, and its least multiple of a reading's duration.
const READ_INTERVAL: Duration = Duration::from_secs(2);
const PAUSE_FACTOR: u32 = 200;
const THREAD_POLL_INTERVAL: Duration = Duration::from_millis(20);
const STACK_BYTES: usize = 128 * 1024;
/// Sync goes on for this long without a server, because a script may be rebuilding the table.
const EMPTY_TABLE_TIME: Duration = Duration::from_secs(30);

/// Why the default does not apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Obstacle {
    #[error("this host balances no service on a VIP")]
    NoService,
    #[error("another program runs a sync daemon")]
    OtherDaemon,
    #[error("another vrrpd runs on this host, and the kernel's sync can follow only one")]
    OtherVrrpd,
    #[error("a service has a server of the other address family, which the kernel cannot synchronize")]
    MixedFamilies,
}

/// What the readings have shown. A failed server leaves the table, so one reading says too little.
#[derive(Debug, Default)]
struct Site {
    /// When the table was first seen without a service, if it has had one.
    empty_since: Option<Time>,
    has_service: bool,
    has_mixed_families: bool,
    has_other_service: bool,
    /// True if this host is a real server too.
    is_dual_role: bool,
    has_other_daemon: bool,
    /// How many readings in a row have found another vrrpd. A single one may have caught a short command.
    other_vrrpd_readings: u8,
    /// True once sync has begun. A script that starts its daemons later gets only the unused role, so it cannot take over.
    is_syncing: bool,
}

impl Site {
    fn record(&mut self, table: Balancing, keeps_vip: bool, now: Time) {
        self.empty_since = (!table.has_service).then(|| self.empty_since.unwrap_or(now));
        let is_long_empty = self.empty_since.is_some_and(|since| now.since(since) >= EMPTY_TABLE_TIME);
        self.has_service = table.has_service || self.has_service && !is_long_empty;
        self.has_mixed_families |= table.has_mixed_families;
        self.has_other_service |= table.has_other_service;
        self.other_vrrpd_readings =
            if table.has_other_vrrpd { self.other_vrrpd_readings.saturating_add(1) } else { 0 };
        self.is_dual_role = keeps_vip && (self.is_dual_role || table.has_local_server);
    }

    fn obstacle(&self) -> Option<Obstacle> {
        // Without its receiver, a backup that is also a real server would forward in a loop.
        // With it, the host forwards nothing, not even for the other vrrpd's services.
        let needs_receiver = self.is_dual_role && !self.has_other_service;
        if self.other_vrrpd_readings > 1 && !needs_receiver {
            Some(Obstacle::OtherVrrpd)
        } else if self.has_other_daemon && !self.is_syncing {
            Some(Obstacle::OtherDaemon)
        } else if self.has_mixed_families {
            Some(Obstacle::MixedFamilies)
        } else {
            (!self.has_service).then_some(Obstacle::NoService)
        }
    }
}

/// Follows the host's table and sync daemons.
pub struct ImpliedSync {
    choice: Choice,
    site: Site,
    needs_backup_only: bool,
    /// The reading in the background, which also returns its duration.
    reading: Option<Background<(Balancing, Duration)>>,
    due: Time,
}

impl ImpliedSync {
    /// Reads the table at once, so that the router starts with its final settings.
    pub fn start(choice: Choice, spec: &Spec, owned: &[OwnedDaemon], host: &HostSnapshot) -> Self {
        let is_dual_role = IpvsSysctl::BackupOnly.is_temporary() && keeps_vip(spec, host);
        let site = Site { is_dual_role, ..Site::default() };
        let mut sync = Self {
            choice,
            site,
            needs_backup_only: is_dual_role,
            reading: None,
            due: clock::now() + READ_INTERVAL,
        };
        let (vips, local) = addresses(spec, host);
        sync.record(Balancing::read(&vips, &local), spec, owned, host);
        sync
    }

    /// Returns when [`Self::tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        (self.choice != Choice::Off).then_some(self.due)
    }

    /// Starts or finishes a reading. `owned` are the sync daemons that this vrrpd has started.
    pub fn tick(&mut self, spec: &Spec, owned: &[OwnedDaemon], host: &HostSnapshot, now: Time) {
        self.due = now + THREAD_POLL_INTERVAL;
        match self.reading.as_ref().map(Background::value) {
            Some(Err(TryRecvError::Empty)) => {}
            Some(result) => {
                let (table, duration) = result.unwrap_or_default();
                (self.reading, self.due) =
                    (None, now + READ_INTERVAL.max(duration * PAUSE_FACTOR).min(EMPTY_TABLE_TIME));
                self.record(table, spec, owned, host);
            }
            None => {
                let (vips, local) = addresses(spec, host);
                let read = move || (Balancing::read(&vips, &local), clock::now().since(now));
                let has_ipvs = Path::new(proc_ip_vs::PATH).exists();
                self.reading =
                    has_ipvs.then(|| Background::spawn("balancing", STACK_BYTES, read).ok()).flatten();
                if self.reading.is_none() {
                    self.due = now + READ_INTERVAL;
                }
            }
        }
    }

    /// Updates the site, and sets `backup_only` for it. Without that sysctl, two such hosts forward in a loop.
    fn record(&mut self, table: Balancing, spec: &Spec, owned: &[OwnedDaemon], host: &HostSnapshot) {
        self.site.record(table, keeps_vip(spec, host), clock::now());
        self.site.has_other_daemon = sync_daemons::has_foreign(owned, &spec.implied_sync_daemon());

        self.site.is_syncing = self.is_active();

        // Another vrrpd may need the sysctl, so it is turned off only when this one's need ends.
        let is_needed = self.is_active() && self.site.is_dual_role && !self.site.has_other_daemon;
        if !std::mem::replace(&mut self.needs_backup_only, is_needed) && !is_needed {
            return;
        }
        let (sysctl, (from, to)) =
            (IpvsSysctl::BackupOnly, if is_needed { (0, BORROWED) } else { (BORROWED, 0) });
        if sysctl.value() == Some(from) {
            match sysctl.write(to) {
                Ok(()) if is_needed => {
                    log::info!("this host is also a real server, so it forwards only as the master");
                }
                Ok(()) => log::info!("{sysctl} is off again"),
                Err(e) if is_needed => {
                    log::warn!("{e}; set it to 1 on the host, or packets can loop between the directors");
                }
                Err(e) => log::debug!("{e}"),
            }
        }
    }

    fn is_active(&self) -> bool {
        self.safeguard().is_active()
    }

    /// Returns the instance's `lvs_sync_daemon`.
    pub fn daemon(&self, spec: &Spec) -> Option<SyncDaemon> {
        self.is_active().then(|| spec.implied_sync_daemon())
    }

    /// Returns whether sync is active, and why not.
    pub fn safeguard(&self) -> Safeguard {
        let kind = SafeguardKind::SyncConnections;
        match (self.choice, self.site.obstacle()) {
            (Choice::Off, _) => kind.off("--no-sync-connections"),
            (Choice::Default, Some(obstacle)) => kind.inactive(obstacle),
            (Choice::Default, None) => kind.active(),
            (Choice::On, _) => Safeguard { reason: Some("--sync-connections".to_owned()), ..kind.active() },
        }
    }
}

/// Returns true if the host has a VIP even as a backup, as a real server does.
fn keeps_vip(spec: &Spec, host: &HostSnapshot) -> bool {
    spec.vips.iter().any(|vip| {
        let home = host.link(&vip.dev).map(|link| link.index);
        host.addresses().any(|own| own.prefix.addr == vip.prefix.addr && Some(own.link) != home)
    })
}

/// Returns the VIPs, and the host's other addresses.
fn addresses(spec: &Spec, host: &HostSnapshot) -> (BTreeSet<IpAddr>, BTreeSet<IpAddr>) {
    let vips: BTreeSet<_> = spec.vips.iter().map(|vip| vip.prefix.addr).collect();
    let local = host.addresses().map(|own| own.prefix.addr).filter(|own| !vips.contains(own)).collect();
    (vips, local)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVICE: Balancing = Balancing {
        has_service: true,
        has_other_service: false,
        has_local_server: false,
        has_mixed_families: false,
        has_other_vrrpd: false,
    };

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn sync_begins_with_a_service_and_outlasts_a_rebuild() {
        let mut site = Site::default();
        for (seconds, table, expected) in [
            (0, Balancing::default(), Some(Obstacle::NoService)),
            (2, SERVICE, None),
            (4, Balancing::default(), None),
            (33, Balancing::default(), None),
            (34, Balancing::default(), Some(Obstacle::NoService)),
        ] {
            site.record(table, false, at(seconds));
            assert_eq!(site.obstacle(), expected, "at {seconds} s");
        }
    }

    #[test]
    fn failed_server_still_counts() {
        let mut site = Site::default();
        site.record(Balancing { has_local_server: true, has_mixed_families: true, ..SERVICE }, true, at(0));
        site.record(SERVICE, true, at(2));
        assert_eq!((site.is_dual_role, site.obstacle()), (true, Some(Obstacle::MixedFamilies)));

        site.record(SERVICE, false, at(4));
        assert!(!site.is_dual_role, "a host without the VIP is no real server");
    }
}
