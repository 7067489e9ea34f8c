//! A plan follows from the present state, and not from how that has come about.
//!
//! Two kinds of history count by design. One is for how long a server has been in its state. The other is whether a failed
//! server or that of a roll has already been removed, because weight 0 would bring none of its clients back. The monitor
//! has a history of its own, such as a quorum's hysteresis or the server that has failed last, which these tests leave out.

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::Server;
use lvs_protocol::tcpcheck::Drained;
use proptest::array::uniform4;
use proptest::collection::vec;

use super::*;
use crate::plan::SysctlPlan;

/// How the admin has left a host.
#[derive(Clone, Copy, Debug)]
enum Command {
    Resume,
    Drain(DrainMode),
    Roll,
    FailedRoll,
}

/// Something that happens to the host with this last byte. It replaces the earlier event of its kind.
#[derive(Clone, Copy, Debug)]
enum Event {
    Health(u8, bool),
    Command(u8, Command),
}

fn any_command() -> impl Strategy<Value = Command> + Clone {
    let [drain, now] = [DrainMode::Graceful, DrainMode::Now].map(Command::Drain);
    select(vec![Command::Resume, Command::Resume, drain, now, Command::Roll, Command::FailedRoll])
}

fn any_event() -> impl Strategy<Value = Event> + Clone {
    prop_oneof![
        (1..=4u8, any::<bool>()).prop_map(|(host, is_up)| Event::Health(host, is_up)),
        (1..=4u8, any_command()).prop_map(|(host, command)| Event::Command(host, command)),
    ]
}

/// Generates two histories with different beginnings, which end with the same event of each kind in different orders.
fn two_histories() -> impl Strategy<Value = [Vec<Event>; 2]> {
    uniform4((any::<bool>(), any_command())).prop_flat_map(|hosts| {
        let events = |(host, (is_up, command))| [Event::Health(host, is_up), Event::Command(host, command)];
        let end = Just(Vec::from_iter((1..).zip(hosts).flat_map(events))).prop_shuffle();
        let history = (vec(any_event(), 0..10), end).prop_map(|(beginning, end)| [beginning, end].concat());
        [history.clone(), history]
    })
}

fn any_clients() -> impl Strategy<Value = Clients> {
    let idle = Clients { has_open_connections: false, ..SESSIONS };
    select(vec![Clients::default(), idle, SESSIONS])
}

fn any_control() -> impl Strategy<Value = Control> {
    select(&[Control::Ours, Control::Ours, Control::On, Control::Off])
}

fn any_time() -> impl Strategy<Value = Option<Duration>> {
    select(&[None, Some(0), Some(3), Some(30)]).prop_map(|seconds| seconds.map(Duration::from_secs))
}

impl Director {
    /// Gives each listed server the clients of its host, and plans for all services.
    fn observe(&mut self, hosts: [Clients; 4]) {
        for (last, clients) in (1..).zip(hosts) {
            self.set_clients(last, clients);
        }
        self.monitor.services.mark_all();
        self.write_changes();
    }

    /// Plays an event without advancing the clock.
    fn play_event(&mut self, event: Event) {
        match event {
            Event::Health(last, is_up) => self.set_health(last, is_up),
            Event::Command(last, command) => {
                let host = Drained::Host([10, 0, 0, last].into());
                let mut drains = self.monitor.drains().without(host);
                self.cycle.moves.stopped.remove(&host);
                match command {
                    Command::Resume => {}
                    Command::Drain(mode) => drains = drains.with(host, mode),
                    Command::Roll => drains.add_for_roll(host),
                    Command::FailedRoll => {
                        drains.add_for_roll(host);
                        self.cycle.moves.stopped.insert(host);
                    }
                }
                self.monitor.set_drains(drains, self.now);
            }
        }
        self.write_changes();
    }

    /// Returns the entries that the kernel lacks, of the failed servers and those of a roll.
    fn removed_servers(&self) -> Vec<EntryId> {
        let (table, mut removed) = (self.cycle.kernel.table(), Vec::new());
        for (id, _, server) in servers(self.monitor.config()) {
            if !self.monitor.server(id).counts_as_up() || self.monitor.drains().is_rolled(*server.endpoint) {
                let keys = self.monitor.services()[id.vs as usize].keys();
                removed.extend(keys.iter().map(|key| (*key, entry_endpoint(server, key))));
            }
        }
        removed.retain(|id| !lists(&table, id));
        removed
    }

    /// Returns the table, the order of the servers in its hashed services, and the sysctls.
    fn outcome(&self) -> (Table, Vec<(Endpoint, Server)>, SysctlPlan) {
        let table = self.cycle.kernel.table();
        let hashed = table.services.iter().filter(|(_, entry)| entry.service.hashing().is_some());
        let orders = hashed.flat_map(|(key, _)| self.cycle.kernel.list(*key)).collect();
        (table, orders, self.cycle.sysctls)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn plan_stays_the_same_once_it_has_been_written(
        text in file(),
        steps in vec((any_step(), prop::option::weighted(0.3, any_event()), uniform4(any_clients())), 1..30),
        (nodest, template, can_flush) in (any_control(), any_control(), any::<bool>()),
        reset_after in any_time(),
        is_editable in any::<bool>(),
    ) {
        let options = Options { reset_after: reset_after.into(), is_editable, ..Options::default() };
        let mut director = Director::start(&text, options, Mode::Alone);
        director.cycle.host = Host { nodest, template, can_flush, ..Host::default() };

        for (step, event, clients) in steps {
            director.play(step, None);
            event.into_iter().for_each(|event| director.play_event(event));
            director.observe(clients);

            let sysctls = director.cycle.sysctls;
            prop_assert_eq!(director.resync(), []);
            prop_assert_eq!(director.cycle.sysctls, sysctls);
        }
    }

    #[test]
    fn plan_does_not_depend_on_the_order_of_earlier_events(
        text in file(),
        histories in two_histories(),
        clients in uniform4(any_clients()),
        template in any_control(),
        reset_after in any_time(),
    ) {
        let text = text.replace("hysteresis 1", "");
        let options = Options { reset_after: reset_after.into(), is_editable: true, ..Options::default() };
        // The clock stands still, so all timers start together.
        let mut directors = histories.map(|events| {
            let mut director = Director::start(&text, options.clone(), Mode::Alone);
            director.cycle.host.template = template;
            for event in events {
                director.observe(clients);
                director.play_event(event);
            }
            director
        });

        let removed = directors.iter().flat_map(Director::removed_servers);
        let deletions = Vec::from_iter(removed.map(|(key, server)| Op::DelServer(key, server)));
        for director in &mut directors {
            director.cycle.kernel.apply(&deletions);
            director.resync();
        }

        for seconds in [2, 5, 60] {
            for director in &mut directors {
                director.now = Time::ZERO + Duration::from_secs(seconds);
                director.write_changes();
                director.observe(clients);
            }
            prop_assert_eq!(directors[0].outcome(), directors[1].outcome(), "after {} s", seconds);
        }
    }
}
