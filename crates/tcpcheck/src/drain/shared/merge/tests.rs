use std::collections::BTreeMap;

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::DrainMode;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;
use crate::checks::outcome::{Outcome, Reason};
use crate::control::spare_capacity::can_spare;
use crate::monitor::Monitor;
use crate::monitor::tests::{config, started};

const HOSTS: [u8; 3] = [1, 2, 3];
/// Each port is a service on all hosts.
const PORTS: [u16; 2] = [80, 443];
const DIRECTORS: usize = 3;
const DAY: u64 = 24 * 3_600_000;

fn server(text: &str) -> Drained {
    text.parse().unwrap()
}

fn served_ports(list: &DrainList) -> BTreeSet<u16> {
    let is_served =
        |port: &u16| HOSTS.iter().any(|host| !list.contains(Endpoint::new([10, 0, 0, *host], *port)));
    PORTS.into_iter().filter(is_served).collect()
}

/// Merges a message by the rule that each port keeps a server.
fn receive(own: &mut DrainList, message: &[DrainEntry]) -> bool {
    let served = served_ports(own);
    let Some(merged) = merge(own, message, |_, candidate| served_ports(candidate).is_superset(&served))
    else {
        return false;
    };
    *own = merged;
    true
}

fn hear(own: &mut DrainList, other: &DrainList) -> bool {
    messages(other).iter().fold(false, |has_changed, message| receive(own, message) | has_changed)
}

#[derive(Clone, Copy, Debug)]
enum Command {
    Drain(DrainMode),
    Evacuate,
    EvacuateOwnPart,
    Roll,
    Resume,
}

fn run(list: &mut DrainList, command: Command, server: Drained, now: u64) {
    run_after_hearing(list, command, server, &BTreeMap::new(), now);
}

fn run_after_hearing(
    list: &mut DrainList,
    command: Command,
    server: Drained,
    heard: &BTreeMap<Drained, DrainEntry>,
    now: u64,
) {
    let mut new = list.clone();
    match command {
        Command::Drain(mode) => new = list.with(server, mode),
        Command::Evacuate => {
            new.begin_evacuation(server);
            new.finish_evacuation(server);
        }
        Command::EvacuateOwnPart => {
            new.begin_evacuation(server);
            new.without_sharing(server, DrainList::finish_evacuation);
        }
        Command::Roll => {
            new = list.with(server, DrainMode::Graceful);
            new.add_for_roll(server);
        }
        Command::Resume => new = list.without(server),
    }
    stamp(&mut new, list, &[server], |server| heard.get(&server).copied(), now);
    *list = new;
}

fn after(commands: &[(Command, &str, u64)]) -> DrainList {
    let mut list = DrainList::default();
    for &(command, text, now) in commands {
        run(&mut list, command, server(text), now);
    }
    list
}

const DRAIN: Command = Command::Drain(DrainMode::Graceful);

#[test]
fn later_command_wins_even_with_a_late_clock_and_a_missing_entry_erases_nothing() {
    let mut first = after(&[(Command::Evacuate, "10.0.0.1", 5000)]);
    let mut second = DrainList::default();
    assert!(!hear(&mut first, &second));
    assert!(hear(&mut second, &first) && second == first);

    let old = first.clone();
    run(&mut second, Command::Resume, server("10.0.0.1"), 1000);
    assert!(hear(&mut first, &second) && !hear(&mut first, &old));
    assert_eq!((first.to_string(), first.evacuated().len()), (String::new(), 0));
}

#[test]
fn drains_without_a_stamp_are_combined_and_lose_to_any_command() {
    let (mut first, second) = (DrainList::parse("10.0.0.1").0, DrainList::parse("10.0.0.2 now").0);
    hear(&mut first, &second);
    assert_eq!(first.to_string(), "10.0.0.1\n10.0.0.2 now\n");

    hear(&mut first, &after(&[(Command::Resume, "10.0.0.1", 0)]));
    assert_eq!(first.to_string(), "10.0.0.2 now\n");
}

#[test]
fn command_follows_a_stamp_from_a_wrong_clock_but_not_a_damaged_one() {
    let next = |stamp| {
        let mut list = DrainList::default();
        list.stamps_mut().insert(server("10.0.0.1"), stamp);
        run(&mut list, DRAIN, server("10.0.0.1"), 1000);
        list.stamps()[&server("10.0.0.1")]
    };

    assert_eq!(next(36_500 * DAY), 36_500 * DAY + 1);
    assert_eq!(next(u64::MAX), 1000);
}

