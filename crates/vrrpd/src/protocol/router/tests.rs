//! The test fixture for the router state machine.

mod ability;
mod election;
mod garp_schedule;
mod handover;
mod reload;
mod sync_group;

use super::*;
use crate::protocol::packet::Version;
use crate::protocol::params::Garp;
use crate::protocol::transition_reason::Note;

const SECOND: Duration = Duration::from_secs(1);

fn ip(last: u8) -> IpAddr {
    IpAddr::from([192, 168, 15, last])
}

fn at(seconds: f64) -> Time {
    Time::ZERO + Duration::from_secs_f64(seconds)
}

fn advert(from: u8, priority: u8) -> Input {
    Input::Advert(Advert { src: ip(from), priority, interval: SECOND })
}

/// A router at 192.168.15.101 and the actions that its last input produced.
struct Fixture {
    router: Router,
    out: Vec<Action>,
}

impl Fixture {
    fn new(params: Params) -> Self {
        let mut fixture = Self { router: Router::new(params), out: Vec::new() };
        fixture.input(0.0, Input::Source(Some(ip(101))));
        fixture.input(0.0, Input::Start);
        fixture
    }

    fn priority(priority: u8) -> Self {
        Self::new(Params { priority, ..Params::default() })
    }

    fn master(priority: u8) -> Self {
        let mut fixture = Self::priority(priority);
        fixture.until(State::Master);
        fixture
    }

    fn input(&mut self, seconds: f64, input: Input) -> &[Action] {
        self.out.clear();
        self.router.handle(input, at(seconds), &mut self.out);
        &self.out
    }

    fn tick(&mut self) -> (f64, &[Action]) {
        let due = self.router.deadline().expect("a timer is running");
        self.out.clear();
        self.router.handle(Input::Tick, due, &mut self.out);
        ((due - Time::ZERO).as_secs_f64(), &self.out)
    }

    fn until(&mut self, state: State) -> f64 {
        let mut seconds = 0.0;
        while self.router.state() != state {
            seconds = self.tick().0;
        }
        seconds
    }
}

fn enters(out: &[Action]) -> Vec<(State, State)> {
    out.iter()
        .filter_map(|a| if let Action::Enter { from, to, .. } = a { Some((*from, *to)) } else { None })
        .collect()
}

/// Floods the router with lower-priority advertisements. Returns how many advertisements and gratuitous ARPs it sends.
fn flood(fixture: &mut Fixture, from: f64, seconds: u32) -> (usize, u32) {
    let (mut responses, mut packets) = (0, 0);
    for n in 1..=seconds * 2000 {
        let now = from + f64::from(n) / 2000.0;
        while fixture.router.deadline().is_some_and(|due| due <= at(now)) {
            packets += garps(fixture.tick().1);
        }
        let out = fixture.input(now, advert(100, 50));
        responses += out.iter().filter(|a| matches!(a, Action::Advertise(_))).count();
        packets += garps(out);
    }
    (responses, packets)
}

fn garps(out: &[Action]) -> u32 {
    out.iter().map(|a| if let Action::Garp(n) = a { *n } else { 0 }).sum()
}
