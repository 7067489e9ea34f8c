//! The inputs of a plan.

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::time::Time;

use crate::config::options::{DEFAULT_RESET_AFTER, FailurePolicy};
use crate::config::zero_weight::ZeroWeight;

/// A real server in one IPVS service.
pub(crate) type EntryId = (ServiceKey, Endpoint);

/// Returns true if a table has this entry.
pub(crate) fn lists(table: &Table, (key, endpoint): &EntryId) -> bool {
    table.services.get(key).is_some_and(|entry| entry.servers.contains_key(endpoint))
}

/// What the checks say about a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Health {
    /// It passes, or it has failed and is kept because its service needs it.
    Up,
    /// It passes, but the sorry server has taken over.
    Replaced,
    /// It has failed a fast probe or is overdue, and its checks have not decided yet.
    Suspect,
    Down,
}

/// How the admin has taken a server out of service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Drain {
    /// A plain drain, which leaves it its clients.
    Keep,
    /// A running roll, which sends returning clients elsewhere, and expects the checks to fail during the update.
    Rolling,
    /// A running evacuation, which also sends them elsewhere. A failure is as real as after a plain drain.
    Evacuating,
    /// A roll whose command has ended without resuming the server.
    Stopped,
    /// A finished evacuation, in a service where weight 0 holds no client.
    Evacuated,
    /// `drain --now`, or a finished evacuation in any other service.
    Out,
}

/// What health and the admin say about a server. Its timers start whenever this changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub health: Health,
    pub drain: Option<Drain>,
    /// False if the server's own weight is 0.
    pub has_weight: bool,
}

impl State {
    /// Most servers have this state, and need no plan.
    pub(super) const IN_SERVICE: Self = Self { health: Health::Up, drain: None, has_weight: true };
}

/// What the kernel's counters show of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Clients {
    /// True if it has entries in the connection table, even of closed connections.
    pub has_connections: bool,
    pub has_open_connections: bool,
    /// True if it may have UDP flows, which never choose a server again.
    pub has_flows: bool,
    pub has_sticky_clients: bool,
}

impl Clients {
    /// Returns true if a client would return to the server.
    pub(super) fn has_sessions(self) -> bool {
        self.has_sticky_clients || self.has_flows
    }
}

/// Everything that decides the entry of a real server in one service.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Server {
    pub service: ZeroWeight,
    pub policy: FailurePolicy,
    /// `inhibit_on_failure`, which asks that a failed server keeps even its sticky clients.
    pub inhibits: bool,
    /// True if the original ipvsadm may edit the running table, which it can do only for a listed server.
    pub is_editable: bool,
    pub state: State,
    /// When the state began.
    pub since: Time,
    /// True if the kernel lists the server.
    pub is_listed: bool,
    pub clients: Clients,
}

impl Server {
    /// Returns true if a roll or an evacuation has drained the server, and its service has persistence.
    pub(super) fn is_sticky_move(&self) -> bool {
        self.service.is_persistent()
            && matches!(self.state.drain, Some(Drain::Rolling | Drain::Evacuating | Drain::Stopped))
    }

    /// Returns when the server's time at weight 0 ends, if it has a limit.
    pub(super) fn time_limit(&self) -> Option<Time> {
        if self.state.health == Health::Down {
            return self.policy.reset_after.map(|time| self.since + time);
        }
        (self.state.drain == Some(Drain::Stopped)).then(|| self.since + DEFAULT_RESET_AFTER)
    }

    pub(super) fn has_time_left(&self, now: Time) -> bool {
        self.time_limit().is_none_or(|limit| now < limit)
    }

    /// Returns true if its sticky clients must get another server when they return.
    pub(super) fn is_leaving(&self, now: Time) -> bool {
        let resets = self.state.health == Health::Down && !self.inhibits && self.policy.reset_after.is_some();
        let has_failed = resets && (self.has_time_left(now) || self.clients.has_sticky_clients);
        self.is_sticky_move() || (self.service.is_persistent() && has_failed)
    }

    /// Returns true if its sticky clients must stay with it while it has weight 0.
    pub(super) fn must_keep_clients(&self) -> bool {
        let keeps = match self.state.health {
            Health::Up | Health::Replaced => true,
            Health::Suspect => false,
            Health::Down => self.inhibits,
        };
        keeps && !self.is_sticky_move()
    }

    /// Returns true if the server has failed while its own weight is 0, as during a reboot that a script has prepared.
    pub(super) fn awaits_script(&self) -> bool {
        let is_idle = self.state.health == Health::Down && !self.state.has_weight;
        let is_rolled = matches!(self.state.drain, Some(Drain::Rolling | Drain::Stopped));
        is_idle && self.is_editable && self.service.has_fallback() && !is_rolled
    }

    /// Returns for how long the server has been in its state.
    pub(super) fn age(&self, now: Time) -> Duration {
        now.since(self.since)
    }
}

/// Who decides the value of a sysctl.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Control {
    /// The daemon may turn it on and off.
    Ours,
    /// The admin keeps it on.
    On,
    /// It must stay off: it is read-only, or would do harm now.
    #[default]
    Off,
}

/// What concerns all servers of the host.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Host {
    /// `expire_nodest_conn`, with which a removal resets connections, and a reused port leaves a server with weight 0.
    pub nodest: Control,
    /// `expire_quiescent_template`, with which the sticky clients of every server with weight 0 move.
    pub template: Control,
    /// True with `--reset-after`, and while a roll or an evacuation runs here.
    pub moves_clients: bool,
    /// True while a roll or an evacuation runs here.
    pub has_command: bool,
    /// True if another program has given weight 0 to a server with sticky clients.
    pub has_foreign_sticky_clients: bool,
    /// True if `expire_nodest_conn` makes the kernel drop the entries of a removed server at once, as since Linux 5.9.
    pub can_flush: bool,
    /// Until then, the kernel may still be dropping the entries of the last removal.
    pub flush_end: Time,
}
