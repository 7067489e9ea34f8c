//! The intended differences from keepalived.
//!
//! A rule must say why no site is worse off, and must cover no more than it says. `intended/examples.txt` shows each rule with a
//! near miss that it rejects.

mod balancing;
mod conditions;
mod consequences;
mod failover;
mod network;
mod processes;
mod scripts;

use std::ops::Range;
use std::time::Duration;

use lvs_core::addr::Family;

use self::conditions::*;
use self::consequences::*;
use super::observation::{is_failure, is_vip};
use super::{Difference, Event, Key, Observation, Step, Topic};
use crate::storm::plan::topology::MOVING_VIP;
use crate::storm::plan::{
    Action, DaemonOp, Director, HostOp, Instance, Layout, Node, SCRIPT_WEIGHT, SiteOp, UpDown,
};

/// The destination of the site's static route.
const STATIC_ROUTE: &str = "10.6.0.0/24";
/// The time between the starts of two notify scripts if the second has waited for the first. On a busy machine, the first
/// reports its start late.
const SCRIPT_WAIT: Range<Duration> = Duration::from_millis(600)..Duration::from_millis(1300);

type Condition = fn(&Step<'_>, &Difference) -> bool;

/// The rule for a difference that leaves no site worse off.
#[derive(Debug)]
pub(crate) struct Intended {
    pub(crate) name: &'static str,
    /// What lvs-tools does differently.
    pub(crate) behavior: &'static str,
    /// Why that is never worse.
    pub(crate) reason: &'static str,
    pub(super) covers: Condition,
    /// Set if the sites are in different states from then on, so that the comparison ends. It selects the other differences of
    /// the same step that the rule explains.
    pub(super) consequences: Option<Condition>,
}

/// Returns the rules for all differences that the comparison accepts.
pub(super) fn rules() -> impl Iterator<Item = &'static Intended> {
    [failover::RULES, network::RULES, scripts::RULES, processes::RULES, balancing::RULES]
        .into_iter()
        .flatten()
}
