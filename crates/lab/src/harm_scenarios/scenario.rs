//! The description of a scenario: a service, its traffic and a fault.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::SECONDS;
use crate::fixtures::checker_pair_with_clients::VIP;

/// When the fault begins, counted from the start of the traffic. Every returning client has been served once by then.
pub(super) const FAULT_START: Duration = Duration::from_secs(4);

/// One virtual server with its clients and a fault.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// The title in a failure message.
    pub name: &'static str,
    /// How long new clients arrive.
    pub duration: Duration,
    /// Lines of the `virtual_server` block.
    pub(super) service: &'static str,
    /// The check block of each real server.
    pub(super) check: &'static str,
    pub(super) weights: &'static [u32],
    /// A server answers with an error when it works on more than this many requests per unit of its weight.
    pub(super) capacity: usize,
    /// The time that a server needs for a request.
    pub(super) service_time: Duration,
    /// New connections per second and director.
    pub(super) rate: u32,
    /// How long a client keeps its connection before it sends a second request.
    pub(super) hold: Option<Duration>,
    /// How long a client leaves its connection open after the last response.
    pub(super) keep_alive: Option<Duration>,
    /// Clients expect to return to the same server.
    pub(super) has_sessions: bool,
    pub(super) fault: Fault,
    pub(super) fault_duration: Duration,
}

/// What goes wrong. Unless stated otherwise, it affects the first server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// No server fails, but all reject the health checks of a director that connects six times in 30 s, like
    /// `ufw limit`.
    RateLimit,
    /// The listener is closed; open connections are still served.
    Refusal,
    /// This percentage of the incoming packets is dropped.
    Loss(u32),
    /// The server process stalls, with an accept queue of this length.
    Pause(i32),
    /// All servers take this long for every response, health checks included.
    Slow(Duration),
    /// The administrator drains the server: with `tcpcheck drain`, and with weight 0 under keepalived.
    Drain,
}

impl Scenario {
    /// Returns this scenario with clients that leave their connections open for a while, as with HTTP keep-alive. The
    /// first of them close before the fault begins.
    #[must_use]
    pub fn with_keep_alive(self) -> Self {
        Self { keep_alive: Some(FAULT_START * 3 / 4), ..self }
    }

    /// The `virtual_server` block for a port.
    pub(super) fn config(&self, port: u16) -> String {
        let server =
            |(n, weight)| format!("real_server 10.0.0.{n} {port} {{\nweight {weight}\n{}\n}}\n", self.check);
        let servers: String = (1..).zip(self.weights).map(server).collect();
        format!("virtual_server {VIP} {port} {{\nlb_kind DR\nprotocol TCP\n{}\n{servers}}}\n", self.service)
    }

    pub(super) fn is_fault_active(&self, elapsed: Duration) -> bool {
        elapsed.checked_sub(FAULT_START).is_some_and(|since| since < self.fault_duration)
    }
}

/// The clock that all threads of a run share.
#[derive(Default)]
pub(super) struct Timeline {
    start: OnceLock<Time>,
    is_over: AtomicBool,
}

impl Timeline {
    /// Schedules the traffic to start in one second, when the first health checks have finished.
    pub(super) fn start(&self) {
        self.start.get_or_init(|| clock::now() + SECONDS);
    }

    /// The time since the traffic started; zero until then.
    pub(super) fn elapsed(&self) -> Duration {
        self.start.get().map_or(Duration::ZERO, |start| clock::now().since(*start))
    }

    pub(super) fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}
