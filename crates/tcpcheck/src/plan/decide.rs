//! The plan: each server's entry, both sysctls, and when to look again.
//!
//! Both sysctls apply to every server of the host, so neither is on in a healthy cluster. `expire_nodest_conn` turns any
//! removal into a loss of connections, even one that a script undoes at once. `expire_quiescent_template` moves the
//! sticky clients of every server with weight 0, even of one that has it so that they can finish.

use std::time::Duration;

use lvs_core::time::Time;

use super::entry::{Entry, Situation, entry};
use super::facts::{Control, Drain, Health, Host, Server};
use crate::config::zero_weight::StickyClients;

/// The time between two readings of the counters while a delay would cost a client its server.
const FAST_POLL: Duration = Duration::from_millis(100);
/// The same while a server waits for its removal, or for a script that may give it clients too early.
const TIMER_POLL: Duration = Duration::from_secs(1);
/// The same while any other server has weight 0.
const SLOW_POLL: Duration = Duration::from_secs(5);
/// For this long after a server has got weight 0, a handover may bring its first entries, just before their clients.
const ARRIVAL_TIME: Duration = Duration::from_secs(30);

/// The sysctls that the daemon turns on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SysctlPlan {
    pub nodest: bool,
    /// True if `expire_nodest_conn` must also be on around each removal.
    pub resets_removed: bool,
    pub template: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// The entries, in the order of the servers.
    pub entries: Vec<Entry>,
    pub sysctls: SysctlPlan,
    /// How soon the counters must be read again. The kernel reports no change of them.
    pub poll: Option<Duration>,
}

/// Decides for the `servers` that are not simply in service.
pub(super) fn plan<'s>(servers: impl Iterator<Item = &'s Server> + Clone, host: Host, now: Time) -> Plan {
    let moves_clients = host.moves_clients || servers.clone().any(Server::is_sticky_move);
    let resets_removed = moves_clients && host.nodest == Control::Ours;
    let flushes = host.can_flush && (resets_removed || host.nodest == Control::On);
    let is_sticky_suspect = |s: &Server| s.state.health == Health::Suspect && s.service.is_persistent();
    let mut situation = Situation {
        now,
        sticky_clients: StickyClients::Move,
        enables_template: false,
        has_sticky_suspect: servers.clone().any(is_sticky_suspect),
        flush_end: flushes.then_some(host.flush_end),
    };
    let closed = |situation| servers.clone().filter(move |s| entry(s, situation) == Entry::Closed);

    // The template sysctl is out of the question while it would move clients that must stay.
    let has_clients_that_must_stay = host.has_foreign_sticky_clients
        || closed(situation).any(|s| s.must_keep_clients() && s.clients.has_sticky_clients);
    let may_enable_template = host.template == Control::Ours && !has_clients_that_must_stay;
    if !may_enable_template && host.template != Control::On {
        situation.sticky_clients = StickyClients::Stay;
    }
    let template = may_enable_template && closed(situation).any(|s| s.is_leaving(now));
    situation.enables_template = template;

    // Without the other sysctl, a client that reuses the port of a closed connection returns to a server with weight 0.
    let is_updated_here =
        |s: &Server| host.has_command && matches!(s.state.drain, Some(Drain::Rolling | Drain::Evacuating));
    let nodest = resets_removed && closed(situation).any(|s| s.clients.has_connections || is_updated_here(s));

    let interval = |s: &Server| {
        if template || (resets_removed && !nodest && s.age(now) < ARRIVAL_TIME) {
            FAST_POLL
        } else if s.is_sticky_move()
            || s.awaits_script()
            || (s.time_limit().is_some() && s.has_time_left(now))
        {
            TIMER_POLL
        } else {
            SLOW_POLL
        }
    };
    let poll = closed(situation).filter(|s| moves_clients || s.awaits_script()).map(interval).min();
    Plan {
        entries: servers.map(|server| entry(server, situation)).collect(),
        sysctls: SysctlPlan { nodest, resets_removed, template },
        poll,
    }
}

#[cfg(test)]
mod tests;
