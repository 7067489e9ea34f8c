//! Simulates two to five hosts and their network on a virtual clock.
//!
//! Packets are real bytes: each passes through `emit`, the lossy network, `parse` and the receiver's advertisement filter.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd::protocol::event::{Ability, Input, State};
use vrrpd::protocol::packet::Packet;
use vrrpd::protocol::params::Params;
use vrrpd::protocol::timers::master_down;
use vrrpd::protocol::validate::IpHeader;

use crate::host::Host;
use crate::rng::Rng;

pub(crate) const VRID: u8 = 51;
/// Dividing a duration by this gives a safe margin for the clock drift, which is at most 200 ppm.
const DRIFT_DIVISOR: u64 = 1000;

/// A scheduled event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Deliver { to: usize, leg: usize, from: IpAddr, bytes: Rc<[u8]> },
    Resume(usize),
}

pub(crate) struct World {
    pub(crate) now: u64,
    pub(crate) hosts: Vec<Host>,
    events: BinaryHeap<Reverse<(u64, u64, Event)>>,
    serial: u64,
    rng: Rng,
    /// The percentage of packets that are lost. `duplicates` is the percentage that arrive twice.
    pub(crate) loss: u64,
    pub(crate) duplicates: u64,
    /// The maximum packet delay, in nanoseconds.
    pub(crate) delay: u64,
    /// `cut[lan][from][to]` is true if packets in that direction are dropped.
    cut: Vec<Vec<Vec<bool>>>,
    /// For each LAN and pair of hosts, since when both are master although they can reach each other.
    dual_master_since: Vec<Vec<Vec<Option<u64>>>>,
    /// The number of packets delivered.
    pub(crate) received: u64,
    /// The longest interval that any host has used. VRRPv3 backups adopt the interval of their last master.
    longest: Duration,
    buffer: Vec<u8>,
}

pub(crate) fn addr(i: usize) -> IpAddr {
    IpAddr::from([192, 168, 15, u8::try_from(100 + i).unwrap()])
}

fn group() -> IpAddr {
    IpAddr::from([224, 0, 0, 18])
}

pub(crate) fn nanos(d: Duration) -> u64 {
    u64::try_from(d.as_nanos()).unwrap()
}

impl World {
    /// Creates one host for each element of `params`, each with `legs` routers.
    pub(crate) fn new(params: Vec<Params>, legs: usize, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let host = |(i, p): (usize, Params)| {
            let grouped = Params { in_sync_group: legs > 1, ..p };
            Host::new(addr(i), &vec![grouped; legs], &mut rng)
        };
        let hosts: Vec<Host> = params.into_iter().enumerate().map(host).collect();
        let n = hosts.len();
        let longest = hosts.iter().map(|h| h.legs[0].params.advert_interval).max().unwrap();
        Self {
            now: 0,
            hosts,
            events: BinaryHeap::new(),
            serial: 0,
            rng,
            loss: 0,
            duplicates: 0,
            delay: 1_000,
            cut: vec![vec![vec![false; n]; n]; legs],
            dual_master_since: vec![vec![vec![None; n]; n]; legs],
            received: 0,
            longest,
            buffer: Vec::new(),
        }
    }

    pub(crate) fn legs(&self) -> usize {
        self.cut.len()
    }

    pub(crate) fn boot(&mut self, i: usize) {
        self.hosts[i].restart();
        let now = self.hosts[i].local(self.now);
        for leg in 0..self.legs() {
            let host = &mut self.hosts[i];
            host.handle_input(leg, Input::Source(Some(addr(i))), now);
            let priority = host.legs[leg].params.priority;
            host.track(leg, None, priority, now);
            host.handle_input(leg, Input::Start, now);
        }
        self.finish(i);
    }

    /// Simulates SIGKILL, which leaves the VIPs configured.
    pub(crate) fn kill(&mut self, i: usize) {
        self.hosts[i].alive = false;
        self.hosts[i].paused_until = None;
    }

