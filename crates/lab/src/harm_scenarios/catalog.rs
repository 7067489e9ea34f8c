//! The scenarios of the benchmark, which the tests use too.

use std::time::Duration;

use super::scenario::{Fault, Scenario};

const TCP: &str = "TCP_CHECK {\nconnect_timeout 3\nretry 3\ndelay_before_retry 3\nwarmup 1\n}";
const TCP_DEFAULT_RETRY: &str = "TCP_CHECK {\nconnect_timeout 3\nwarmup 1\n}";
const TCP_NO_RETRY: &str = "TCP_CHECK {\nconnect_timeout 3\nretry 0\nwarmup 1\n}";
const HTTP: &str = "HTTP_GET {\nurl {\npath /health\nstatus_code 200\n}\nconnect_timeout 5\nretry 3\n\
                    delay_before_retry 3\nwarmup 1\n}";
const SMTP: &str = "SMTP_CHECK {\nconnect_timeout 5\nretry 3\ndelay_before_retry 3\nwarmup 1\n}";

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

/// A SYN flood leaves half-open connections on all real servers.
pub const SYN_FLOOD: Scenario = Scenario {
    name: "SYN flood",
    duration: millis(45_000),
    rate: 2,
    fault: Fault::SynFlood,
    fault_duration: Duration::MAX,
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

const BRIEF_REFUSAL_NO_RETRY: Scenario =
    Scenario { name: "the same with `retry 0`", check: TCP_NO_RETRY, ..BRIEF_REFUSAL };

/// One of three weighted `sh` servers restarts.
pub const SH_RESTART: Scenario = Scenario {
    name: "`sh`, weights 10, one server restarts",
    service: "delay_loop 6\nlb_algo sh",
    weights: &[10, 10, 10],
    has_sessions: true,
    ..BASE
};

const MH_RESTART: Scenario = Scenario {
    name: "`mh`, weights 10, one server restarts",
    service: "delay_loop 6\nlb_algo mh",
    ..SH_RESTART
};

/// The network drops everything for one `sh` server for a moment.
pub const SH_GAP: Scenario = Scenario {
    name: "`sh`, network gap of 2 s",
    weights: &[1, 1, 1],
    fault: Fault::Loss(100),
    fault_duration: millis(2000),
    ..SH_RESTART
};

const FO_GAP: Scenario = Scenario {
    name: "`fo`, network gap of 2 s at the primary",
    service: "delay_loop 6\nlb_algo fo",
    weights: &[3, 2, 2],
    ..SH_GAP
};

const PERSISTENT: &str = "delay_loop 6\nlb_algo rr\npersistence_timeout 600";

const PERSISTENT_GAP: Scenario =
    Scenario { name: "persistence, network gap of 2 s", service: PERSISTENT, ..SH_GAP };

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

const SLOW_SMTP: Scenario = Scenario { name: "SMTP greetings take 2.5 s", check: SMTP, ..ALL_SLOW };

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

const LARGE_SERVER_GAP: Scenario = Scenario {
    name: "weights 9 and 1, network gap of 2.5 s at the large server",
    fault: Fault::Loss(100),
    ..LARGE_SERVER_PAUSE
};

const FULL_ACCEPT_QUEUE: Scenario =
    Scenario { name: "full accept queue for 2.5 s", fault: Fault::Pause(1), ..BASE };

const PACKET_LOSS: Scenario = Scenario {
    name: "`sh`, 10% packet loss at one server",
    fault: Fault::Loss(10),
    fault_duration: millis(10_000),
    ..SH_GAP
};

const STARVED_DIRECTOR: Scenario = Scenario {
    name: "`sh`, the health checker gets no CPU for 6 s",
    fault: Fault::StalledDirector,
    fault_duration: millis(6000),
    ..SH_GAP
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

const RR_NOTICED_LOSS: Scenario = Scenario {
    name: "`rr`, checks every second, 10% packet loss at one server",
    service: "delay_loop 1\nlb_algo rr",
    has_sessions: false,
    ..PACKET_LOSS
};

const RR_REFUSES: Scenario = Scenario {
    name: "`rr`, a server refuses for good",
    duration: millis(22_000),
    rate: 20,
    fault_duration: Duration::MAX,
    ..BASE
};
const WLC_REFUSES: Scenario =
    Scenario { name: "`wlc`, a server refuses for good", service: "delay_loop 6\nlb_algo wlc", ..RR_REFUSES };
const SH_REFUSES: Scenario =
    Scenario { name: "`sh`, a server refuses for good", service: "delay_loop 6\nlb_algo sh", ..RR_REFUSES };
const WRR_VANISHES: Scenario = Scenario {
    name: "`wrr`, a server vanishes for good",
    duration: millis(34_000),
    service: "delay_loop 6\nlb_algo wrr",
    fault: Fault::Loss(100),
    ..RR_REFUSES
};
const LC_VANISHES: Scenario = Scenario {
    name: "`lc`, a server vanishes for good",
    service: "delay_loop 6\nlb_algo lc",
    ..WRR_VANISHES
};

/// All scenarios, in groups that are light enough to run concurrently on one CPU.
pub const ROUNDS: &[&[Scenario]] = &[
    &[RATE_LIMIT, SYN_FLOOD, BRIEF_REFUSAL, BRIEF_REFUSAL_NO_RETRY, SH_RESTART, MH_RESTART],
    &[SH_GAP, FO_GAP, PERSISTENT_GAP, PERSISTENT_PAUSE, PACKET_LOSS, SH_DRAIN],
    &[ALL_SLOW, SLOW_SMTP, LARGE_SERVER_PAUSE, LARGE_SERVER_GAP, FULL_ACCEPT_QUEUE],
    &[MH_PORT_GAP, SH_NOTICED_GAP, RR_NOTICED_LOSS],
    &[STARVED_DIRECTOR],
    &[RR_REFUSES, WLC_REFUSES, SH_REFUSES],
    &[WRR_VANISHES, LC_VANISHES],
];
