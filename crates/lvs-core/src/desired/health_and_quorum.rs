//! The health and effective weight of real servers, and the quorum of virtual servers.

use crate::conf::model::{RealServer, VirtualServer};

/// The health of one virtual server.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceHealth {
    /// True if enough real servers are up. Without quorum, the sorry server replaces them.
    pub quorum: bool,
    /// One entry per real server, in configuration order.
    pub servers: Vec<ServerHealth>,
}

/// The health of one real server within one virtual server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerHealth {
    /// True if the server passes its health checks.
    pub up: bool,
    /// True if the server is down but stays in the table because too many servers failed at once.
    pub kept: bool,
    /// True if the administrator drained the server: it gets no new connections, and existing ones continue.
    pub drained: bool,
    /// True if the drain also removed the server from the table, which ends its connections.
    pub removed: bool,
    /// True if the server appears to be down but no health check has confirmed it. The server gets no new connections
    /// but still counts for the quorum.
    pub suspected: bool,
    /// The weight reported by a dynamic check, which overrides the configured weight.
    pub weight: Option<u32>,
    /// The fraction of its weight that the server gets during slow start, in thousandths.
    pub share: u16,
}

impl ServerHealth {
    /// Creates the state of a server that is up or down, with its full weight and no overrides.
    pub fn new(up: bool) -> Self {
        Self { up, kept: false, drained: false, removed: false, suspected: false, weight: None, share: 1000 }
    }

    /// Returns the weight that counts for the quorum: 0 if the server is down or drained.
    pub fn quorum_weight(&self, server: &RealServer) -> u64 {
        if self.up && !self.drained { u64::from(self.weight.unwrap_or(*server.weight)) } else { 0 }
    }

    /// Returns the weight to set in the table while the server is in use.
    pub fn effective(&self, server: &RealServer) -> u32 {
        let full_weight = self.weight.unwrap_or(*server.weight);
        if self.drained || self.suspected || full_weight == 0 {
            return 0;
        }
        let part = u64::from(full_weight) * u64::from(self.share.min(1000)) / 1000;
        u32::try_from(part).unwrap_or(full_weight).max(1)
    }
}

impl ServiceHealth {
    /// Returns the initial health of a virtual server: all real servers are up, except those with `alpha`, which must
    /// pass a check first.
    pub fn assumed(vs: &VirtualServer) -> Self {
        let up = |s: &RealServer| s.checks.is_empty() || !starts_down(vs, s);
        let servers = vs.real_servers.iter().map(|s| ServerHealth::new(up(s))).collect();
        // As in keepalived, the initial quorum must also reach quorum + hysteresis.
        let mut health = Self { quorum: false, servers };
        health.update_quorum(vs);
        health
    }

    /// Returns the total weight of the real servers that are up and not drained.
    pub fn live_weight(&self, vs: &VirtualServer) -> u64 {
        self.servers.iter().zip(&vs.real_servers).map(|(h, s)| h.quorum_weight(s)).sum()
    }

    /// Recomputes the quorum and returns the new value if it changed.
    ///
    /// Quorum is lost when the live weight is 0 or below quorum - hysteresis. It is gained when the live weight reaches
    /// quorum + hysteresis.
    pub fn update_quorum(&mut self, vs: &VirtualServer) -> Option<bool> {
        let sum = self.live_weight(vs);
        let (quorum, hysteresis) = (u64::from(*vs.quorum), u64::from(*vs.hysteresis));
        let need = if self.quorum { quorum.saturating_sub(hysteresis) } else { quorum + hysteresis };
        let now = sum > 0 && sum >= need;
        let changed = now != self.quorum;
        self.quorum = now;
        changed.then_some(now)
    }
}

/// Returns true if a real server counts as down until it passes a health check.
pub fn starts_down(vs: &VirtualServer, server: &RealServer) -> bool {
    *vs.alpha || *server.alpha || server.checks.iter().any(|c| *c.alpha)
}
