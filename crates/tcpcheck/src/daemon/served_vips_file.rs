//! Publishes the VIPs that this host can serve in a file for `vrrpd --follow-checks`.

use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::clock;
use lvs_core::sys::file::{self, replace_run_file};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::VipReport;

use super::{Daemon, RETRY_DELAY};

/// How often the file's modification time is updated, so that vrrpd can see that the daemon is alive.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// The file that tells vrrpd which VIPs are served.
#[derive(Default)]
pub(crate) struct ServedFile {
    /// The contents that were last written.
    written: VipReport,
    /// When to rewrite or touch the file next.
    pub due: Option<Time>,
    failed: bool,
}

impl ServedFile {
    /// Writes the file if its contents changed, and touches it otherwise. Only the first of consecutive errors is logged.
    fn write(&mut self, path: io::Result<PathBuf>, report: VipReport, now: Time) {
        let result = path.and_then(|path| {
            if self.written == report {
                // The file is not created until there is a service.
                return if report.served.is_empty() {
                    Ok(())
                } else {
                    file::open(path)?.set_modified(UNIX_EPOCH + clock::unix())
                };
            }
            replace_run_file(&path, report.to_string().as_bytes())
        });
        self.due = Some(now + if result.is_ok() { HEARTBEAT_INTERVAL } else { RETRY_DELAY });
        let failed = std::mem::replace(&mut self.failed, result.is_err());
        match result {
            Ok(()) => self.written = report,
            Err(e) if !failed => {
                log::error!("cannot write the list of served VIPs for vrrpd: {e}; trying again every second");
            }
            Err(_) => {}
        }
    }

    /// Schedules a rewrite if the file has been deleted.
    pub(super) fn forget_missing(&mut self, path: io::Result<PathBuf>, now: Time) {
        if path.is_ok_and(|path| !path.exists()) {
            self.written = VipReport::default();
            // After a failure, a retry is already scheduled.
            if !self.failed {
                self.due = Some(now);
            }
        }
    }
}

impl Daemon {
    /// Updates the file of served VIPs. A VIP is served if one of its services has its quorum and is in the kernel.
    ///
    /// A server that a roll has drained counts while it is up. The other director knows nothing of the roll, and would give
    /// clients to that server in the middle of its update.
    pub(super) fn publish_served(&mut self, now: Time) {
        let Some(table) = &self.table else { return };
        let mut report = VipReport::default();
        // vrrpd ignores a VIP that is not listed, and would take it from a director that serves it.
        if let Some(rules) = &mut self.rules {
            let skipped = rules.skipped_services(|key| table.has(key));
            report.served.extend(skipped.iter().filter_map(vip).map(|vip| (vip, false)));
        }
        for service in self.monitor.services() {
            let has_quorum = !service.is_overloaded() && self.monitor.has_quorum_apart_from_rolls(service);
            let is_unchecked = !has_quorum && self.monitor.has_unchecked_server(service);
            for key in service.keys() {
                let Some(vip) = vip(key) else { continue };
                // The kernel refuses an unknown scheduler. With `--by-vip`, a service is added only after its VIP.
                let is_loaded = table.has(key) || self.local_vips.is_some();
                *report.served.entry(vip).or_default() |= is_loaded && has_quorum;
                if is_loaded && is_unchecked {
                    report.unchecked.insert(vip);
                }
            }
        }
        self.served.write(self.served_path(), report, now);
    }

    /// Returns the path of this daemon's file. Each daemon in a network namespace has its own.
    pub(super) fn served_path(&self) -> io::Result<PathBuf> {
        let place = self.table.as_ref().map_or(1, |table| table.owner.place);
        table_owner::served_file().map(|first| match place {
            1 => first,
            _ => first.with_extension(place.to_string()),
        })
    }

    /// Marks all VIPs as not served, after the table has been cleared.
    pub(super) fn publish_nothing_served(&mut self, now: Time) {
        let served = self.served.written.served.keys().map(|vip| (*vip, false)).collect();
        self.served.write(self.served_path(), VipReport { served, ..VipReport::default() }, now);
    }
}

/// Returns the VIP of a service, or `None` for a fwmark service.
pub(crate) fn vip(key: &ServiceKey) -> Option<IpAddr> {
    Some(key.vip()?.addr)
}
