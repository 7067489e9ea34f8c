//! The scenarios that the tests play.

use std::time::Duration;

use super::scenario::{Fault, Scenario};

const TCP: &str = "TCP_CHECK {\nconnect_timeout 3\nretry 3\ndelay_before_retry 3\nwarmup 1\n}";
const TCP_DEFAULT_RETRY: &str = "TCP_CHECK {\nconnect_timeout 3\nwarmup 1\n}";
const HTTP: &str = "HTTP_GET {\nurl {\npath /health\nstatus_code 200\n}\nconnect_timeout 5\nretry 3\n\
                    delay_before_retry 3\nwarmup 1\n}";

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

const BASE: Scenario = Scenario {
    name: "",
    duration: millis(16_000),
    service: "delay_loop 6\nlb_algo rr",
    check: TCP,
    weights: &[1, 1, 1],
    capacity: 1000,
    service_time: Duration::ZERO,
    rate: 10,
    hold: None,
    keep_alive: None,
    has_sessions: false,
    fault: Fault::Refusal,
    fault_duration: millis(2500),
};

/// Healthy servers with long-lived connections behind a rate limit.
pub const RATE_LIMIT: Scenario = Scenario {
    name: "rate limit of 6 connections in 30 s, long-lived clients",
    duration: millis(45_000),
    service: "delay_loop 10\nlb_algo rr",
    check: HTTP,
    rate: 3,
    hold: Some(millis(6000)),
    fault: Fault::RateLimit,
    ..BASE
};

/// A listener closes between two regular checks while long connections are open.
pub const BRIEF_REFUSAL: Scenario = Scenario {
    name: "listener closed for 2.5 s between checks, open connections",
    service: "delay_loop 20\nlb_algo rr",
    check: TCP_DEFAULT_RETRY,
    hold: Some(millis(6000)),
    ..BASE
};

/// One of three weighted `sh` servers restarts.
pub const SH_RESTART: Scenario = Scenario {
    name: "`sh`, weights 10, one server restarts",
    service: "delay_loop 6\nlb_algo sh",
    weights: &[10, 10, 10],
    has_sessions: true,
    ..BASE
};

/// The network drops everything for one `sh` server for a moment.
pub const SH_GAP: Scenario = Scenario {
    name: "`sh`, network gap of 2 s",
    weights: &[1, 1, 1],
    fault: Fault::Loss(100),
    fault_duration: millis(2000),
    ..SH_RESTART
};

const PERSISTENT: &str = "delay_loop 6\nlb_algo rr\npersistence_timeout 600";

/// A server of a persistent service stalls.
pub const PERSISTENT_PAUSE: Scenario = Scenario {
    name: "persistence, one server pauses for 2.5 s",
    service: PERSISTENT,
    check: HTTP,
    has_sessions: true,
    fault: Fault::Pause(511),
    ..BASE
};

/// All pages are slow, but within the timeout of the check.
pub const ALL_SLOW: Scenario = Scenario {
    name: "all pages take 2.5 s, timeout 5 s",
    check: HTTP,
    weights: &[1, 1, 1, 1],
    capacity: 8,
    fault: Fault::Slow(millis(2500)),
    fault_duration: millis(10_000),
    ..BASE
};

/// The server that carries most of the load stalls, and the other one could not replace it.
pub const LARGE_SERVER_PAUSE: Scenario = Scenario {
    name: "weights 9 and 1, the large server pauses for 2.5 s",
    service: "delay_loop 6\nlb_algo wrr",
    check: HTTP,
    weights: &[9, 1],
    capacity: 4,
    service_time: millis(600),
    fault: Fault::Pause(511),
    ..BASE
};

/// One of three weighted `sh` servers is drained.
pub const SH_DRAIN: Scenario = Scenario {
    name: "`sh`, weights 10, drain (keepalived: `ipvsadm -e -w 0`)",
    fault: Fault::Drain,
    fault_duration: Duration::MAX,
    ..SH_RESTART
};

/// Frequent checks notice a network gap, in a service that diverts new clients at once.
pub const MH_PORT_GAP: Scenario = Scenario {
    name: "`mh-port`, checks every second, network gap of 2 s",
    service: "delay_loop 1\nlb_algo mh\nmh-port\nmh-fallback",
    has_sessions: false,
    ..SH_GAP
};

/// Frequent checks notice a network gap, in a service whose clients must not move.
pub const SH_NOTICED_GAP: Scenario = Scenario {
    name: "`sh`, checks every second, network gap of 2 s",
    service: "delay_loop 1\nlb_algo sh",
    ..SH_GAP
};
