//! Publishes the VIPs that this host can serve in a file for `vrrpd --follow-checks`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, ServiceKey};
use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::clock;
use lvs_core::sys::file::{self, replace_run_file};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::VipReport;

use super::RETRY_DELAY;
use crate::checks::outcome::{Outcome, Reason};
use crate::control::spare_capacity::has_quorum_apart_from_rolls;
use crate::kernel::Kernel;
use crate::monitor::{Monitor, MonitoredService};
use crate::rules::Rules;

/// How often the file's modification time is updated, so that vrrpd can see that the daemon is alive.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// For how long the answer of a failed server counts.
const CONTACT_MEMORY: Duration = Duration::from_secs(30);

/// The file that tells vrrpd which VIPs are served.
pub(super) struct ServedFile {
    /// The number that distinguishes the daemons of a network namespace. Each has its own file.
    place: usize,
    /// The contents that were last written.
    written: VipReport,
    /// When to rewrite or touch the file next.
    due: Option<Time>,
    failed: bool,
    contacts: RecentContacts,
}

impl ServedFile {
    pub(super) fn new(place: Option<usize>) -> Self {
        Self {
            place: place.unwrap_or(1),
            written: VipReport::default(),
            due: None,
            failed: false,
            contacts: RecentContacts::default(),
        }
    }

