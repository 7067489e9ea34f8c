//! Decides which suspects get weight 0, so that new clients go to other servers.

use std::time::Duration;

use lvs_core::conf::model::VirtualServer;

use crate::checks::outcome::Reason;

/// Silence is strong evidence once the configured attempts have failed for this long. Most clients have given up by then.
const LONG_SILENCE: Duration = Duration::from_secs(10);

/// How certain it is that a suspect has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// A short silence, which a network gap or a full accept queue also causes.
    Weak,
    /// A refusal, or a long silence.
    Strong,
}

impl Evidence {
    /// Rates the reason of a failed probe, given how long the regular attempts have been failing.
    pub(crate) fn of(reason: &Reason, failing_for: Duration) -> Self {
        if *reason == Reason::Refused || failing_for >= LONG_SILENCE { Self::Strong } else { Self::Weak }
    }
}

/// A real server that is up and in service.
#[derive(Debug)]
pub(crate) struct Member {
    /// The server's index in its virtual server.
    pub index: usize,
    pub weight: u64,
    /// `None` unless it is a suspect.
    pub evidence: Option<Evidence>,
    /// True if the server is already diverted.
    pub is_diverted: bool,
}

/// Returns the indexes of the members to divert, at most `limit` of them.
///
/// At least half of the weight stays in service, so the other servers get at most twice their load. Where a sorry server is to
/// protect them below the quorum, the quorum stays too.
pub(crate) fn select(vs: &VirtualServer, members: &[Member], limit: usize) -> Vec<usize> {
    let total: u64 = members.iter().map(|member| member.weight).sum();
    let quorum = if vs.sorry.is_some() { vs.quorum.saturating_sub(*vs.hysteresis) } else { 0 };
    let mut spare = total.saturating_sub(total.div_ceil(2).max(quorum.into()));
    let mut suspects: Vec<_> = members.iter().filter(|member| is_harmless(vs, member)).collect();
    suspects.sort_by_key(|member| !member.is_diverted);
    let fits = |member: &&Member| spare.checked_sub(member.weight).map(|rest| spare = rest).is_some();
    suspects.into_iter().filter(fits).take(limit).map(|member| member.index).collect()
}

/// Returns true if the evidence against a member outweighs the cost of moving its clients.
fn is_harmless(vs: &VirtualServer, member: &Member) -> bool {
    let Some(evidence) = member.evidence else { return false };
    let is_strong = evidence == Evidence::Strong;
    match vs.scheduler.as_str() {
        "rr" | "wrr" | "lc" | "wlc" | "sed" | "nq" | "twos" => is_strong || vs.persistence.is_none(),
        "mh" | "lblc" | "lblcr" | "ovf" => is_strong,
        // Weight 0 takes one hash slot, like weight 1. Lowering a larger weight would shift the slots of the other servers.
        "sh" => is_strong && member.weight == 1,
        // dh refuses the clients of a server with weight 0. With fo, a second server would be active beside the first.
        _ => false,
    }
}