    /// Simulates a power failure, which also removes the VIPs.
    pub(crate) fn power_off(&mut self, i: usize) {
        self.kill(i);
        self.hosts[i].legs.iter_mut().for_each(|l| l.holds = false);
    }

    pub(crate) fn pause(&mut self, i: usize, until: u64) {
        if self.hosts[i].alive {
            self.hosts[i].paused_until = Some(until);
            self.schedule(until, Event::Resume(i));
        }
    }

    /// Blocks or restores the packets from `from` to `to` on one LAN.
    pub(crate) fn cut(&mut self, leg: usize, from: usize, to: usize, cut: bool) {
        self.cut[leg][from][to] = cut;
        self.check_dual_masters();
    }

    /// Partitions one LAN into the hosts marked in `left` and the others.
    pub(crate) fn partition(&mut self, leg: usize, left: &[bool]) {
        self.cut[leg] = left.iter().map(|a| left.iter().map(|b| a != b).collect()).collect();
        self.check_dual_masters();
    }

    pub(crate) fn join(&mut self) {
        let n = self.hosts.len();
        self.cut = vec![vec![vec![false; n]; n]; self.legs()];
        self.check_dual_masters();
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.serial += 1;
        self.events.push(Reverse((at, self.serial, event)));
    }

    /// Sets or clears the fault of one router, and sets the priority of its host.
    pub(crate) fn track(&mut self, i: usize, leg: usize, fault: Option<bool>, priority: u8) {
        if self.hosts[i].alive {
            let now = self.hosts[i].local(self.now);
            self.hosts[i].track(leg, fault, priority, now);
            self.finish(i);
        }
    }

    /// Changes the result of a host's health checks.
    pub(crate) fn set_ability(&mut self, i: usize, ability: Ability) {
        if self.hosts[i].runs() {
            let now = self.hosts[i].local(self.now);
            self.hosts[i].set_ability(ability, now);
            self.finish(i);
        }
    }

    /// Passes an input to one router, if its daemon is alive.
    pub(crate) fn send_input(&mut self, i: usize, leg: usize, input: Input) {
        if self.hosts[i].alive {
            let now = self.hosts[i].local(self.now);
            self.hosts[i].handle_input(leg, input, now);
            self.finish(i);
        }
    }

    /// Stops the daemon gracefully.
    pub(crate) fn stop(&mut self, i: usize) {
        if self.hosts[i].alive {
            let now = self.hosts[i].local(self.now);
            (0..self.legs()).for_each(|leg| self.hosts[i].handle_input(leg, Input::Stop, now));
            self.finish(i);
        }
    }

    /// Reloads a host with changed parameters, and asserts that no state changes and no priority 0 is sent.
    pub(crate) fn reload(&mut self, i: usize, change: impl Fn(&mut Params)) {
        if !self.hosts[i].alive {
            return;
        }
        let now = self.hosts[i].local(self.now);
        let host = &mut self.hosts[i];
        let before: Vec<State> = host.legs.iter().map(leg_state).collect();
        let mut priority = host.legs[0].router.tracked().priority;
        for leg in 0..host.legs.len() {
            let mut params = host.legs[leg].params.clone();
            change(&mut params);
            if params.priority != host.legs[leg].params.priority {
                priority = params.priority;
            }
            self.longest = self.longest.max(params.advert_interval);
            host.legs[leg].params = params.clone();
            host.legs[leg].advert_filter.advert_interval = params.advert_interval;
            host.handle_input(leg, Input::Reload(Box::new(params)), now);
        }
        host.track(0, None, priority, now);
        let after: Vec<State> = host.legs.iter().map(leg_state).collect();
        assert_eq!(before, after, "a reload must not change any state");
        assert!(host.outbox.iter().all(|(_, p)| *p > 0), "a reload sent a priority-0 advertisement");
        self.finish(i);
    }

