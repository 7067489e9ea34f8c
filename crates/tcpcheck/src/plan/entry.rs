//! Chooses between a weight, weight 0 and removal for one server. tcpcheck(8) has these rules as a table.

use std::time::Duration;

use lvs_core::time::Time;

use super::facts::{Drain, Health, Server};
use crate::config::zero_weight::{Cause, StickyClients};

/// For this long after its time, a server that [awaits a script](Server::awaits_script) leaves whenever it has clients.
/// It must not do so for ever, because a backup may keep receiving entries for it.
const FLUSH_PERIOD: Duration = Duration::from_secs(1);

/// The place of a server in the kernel's table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    /// It has its weight.
    Serving,
    /// It has weight 0, which keeps its connections and the hash slots of the others.
    Closed,
    Absent,
}

/// What the host and the other servers mean for an entry.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation {
    pub now: Time,
    /// What the sticky clients of a leaving server would do at weight 0.
    pub sticky_clients: StickyClients,
    /// True if the daemon turns `expire_quiescent_template` on, which would move the clients of a mere suspect too.
    pub enables_template: bool,
    /// True if a persistent service has a suspect, which that sysctl keeps in service.
    pub has_sticky_suspect: bool,
    /// Set if a removal drops the server's entries at once: when the kernel has finished that for the last one.
    pub flush_end: Option<Time>,
}

pub(super) fn entry(server: &Server, situation: Situation) -> Entry {
    let is_listed = match (server.state.drain, server.state.health) {
        (Some(Drain::Out), _) => false,
        (_, Health::Down) if server.awaits_script() => {
            failed_server_stays(server, situation) || !must_free_clients(server, situation)
        }
        (_, Health::Down) => failed_server_stays(server, situation),
        (Some(_), _) if server.is_sticky_move() => moved_server_stays(server, situation),
        (Some(_), _) => true,
        (None, Health::Replaced) => server.inhibits,
        (None, Health::Suspect) if situation.enables_template && server.service.is_persistent() => {
            return Entry::Serving;
        }
        (None, Health::Up) if server.state.has_weight => return Entry::Serving,
        (None, Health::Up | Health::Suspect) => true,
    };
    if is_listed { Entry::Closed } else { Entry::Absent }
}

/// Returns true if a server needs `expire_quiescent_template`, or is out of the table only for lack of it.
pub(super) fn wants_template(server: &Server, now: Time) -> bool {
    let best_case = Situation {
        now,
        sticky_clients: StickyClients::Move,
        enables_template: true,
        has_sticky_suspect: false,
        flush_end: None,
    };
    server.is_leaving(now) && (server.is_listed || entry(server, best_case) == Entry::Closed)
}

/// Returns true if a server that is down has weight 0. Once one has been removed, neither a drain nor a new timer adds it again.
fn failed_server_stays(server: &Server, situation: Situation) -> bool {
    let Server { service, policy, inhibits, is_listed, .. } = *server;
    let is_rolled = match server.state.drain {
        Some(Drain::Rolling) => true,
        Some(Drain::Stopped) => !service.is_persistent(),
        _ => false,
    };

    // An update usually closes the server's port, and a removal would cut the requests that it is finishing.
    let finishes_update = is_rolled && service.suffices_for(Cause::Roll(situation.sticky_clients));
    let keeps_slots = server.state.drain.is_some() && service.keeps_slots();
    if is_listed && (finishes_update || keeps_slots) {
        return true;
    }

    let cause = policy.cause(situation.sticky_clients);
    let may_close = inhibits || (policy.quiesces() && service.suffices_for(cause));
    // A drained server may be finishing its requests too, but a sticky one would need a sysctl for all that time.
    let is_drained = !matches!(server.state.drain, None | Some(Drain::Evacuated));
    let has_no_timer = is_drained && (inhibits || !service.is_persistent());
    let keeps_connections = is_listed && (has_no_timer || server.has_time_left(situation.now));
    may_close && (policy.reset_after.is_none() || keeps_connections)
}

/// Returns true if a server that awaits a script is out of the table, so that its clients leave.
fn must_free_clients(server: &Server, situation: Situation) -> bool {
    let has_clients = server.clients.has_open_connections || server.clients.has_sessions();
    // Without a flush, its entries would come back with it.
    let Some(flush_end) = situation.flush_end else { return has_clients || !server.is_listed };

    let is_due = situation.now < server.time_limit().unwrap_or(server.since) + FLUSH_PERIOD;
    is_due && (has_clients || (!server.is_listed && situation.now < flush_end))
}

/// Returns true if a working server has weight 0 while a roll or an evacuation moves its sticky clients.
///
/// Its removal would end the sessions of idle clients. That is the lesser harm only if they would otherwise return to it, or
/// once a stopped roll has waited long enough or hinders a suspicion.
fn moved_server_stays(server: &Server, situation: Situation) -> bool {
    let is_over = server.state.drain == Some(Drain::Stopped)
        && (!server.has_time_left(situation.now)
            || !server.clients.has_sessions()
            || situation.has_sticky_suspect);
    server.clients.has_open_connections || (situation.sticky_clients == StickyClients::Move && !is_over)
}
