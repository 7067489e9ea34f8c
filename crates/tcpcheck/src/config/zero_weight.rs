//! Decides whether weight 0 is enough to take a real server out of a service, or whether it must be removed.
//!
//! Weight 0 keeps a server's connections, and the hash slots of the other servers. However, some clients stay with such
//! a server. Whether they are worth a removal depends on why the server has no weight:
//!
//! | Service | Failure | Roll | Evacuation |
//! |---|---|---|---|
//! | TCP | weight 0 | weight 0 | weight 0 |
//! | UDP, whose flows never choose a server again | removal | removal | removal |
//! | SCTP, or a firewall mark, which may carry UDP | removal, unless the time is the default | weight 0 | weight 0 |
//! | `dh`, which refuses the clients that it hashes to weight 0 | removal | weight 0 | removal |
//! | Persistence, unless the sticky clients are moved | removal | removal | removal |
//!
//! A failure may last, so any doubt removes the server. A roll is short, and its server has had weight 0 since the drain.
//! A removal would only cut the requests that it is finishing.

use lvs_core::ipvs::table::{Protocol, Service, ServiceKey};

/// Why a real server must get no new clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Its checks fail.
    Failure(StickyClients),
    /// The same with the default time, for which no site has accepted that a short fault resets connections.
    DefaultFailure(StickyClients),
    /// Its checks fail while a roll has drained it.
    Roll(StickyClients),
    /// Its evacuation has finished, and no sysctl moves its clients any longer.
    Evacuation,
}

/// What the sticky clients of a server with weight 0 do when they return.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StickyClients {
    Stay,
    /// The sysctl `expire_quiescent_template` gives them another server.
    Move,
}

/// The properties of a service that determine the effect of weight 0.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ZeroWeight {
    /// `None` for a firewall mark.
    protocol: Option<Protocol>,
    is_persistent: bool,
    has_fallback: bool,
    has_slots: bool,
}

impl ZeroWeight {
    pub(crate) fn of(key: &ServiceKey, scheduler: &str, is_persistent: bool) -> Self {
        let protocol = match key {
            ServiceKey::Addr { protocol, .. } => Some(*protocol),
            ServiceKey::Mark { .. } => None,
        };
        Self { protocol, is_persistent, has_fallback: has_fallback(scheduler), has_slots: scheduler == "sh" }
    }

    /// Like [`Self::of`], for a service of an IPVS table.
    pub(crate) fn in_table(key: &ServiceKey, service: &Service) -> Self {
        Self::of(key, &service.scheduler, service.persistence.is_some())
    }

    pub(crate) fn is_persistent(self) -> bool {
        self.is_persistent
    }

    pub(crate) fn has_fallback(self) -> bool {
        self.has_fallback
    }

    /// Returns true for the scheduler `sh`, in which a change of one weight shifts the hash slots of all servers.
    pub(crate) fn has_slots(self) -> bool {
        self.has_slots
    }

    /// Returns true if a drained server stays listed when it goes down, because its removal would shift those slots. With
    /// persistence, its sticky clients matter more.
    pub(crate) fn keeps_slots(self) -> bool {
        self.has_slots && !self.is_persistent
    }

    /// Returns true if the server can stay in the service with weight 0.
    pub(crate) fn suffices_for(self, cause: Cause) -> bool {
        let (is_tcp, is_udp) = (self.protocol == Some(Protocol::Tcp), self.protocol == Some(Protocol::Udp));
        let strands = |clients| self.is_persistent && clients == StickyClients::Stay;

        match cause {
            Cause::Failure(clients) => is_tcp && self.has_fallback && !strands(clients),
            Cause::DefaultFailure(clients) => !is_udp && self.has_fallback && !strands(clients),
            Cause::Roll(clients) => !is_udp && !strands(clients),
            Cause::Evacuation => !is_udp && self.has_fallback && !self.is_persistent,
        }
    }
}

/// Returns false for a scheduler that refuses the clients which it hashes to a server with weight 0.
pub(crate) fn has_fallback(scheduler: &str) -> bool {
    scheduler != "dh"
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};

    use super::StickyClients::{Move, Stay};
    use super::*;

    #[test]
    fn each_kind_of_service_has_its_row() {
        let on = |protocol| ServiceKey::Addr { protocol, vip: Endpoint::new([10, 0, 0, 100], 80) };
        let mark = ServiceKey::Mark { mark: 1, family: Family::Inet };
        let causes = [
            Cause::Failure(Stay),
            Cause::Failure(Move),
            Cause::Roll(Stay),
            Cause::Roll(Move),
            Cause::Evacuation,
        ];

        for (key, scheduler, is_persistent, expected) in [
            (on(Protocol::Tcp), "rr", false, [true, true, true, true, true]),
            (on(Protocol::Tcp), "sh", false, [true, true, true, true, true]),
            (on(Protocol::Tcp), "rr", true, [false, true, false, true, false]),
            (on(Protocol::Tcp), "dh", false, [false, false, true, true, false]),
            (on(Protocol::Udp), "rr", false, [false, false, false, false, false]),
            (on(Protocol::Sctp), "rr", false, [false, false, true, true, true]),
            (mark, "rr", false, [false, false, true, true, true]),
            (mark, "rr", true, [false, false, false, true, false]),
        ] {
            let effect = ZeroWeight::of(&key, scheduler, is_persistent);
            assert_eq!(causes.map(|cause| effect.suffices_for(cause)), expected, "{effect:?}");
        }
    }
}
