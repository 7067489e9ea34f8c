//! What has settled after one event on one setup, and the two rules that hold for all of them.

use std::fmt;

use crate::clients::Sample;
use crate::event::Event;
use crate::setup::{A, DIRECTORS};
use crate::site::Site;

const NAGIOS_CRITICAL: i32 = 2;

pub(crate) struct Cell {
    pub(crate) event: Event,
    pub(crate) clients: Sample,
    pub(crate) vip_path: Vec<&'static str>,
    /// The exit statuses of `tcpcheck status` on a and b.
    pub(crate) status: [Option<i32>; 2],
    /// The exit statuses of `lvs-doctor --nagios` on a and b.
    pub(crate) doctor: [Option<i32>; 2],
    /// True if a firewall blocks the probes of lvs-doctor, which then cannot tell that the servers have the VIP.
    pub(crate) is_doctor_blocked: bool,
    pub(crate) remarks: Vec<String>,
}

impl Cell {
    pub(crate) fn observe(site: &mut Site, event: Event) -> Self {
        let clients = site.clients.sample();
        let status = site.tcpcheck_status();
        let mut doctor = [None; 2];
        // lvs-doctor takes much of the test's time, so the backup runs it only where it is the subject.
        let includes_backup = matches!(event, Event::None | Event::BootWithoutTable(_));
        let master = master_index(&site.vip_path());
        for (index, director) in DIRECTORS.into_iter().enumerate() {
            if index == master || includes_backup {
                doctor[index] = site.run(director, "lvs-doctor --nagios");
            }
        }
        let mut remarks = Vec::new();
        if !clients.has_failures && site.clients.proxy_fails() {
            remarks.push("proxy fails".to_owned());
        }
        let later = site.clients.sample();
        if later != clients {
            remarks.push(format!("then {later}"));
        }
        let is_doctor_blocked = site.setup.has_firewall;
        Self { event, clients, vip_path: site.vip_path(), status, doctor, is_doctor_blocked, remarks }
    }

    pub(crate) fn broken_rule(&self) -> Option<&'static str> {
        let on_master = self.doctor[master_index(&self.vip_path)];
        if self.clients.has_failures && on_master != Some(NAGIOS_CRITICAL) {
            return Some("clients keep failing, but lvs-doctor is not critical on the master");
        }
        let fails = |statuses: [Option<i32>; 2]| statuses.iter().flatten().any(|status| *status != 0);
        let has_alarm = fails(self.status) || fails(self.doctor) && !self.is_doctor_blocked;
        if self.event == Event::None && has_alarm {
            return Some("a healthy site raises an alarm");
        }
        None
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&row([
            self.event.name(),
            &self.clients.to_string(),
            &self.vip_path.join(">"),
            &statuses(self.status),
            &statuses(self.doctor),
            &self.remarks.join(", "),
        ]))
    }
}

/// Returns the master's index in [`DIRECTORS`]. Without a single master, b counts, because it always has power.
fn master_index(vip_path: &[&str]) -> usize {
    if vip_path.last() == Some(&A.name) { 0 } else { 1 }
}

/// Formats the cells of a setup as they appear in the expected table.
pub(crate) fn section(setup: &str, cells: &[Cell]) -> String {
    let mut lines = vec![row([&format!("[{setup}]"), "clients", "VIP", "status", "doctor", ""])];
    lines.extend(cells.iter().map(Cell::to_string));
    lines.join("\n") + "\n\n"
}

fn row([event, clients, vip, status, doctor, remarks]: [&str; 6]) -> String {
    format!("{event:24} | {clients:14} | {vip:5} | {status:6} | {doctor:6} | {remarks}").trim_end().to_owned()
}

fn statuses(statuses: [Option<i32>; 2]) -> String {
    statuses.map(|status| status.map_or("-".to_owned(), |status| status.to_string())).join(" ")
}
