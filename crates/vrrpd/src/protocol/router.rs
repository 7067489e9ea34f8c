//! The state machine of one virtual router (RFC 9568 6.4), without sockets or a clock.
//!
//! [`Router::handle`] takes an [`Input`] and the current time, and appends the resulting actions to a buffer.
//! [`Router::deadline`] returns when the next [`Input::Tick`] is due. Beyond the RFC, the router guarantees:
//!
//! * A new master advertises, adds the VIPs and sends gratuitous ARP, in this order. If the previous master is still
//!   serving, the daemon sends the advertisement last, because that master removes its VIPs on receiving it.
//! * A master that resigns sends priority 0 and keeps the VIPs until a successor advertises, so that no request fails
//!   in between ([`State::Leaving`]).
//! * A master that loses to another master advertises once more and keeps serving briefly. The winner thus detects the
//!   split brain and corrects stale ARP caches, for example after a network partition.
//! * An advertisement that is reordered behind its sender's priority 0 is discarded. Otherwise it would make the
//!   successor step down and leave no master for three intervals.

mod ability;
mod backup;
mod fault;
mod garp_schedule;
mod leaving;
mod master;
mod preempt;
mod reload;
mod shared_outage;

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::time::Time;

use crate::protocol::event::{Action, Input, State, Tracked};
use crate::protocol::params::{OWNER, OwnerElection, Params};
use crate::protocol::timers::{Timers, master_down};
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::Advert;

/// The minimum time between two responses to lower-priority advertisements, and separately to priority 0. It keeps a
/// flood from being amplified. A sender that gets no response of its own receives the previous or the next one.
const MIN_RESPONSE_GAP: Duration = Duration::from_millis(50);
/// How long the VIPs stay after a successor has advertised. Clients keep sending here until the successor has added the
/// VIPs and sent gratuitous ARP, and a busy successor may be delayed between those steps.
const VIP_LINGER_TIME: Duration = Duration::from_millis(50);

/// After priority 0, a sender's advertisements are discarded for its interval divided by this number. Reordering spans
/// only microseconds. If the sender really is master again that soon, the effect is that of one lost advertisement.
const REORDER_WINDOW_DIVISOR: u32 = 10;

/// The state machine of one virtual router.
#[derive(Clone, Debug)]
pub struct Router {
    params: Params,
    state: State,
    since: Time,
    timers: Timers,
    /// The end of `vrrp_startup_delay` and `vrrp_delay_after_boot`. Until then the router cannot become master.
    startup_until: Time,
    tracked: Tracked,
    source: Option<IpAddr>,
    /// `Active_Adver_Interval`: the master's advertised interval in VRRPv3, otherwise this router's own.
    master_interval: Duration,
    master_seen: MasterStatus,
    /// The last priority other than 0 that this backup has received.
    master_priority: Option<u8>,
    /// Until then, a master that has left priority 1 advertises less than its effective priority.
    recovering_until: Option<Time>,
    outage: shared_outage::OutageHistory,
    /// True if this sync group member has won its own election and waits for the other members.
    election_won: bool,
    /// True if this backup has accepted a master since the last reload, which may have changed who should be master.
    follows_master: bool,
    /// True from a master's offer of its VIPs until its next advertisement.
    has_open_offer: bool,
    /// When this master last responded to a lower-priority advertisement. Priority 0 has a separate rate limit.
    last_lower_prio_response: Option<Time>,
    last_priority_zero_response: Option<Time>,
    /// The end of the running gratuitous ARP burst that a lower-priority advertisement triggered.
    lower_garp_until: Option<Time>,
    /// The sender and arrival time of the last priority-0 advertisement.
    last_priority_zero: Option<(IpAddr, Time)>,
    advert_pairs: preempt::AdvertPairs,
    /// The state to enter when the handover ends.
    leave_to: State,
    /// True if `resume` arrived during the handover, so that the router rejoins the election afterwards.
    rejoin: bool,
    /// The router that advertised during the handover.
    successor: Option<IpAddr>,
}

/// What a backup knows about the master.
#[derive(Clone, Copy, Debug)]
enum MasterStatus {
    /// No advertisement has arrived since this time.
    Unknown(Time),
    /// This master's advertisement was accepted at this time.
    Master(IpAddr, Time),
    /// This master sent priority 0.
    Resigned(IpAddr),
    /// This master has the given lower priority and is about to be preempted.
    Lower(IpAddr, u8),
}

impl Router {
    /// Creates a router that waits for [`Input::Start`].
    pub fn new(params: Params) -> Self {
        let tracked = Tracked::new(params.priority, 0);
        let master_interval = params.advert_interval;
        Self {
            params,
            state: State::Init,
            since: Time::ZERO,
            timers: Timers::default(),
            startup_until: Time::ZERO,
            tracked,
            source: None,
            master_interval,
            master_seen: MasterStatus::Unknown(Time::ZERO),
            master_priority: None,
            recovering_until: None,
            outage: shared_outage::OutageHistory::default(),
            election_won: false,
            follows_master: false,
            has_open_offer: false,
            last_lower_prio_response: None,
            last_priority_zero_response: None,
            lower_garp_until: None,
            last_priority_zero: None,
            advert_pairs: preempt::AdvertPairs::default(),
            leave_to: State::Stopped,
            rejoin: false,
            successor: None,
        }
    }

