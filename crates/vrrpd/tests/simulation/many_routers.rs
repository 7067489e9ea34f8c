//! Two directors with hundreds of routers, on kernels that are slow to add addresses.
//!
//! Like the daemon, each director handles received packets first, then timers, then one step of its host changes.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::time::Time;
use vrrpd::config::{Spec, Vip};
use vrrpd::instance::step_queue::{Step, next_step};
use vrrpd::instance::{Deadlines, Instance};
use vrrpd::protocol::event::{Action, Input, State};
use vrrpd::protocol::packet::{Auth, Version};
use vrrpd::protocol::params::Params;
use vrrpd::protocol::timers::skew;
use vrrpd::protocol::validate::{Advert, AdvertFilter};

const ROUTERS: usize = 300;
const VIPS: u8 = 30;
const INTERVAL: Duration = Duration::from_secs(1);
/// The simulated time that one change on the host takes, such as adding a VIP.
const STEP_COST: Duration = Duration::from_micros(500);
const INPUT_COST: Duration = Duration::from_micros(20);
const MAX_LATENESS: Duration = Duration::from_millis(50);
/// The longest sleep of an idle director, so that it receives the other's packets in time.
const MAX_SLEEP: Duration = Duration::from_millis(1);

struct Director {
    addr: IpAddr,
    now: Time,
    instances: Vec<Instance>,
    received: VecDeque<(Time, usize, Advert)>,
    sent: VecDeque<(Time, usize, Advert)>,
    last_advert: Vec<Option<Time>>,
}

impl Director {
    fn new(last: u8, priority: u8) -> Self {
        let params =
            Params { version: Version::V3, advert_interval: INTERVAL, priority, ..Params::default() };
        let advert_filter = AdvertFilter {
            version: Version::V3,
            advert_interval: INTERVAL,
            auth: Auth::None,
            vips: Vec::new(),
            peers: Vec::new(),
            check_source: false,
            old_checksum_group: None,
        };
        let vips: Vec<Vip> =
            (0..VIPS).map(|n| Vip::plain("ens192", format!("10.0.0.{n}/32").parse().unwrap())).collect();
        let group = IpAddr::from([224, 0, 0, 18]);
        let spec = Spec::new("V", "ens192", 51, group, params, advert_filter, vips);
        Self {
            addr: IpAddr::from([10, 0, 1, last]),
            now: Time::ZERO,
            instances: (0..ROUTERS).map(|_| Instance::new(spec.clone())).collect(),
            received: VecDeque::new(),
            sent: VecDeque::new(),
            last_advert: vec![None; ROUTERS],
        }
    }

    fn send_input_to_all(&mut self, input: &Input) {
        (0..ROUTERS).for_each(|at| self.send_input(at, input.clone()));
    }

    fn send_input(&mut self, at: usize, input: Input) {
        self.now = self.now + INPUT_COST;
        let (now, instance, mut actions) = (self.now, &mut self.instances[at], Vec::new());
        instance.router.handle(input, now, &mut actions);
        if instance.router.state() != State::Master {
            instance.work.cancel();
        }
        for action in actions {
            match action {
                Action::Advertise(priority) => {
                    let last = self.last_advert[at].replace(now).filter(|_| priority > 0);
                    let gap = last.map_or(Duration::ZERO, |last| now - last);
                    assert!(
                        gap <= INTERVAL + MAX_LATENESS,
                        "{}: router {at} was silent for {gap:?}",
                        self.addr
                    );
                    let advert = Advert { src: self.addr, priority, interval: INTERVAL };
                    self.sent.push_back((now + Duration::from_micros(100), at, advert));
                }
                // The daemon repeats these steps once for each address.
                Action::TakeVips => {
                    instance.work.take_vips(&instance.spec);
                    (0..VIPS).for_each(|_| instance.work.push(Step::Acquire));
                }
                Action::DropVips => {
                    instance.work.drop_vips();
                    (0..VIPS).for_each(|_| instance.work.push(Step::Release));
                }
                Action::Garp(count) => instance.work.push(Step::Garp(count)),
                Action::Enter { to: State::Backup, .. } => self.last_advert[at] = None,
                _ => (),
            }
        }
    }

    /// Runs one iteration of the daemon's event loop.
    fn turn(&mut self) {
        while self.received.front().is_some_and(|(when, ..)| *when <= self.now) {
            if let Some((_, at, advert)) = self.received.pop_front() {
                self.send_input(at, Input::Advert(advert));
            }
        }
        for at in 0..ROUTERS {
            if self.instances[at].deadlines().router.is_some_and(|due| due <= self.now) {
                self.send_input(at, Input::Tick);
            }
        }
        let deadlines: Vec<Deadlines> = self.instances.iter().map(Instance::deadlines).collect();
        let received = self.received.front().map(|(when, ..)| *when);
        let next = deadlines.iter().filter_map(|due| due.router).chain(received).min();
        match next_step(&deadlines) {
            Some((due, at)) if due <= self.now => {
                self.instances[at].work.take();
                self.now = self.now + STEP_COST;
            }
            _ => {
                self.now = next.map_or(self.now + MAX_SLEEP, |next| {
                    next.clamp(self.now + INPUT_COST, self.now + MAX_SLEEP)
                });
            }
        }
    }
}

/// Runs both directors until `until`, and asserts that no router has two masters for longer than `MAX_LATENESS`.
fn run(pair: &mut [Director; 2], until: Time) {
    let mut dual_master_since = vec![None; ROUTERS];
    while pair.iter().any(|d| d.now < until) {
        let first = usize::from(pair[1].now < pair[0].now);
        pair[first].turn();
        let sent = std::mem::take(&mut pair[first].sent);
        pair[1 - first].received.extend(sent);
        let now = pair[first].now;
        for (at, since) in dual_master_since.iter_mut().enumerate() {
            let both_master = pair.iter().all(|d| d.instances[at].router.state() == State::Master);
            *since = both_master.then(|| since.unwrap_or(now));
            assert!(since.is_none_or(|since| now - since < MAX_LATENESS), "router {at} has two masters");
        }
    }
}

#[test]
fn adding_thousands_of_vips_delays_no_advertisement() {
    let second = Duration::from_secs(1);
    let mut pair = [Director::new(1, 150), Director::new(2, 100)];
    pair.iter_mut().for_each(|d| d.send_input_to_all(&Input::Start));
    run(&mut pair, Time::ZERO + 12 * second);
    let masters = |d: &Director| d.instances.iter().filter(|i| i.router.state() == State::Master).count();
    assert_eq!(pair.each_ref().map(masters), [ROUTERS, 0]);
    assert!(pair[0].instances.iter().all(|i| i.work.is_empty()), "all VIPs must be added");
    pair[0].send_input_to_all(&Input::Stop);
    let end = pair[0].now + skew(Version::V3, 100, INTERVAL) + 2 * MAX_LATENESS;
    run(&mut pair, end);
    assert_eq!(pair.each_ref().map(masters), [0, ROUTERS], "the backup must take over every router");
    run(&mut pair, end + 12 * second);
}
