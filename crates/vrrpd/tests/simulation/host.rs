//! A simulated host: a daemon with one virtual router per LAN, a drifting clock, and the VIPs in its kernel.

use std::net::IpAddr;
use std::rc::Rc;

use lvs_core::time::Time;
use vrrpd::protocol::event::{Ability, Action, Input, State, Tracked};
use vrrpd::protocol::packet::{Auth, Version};
use vrrpd::protocol::params::{OWNER, Params};
use vrrpd::protocol::router::Router;
use vrrpd::protocol::sync_group::{self, GroupCommand, GroupMembers, Member};
use vrrpd::protocol::transition_reason::Cause;
use vrrpd::protocol::validate::AdvertFilter;

use crate::rng::Rng;

/// Fault bits: one for a router's own fault, and one for a fault of its sync group.
const OWN: u32 = 1;
const GROUP: u32 = 2;

/// One virtual router of a host.
pub(crate) struct Leg {
    pub(crate) router: Router,
    pub(crate) params: Params,
    pub(crate) advert_filter: AdvertFilter,
    /// Whether the VIPs are configured in the kernel.
    pub(crate) holds: bool,
    /// The simulation time of the last advertisement. `next_advert_by` is the deadline for the next one.
    pub(crate) last_advert: Option<u64>,
    pub(crate) next_advert_by: u64,
    /// True from the loss of its ability to serve until this router sends priority 0, or can serve again.
    pub(crate) may_offer: bool,
    /// `None` without `--follow-checks`.
    ability: Option<Ability>,
    own_fault: bool,
    group_fault: bool,
    /// The local time since which this backup has received only lower priorities.
    lower_priority_since: Option<Time>,
    /// The sender and time of the last priority-0 advertisement.
    last_priority_zero: Option<(IpAddr, Time)>,
}

/// A simulated host that runs one daemon.
pub(crate) struct Host {
    pub(crate) legs: Vec<Leg>,
    pub(crate) addr: IpAddr,
    /// How fast the clock runs, in parts per million.
    drift: i64,
    /// The clock's value at simulation time 0.
    offset: u64,
    /// Whether the daemon process exists.
    pub(crate) alive: bool,
    /// The daemon is suspended until this simulation time.
    pub(crate) paused_until: Option<u64>,
    /// The packets that arrived while the daemon was suspended.
    pub(crate) queue: Vec<(usize, IpAddr, Rc<[u8]>)>,
    /// The transitions that the sync group has not processed yet.
    moves: Vec<(usize, State, State)>,
    /// The advertisements to send, as (router index, priority).
    pub(crate) outbox: Vec<(usize, u8)>,
    pub(crate) transitions: u64,
    /// Whether all routers or none were master at the last check.
    is_uniform: bool,
    actions: Vec<Action>,
}

impl Leg {
    fn new(params: Params) -> Self {
        let auth = if params.version == Version::V2 { Auth::Pass(*b"password") } else { Auth::None };
        let advert_filter = AdvertFilter {
            version: params.version,
            advert_interval: params.advert_interval,
            auth,
            vips: vec![IpAddr::from([192, 168, 15, 200])],
            peers: Vec::new(),
            check_source: false,
            old_checksum_group: None,
        };
        Self {
            router: Router::new(params.clone()),
            params,
            advert_filter,
            holds: false,
            last_advert: None,
            next_advert_by: 0,
            may_offer: false,
            ability: None,
            own_fault: false,
            group_fault: false,
            lower_priority_since: None,
            last_priority_zero: None,
        }
    }

    fn restart(&mut self) {
        let (params, own_fault) = (self.params.clone(), self.own_fault);
        *self = Self { own_fault, ability: self.ability, ..Self::new(params) };
    }

    /// Tracks received priorities, to verify preempt_delay independently of the router's own timers.
    fn observe(&mut self, input: &Input, now: Time) {
        let Input::Advert(advert) = input else { return };
        if advert.priority == 0 {
            self.last_priority_zero = Some((advert.src, now));
        } else if self
            .last_priority_zero
            .is_some_and(|(sender, at)| sender == advert.src && now - at < advert.interval / 10)
        {
            // This advertisement was reordered behind its sender's priority 0.
            return;
        }
        if advert.priority == 0 || advert.priority >= self.router.tracked().priority {
            self.lower_priority_since = None;
        } else if self.router.state() == State::Backup {
            self.lower_priority_since.get_or_insert(now);
        }
    }

