use lvs_core::addr::Endpoint;
use lvs_protocol::tcpcheck::DrainMode;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;

const HOSTS: [u8; 3] = [1, 2, 3];
/// Each port is a service on all hosts.
const PORTS: [u16; 2] = [80, 443];
const DIRECTORS: usize = 3;

fn server(text: &str) -> Drained {
    text.parse().unwrap()
}

fn served_ports(list: &DrainList) -> BTreeSet<u16> {
    let is_served =
        |port: &u16| HOSTS.iter().any(|host| !list.contains(Endpoint::new([10, 0, 0, *host], *port)));
    PORTS.into_iter().filter(is_served).collect()
}

/// Merges a message as the daemon does, with all servers healthy.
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
    Roll,
    Resume,
}

fn run(list: &mut DrainList, command: Command, server: Drained, now: u64) {
    let mut new = list.clone();
    match command {
        Command::Drain(mode) => new = list.with(server, mode),
        Command::Evacuate => {
            new.begin_evacuation(server);
            new.finish_evacuation(server);
        }
        Command::Roll => {
            new = list.with(server, DrainMode::Graceful);
            new.add_for_roll(server);
        }
        Command::Resume => new = list.without(server),
    }
    stamp(&mut new, list, &[server], now);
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
fn stamp_from_a_clock_that_was_days_ahead_does_not_outlast_the_next_command() {
    let future = 3 * MAX_LEAD_MILLISECONDS;
    let list = after(&[(DRAIN, "10.0.0.1", future), (DRAIN, "10.0.0.1", 1000)]);
    assert!(is_too_new(future, 1000) && !is_too_new(MAX_LEAD_MILLISECONDS, 1000));
    assert_eq!(list.stamps()[&server("10.0.0.1")], 1000);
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
    Send(usize),
    /// A director receives any of the earlier messages. One that is never picked is lost.
    Deliver(usize, Index),
}

fn any_step() -> impl Strategy<Value = Step> {
    let commands = [DRAIN, Command::Drain(DrainMode::Now), Command::Evacuate, Command::Roll, Command::Resume];
    let command = prop_oneof![prop::sample::select(commands.to_vec()), Just(Command::Resume)];
    let selection = (1..=3, prop::sample::select(["", ":80", ":443"].to_vec()))
        .prop_map(|(host, port)| server(&format!("10.0.0.{host}{port}")));

    prop_oneof![
        (0..DIRECTORS, command, selection, 0..20_u64)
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
    fn directors_converge_and_never_adopt_the_loss_of_a_service(steps in prop::collection::vec(any_step(), 1..80)) {
        let mut lists = vec![DrainList::default(); DIRECTORS];
        let mut sent = vec![Vec::new()];
        for step in steps {
            match step {
                Step::Run(at, command, server, now) => run(&mut lists[at], command, server, now),
                Step::Send(at) => sent.extend(messages(&lists[at])),
                Step::Deliver(at, message) => {
                    let served = served_ports(&lists[at]);
                    receive(&mut lists[at], message.get::<Vec<DrainEntry>>(&sent));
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
