//! Replays a recording through the protocol code and compares the results with the recorded ones.
//!
//! Each packet must be accepted or rejected as before, and each input must lead to the same actions.

use std::collections::HashMap;
use std::time::Duration;

use lvs_core::time::Time;

use super::{Entry, Event, RecordedPacket};
use crate::protocol::event::{Action, Input};
use crate::protocol::packet::Packet;
use crate::protocol::params::{Garp, Params};
use crate::protocol::router::Router;
use crate::protocol::validate::{Advert, AdvertFilter, IpHeader, Reject};

/// The first line of a recording that is invalid or whose result differs from the recorded one.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct ReplayError {
    line: usize,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error(transparent)]
    Syntax(#[from] serde_json::Error),
    #[error("the router's parameters are out of range")]
    InvalidParams,
    #[error("the advertisement interval is out of range")]
    InvalidInterval,
    #[error("the packet's payload is not hexadecimal")]
    InvalidPayload,
    #[error("there is no router {0}")]
    UnknownRouter(String),
    #[error("the packet's rejection reason was {recorded:?}, now {replayed:?}")]
    PacketDiffers { recorded: Option<String>, replayed: Option<String> },
    #[error("after {expected:?} the next input was {input}")]
    UnexpectedInput { expected: Advert, input: String },
    #[error("{input} produced {recorded:?}, now {replayed:?}")]
    ActionsDiffer { input: String, recorded: Vec<Action>, replayed: Vec<Action> },
}

impl RecordedPacket {
    fn validate(&self, bytes: &[u8], advert_filter: &AdvertFilter) -> Result<Advert, Reject> {
        let header = IpHeader { src: self.src, dst: self.dst, ttl: self.ttl };
        let packet = Packet::parse(bytes, header.src, header.dst);
        let packet = packet
            .or_else(|why| advert_filter.parse_old_checksum(bytes, header).ok_or(why))
            .map_err(Reject::from);
        packet.and_then(|p| advert_filter.check(&p, header, self.own))
    }

    fn payload(&self) -> Option<Vec<u8>> {
        let digit = |c: u8| char::from(c).to_digit(16).and_then(|d| u8::try_from(d).ok());
        let pair = |p: &[u8]| Some(digit(p[0])? << 4 | digit(*p.get(1)?)?);
        self.bytes.as_bytes().chunks(2).map(pair).collect()
    }
}

/// The totals of a successful replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// The number of routers created.
    pub routers: usize,
    /// The number of packets validated.
    pub packets: usize,
    /// The number of inputs handled.
    pub inputs: usize,
    /// The number of state transitions.
    pub changes: usize,
}

struct ReplayedRouter {
    router: Router,
    advert_filter: AdvertFilter,
    /// The advertisement from the last accepted packet, which must be the router's next input.
    next: Option<Advert>,
}

/// Replays a recording and verifies that every result matches the recorded one.
///
/// # Errors
/// A line is invalid, or its result differs from the recorded one.
pub fn replay(text: &str) -> Result<Replayed, ReplayError> {
    let mut routers = HashMap::new();
    let mut done = Replayed::default();
    for (number, line) in text.lines().enumerate().filter(|(_, l)| !l.is_empty()) {
        let at = |problem| ReplayError { line: number + 1, problem };
        let entry = serde_json::from_str::<Entry>(line).map_err(|e| at(Problem::Syntax(e)))?;
        replay_entry(&mut routers, entry, &mut done).map_err(at)?;
    }
    Ok(done)
}

fn replay_entry(
    routers: &mut HashMap<String, ReplayedRouter>,
    entry: Entry,
    done: &mut Replayed,
) -> Result<(), Problem> {
    let Entry { at, router: name, event } = entry;
    if let Event::New { params, advert_filter } = event {
        if !is_in_range(&params) {
            return Err(Problem::InvalidParams);
        }
        done.routers += 1;
        routers.insert(name, ReplayedRouter { router: Router::new(params), advert_filter, next: None });
        return Ok(());
    }
    if matches!(event, Event::Because(_)) {
        return Ok(());
    }

    let known = routers.get_mut(&name).ok_or(Problem::UnknownRouter(name))?;
    match event {
        Event::AdvertFilter(advert_filter) => known.advert_filter = advert_filter,
        Event::Packet(packet) => {
            done.packets += 1;
            let bytes = packet.payload().ok_or(Problem::InvalidPayload)?;
            let validated = packet.validate(&bytes, &known.advert_filter);
            let replayed = validated.as_ref().err().map(ToString::to_string);
            // The wording of a reason may change between releases; the decision may not.
            if replayed.is_some() != packet.refused.is_some() {
                return Err(Problem::PacketDiffers { recorded: packet.refused, replayed });
            }
            known.next = validated.ok();
        }
        Event::Handled { input, actions } => {
            done.inputs += 1;
            done.changes += actions.iter().filter(|a| matches!(a, Action::Enter { .. })).count();
            known.handle(input, at, &actions)?;
        }
        Event::New { .. } | Event::Because(_) => (),
    }
    Ok(())
}

/// The longest duration accepted in a recording. It exceeds any in a configuration or packet, and a sum of several
/// cannot overflow.
const MAX_DURATION: Duration = Duration::from_secs(86_400);

/// Returns true if a configuration can produce these values. A recording may have been edited.
fn is_in_range(params: &Params) -> bool {
    let Garp { master_delay: delay, refresh, lower_prio_delay: lower_delay, extra_if: extra, .. } =
        params.garp;
    let times = [
        params.advert_interval,
        params.preempt_delay,
        params.startup_delay,
        params.delay_after_boot,
        delay,
        refresh,
        lower_delay,
        extra,
    ];
    params.priority > 0 && params.down_timer_adverts <= 100 && times.iter().all(|t| *t <= MAX_DURATION)
}

impl ReplayedRouter {
    fn handle(&mut self, input: Input, at: Time, recorded: &[Action]) -> Result<(), Problem> {
        if matches!(&input, Input::Reload(params) if !is_in_range(params)) {
            return Err(Problem::InvalidParams);
        }
        if matches!(&input, Input::Advert(advert) if advert.interval > MAX_DURATION) {
            return Err(Problem::InvalidInterval);
        }
        let description = format!("{input:?}");
        if let Some(expected) = self.next.take().filter(|advert| input != Input::Advert(*advert)) {
            return Err(Problem::UnexpectedInput { expected, input: description });
        }
        let mut replayed = Vec::new();
        self.router.handle(input, at, &mut replayed);
        if replayed != recorded {
            return Err(Problem::ActionsDiffer { input: description, recorded: recorded.to_vec(), replayed });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
