//! Routes changes of tracked interfaces, scripts, files and processes to the routers.

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::Daemon;
use crate::config::ConfigSource;
use crate::instance::Instance;
use crate::keepalived_log;
use crate::notify::Event;
use crate::protocol::event::{Ability, Input, State, Tracked};
use crate::track::priority::Doubt;
use crate::track::{Kind, TrackState};

impl<S: ConfigSource> Daemon<S> {
    /// Passes the tracked priority and faults to a router, and starts it once all its trackers have a result.
    pub(super) fn update_tracked(&mut self, at: usize, now: Time) {
        let (is_cut_off, lacks_vip_link) = (self.is_cut_off(at), self.lacks_vip_link(at));
        let instance = &mut self.instances[at];
        let tracked = self.watch.with_ability(&instance.spec.name, instance.tracking.tracked());
        let ability = if lacks_vip_link { Some(Ability::NoServer) } else { tracked.ability };
        let tracked = Tracked { is_cut_off, ability, ..tracked };
        instance.is_serving = self.watch.is_serving(&instance.spec.name) && !lacks_vip_link;
        instance.highest_priority = instance.highest_priority.max(tracked.priority);
        let begins = instance.router.state() == State::Init
            && !instance.tracking.is_pending()
            && !self.process.stopping;
        let before = instance.router.tracked();
        let is_demoted = instance.tracking.is_demoted_since(before);
        if tracked.priority != before.priority {
            keepalived_log::priority(&instance.spec.name, before.priority, tracked.priority);
        }
        if tracked != before {
            self.handle_one(at, Input::Track(tracked), now);
        }
        if is_demoted {
            self.handle_one(at, Input::GiveWay, now);
        }
        let state = self.instances[at].router.state();
        if tracked.priority != before.priority && matches!(state, State::Backup | State::Master) {
            self.notify_queue.push(&self.instances[at], Event::Priority(state == State::Master));
        }
        if begins && !self.instances[at].started {
            self.instances[at].started = true;
            self.handle_one(at, Input::Start, now);
        }
    }

    /// Applies changes of tracked scripts, files and processes.
    pub(super) fn take_track_changes(&mut self) {
        let now = clock::now();
        let mut changes = Vec::new();
        for instance in self.instances.iter().filter(|instance| instance.spec.follows_checks) {
            self.watch.set_serving_peer(&instance.spec.name, self.handover.serving_peer(instance.id, now));
        }
        self.watch.process_events(now, &mut changes);
        for change in &changes {
            // This text is part of the `--record` format and must not change.
            self.recording.cause(&format_args!(
                "News {{ kind: {:?}, name: {:?}, standing: {:?} }}",
                change.kind, change.name, change.state
            ));
            for at in 0..self.instances.len() {
                let Instance { spec, tracking, .. } = &mut self.instances[at];
                if tracking.set(change.kind, &change.name, change.state) {
                    let kind = change.kind.name();
                    let state = match change.state {
                        TrackState::Value(number) => number.to_string(),
                        TrackState::Doubtful => "Down".to_owned(),
                        other => format!("{other:?}"),
                    };
                    log::info!("{}: {kind} {} is {state}: {tracking}", spec.name, change.name);
                }
            }
        }
        if !changes.is_empty() {
            self.update_all_tracked(now);
        }
    }

    /// Copies the current state of all trackers into every instance.
    pub(super) fn load_track_states(&mut self) {
        for Instance { spec, tracking, .. } in &mut self.instances {
            tracking.set_provisional(|kind, name| match kind {
                Kind::Script if self.watch.is_provisional(name) => true,
                // The instance cannot work without the interfaces of its addresses and routes.
                Kind::Interface if spec.other_links.iter().any(|link| link == name) => false,
                _ => spec.provisional_trackers.contains(&(kind, name.to_owned())),
            });
        }
        for change in self.watch.all() {
            for instance in &mut self.instances {
                instance.tracking.set(change.kind, &change.name, change.state);
            }
        }
    }

    /// Passes the tracked priority and faults to every router.
    pub(super) fn update_all_tracked(&mut self, now: Time) {
        for at in 0..self.instances.len() {
            let doubts = self.members_of(at).into_iter().map(|m| self.instances[m].tracking.own_doubt());
            let doubt = doubts.max().unwrap_or(Doubt::None);
            self.instances[at].tracking.set_group_doubt(doubt);
            self.update_tracked(at, now);
        }
        self.propagate_groups(now);
    }
}
