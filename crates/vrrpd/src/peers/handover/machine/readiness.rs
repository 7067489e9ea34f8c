//! Reports whether a planned failover would keep the connections, and what prevents it.

use lvs_protocol::vrrpd::HandoverStatus;

use super::{Facts, Machine};
use crate::instance::Instance;
use crate::peers::control::Kind;
use crate::peers::services::Load;
use crate::protocol::event::State;
use crate::report::handover::Readiness;

impl Machine {
    /// Returns the state of the least prepared instance, or `None` if no instance has load-balanced services.
    pub(in crate::peers) fn status(&self, is_disabled: bool, facts: &Facts<'_>) -> Option<HandoverStatus> {
        let states = facts.instances.iter().filter_map(|i| Some((self.readiness(i, facts)?, i)));
        let (readiness, instance) = states.max_by_key(|(readiness, _)| *readiness)?;
        let readiness = if is_disabled { Readiness::Disabled } else { readiness };
        let target = facts.target(&instance.spec);
        let mut status = readiness.status(&target.interface, target.group);
        for instance in facts.instances {
            let messages = self.sender.peers.recent(instance.id, &[Kind::Offer, Kind::Accept], facts.now);
            status.peers.extend(messages.map(|message| message.from));
        }
        status.copy = self.sender.progress(facts);
        status.in_progress = status.copy.is_some() || self.sender.is_moving();
        status.last = self.sender.last(facts.now);
        Some(status)
    }

    fn readiness(&self, instance: &Instance, facts: &Facts<'_>) -> Option<Readiness> {
        let (Instance { id, spec, router, .. }, peers) = (instance, &self.sender.peers);
        let (load, is_offered) = (facts.load(spec), peers.has_recent(*id, &[Kind::Offer], facts.now));
        if load == Load::default() && !facts.is_configured(spec) && !is_offered {
            return None;
        }
        let answers = [Kind::Accept, Kind::BackupOnly, Kind::OtherReceiver, Kind::NoServices];
        let answer = match router.state() {
            _ if load.has_local_server && load.servers.is_empty() => return Some(Readiness::LocalServers),
            _ if load.has_mixed_families => return Some(Readiness::MixedFamilies),
            State::Master | State::Leaving => {
                answers.into_iter().find(|a| peers.has_recent(*id, &[*a], facts.now))
            }
            State::Backup if is_offered => facts.obstacle(spec).or(Some(Kind::Accept)),
            State::Backup => return Some(Readiness::NoOffer),
            _ => return Some(Readiness::NotInElection),
        };
        let mut backups = peers.recent(*id, &[Kind::Accept], facts.now);
        Some(match answer {
            Some(Kind::Accept) if backups.all(|backup| backup.knows(&load.servers)) => Readiness::Ready,
            Some(Kind::BackupOnly) => Readiness::BackupOnly,
            Some(Kind::OtherReceiver) => Readiness::OtherReceiver,
            Some(_) => Readiness::NoServices,
            None => Readiness::NoAnswer,
        })
    }
}
