//! Fixtures for the tests of each output format.

mod json;
mod prometheus;
mod text;

use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::vrrpd::Report;

use super::*;
use crate::config::{Spec, Vip};
use crate::instance::Instance;
use crate::protocol::event::{Input, State};
use crate::protocol::packet::{Auth, Version};
use crate::protocol::params::Params;
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::{Advert, AdvertFilter, Reject};

fn at(seconds: u64) -> Time {
    Time::ZERO + Duration::from_secs(seconds)
}

fn instance() -> Instance {
    let vip: lvs_core::addr::Prefix = "192.168.15.111/32".parse().unwrap();
    let advert_filter = AdvertFilter {
        version: Version::V2,
        advert_interval: Duration::from_secs(1),
        auth: Auth::None,
        vips: vec![vip.addr],
        peers: Vec::new(),
        check_source: false,
        old_checksum_group: None,
    };
    let group = "224.0.0.18".parse().unwrap();
    let vips = vec![Vip::plain("ens192", vip)];
    let mut i = Instance::new(Spec::new("VI_1", "ens192", 51, group, Params::default(), advert_filter, vips));
    i.source = Some("192.168.15.101".parse().unwrap());
    i
}

/// Returns an instance that took over after an hour as backup, when the master's advertisements stopped.
pub(crate) fn after_a_takeover() -> Instance {
    let mut i = instance();
    let peer = "192.168.15.100".parse().unwrap();
    let advert = Advert { src: peer, priority: 150, interval: Duration::from_secs(1) };
    i.router.handle(Input::Start, at(0), &mut Vec::new());
    i.router.handle(Input::Advert(advert), at(3600), &mut Vec::new());
    i.router.handle(Input::Tick, at(3604), &mut Vec::new());
    i.stats.count_advert(advert, false, at(3600));
    i.stats.count_rejected(Reject::Password, at(3601));
    let cause = Cause::MasterLost { master: peer, silent: Duration::from_millis(3610) };
    let (from, to) = (State::Backup, State::Master);
    i.stats.remember_transition(crate::instance::stats::Transition {
        at: at(3604),
        from,
        to,
        cause,
        detail: None,
    });
    i
}

pub(crate) fn report(i: &Instance) -> Report {
    let moment = Moment { now: at(3704), unix: 1_800_000_000.0 };
    build([(i, None)].into_iter(), |_| None, moment)
}
