//! The promises of tcpcheck(8) as tables.
//!
//! A cell shows a server's entry as `W` (its weight), `0` (weight 0) or `-` (removed), followed by the sysctls that are on:
//! `N` is `expire_nodest_conn`, and `T` is `expire_quiescent_template`. A `.` is a combination that does not occur.

mod invariants;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, ServiceKey};

use super::*;
use crate::config::options::FailurePolicy;
use crate::config::zero_weight::ZeroWeight;
use crate::plan::facts::Drain::{Evacuated, Evacuating, Keep, Out, Rolling, Stopped};
use crate::plan::facts::Health::{Down, Replaced, Suspect, Up};
use crate::plan::facts::{Clients, State};

const TIME: Duration = Duration::from_secs(30);

const RESET: FailurePolicy = FailurePolicy { quiescent: false, reset_after: Some(TIME), is_default: false };
const AT_ONCE: FailurePolicy = FailurePolicy { reset_after: Some(Duration::ZERO), ..RESET };
const NEVER: FailurePolicy = FailurePolicy { reset_after: None, ..RESET };
const QUIESCENT: FailurePolicy = FailurePolicy { quiescent: true, ..NEVER };

/// A kind of service.
#[derive(Clone, Copy, Debug)]
struct Kind {
    /// `None` for a firewall mark.
    protocol: Option<Protocol>,
    scheduler: &'static str,
    is_persistent: bool,
}

const TCP: Kind = Kind { protocol: Some(Protocol::Tcp), scheduler: "rr", is_persistent: false };
const STICKY: Kind = Kind { is_persistent: true, ..TCP };

/// The columns of the tables for one server.
const KINDS: [Kind; 9] = [
    TCP,
    Kind { scheduler: "sh", ..TCP },
    Kind { scheduler: "dh", ..TCP },
    Kind { protocol: Some(Protocol::Udp), ..TCP },
    Kind { protocol: None, ..TCP },
    STICKY,
    Kind { scheduler: "sh", ..STICKY },
    Kind { protocol: Some(Protocol::Udp), ..STICKY },
    Kind { protocol: None, ..STICKY },
];

fn now() -> Time {
    Time::ZERO + Duration::from_secs(1000)
}

/// Returns a listed server that has just got this state, and has every kind of client that its service can have.
fn server(kind: Kind, health: Health, drain: Option<Drain>) -> Server {
    let key = match kind.protocol {
        Some(protocol) => ServiceKey::Addr { protocol, vip: Endpoint::new([10, 0, 0, 100], 80) },
        None => ServiceKey::Mark { mark: 1, family: Family::Inet },
    };
    let clients = Clients {
        has_connections: true,
        has_open_connections: kind.protocol != Some(Protocol::Udp),
        has_flows: kind.protocol != Some(Protocol::Tcp),
        has_sticky_clients: kind.is_persistent,
    };
    Server {
        service: ZeroWeight::of(&key, kind.scheduler, kind.is_persistent),
        policy: RESET,
        inhibits: false,
        is_editable: false,
        state: State { health, drain, has_weight: true },
        since: now(),
        is_listed: true,
        clients,
    }
}

fn aged(server: Server, age: Duration) -> Server {
    Server { since: Time::ZERO + (now().since(Time::ZERO) - age), ..server }
}

fn with_clients(server: Server, clients: Clients) -> Server {
    Server { clients, ..server }
}

fn without_clients(server: Server) -> Server {
    with_clients(server, Clients::default())
}

fn without_weight(server: Server) -> Server {
    Server { state: State { has_weight: false, ..server.state }, ..server }
}

/// Returns a host with Linux 5.9 or later, on which the daemon may change both sysctls.
fn host(servers: &[Server]) -> Host {
    let has_command = servers.iter().any(|server| matches!(server.state.drain, Some(Rolling | Evacuating)));
    Host {
        nodest: Control::Ours,
        template: Control::Ours,
        moves_clients: has_command || servers.iter().any(|server| server.policy.reset_after.is_some()),
        has_command,
        can_flush: true,
        ..Host::default()
    }
}

fn cell(servers: &[Server], host: Host) -> String {
    let Plan { entries, sysctls, .. } = plan(servers.iter(), host, now());
    let letter = |entry: &Entry| match entry {
        Entry::Serving => 'W',
        Entry::Closed => '0',
        Entry::Absent => '-',
    };
    let on = [sysctls.nodest.then_some('N'), sysctls.template.then_some('T')];
    entries.iter().map(letter).chain(on.into_iter().flatten()).collect()
}