#[test]
fn repeated_drain_keeps_a_roll_but_another_mode_replaces_it() {
    let (host, rolled) = (server("10.0.0.1"), after(&[(Command::Roll, "10.0.0.1", 1)]));
    for (mode, is_kept) in [(DrainMode::Graceful, true), (DrainMode::Now, false)] {
        let mut new = rolled.with(host, mode);
        keep_repeated(&mut new, rolled.shared_entry(host).unwrap());
        assert_eq!(new.of_rolls().contains(&host), is_kept);
    }
}

#[test]
fn own_part_of_an_evacuation_is_shared_as_a_drain_and_lasts_until_the_resume() {
    let (mut first, mut second) = (after(&[(Command::EvacuateOwnPart, "10.0.0.1", 1)]), DrainList::default());
    hear(&mut second, &first);
    assert_eq!((second.to_string().as_str(), second.evacuated().len()), ("10.0.0.1\n", 0));

    run(&mut second, Command::EvacuateOwnPart, server("10.0.0.1"), 2);
    hear(&mut first, &second);
    assert_eq!(first.evacuated().len(), 1);

    run(&mut second, Command::Resume, server("10.0.0.1"), 3);
    hear(&mut first, &second);
    assert_eq!((first.evacuated().len(), first.unshared().len()), (0, 0));
}

/// Returns a monitor of all hosts and ports, whose services have these further `lines`.
fn monitor(lines: &str) -> Monitor {
    let mut text = String::new();
    for port in PORTS {
        text +=
            &format!("virtual_server 10.0.0.100 {port} {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{lines}\n");
        for host in HOSTS {
            text += &format!("real_server 10.0.0.{host} {port} {{\nTCP_CHECK {{\nretry 0\n}}\n}}\n");
        }
        text += "}\n";
    }
    started(config(&text))
}

#[test]
fn drain_is_declined_only_below_the_quorum() {
    for (lines, spare) in [("", 2), ("quorum 2", 1), ("quorum 2\nhysteresis 1", 2), ("quorum 3", 0)] {
        let (monitor, mut drains) = (monitor(lines), DrainList::default());
        for (count, host) in (1..).zip(HOSTS.map(|host| server(&format!("10.0.0.{host}")))) {
            drains = drains.with(host, DrainMode::Graceful);
            assert_eq!(can_spare(&monitor, host, &drains), count <= spare, "{lines}, {host}");
        }
    }
}

#[test]
fn resume_makes_room_for_a_drain_of_the_same_message() {
    let commands = [
        (DRAIN, "10.0.0.2", 1),
        (DRAIN, "10.0.0.3", 2),
        (Command::Resume, "10.0.0.3", 3),
        (DRAIN, "10.0.0.1", 4),
    ];
    let mut own = after(&commands[..2]);
    hear(&mut own, &after(&commands));
    assert_eq!(own.to_string(), "10.0.0.1\n10.0.0.2\n");
}

#[test]
fn port_stays_out_while_the_drain_of_its_host_is_refused() {
    let commands = [
        (DRAIN, "10.0.0.2:443", 1),
        (DRAIN, "10.0.0.3:443", 2),
        (DRAIN, "10.0.0.1:80", 3),
        (DRAIN, "10.0.0.1", 4),
    ];
    let mut own = after(&commands[..3]);
    assert!(!hear(&mut own, &after(&commands)));
}

#[test]
fn long_list_is_split_between_addresses() {
    let mut list = DrainList::default();
    for host in 0..100 {
        for suffix in ["", ":80", ":443"] {
            list.stamps_mut().insert(server(&format!("10.0.0.{host}{suffix}")), 1);
        }
    }

    let lengths: Vec<_> = messages(&list).iter().map(Vec::len).collect();
    assert_eq!(lengths, [39, 39, 39, 39, 39, 39, 39, 27]);
    assert_eq!(messages(&DrainList::default()), [[]]);
}

#[derive(Clone, Debug)]
enum Step {
    /// A command on a director, with the time of its clock.
    Run(usize, Command, Drained, u64),
    /// One of a director's checks passes or fails.
    Check(usize, Index, bool),
    Send(usize),
    /// A director receives any of the earlier messages. One that is never picked is lost.
    Deliver(usize, Index),
}

