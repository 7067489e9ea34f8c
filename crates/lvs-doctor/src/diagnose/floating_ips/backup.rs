//! Tests a floating IP from a backup, whose SYNs travel the last hop of the clients' path.
//!
//! A failure is only a note: the master may run other programs, and its firewall may admit only the clients' networks.

use super::FloatingIp;
use crate::observe::requests::Answer::{Accepted, Refused, Silent};
use crate::report::Severity::Note;
use crate::report::{Code, Problems};
use crate::verdict::Service;

impl FloatingIp<'_> {
    pub(super) fn on_backup(&self, found: &mut Problems) -> Service {
        if let Some(master) = self.evidence.daemons.master_of(&self.instance.name) {
            for listener in self.services {
                let (code, what) = match (self.answer(self.vip, listener), self.answer(master, listener)) {
                    (Some(Refused), Some(Accepted)) => {
                        (Code::RipOnly, "accepts that port at its own address only")
                    }
                    (Some(Refused), _) => (Code::NoListener, "refuses that port"),
                    (Some(Silent), Some(Accepted)) => {
                        (Code::VipUnreachable, "answers at its own address only")
                    }
                    _ => continue,
                };
                let (to, program) = (self.at(listener), listener.program());
                let cause = format!("{program} would serve {to} here, but the master {master} {what}");
                found.add(Note, code, to, &cause, &format!("on {master}: lvs-doctor"));
            }
        }
        match self.services.iter().find(|listener| self.answer(self.vip, listener) == Some(Accepted)) {
            Some(open) => Service::served(&self.at(open), "the master accepted a SYN from this host"),
            None => Service::on_standby(&self.vip),
        }
    }
}