    fn entered(&mut self, to: State, cause: Cause, now: Time) {
        let replaces_unable = self.ability.is_some() && matches!(cause, Cause::Preempted { theirs: 1, .. });
        if to == State::Master && matches!(cause, Cause::Preempted { .. }) && !replaces_unable {
            assert!(self.params.preempt, "preempted despite nopreempt");
            let lower_priority_since = self.lower_priority_since.map(|t| now - t);
            assert!(
                lower_priority_since >= Some(self.params.preempt_delay),
                "preempt_delay is {:?}, but the router preempted after {lower_priority_since:?}",
                self.params.preempt_delay
            );
        }
        self.lower_priority_since = None;
    }

    fn tracked(&self, priority: u8) -> Tracked {
        let bit = |on, bit| if on { bit } else { 0 };
        let faults = bit(self.own_fault, OWN) | bit(self.group_fault, GROUP);
        let priority = match self.ability {
            None => priority,
            Some(Ability::CanServe) => priority.max(2),
            Some(Ability::NoServer | Ability::NoService) => 1,
        };
        Tracked { ability: self.ability, ..Tracked::new(priority, faults) }
    }

    pub(crate) fn state(&self) -> State {
        self.router.state()
    }

    /// Returns whether the router has won its election, whether it has accepted a master, and its faults. The sync
    /// group must process any change in these.
    fn group_view(&self) -> (bool, bool, u32) {
        let router = &self.router;
        (router.has_won_election(), router.follows_master(), router.tracked().faults)
    }
}

/// The members of a host's sync group.
struct Group<'a> {
    host: &'a mut Host,
    now: Time,
}

impl GroupMembers for Group<'_> {
    fn members(&self) -> Vec<Member> {
        let member = |l: &Leg| Member {
            state: l.state(),
            election_won: l.router.has_won_election(),
            follows_master: l.router.follows_master(),
            faulty: l.own_fault,
        };
        self.host.legs.iter().map(member).collect()
    }

    fn execute(&mut self, member: usize, command: GroupCommand) {
        let input = match command {
            GroupCommand::Fault(fault) => {
                self.host.legs[member].group_fault = fault;
                return self.host.update_tracking(member, self.now);
            }
            GroupCommand::Master => Input::GroupMaster,
            GroupCommand::Backup => Input::GroupBackup,
            GroupCommand::Release => Input::Release,
            GroupCommand::Resume => Input::Resume,
        };
        self.host.handle_input(member, input, self.now);
    }
}

impl Host {
    pub(crate) fn new(addr: IpAddr, legs: &[Params], rng: &mut Rng) -> Self {
        Self {
            legs: legs.iter().cloned().map(Leg::new).collect(),
            addr,
            drift: i64::try_from(rng.range(0, 400)).unwrap() - 200,
            offset: rng.range(0, 1 << 40),
            alive: true,
            paused_until: None,
            queue: Vec::new(),
            moves: Vec::new(),
            outbox: Vec::new(),
            transitions: 0,
            is_uniform: false,
            actions: Vec::new(),
        }
    }

    /// Starts a new daemon, which first removes the VIPs that the old one left behind.
    pub(crate) fn restart(&mut self) {
        self.legs.iter_mut().for_each(Leg::restart);
        self.alive = true;
        self.paused_until = None;
        self.queue.clear();
    }

    /// Converts simulation time to this host's clock.
    pub(crate) fn local(&self, now: u64) -> Time {
        let skewed = i128::from(now) * i128::from(1_000_000 + self.drift) / 1_000_000;
        Time::from_nanos(self.offset + u64::try_from(skewed).unwrap())
    }

    /// Converts this host's clock to simulation time, rounding up.
    fn global(&self, local: Time) -> u64 {
        let skewed = i128::from(local.as_nanos().saturating_sub(self.offset));
        u64::try_from(skewed * 1_000_000 / i128::from(1_000_000 + self.drift) + 2).unwrap()
    }

    pub(crate) fn runs(&self) -> bool {
        self.alive && self.paused_until.is_none()
    }

    pub(crate) fn is_master(&self, leg: usize) -> bool {
        self.alive && self.legs[leg].state() == State::Master
    }

    pub(crate) fn is_eligible(&self, now: u64) -> bool {
        let able = |l: &Leg| matches!(l.state(), State::Backup | State::Master);
        self.alive && !self.is_starting_up(now) && self.legs.iter().all(able)
    }

    pub(crate) fn is_starting_up(&self, now: u64) -> bool {
        self.legs.iter().any(|l| l.router.is_starting_up(self.local(now)))
    }

    pub(crate) fn is_owner(&self) -> bool {
        self.legs[0].params.priority == OWNER
    }

    /// Returns the next deadline in simulation time, with the index of its router.
    pub(crate) fn deadline(&self) -> Option<(u64, usize)> {
        if !self.runs() {
            return None;
        }
        let legs = self.legs.iter().enumerate();
        let next = legs.filter_map(|(n, l)| Some((l.router.deadline()?, n))).min()?;
        Some((self.global(next.0), next.1))
    }