    /// Returns the time at which the next [`Input::Tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        self.timers.next()
    }

    /// Returns the router's current state.
    pub fn state(&self) -> State {
        self.state
    }

    /// Returns the state that follows the handover while the router is leaving, and otherwise its current state.
    pub fn target_state(&self) -> State {
        if self.state == State::Leaving { self.leave_to } else { self.state }
    }

    /// Returns the time at which the router entered its current state.
    pub fn since(&self) -> Time {
        self.since
    }

    /// Returns the router's effective priority and faults.
    pub fn tracked(&self) -> Tracked {
        self.tracked
    }

    /// Returns the router's configured parameters.
    pub fn params(&self) -> &Params {
        &self.params
    }

    /// Returns the advertisement interval of the current master, which may be this router.
    pub fn master_interval(&self) -> Duration {
        if self.state == State::Backup { self.master_interval } else { self.params.advert_interval }
    }

    /// Returns the address of the current master, if this router is backup and knows one.
    pub fn master(&self) -> Option<IpAddr> {
        match (self.state, self.master_seen) {
            (State::Backup, MasterStatus::Master(addr, _) | MasterStatus::Lower(addr, _)) => Some(addr),
            _ => None,
        }
    }

    /// Returns true if the router holds the VIPs, which it does as master and briefly afterwards.
    pub fn holds_vips(&self) -> bool {
        self.state.holds_vips() || self.timers.drop_vips.is_some()
    }

    /// Returns true if the router may send from the virtual MAC address. Switches learn that address from the latest
    /// frame, so sending must stop once a successor has advertised, even though the VIPs are still served.
    pub fn may_transmit(&self) -> bool {
        self.state == State::Master || self.state == State::Leaving && self.successor.is_none()
    }

    /// Returns the live master that this router takes over from: one that sent priority 0 or is being preempted.
    pub fn predecessor(&self) -> Option<IpAddr> {
        match self.master_seen {
            MasterStatus::Resigned(addr) | MasterStatus::Lower(addr, _) => Some(addr),
            MasterStatus::Unknown(_) | MasterStatus::Master(..) => None,
        }
    }

    /// Returns the last master that this router saw while it was backup, whether or not that master is still alive.
    pub fn last_master(&self) -> Option<IpAddr> {
        match self.master_seen {
            MasterStatus::Master(addr, _) | MasterStatus::Resigned(addr) | MasterStatus::Lower(addr, _) => {
                Some(addr)
            }
            MasterStatus::Unknown(_) => None,
        }
    }

    /// Returns the time until this backup takes over from a master that sent priority 0 or is being preempted.
    pub fn takes_over_in(&self, now: Time) -> Option<Duration> {
        let near = self.state == State::Backup && !self.is_starting_up(now) && self.predecessor().is_some();
        self.timers.master_down.filter(|_| near).map(|down| down - now)
    }

    /// Returns true during the startup delay, in which the router cannot become master.
    pub fn is_starting_up(&self, now: Time) -> bool {
        now < self.startup_until
    }

    /// Returns true if the router is in maintenance mode, or will enter it when its handover ends.
    pub fn is_released(&self) -> bool {
        let leaves = self.state == State::Leaving && self.leave_to == State::Released && !self.rejoin;
        self.state == State::Released || leaves
    }

    /// Returns true if the router has won its own election, so that its sync group may make it master. One that is resumed
    /// during its handover has won until a successor advertises.
    pub fn has_won_election(&self) -> bool {
        match self.state {
            State::Master => true,
            State::Leaving => self.rejoin && self.successor.is_none(),
            _ => self.election_won,
        }
    }

    /// Returns true if the router is backup and has accepted a master since the last reload.
    pub fn follows_master(&self) -> bool {
        self.follows_master
    }

    /// Processes one input and appends the resulting actions to `out`.
    pub fn handle(&mut self, input: Input, now: Time, out: &mut Vec<Action>) {
        match input {
            Input::Start => self.start(now, out),
            Input::Advert(advert) => self.advert(advert, now, out),
            Input::Tick => self.tick(now, out),
            Input::Track(tracked) => self.track(tracked, now, out),
            Input::Source(source) => self.source = source,
            Input::Reload(params) => self.reload(*params, now),
            Input::Release => self.leave(State::Released, Cause::Released, now, out),
            Input::Stop => self.leave(State::Stopped, Cause::Stopping, now, out),
            Input::StopNow => self.stop_now(now, out),
            Input::Resume if matches!(self.state, State::Released) => self.elect(Cause::Resumed, now, out),
            Input::Resume if self.state == State::Leaving && self.leave_to == State::Released => {
                self.resume_while_leaving(now, out);
            }
            Input::Restored | Input::Garp if self.state.holds_vips() => self.send_garp_burst(out),
            Input::GiveWay if self.state == State::Master => self.give_way(now, out),
            Input::Reached if self.state == State::Master => self.reassert_master(now, out),
            Input::GroupMaster if self.state == State::Backup => self.become_master(Cause::Group, now, out),
            Input::GroupMaster if self.state == State::Leaving => {
                self.become_master(Cause::Resumed, now, out);
            }
            Input::GroupBackup if self.state == State::Master => self.follow_group(now, out),
            Input::DeferPreemption => self.defer_preemption(now),
            Input::PreemptWithin(time) => self.preempt_by(now + time),
            Input::SocketReplaced => self.restart_down_timer(now),
            Input::Resume
            | Input::Restored
            | Input::Garp
            | Input::GiveWay
            | Input::Reached
            | Input::GroupMaster
            | Input::GroupBackup => (),
        }
    }

    fn start(&mut self, now: Time, out: &mut Vec<Action>) {
        if self.state != State::Init {
            return;
        }
        // The monotonic clock starts at boot.
        let booted = Time::ZERO + self.params.delay_after_boot;
        self.startup_until = booted.max(now + self.params.startup_delay);
        self.elect(Cause::Started, now, out);
    }

    /// Joins the election as backup. A faulty router enters Fault instead, and the address owner may win immediately.
    fn elect(&mut self, cause: Cause, now: Time, out: &mut Vec<Action>) {
        if self.tracked.faults != 0 {
            return self.enter(State::Fault, Cause::Failed { faults: self.tracked.faults }, now, out);
        }
        self.become_backup(cause, now, out);
        let waits = match self.params.owner_election {
            OwnerElection::AfterFault => cause == Cause::Recovered,
            OwnerElection::AtStartAndAfterFault => cause != Cause::Resumed,
        };
        let skips_election = self.tracked.priority == OWNER && !waits;
        if skips_election && self.is_starting_up(now) {
            self.timers.master_down = Some(self.startup_until);
        } else if skips_election {
            self.win(Cause::Owner, now, out);
        } else {
            self.seek_peers(now, out);
        }
    }

    fn become_backup(&mut self, cause: Cause, now: Time, out: &mut Vec<Action>) {
        if self.state.holds_vips() {
            out.push(Action::DropVips);
        }
        self.begin_as_backup(cause, now, out);
    }

    fn begin_as_backup(&mut self, cause: Cause, now: Time, out: &mut Vec<Action>) {
        self.enter(State::Backup, cause, now, out);
        self.master_interval = self.params.advert_interval;
        self.master_seen = MasterStatus::Unknown(now);
        self.master_priority = None;
        self.timers = Timers { master_down: Some(self.master_down_at(now)), ..Timers::default() };
    }

    fn enter(&mut self, to: State, cause: Cause, now: Time, out: &mut Vec<Action>) {
        if self.timers.drop_vips.is_some() && to != State::Master {
            out.push(Action::DropVips);
        }
        out.push(Action::Enter { from: self.state, to, cause });
        self.state = to;
        self.since = now;
        (self.election_won, self.follows_master) = (false, false);
        self.timers = Timers::default();
    }

    /// Returns the expiry of a master down timer that starts now, or at the end of the startup delay.
    fn master_down_at(&self, now: Time) -> Time {
        now.max(self.startup_until) + self.master_down_interval()
    }

    fn master_down_interval(&self) -> Duration {
        master_down(&self.params, self.tracked.priority, self.master_interval)
    }

    fn advert(&mut self, advert: Advert, now: Time, out: &mut Vec<Action>) {
        if advert.priority == 0 {
            self.last_priority_zero = Some((advert.src, now));
        } else if self.last_priority_zero.is_some_and(|(sender, at)| {
            sender == advert.src && now - at < advert.interval / REORDER_WINDOW_DIVISOR
        }) {
            return;
        }
        match self.state {
            State::Backup => self.advert_as_backup(advert, now, out),
            State::Master => self.advert_as_master(advert, now, out),
            State::Leaving => self.advert_as_leaving(advert, now),
            State::Init | State::Fault | State::Released | State::Stopped => (),
        }
    }

    fn tick(&mut self, now: Time, out: &mut Vec<Action>) {
        if Timers::take(&mut self.timers.master_down, now).is_some() {
            let cause = self.takeover_cause(now);
            self.win(cause, now, out);
        }
        if Timers::take(&mut self.timers.seek_peers, now).is_some() {
            self.seek_peers(now, out);
        }
        if Timers::take(&mut self.timers.drop_vips, now).is_some() {
            out.push(Action::DropVips);
        }
        if Timers::take(&mut self.timers.handover_end, now).is_some() {
            self.handed_over(self.successor, now, out);
        }
        self.tick_as_master(now, out);
    }

    /// Becomes master. A sync group member only records the win and waits for the other members.
    fn win(&mut self, cause: Cause, now: Time, out: &mut Vec<Action>) {
        if self.params.in_sync_group {
            self.election_won = true;
            self.timers.master_down = None;
        } else {
            self.become_master(cause, now, out);
        }
    }
}

#[cfg(test)]
mod tests;