    /// Propagates transitions through the host's sync group, and sends the host's queued advertisements.
    fn finish(&mut self, i: usize) {
        let now = self.hosts[i].local(self.now);
        self.hosts[i].settle(now);
        let mut outbox = std::mem::take(&mut self.hosts[i].outbox);
        for (leg, priority) in outbox.drain(..) {
            self.send(i, leg, priority);
        }
        self.hosts[i].outbox = outbox;
        self.check_dual_masters();
    }

    fn send(&mut self, i: usize, leg: usize, priority: u8) {
        let host = &mut self.hosts[i];
        let l = &mut host.legs[leg];
        l.last_advert = Some(self.now);
        // A master that offers its VIPs skips one advertisement.
        let is_offer = priority == 0 && std::mem::take(&mut l.may_offer) && l.state() == State::Master;
        let interval = nanos(l.params.advert_interval) * if is_offer { 2 } else { 1 };
        l.next_advert_by = self.now + interval + interval / DRIFT_DIVISOR + 10;
        let packet = Packet {
            version: l.params.version,
            vrid: VRID,
            priority,
            interval: l.params.advert_interval,
            auth: l.advert_filter.auth,
            pseudo_header: true,
            vips: &l.advert_filter.vips[..],
        };
        self.buffer.clear();
        packet.emit(host.addr, group(), &mut self.buffer);
        let from = host.addr;
        let bytes: Rc<[u8]> = self.buffer.as_slice().into();
        for to in (0..self.hosts.len()).filter(|to| *to != i) {
            if !self.cut[leg][i][to] {
                self.put(to, leg, from, &bytes);
            }
        }
    }

    /// Schedules the delivery of a packet, which may be lost, duplicated, delayed or reordered.
    pub(crate) fn put(&mut self, to: usize, leg: usize, from: IpAddr, bytes: &Rc<[u8]>) {
        let copies = if self.rng.percent(self.duplicates) { 2 } else { 1 };
        for _ in 0..copies {
            if !self.rng.percent(self.loss) {
                let at = self.now + self.rng.range(self.delay / 10, self.delay);
                self.schedule(at, Event::Deliver { to, leg, from, bytes: Rc::clone(bytes) });
            }
        }
    }

    fn receive(&mut self, i: usize, leg: usize, from: IpAddr, bytes: &[u8]) {
        if !self.hosts[i].alive {
            return;
        }
        self.received += 1;
        let header = IpHeader { src: from, dst: group(), ttl: 255 };
        let Ok(packet) = Packet::parse(bytes, header.src, header.dst) else { return };
        let host = &self.hosts[i];
        if packet.vrid != VRID {
            return;
        }
        if let Ok(advert) = host.legs[leg].advert_filter.check(&packet, header, Some(host.addr)) {
            self.send_input(i, leg, Input::Advert(advert));
        }
    }

    /// Advances to the next event and handles it. Returns false if there is none up to `until`.
    pub(crate) fn step(&mut self, until: u64) -> bool {
        let timers = self.hosts.iter().enumerate().filter_map(|(i, h)| Some((h.deadline()?, i)));
        let timer = timers.min();
        let packet = self.events.peek().map(|Reverse((at, ..))| *at);
        let next = [timer.map(|t| t.0.0), packet].into_iter().flatten().min().unwrap_or(u64::MAX);
        if next > until {
            self.now = until;
            return false;
        }
        self.now = self.now.max(next);
        // As in the daemon, packets are handled before timers that are due at the same time.
        if packet.is_some_and(|p| p <= next) {
            if let Some(Reverse((_, _, event))) = self.events.pop() {
                self.handle_event(event);
            }
        } else if let Some(((_, leg), i)) = timer {
            self.send_input(i, leg, Input::Tick);
        }
        self.check_advert_deadlines();
        true
    }