/// Compares a row with the cells that `actual` returns for its columns.
#[track_caller]
fn assert_row<C: Copy>(name: &str, row: &str, columns: &[C], actual: impl Fn(C) -> String) {
    let expected: Vec<_> = row.split_whitespace().collect();
    assert_eq!(expected.len(), columns.len(), "{name}");
    let cell = |(column, expected): (&C, &&str)| if *expected == "." { ".".into() } else { actual(*column) };
    assert_eq!(Vec::from_iter(columns.iter().zip(&expected).map(cell)), expected, "{name}");
}

/// When a row applies, relative to [`TIME`].
#[derive(Clone, Copy, Debug)]
enum Age {
    Before,
    After,
    Always,
}
use Age::{After, Always, Before};

impl Age {
    fn samples(self) -> Vec<Duration> {
        let (before, after) = ([Duration::ZERO, TIME - Duration::from_millis(1)], [TIME, TIME * 20]);
        match self {
            Before => before.into(),
            After => after.into(),
            Always => [before, after].concat(),
        }
    }
}

/// Checks the rows for a single server, whose other facts `adapt` sets.
#[track_caller]
fn assert_table(adapt: impl Fn(Server) -> Server, rows: &[(Health, Option<Drain>, Age, &str)]) {
    for &(health, drain, age, row) in rows {
        for age in age.samples() {
            assert_row(&format!("{health:?}, {drain:?}, after {age:?}"), row, &KINDS, |kind| {
                let servers = [adapt(aged(server(kind, health, drain), age))];
                cell(&servers, host(&servers))
            });
        }
    }
}