    /// Returns when [`Self::publish`] must run even without a change.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Writes the file if its contents changed, and touches it otherwise. Only the first of consecutive errors is logged.
    fn write(&mut self, report: VipReport, now: Time) {
        let result = self.path().and_then(|path| {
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
    pub(super) fn forget_missing(&mut self, now: Time) {
        if self.path().is_ok_and(|path| !path.exists()) {
            self.written = VipReport::default();
            // After a failure, a retry is already scheduled.
            if !self.failed {
                self.due = Some(now);
            }
        }
    }

    /// Updates the file of served VIPs. A VIP is served if one of its services has its quorum and is in the kernel.
    ///
    /// A server that a roll has drained counts while it is up. The other director knows nothing of the roll, and would give
    /// clients to that server in the middle of its update.
    pub(super) fn publish(
        &mut self,
        monitor: &Monitor,
        kernel: &Kernel,
        rules: Option<&mut Rules>,
        is_by_vip: bool,
        now: Time,
    ) {
        let has_mixed_families = monitor.services().iter().any(has_mixed_families);
        let (mut report, mut failed) =
            (VipReport { has_mixed_families, ..VipReport::default() }, BTreeSet::new());
        // vrrpd ignores a VIP that is not listed, and would take it from a director that serves it.
        if let Some(rules) = rules {
            let skipped = rules.skipped_services(|key| kernel.has(key));
            report.served.extend(skipped.iter().filter_map(vip).map(|vip| (vip, false)));
        }
        for service in monitor.services() {
            let has_quorum = !service.is_overloaded() && has_quorum_apart_from_rolls(monitor, service);
            let is_unchecked = !has_quorum && monitor.has_unchecked_server(service);
            let contact = (!has_quorum).then(|| best_contact(monitor, service));
            if !has_quorum {
                let vips = if is_drained(service) { &mut report.drained } else { &mut failed };
                vips.extend(service.keys().iter().filter_map(vip));
            }
            for key in service.keys() {
                let Some(vip) = vip(key) else { continue };
                // The kernel refuses an unknown scheduler. With `--by-vip`, a service is added only after its VIP.
                let is_loaded = kernel.has(key) || is_by_vip;
                *report.served.entry(vip).or_default() |= is_loaded && has_quorum;
                match contact.filter(|_| is_loaded).map(|contact| self.contacts.record(vip, contact, now)) {
                    Some(Contact::Responds) => report.responding.insert(vip),
                    Some(Contact::Refuses) => report.reached.insert(vip),
                    Some(Contact::Silent) | None => false,
                };
                if is_loaded && is_unchecked {
                    report.unchecked.insert(vip);
                }
            }
        }
        report.drained.retain(|vip| !failed.contains(vip));
        self.write(report, now);
    }

    fn path(&self) -> io::Result<PathBuf> {
        let place = self.place;
        table_owner::served_file().map(|first| match place {
            1 => first,
            _ => first.with_extension(place.to_string()),
        })
    }

    /// Marks all VIPs as not served, after the table has been cleared.
    pub(super) fn publish_nothing(&mut self, now: Time) {
        let served = self.written.served.keys().map(|vip| (*vip, false)).collect();
        self.write(VipReport { served, ..VipReport::default() }, now);
    }
}

/// Returns true if a service has servers, and the admin has taken all of them out.
fn is_drained(service: &MonitoredService) -> bool {
    let mut servers = service.servers().peekable();
    servers.peek().is_some()
        && servers.all(|(id, config, server)| {
            server.health().drained || *config.weight == 0 || service.is_manually_idle(id.rs)
        })
}

fn has_mixed_families(service: &MonitoredService) -> bool {
    let differs = |addr| service.keys().iter().any(|key| key.family() != Family::of(addr));
    let mut tunneled =
        service.config().real_servers.iter().filter(|server| matches!(*server.forward, Forward::Tunnel(_)));
    tunneled.any(|server| differs(server.endpoint.addr))
}

/// What the checks get from a failed server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Contact {
    Silent,
    Refuses,
    /// Its health page may be broken while its clients are served.
    Responds,
}

/// When each VIP last had each kind of contact. In an overload, single attempts succeed by luck, and the VIP must not follow them.
#[derive(Default)]
struct RecentContacts(BTreeMap<(IpAddr, Contact), Time>);

impl RecentContacts {
    /// Records a contact, and returns the VIP's best recent one.
    fn record(&mut self, vip: IpAddr, contact: Contact, now: Time) -> Contact {
        self.0.insert((vip, contact), now);
        let own = self.0.range((vip, contact)..=(vip, Contact::Responds));
        let mut recent = own.filter(|(_, time)| now.since(**time) < CONTACT_MEMORY);
        recent.next_back().map_or(contact, |((_, best), _)| *best)
    }
}

/// Returns the best contact with a kept server. Each server counts with its worst check.
fn best_contact(monitor: &Monitor, service: &MonitoredService) -> Contact {
    let kept = service.servers().filter(|(.., server)| server.health().kept);
    let contacts = kept.map(|(id, config, _)| {
        let checks = monitor.checks_of(id).map(|check| match check.attempts.last() {
            Some(Outcome::Fail(Reason::Refused)) => {
                let is_agent = check.key.task.dial().is_some_and(|dial| dial.to != *config.endpoint);
                if is_agent { Contact::Responds } else { Contact::Refuses }
            }
            Some(Outcome::Fail(Reason::SlowPage | Reason::SlowReply(_))) => Contact::Responds,
            Some(Outcome::Fail(why)) if !why.is_response() => Contact::Silent,
            _ => Contact::Responds,
        });
        checks.min().unwrap_or(Contact::Responds)
    });
    contacts.max().unwrap_or(Contact::Silent)
}

/// Returns the VIP of a service, or `None` for a fwmark service.
pub(crate) fn vip(key: &ServiceKey) -> Option<IpAddr> {
    Some(key.vip()?.addr)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answer_counts_at_once_and_for_30_seconds() {
        let mut contacts = RecentContacts::default();
        for (seconds, contact, expected) in [
            (0, Contact::Silent, Contact::Silent),
            (1, Contact::Responds, Contact::Responds),
            (20, Contact::Refuses, Contact::Responds),
            (31, Contact::Silent, Contact::Refuses),
            (50, Contact::Silent, Contact::Silent),
        ] {
            let now = Time::ZERO + Duration::from_secs(seconds);
            assert_eq!(contacts.record([10, 0, 0, 9].into(), contact, now), expected, "at {seconds} s");
        }
    }
}
