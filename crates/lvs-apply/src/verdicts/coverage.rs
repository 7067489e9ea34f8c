//! Gives each kind of change a test, or the note that it has none. No `match` here has a catch-all arm.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::plan::{Difference, Setting};

use super::{Code, Verdict, enumerate};
use crate::change::{Change, ServerChange};

/// The tests that a list of changes needs.
#[derive(Default)]
pub(crate) struct Coverage {
    /// The VIPs that no other host may have.
    pub new_vips: BTreeSet<IpAddr>,
    /// The services in which a server must pass its checks.
    pub services: BTreeSet<String>,
    /// True if clients may take a new path.
    pub probes_paths: bool,
    /// The results that need no probe.
    pub verdicts: Vec<Verdict>,
}

impl Coverage {
    pub(crate) fn of(changes: &[Change]) -> Self {
        let mut coverage = Self::default();
        for change in changes {
            coverage.add(change);
        }
        coverage
    }

    fn add(&mut self, change: &Change) {
        match change {
            Change::AddedVip(vip) => {
                self.new_vips.insert(*vip);
                self.probes_paths = true;
            }
            Change::RemovedVip(vip) => self.confirm_removal(&format!("the VIP {vip}")),
            Change::RemovedService { service, .. } => self.confirm_removal(&format!("the service {service}")),
            Change::AddedService { service, .. }
            | Change::AddedServer { service, .. }
            | Change::RemovedServer { service, .. } => self.test_service(service),
            Change::Addresses { service, removed } => {
                self.test_service(service);
                if !removed.is_empty() {
                    self.confirm_removal(&format!("{} of {service}", enumerate(removed)));
                }
            }
            Change::Server { service, details, .. } => {
                for detail in details {
                    match detail {
                        ServerChange::Weight { .. }
                        | ServerChange::Method { .. }
                        | ServerChange::Drained
                        | ServerChange::Resumed
                        | ServerChange::Checks { .. } => self.test_service(service),
                    }
                }
            }
            // Its effect on the table is another change in the list.
            Change::DroppedEdit(_) => {}
            Change::Setting(difference) => self.add_difference(difference),
        }
    }

    fn add_difference(&mut self, difference: &Difference) {
        match difference {
            Difference::Named { subject, setting, .. } => match setting {
                Setting::SorryServer => {
                    self.probes_paths = true;
                    self.leave_untested(&format!("what the clients of {subject} get without a real server"));
                }
                Setting::Scheduler
                | Setting::Persistence
                | Setting::Name
                | Setting::Vrid
                | Setting::Interface
                | Setting::Priority
                | Setting::TrackedScripts => self.leave_untested(&format!("the new {setting} of {subject}")),
            },
            Difference::Other(subject) => {
                self.leave_untested(&format!("other settings of {subject}"));
            }
            Difference::Option { name, .. } => self.leave_untested(&format!("the change of {name}")),
            Difference::AddedSync => self.leave_untested("the connection sync"),
            Difference::RemovedSync => {
                let message = "without the connection sync, open connections can break if the master crashes";
                self.verdicts.push(Code::Removal.note(message.to_owned()));
            }
            Difference::AddedInstance(name) => {
                self.leave_untested(&format!("the election of instance {name}"));
            }
            Difference::RemovedInstance(name) => {
                self.leave_untested(&format!("the removal of instance {name}"));
            }
            Difference::MovedVip { vip, from, to } => {
                let message = format!(
                    "{vip} would move from {from} to {to}: until both directors have this change, both or neither may hold it"
                );
                self.verdicts.push(Code::Election.unconfirmed(message));
            }
            Difference::LosesMaster { instance, master, cause } => {
                let message = format!(
                    "{instance} would no longer match the master {master} in its {cause}, so both could hold the VIPs"
                );
                let help = "undo this edit, or stop vrrpd here until the master has the same setting";
                self.verdicts.push(Code::Election.unconfirmed(message).with_help(help));
            }
            Difference::TakesSource { instance, vip } => {
                let message = format!(
                    "{vip} is this director's own address, which {instance} would delete whenever it is not master"
                );
                self.verdicts.push(Code::VipUnused.failed(message, "correct the VIP"));
            }
        }
    }

    fn test_service(&mut self, name: &str) {
        self.services.insert(name.to_owned());
        self.probes_paths = true;
    }

    fn confirm_removal(&mut self, what: &str) {
        self.verdicts.push(Code::Removal.unconfirmed(format!("this director would stop serving {what}")));
    }

    fn leave_untested(&mut self, what: &str) {
        self.verdicts.push(Code::NotTested.note(format!("not tested: {what}")));
    }
}