#[test]
#[rustfmt::skip]
fn with_reset_after() {
    assert_table(|server| server, &[
        //                                   without persistence       with persistence
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Up,       None,            Always, "W    W    W    W    W     W    W    W    W  "),
        (Suspect,  None,            Always, "0N   0N   .    0N   0N    0N   0N   0N   0N "),
        (Replaced, None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     None,            Before, "0N   0N   -    -    -     0NT  0NT  -    -  "),
        (Down,     None,            After,  "-    -    -    -    -     -    -    -    -  "),
        (Up,       Some(Keep),      Always, "0N   0N   0N   0N   0N    0N   0N   0N   0N "),
        (Replaced, Some(Keep),      Always, "0N   0N   0N   0N   0N    0N   0N   0N   0N "),
        (Down,     Some(Keep),      Before, "0N   0N   -    -    -     0NT  0NT  -    -  "),
        (Down,     Some(Keep),      After,  "0N   0N   -    -    -     -    -    -    -  "),
        (Up,       Some(Rolling),   Always, "0N   0N   0N   0N   0N    0NT  0NT  0NT  0NT"),
        (Down,     Some(Rolling),   Always, "0N   0N   0N   -    0N    0NT  0NT  -    0NT"),
        (Up,       Some(Stopped),   Before, "0N   0N   0N   0N   0N    0NT  0NT  0NT  0NT"),
        (Up,       Some(Stopped),   After,  "0N   0N   0N   0N   0N    0NT  0NT  -    0NT"),
        (Down,     Some(Stopped),   Before, "0N   0N   0N   -    0N    0NT  0NT  -    -  "),
        (Down,     Some(Stopped),   After,  "0N   0N   0N   -    0N    -    -    -    -  "),
        (Up,       Some(Evacuated), Always, "0N   0N   .    .    0N    .    .    .    .  "),
        (Down,     Some(Evacuated), Before, "0N   0N   .    .    -     .    .    .    .  "),
        (Down,     Some(Evacuated), After,  "-    0N   .    .    -     .    .    .    .  "),
        (Up,       Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
}

/// An update needs `expire_nodest_conn` from its start, and a handover may bring sticky clients at any time.
#[test]
#[rustfmt::skip]
fn without_any_client() {
    assert_table(without_clients, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Suspect,  None,            Always, "0    0    .    0    0     0    0    0    0  "),
        (Down,     None,            Before, "0    0    -    -    -     0T   0T   -    -  "),
        (Down,     None,            After,  "-    -    -    -    -     -    -    -    -  "),
        (Up,       Some(Keep),      Always, "0    0    0    0    0     0    0    0    0  "),
        (Up,       Some(Rolling),   Always, "0N   0N   0N   0N   0N    0NT  0NT  0NT  0NT"),
        (Up,       Some(Stopped),   Always, "0    0    0    0    0     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn with_the_default_time_a_mark_keeps_its_connections_too() {
    assert_table(|server| Server { policy: FailurePolicy { is_default: true, ..RESET }, ..server }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Down,     None,            Before, "0N   0N   -    -    0N    0NT  0NT  -    0NT"),
        (Down,     None,            After,  "-    -    -    -    -     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn with_a_time_of_0() {
    assert_table(|server| Server { policy: AT_ONCE, ..server }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Down,     None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Up,       Some(Keep),      Always, "0N   0N   0N   0N   0N    0N   0N   0N   0N "),
        (Down,     Some(Keep),      Always, "-    0N   -    -    -     -    -    -    -  "),
        (Down,     Some(Rolling),   Always, "0N   0N   0N   -    0N    0NT  0NT  -    0NT"),
    ]);
}

#[test]
#[rustfmt::skip]
fn without_reset_after_only_rolls_need_sysctls() {
    assert_table(|server| Server { policy: NEVER, ..server }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Up,       None,            Always, "W    W    W    W    W     W    W    W    W  "),
        (Suspect,  None,            Always, "0    0    .    0    0     0    0    0    0  "),
        (Replaced, None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Up,       Some(Keep),      Always, "0    0    0    0    0     0    0    0    0  "),
        (Down,     Some(Keep),      Always, "-    0    -    -    -     -    -    -    -  "),
        (Up,       Some(Rolling),   Always, "0N   0N   0N   0N   0N    0NT  0NT  0NT  0NT"),
        (Down,     Some(Rolling),   Always, "0N   0N   0N   -    0N    0NT  0NT  -    0NT"),
        (Up,       Some(Stopped),   Before, "0    0    0    0    0     0NT  0NT  0NT  0NT"),
        (Up,       Some(Evacuated), Always, "0    0    .    .    0     .    .    .    .  "),
        (Down,     Some(Evacuated), Always, "-    0    .    .    -     .    .    .    .  "),
        (Up,       Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn failed_server_leaves_during_an_evacuation_as_after_a_plain_drain() {
    assert_table(|server| server, &[
        //                                    tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Up,       Some(Evacuating), Always, "0N   0N   .    0N   0N    0NT  0NT  0NT  0NT"),
        (Down,     Some(Evacuating), Before, "0N   0N   .    -    -     0NT  0NT  -    -  "),
        (Down,     Some(Evacuating), After,  "0N   0N   .    -    -     -    -    -    -  "),
    ]);
    for policy in [AT_ONCE, NEVER] {
        assert_table(|server| Server { policy, ..server }, &[
            (Down, Some(Evacuating), Always, "-    0N   .    -    -     -    -    -    -  "),
        ]);
    }
}

#[test]
#[rustfmt::skip]
fn with_quiescent() {
    assert_table(|server| Server { policy: QUIESCENT, ..server }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Replaced, None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     None,            Always, "0    0    -    -    -     -    -    -    -  "),
        (Down,     Some(Keep),      Always, "0    0    -    -    -     -    -    -    -  "),
        (Down,     Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn with_inhibit_on_failure_sticky_clients_stay() {
    assert_table(|server| Server { inhibits: true, policy: NEVER, ..server }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Replaced, None,            Always, "0    0    0    0    0     0    0    0    0  "),
        (Down,     None,            Always, "0    0    0    0    0     0    0    0    0  "),
        (Down,     Some(Keep),      Always, "0    0    0    0    0     0    0    0    0  "),
        (Down,     Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
    assert_table(|server| Server { inhibits: true, ..server }, &[
        (Down,     None,            Before, "0N   0N   0N   0N   0N    0N   0N   0N   0N "),
        (Down,     None,            After,  "-    -    -    -    -     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn failed_server_that_has_been_removed_stays_out() {
    assert_table(|server| Server { is_listed: false, ..without_clients(server) }, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Up,       None,            Always, "W    W    W    W    W     W    W    W    W  "),
        (Up,       Some(Keep),      Always, "0    0    0    0    0     0    0    0    0  "),
        (Down,     None,            Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     Some(Keep),      Always, "-    -    -    -    -     -    -    -    -  "),
        (Down,     Some(Rolling),   Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
}

#[test]
#[rustfmt::skip]
fn server_with_its_own_weight_0_stays_editable() {
    let editable = |server| Server { is_editable: true, ..without_weight(server) };
    assert_table(editable, &[
        //                                   tcp  sh   dh   udp  mark  tcp  sh   udp  mark
        (Up,       None,            Always, "0N   0N   0N   0N   0N    0N   0N   0N   0N "),
        (Down,     None,            Before, "0N   0N   -    -    -     0NT  0NT  -    -  "),
    ]);
    assert_table(|server| editable(without_clients(server)), &[
        (Down,     None,            After,  "0    0    -    0    0     0    0    0    0  "),
        (Down,     Some(Out),       Always, "-    -    -    -    -     -    -    -    -  "),
    ]);
    assert_table(|server| without_weight(without_clients(server)), &[
        (Down,     None,            After,  "-    -    -    -    -     -    -    -    -  "),
    ]);
}

/// The first letter of a cell is the column's server, and the second is the row's. Both are in persistent TCP services.
#[test]
#[rustfmt::skip]
fn beside_another_sticky_server() {
    let sticky = |health, drain| server(STICKY, health, drain);
    let idle = Clients { has_sticky_clients: true, ..Clients::default() };
    let columns = [
        sticky(Down, None),
        sticky(Up, Some(Rolling)),
        with_clients(sticky(Up, Some(Rolling)), idle),
        sticky(Down, Some(Rolling)),
        with_clients(sticky(Up, Some(Stopped)), idle),
    ];
    let inhibited = Server { inhibits: true, ..sticky(Down, None) };

    for (name, other, row) in [
        //                                                                down  roll  idle  roll, idle,
        //                                                                            roll  down  stopped
        ("down",                 sticky(Down, None),                     "00NT  00NT  00NT  00NT  00NT"),
        ("in a roll",            sticky(Up, Some(Rolling)),                 "00NT  00NT  00NT  00NT  00NT"),
        ("suspect",              sticky(Suspect, None),                  "0WNT  0WNT  0WNT  0WNT  -0N "),
        ("drained",              sticky(Up, Some(Keep)),                 "-0N   00N   -0N   -0N   -0N "),
        ("weight 0",             without_weight(sticky(Up, None)),       "-0N   00N   -0N   -0N   -0N "),
        ("inhibited",            inhibited,                              "-0N   00N   -0N   -0N   -0N "),
        ("drained and down",     sticky(Down, Some(Keep)),               "00NT  00NT  00NT  00NT  00NT"),
        ("drained, no clients",  without_clients(sticky(Up, Some(Keep))), "00NT  00NT  00NT  00NT  00T "),
        ("drained with --now",   sticky(Up, Some(Out)),                  "0-NT  0-NT  0-NT  0-NT  0-T "),
        ("drained, not sticky",  server(TCP, Up, Some(Keep)),            "00NT  00NT  00NT  00NT  00NT"),
        ("suspect, not sticky",  server(TCP, Suspect, None),             "00NT  00NT  00NT  00NT  00NT"),
    ] {
        assert_row(name, row, &columns, |first| cell(&[first, other], host(&[first, other])));
    }
}

#[test]
#[rustfmt::skip]
fn where_the_daemon_does_not_decide_a_sysctl() {
    use Control::{Off, On, Ours};
    let columns = [
        server(TCP, Down, None),
        server(STICKY, Down, None),
        server(STICKY, Up, Some(Rolling)),
        server(STICKY, Down, Some(Rolling)),
    ];

    for (nodest, template, has_foreign_sticky_clients, row) in [
        //                   down  sticky: down  roll  roll, down
        (Ours, Ours, false, "0N            0NT   0NT   0NT"),
        (Ours, Ours, true,  "0N            -     0N    -  "),
        (Ours, Off,  false, "0N            -     0N    -  "),
        (Ours, On,   false, "0N            0N    0N    0N "),
        (Ours, On,   true,  "0N            0N    0N    0N "),
        (On,   Ours, false, "0             0T    0T    0T "),
        (Off,  Ours, false, "0             0T    0T    0T "),
    ] {
        let name = format!("{nodest:?}, {template:?}, {has_foreign_sticky_clients}");
        assert_row(&name, row, &columns, |server| {
            cell(&[server], Host { nodest, template, has_foreign_sticky_clients, ..host(&[server]) })
        });
    }
}

#[test]
fn removals_reset_connections_only_with_a_time_or_in_a_roll() {
    for (policy, drain, expected) in
        [(RESET, None, true), (AT_ONCE, None, true), (NEVER, None, false), (NEVER, Some(Rolling), true)]
    {
        let servers = [Server { policy, ..server(TCP, Down, drain) }];
        let sysctls = plan(servers.iter(), host(&servers), now()).sysctls;
        assert_eq!(sysctls.resets_removed, expected, "{policy:?}, {drain:?}");
    }
}

#[test]
fn counters_are_read_often_only_while_a_delay_would_move_a_client() {
    let drained = server(STICKY, Up, Some(Keep));
    for (server, millis) in [
        (server(STICKY, Down, None), Some(100)),
        (without_clients(drained), Some(100)),
        (server(TCP, Down, None), Some(1000)),
        (drained, Some(5000)),
        (aged(without_clients(drained), TIME), Some(5000)),
        (aged(server(STICKY, Down, None), TIME), None),
        (Server { policy: NEVER, ..drained }, None),
    ] {
        let poll = plan([server].iter(), host(&[server]), now()).poll;
        assert_eq!(poll, millis.map(Duration::from_millis), "{server:?}");
    }
}