fn any_step() -> impl Strategy<Value = Step> {
    let commands = [
        DRAIN,
        Command::Drain(DrainMode::Now),
        Command::Evacuate,
        Command::EvacuateOwnPart,
        Command::Roll,
        Command::Resume,
    ];
    let command = prop_oneof![prop::sample::select(commands.to_vec()), Just(Command::Resume)];
    let selection = (1..=3, prop::sample::select(["", ":80", ":443"].to_vec()))
        .prop_map(|(host, port)| server(&format!("10.0.0.{host}{port}")));

    // A clock may jump by days or decades, in either direction.
    let clock = (prop::sample::select([0, 0, 3 * DAY, 20_000 * DAY].to_vec()), 0..20_u64)
        .prop_map(|(jump, now)| jump + now);

    prop_oneof![
        (0..DIRECTORS, any::<Index>(), any::<bool>())
            .prop_map(|(at, check, passes)| Step::Check(at, check, passes)),
        (0..DIRECTORS, command, selection, clock)
            .prop_map(|(at, command, one, now)| Step::Run(at, command, one, now)),
        (0..DIRECTORS).prop_map(Step::Send),
        (0..DIRECTORS, any::<Index>()).prop_map(|(at, message)| Step::Deliver(at, message)),
    ]
}

/// Returns the list that has the greatest entry of each server.
fn newest_of(lists: &[DrainList]) -> DrainList {
    let mut entries: Vec<_> = lists.iter().flat_map(DrainList::shared_entries).collect();
    entries.sort();

    let mut newest = DrainList::default();
    for entry in entries {
        newest.set_shared_entry(entry);
    }
    newest.drop_ended_evacuations();
    newest
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn directors_converge_and_never_adopt_the_loss_of_a_service(steps in prop::collection::vec(any_step(), 1..100)) {
        let mut lists = vec![DrainList::default(); DIRECTORS];
        let mut sent = vec![Vec::new()];
        let mut monitors = [(); DIRECTORS].map(|()| monitor(""));
        let mut heard = vec![BTreeMap::<Drained, DrainEntry>::new(); DIRECTORS];
        for step in steps {
            match step {
                Step::Run(at, command, server, now) => {
                    let known = lists[at].shared_entry(server).max(heard[at].get(&server).copied());
                    run_after_hearing(&mut lists[at], command, server, &heard[at], now);
                    prop_assert!(lists[at].shared_entry(server) > known, "the command is lost");
                }
                Step::Check(at, check, passes) => {
                    let checks: Vec<_> = monitors[at].checks.numbered().map(|(number, _)| number).collect();
                    let outcome = if passes { Outcome::pass(Default::default()) } else { Outcome::Fail(Reason::Refused) };
                    monitors[at].observe(*check.get(&checks), outcome, Time::ZERO);
                    monitors[at].settle();
                }
                Step::Send(at) => sent.extend(messages(&lists[at])),
                Step::Deliver(at, message) => {
                    let (message, served) = (message.get::<Vec<DrainEntry>>(&sent), served_ports(&lists[at]));
                    for entry in message {
                        let latest = heard[at].entry(entry.server).or_insert(*entry);
                        *latest = (*latest).max(*entry);
                    }

                    monitors[at].set_drains(lists[at].clone(), Time::ZERO);
                    let merged = merge(&lists[at], message, |server, list| can_spare(&monitors[at], server, list));
                    let has_changed = receive(&mut lists[at], message);
                    prop_assert_eq!(merged.as_ref(), has_changed.then_some(&lists[at]), "health has mattered");
                    prop_assert!(served_ports(&lists[at]).is_superset(&served));
                }
            }
        }

        let (newest, served) = (newest_of(&lists), Vec::from_iter(lists.iter().map(served_ports)));
        for round in 0.. {
            prop_assert!(round < 10, "the directors keep changing each other");
            let mut has_changed = false;
            for other in lists.clone() {
                for list in &mut lists {
                    has_changed |= hear(list, &other);
                }
            }
            if !has_changed {
                break;
            }
        }

        for (list, served) in lists.iter().zip(served) {
            prop_assert!(served_ports(list).is_superset(&served));
            // Otherwise each director keeps a last server, and they differ on purpose.
            if served_ports(&newest).len() == PORTS.len() {
                prop_assert_eq!(list.shared_entries(), newest.shared_entries());
            }
        }
    }
}