    pub(crate) fn run(&mut self, until: u64) {
        while self.step(until) {}
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Deliver { to, leg, from, bytes } if self.hosts[to].paused_until.is_some() => {
                self.hosts[to].queue.push((leg, from, bytes));
            }
            Event::Deliver { to, leg, from, bytes } => self.receive(to, leg, from, &bytes),
            Event::Resume(i) if self.hosts[i].paused_until.is_some_and(|t| t <= self.now) => self.wake(i),
            Event::Resume(_) => (),
        }
    }

    fn wake(&mut self, i: usize) {
        self.hosts[i].paused_until = None;
        // A resumed master may send one late advertisement.
        for leg in &mut self.hosts[i].legs {
            leg.next_advert_by = leg.next_advert_by.max(self.now + 10);
        }
        for (leg, from, bytes) in std::mem::take(&mut self.hosts[i].queue) {
            self.receive(i, leg, from, &bytes);
        }
    }

    /// Asserts that no running master has missed its advertisement deadline.
    fn check_advert_deadlines(&self) {
        for host in self.hosts.iter().filter(|h| h.runs()) {
            for leg in host.legs.iter().filter(|l| l.state() == State::Master) {
                assert!(
                    self.now <= leg.next_advert_by,
                    "{}: a master has not advertised since {:?}",
                    host.addr,
                    leg.last_advert
                );
            }
        }
    }

    /// Asserts that two masters with a lossless path between them coexist for at most one advertisement interval.
    fn check_dual_masters(&mut self) {
        for leg in 0..self.legs() {
            for a in 0..self.hosts.len() {
                for b in 0..a {
                    self.check_pair(leg, a, b);
                }
            }
        }
    }

    fn check_pair(&mut self, leg: usize, a: usize, b: usize) {
        let master = |i: usize| self.hosts[i].runs() && self.hosts[i].is_master(leg);
        let connected = !self.cut[leg][a][b] && !self.cut[leg][b][a] && self.loss == 0;
        let since = &mut self.dual_master_since[leg][a][b];
        if !(connected && master(a) && master(b)) {
            *since = None;
            return;
        }
        let interval = |i: usize| {
            let l: &crate::host::Leg = &self.hosts[i].legs[leg];
            nanos(l.params.advert_interval).max(l.next_advert_by.saturating_sub(l.last_advert.unwrap_or(0)))
        };
        let limit = interval(a).max(interval(b)) + slack(self.delay, interval(a).max(interval(b)));
        let since = *since.get_or_insert(self.now);
        assert!(
            self.now - since <= limit,
            "{a} and {b} have both been master since {since}, now {}",
            self.now
        );
    }

    /// Describes all hosts, for assertion messages.
    pub(crate) fn show(&self) -> String {
        let host = |h: &Host| {
            let legs: String = h
                .legs
                .iter()
                .map(|l| format!("\n  {} {:?} {:?}", l.state(), l.router.tracked(), l.params))
                .collect();
            format!("\n{} alive {} deadline {:?}{legs}", h.addr, h.alive, h.deadline())
        };
        format!("at {}{}", self.now, self.hosts.iter().map(host).collect::<String>())
    }

    /// Returns the hosts that are master on a LAN.
    pub(crate) fn masters(&self, leg: usize) -> Vec<usize> {
        (0..self.hosts.len()).filter(|i| self.hosts[*i].is_master(leg)).collect()
    }

    pub(crate) fn transitions(&self) -> u64 {
        self.hosts.iter().map(|h| h.transitions).sum()
    }

    /// Returns the longest advertisement interval and the longest master down interval that any router may use.
    pub(crate) fn slowest(&self) -> (u64, u64) {
        let legs = self.hosts.iter().flat_map(|h| &h.legs);
        let down = legs.map(|l| nanos(master_down(&l.params, 1, self.longest)));
        (nanos(self.longest), down.max().unwrap())
    }
}

fn leg_state(leg: &crate::host::Leg) -> State {
    leg.state()
}

/// Returns the margin that network delay and clock drift add to a wait.
pub(crate) fn slack(delay: u64, wait: u64) -> u64 {
    2 * delay + wait / DRIFT_DIVISOR + 10
}
