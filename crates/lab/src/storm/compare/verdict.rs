//! Sorts the differences of one step into intended and unlisted ones.

use super::difference::differences;
use super::intended::rules;
use super::observation::is_failure;
use super::{Difference, Intended, Key, Observation, Topic};
use crate::storm::plan::{Action, DaemonOp, HostOp, Instance, Layout, Node, Settings, SiteOp};

/// An action and what both sites observed after it.
#[derive(Clone, Copy)]
pub(crate) struct Step<'a> {
    pub(crate) settings: &'a Settings,
    /// The settings before their last change.
    pub(crate) old_settings: &'a Settings,
    /// The actions before this one.
    pub(crate) earlier: &'a [Action],
    pub(crate) action: &'a Action,
    pub(crate) theirs: &'a Observation,
    pub(crate) ours: &'a Observation,
}

#[derive(Debug, Default)]
pub(crate) struct Verdict {
    pub(crate) intended: Vec<(Difference, &'static Intended)>,
    pub(crate) unlisted: Vec<Difference>,
    /// The rule by which the sites are now in such different states that later steps cannot be compared.
    pub(crate) diverged_by: Option<&'static str>,
}

impl Step<'_> {
    /// Returns the earlier actions and this one.
    pub(super) fn so_far(&self) -> impl Iterator<Item = &Action> {
        self.earlier.iter().chain([self.action])
    }

    /// Returns true if an earlier action has changed a setting whose name starts with `prefix`.
    pub(super) fn has_changed(&self, prefix: &str) -> bool {
        self.earlier.iter().any(|action| matches!(action, Action::Set(set) if set.name().starts_with(prefix)))
    }

    /// Returns true if lvs-tools has no VIP twice, and serves every client that keepalived serves.
    pub(super) fn serves_as_well(&self) -> bool {
        let is_lost = |(key, answer): (&Key, &String)| {
            key.topic == Topic::Client
                && is_failure(answer)
                && self.theirs.state.get(key).is_some_and(|theirs| !is_failure(theirs))
        };
        self.ours.has_no_duplicate_vip() && !self.ours.state.iter().any(is_lost)
    }

    /// Returns the step with the settings that are in effect on `host`. After a change, one director reloads before the other.
    fn on(&self, host: Node) -> Self {
        let is_outdated = matches!(self.earlier.last(), Some(Action::Set(_)))
            && matches!((self.action, host), (Action::Daemon(_, reloaded, _), Node::Director(id)) if *reloaded != id);
        Self { settings: if is_outdated { self.old_settings } else { self.settings }, ..*self }
    }

    /// Returns true for the client of a VIP without a master on both sites, if the directors also have it on their
    /// loopback interfaces. The last master then answers until the client's ARP entry expires, which takes a random time.
    fn depends_on_arp_cache(&self, Difference { key, .. }: &Difference) -> bool {
        let vip = Instance::A.vip().to_string();
        self.settings.layout() == Layout::Local
            && matches!(key.topic, Topic::Client | Topic::Connection | Topic::Choice)
            && key.subject.starts_with(&format!("{vip}:"))
            && self.theirs.holders(&vip).chain(self.ours.holders(&vip)).next().is_none()
    }

    /// Returns true for the extra FIFO line of a router that preempts after its start just as the old master advertises.
    /// Either program writes it if the two advertisements cross.
    fn has_crossed_adverts(&self, Difference { key, theirs, ours, .. }: &Difference) -> bool {
        let has_extra_line = |longer: &str, shorter: &str| {
            let extra =
                longer.strip_prefix(shorter).and_then(|rest| rest.strip_prefix(", MASTER_RX_LOWER_PRI "));
            extra.is_some_and(|priority| shorter.ends_with(&format!(", MASTER {priority}")))
        };
        key.topic == Topic::Fifo
            && matches!(self.action, Action::Daemon(DaemonOp::Start, ..) | Action::Site(SiteOp::Restart, _))
            && (has_extra_line(theirs, ours) || has_extra_line(ours, theirs))
    }

    /// Returns true for the order of servers and its effects, once several servers may have entered a table at the same time.
    /// Both programs add them as their checks pass, and those start after a random delay.
    fn depends_on_check_phases(&self, Difference { key, .. }: &Difference) -> bool {
        let cuts_off_servers = |action: &Action| {
            matches!(action, Action::Link(..) | Action::Cable(..) | Action::Host(HostOp::Replug, _))
        };
        let enter_together = self.settings.is_on("alpha")
            || self.settings.is_on("bindto")
            || self.so_far().any(cuts_off_servers);
        let never_leave = self.settings.is_on("inhibit") && !self.has_changed("inhibit");
        matches!(key.topic, Topic::Sequence | Topic::Choice) && enter_together && !never_leave
    }

    /// Returns true for the FIFO of a director that runs the original on both sites. Its two children race to recreate and
    /// delete that FIFO.
    fn is_race_within_original(&self, Difference { key, .. }: &Difference) -> bool {
        self.settings.text("original").parse() == Ok(key.host)
            && self.settings.text("fifo") == "script"
            && (key.topic == Topic::Fifo || key.subject.ends_with(".fifo"))
    }

    /// Returns true for what a director that runs the original on both sites reports when its stop hangs. The original then
    /// kills a child that has finished its work, and can start it again. The rule `exits-promptly` covers the other site.
    fn follows_hang_of_original(&self, Difference { key, .. }: &Difference) -> bool {
        self.settings.text("original").parse() == Ok(key.host)
            && self.ours.history(&Topic::Exit.key(key.host, "child")).contains(&"killed")
            && matches!(key.topic, Topic::Exit | Topic::Log | Topic::Script | Topic::Fifo)
    }

    pub(crate) fn judge(&self) -> Verdict {
        let mut all = differences(self.action, self.theirs, self.ours);
        all.retain(|difference| {
            !self.depends_on_arp_cache(difference)
                && !self.has_crossed_adverts(difference)
                && !self.depends_on_check_phases(difference)
                && !self.is_race_within_original(difference)
                && !self.follows_hang_of_original(difference)
        });
        let covers = |rule: &Intended, d: &Difference| (rule.covers)(&self.on(d.key.host), d);
        let causes: Vec<_> = rules()
            .filter(|rule| rule.consequences.is_some() && all.iter().any(|d| covers(rule, d)))
            .collect();
        let mut verdict = Verdict { diverged_by: causes.first().map(|rule| rule.name), ..Verdict::default() };
        for d in all {
            let cause =
                causes.iter().find(|rule| rule.consequences.is_some_and(|explains| explains(self, &d)));
            match rules().find(|rule| covers(rule, &d)).or(cause.copied()) {
                Some(rule) => verdict.intended.push((d, rule)),
                None => verdict.unlisted.push(d),
            }
        }
        verdict
    }
}
