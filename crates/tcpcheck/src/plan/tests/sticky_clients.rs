//! Servers whose sticky clients must stay, also those of other programs, and rolls that have stopped.

use lvs_core::addr::Family;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::{Forward, Server, Service};

use super::*;

fn start() -> Director {
    let options = Options { reset_after: Some(Duration::from_secs(30)).into(), ..Options::default() };
    let mut director = Director::start(&three_servers("persistence_timeout 60"), options, Mode::Alone);
    (1..=3).for_each(|last| director.set_clients(last, SESSIONS));
    director
}

fn host(last: u8) -> Drained {
    Drained::Host([10, 0, 0, last].into())
}

impl Director {
    /// Adds a persistent service of another program, with server 7. Returns that entry.
    fn add_foreign_server(&mut self, weight: u32, clients: Clients) -> EntryId {
        let (key, endpoint) = (ServiceKey::tcp([10, 0, 0, 200], 80), Endpoint::new([10, 0, 0, 7], 80));
        let service = Service { persistence: Some(60), ..Service::new("rr", Family::Inet) };
        let server = Server::new(Forward::Route, weight);
        self.cycle.kernel.apply(&[Op::AddService(key, service), Op::AddServer(key, endpoint, server)]);
        self.set_clients(7, clients);
        self.resync();
        (key, endpoint)
    }

    fn bystander(&self, servers: &[Drained]) -> Option<EntryId> {
        let listings = self.cycle.listings(self.cycle.kernel.table().services.into_keys().collect());
        self.cycle.planner.bystander(servers, &listings)
    }
}

#[test]
fn another_programs_server_counts_only_with_weight_0_and_sticky_clients() {
    for (weight, clients, must_stay) in
        [(1, SESSIONS, false), (0, Clients::default(), false), (0, SESSIONS, true)]
    {
        let mut director = start();
        let foreign = director.add_foreign_server(weight, clients);
        assert_eq!(director.bystander(&[host(1)]), must_stay.then_some(foreign));

        director.play(refusal(), None);
        let weights = if must_stay { vec![10, 10, weight] } else { vec![0, 10, 10, weight] };
        assert_eq!((director.weights(), director.cycle.sysctls.template), (weights, !must_stay));
    }
}

#[test]
fn weight_0_from_another_program_ends_the_sysctl_at_the_next_poll() {
    let mut director = start();
    let (key, endpoint) = director.add_foreign_server(1, SESSIONS);
    director.play(refusal(), None);
    director.cycle.kernel.apply(&[Op::EditServer(key, endpoint, Server::new(Forward::Route, 0))]);

    let poll = director.cycle.planner.deadline().unwrap();
    assert_eq!(poll.since(director.now), Duration::from_millis(100));
    director.now = poll;
    director.write_changes();
    assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![10, 10, 0], false));
}

#[test]
fn rolled_server_stays_out_while_another_programs_clients_must_stay() {
    let mut director = start();
    let (key, endpoint) = director.add_foreign_server(1, SESSIONS);
    director.set_clients(1, Clients { has_open_connections: false, ..SESSIONS });
    director.play(Step::Roll(1), None);
    assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![0, 10, 10, 1], true));

    director.cycle.kernel.apply(&[Op::EditServer(key, endpoint, Server::new(Forward::Route, 0))]);
    for _ in 0..5 {
        director.play(Step::Wait, None);
        assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![10, 10, 0], false));
    }
}

#[test]
fn drain_ends_the_sysctl_in_the_same_cycle_and_the_failed_server_stays_out() {
    let mut director = start();
    director.play(refusal(), None);
    assert!(director.cycle.sysctls.template);

    random_steps::play(
        &mut director.monitor,
        Step::Drain(2, Some(DrainMode::Graceful)),
        |_| false,
        director.now,
    );
    director.write_changes();
    assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![0, 10], false));
    let notes = &director.cycle.notes;
    assert!(
        matches!(&notes[..], [note] if note.contains("resetting the connections of 10.0.0.1:80")),
        "{notes:?}"
    );

    director.play(Step::Drain(2, None), None);
    assert_eq!(director.weights(), [10, 10]);
}

#[test]
fn drained_server_is_no_bystander_of_its_own_evacuation() {
    let mut director = start();
    director.play(Step::Drain(2, Some(DrainMode::Graceful)), None);
    let drained = (ServiceKey::tcp([10, 0, 0, 100], 80), Endpoint::new([10, 0, 0, 2], 80));
    assert_eq!(director.bystander(&[host(1)]), Some(drained));
    assert_eq!(director.bystander(&[host(1), host(2)]), None);
}

#[test]
fn server_of_a_stopped_roll_leaves_after_its_last_connection_and_the_daemon_is_idle_again() {
    let mut director = start();
    director.play(Step::Roll(1), None);
    director.cycle.moves.stopped.insert(host(1));
    for _ in 0..60 {
        director.play(Step::Wait, None);
        assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![0, 10, 10], true));
    }
    assert!(!director.cycle.planner.has_left(host(1)));

    director.set_clients(1, Clients { has_open_connections: false, ..SESSIONS });
    director.play(Step::Wait, None);
    assert_eq!((director.weights(), director.cycle.sysctls.template), (vec![10, 10], false));
    assert!(director.cycle.planner.has_left(host(1)));
    assert_eq!(director.cycle.planner.deadline(), None);
}