    /// Sets or clears one router's own fault and sets the priority of all routers, as tracking does.
    pub(crate) fn track(&mut self, leg: usize, fault: Option<bool>, priority: u8, now: Time) {
        if let Some(fault) = fault {
            self.legs[leg].own_fault = fault;
        }
        for leg in 0..self.legs.len() {
            let tracked = self.legs[leg].tracked(priority);
            self.handle_input(leg, Input::Track(tracked), now);
        }
        self.settle(now);
    }

    pub(crate) fn can_serve(&self) -> bool {
        self.legs[0].ability == Some(Ability::CanServe)
    }

    /// Sets the ability of all routers, as `--follow-checks` does.
    pub(crate) fn set_ability(&mut self, ability: Ability, now: Time) {
        let is_demoted = self.can_serve() && ability != Ability::CanServe;
        for at in 0..self.legs.len() {
            let leg = &mut self.legs[at];
            leg.ability = Some(ability);
            leg.may_offer = is_demoted || (leg.may_offer && ability != Ability::CanServe);
            let tracked = leg.tracked(leg.params.priority);
            self.handle_input(at, Input::Track(tracked), now);
            if is_demoted {
                self.handle_input(at, Input::GiveWay, now);
            }
        }
    }

    /// Passes a router its tracking state if that has changed.
    fn update_tracking(&mut self, leg: usize, now: Time) {
        let tracked = self.legs[leg].tracked(self.legs[leg].router.tracked().priority);
        if tracked != self.legs[leg].router.tracked() {
            self.handle_input(leg, Input::Track(tracked), now);
        }
    }

    /// Passes an input to a router and performs its actions, as the daemon does.
    pub(crate) fn handle_input(&mut self, at: usize, input: Input, now: Time) {
        let mut actions = std::mem::take(&mut self.actions);
        let leg = &mut self.legs[at];
        leg.observe(&input, now);
        let before = leg.group_view();
        leg.router.handle(input, now, &mut actions);
        for action in actions.drain(..) {
            let leg = &mut self.legs[at];
            match action {
                Action::Advertise(priority) => self.outbox.push((at, priority)),
                Action::TakeVips => leg.holds = true,
                Action::DropVips => leg.holds = false,
                Action::Enter { from, to, cause } => {
                    leg.entered(to, cause, now);
                    self.transitions += 1;
                    self.moves.push((at, from, to));
                }
                Action::AwaitVips
                | Action::Garp(_)
                | Action::ExtraGarp
                | Action::SeekPeers
                | Action::Note(_) => (),
            }
        }
        self.actions = actions;
        let leg = &self.legs[at];
        if leg.group_view() != before {
            self.moves.push((at, leg.state(), leg.state()));
        }
    }

    /// Propagates transitions through the sync group until it is stable, then checks its invariants.
    pub(crate) fn settle(&mut self, now: Time) {
        let mut rounds = 0;
        while !self.moves.is_empty() {
            let (moved, from, to) = self.moves.remove(0);
            if self.is_grouped() {
                sync_group::follow(&mut Group { host: self, now }, Some(moved), from, to);
            }
            rounds += 1;
            assert!(rounds < 100, "the sync group does not converge");
        }
        self.check_group_invariants();
    }

    fn is_grouped(&self) -> bool {
        self.legs[0].params.in_sync_group
    }

    fn states(&self) -> Vec<State> {
        self.legs.iter().map(Leg::state).collect()
    }

    fn check_group_invariants(&mut self) {
        let count = |state| self.legs.iter().filter(|l| l.state() == state).count();
        let masters = count(State::Master);
        let is_uniform = masters == 0 || masters == self.legs.len();
        // A reload can form a group from routers in different states.
        let was_uniform = std::mem::replace(&mut self.is_uniform, is_uniform);
        assert!(
            is_uniform || !was_uniform || !self.is_grouped(),
            "only part of a sync group is master: {:?}",
            self.states()
        );
        let healthy = !self.legs.iter().any(|l| l.own_fault);
        assert!(
            !healthy || count(State::Fault) == 0,
            "a sync group without a fault stays in FAULT: {:?}",
            self.states()
        );
        assert!(healthy || masters == 0, "a sync group with a fault is master");
        for leg in &self.legs {
            assert_eq!(
                leg.holds,
                leg.router.holds_vips(),
                "the configured VIPs must match the router's state"
            );
            assert!(
                leg.router.deadline().is_none() || leg.state() != State::Stopped,
                "a stopped router has a deadline"
            );
        }
    }
}
