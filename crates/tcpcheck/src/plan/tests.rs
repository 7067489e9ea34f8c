//! Tests of the whole path from the monitor to an in-memory kernel.

pub(crate) mod fixture;
mod history;
mod keepalived;
mod reset_after;
mod sticky_clients;

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::compatibility::Compatibility;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceFlags, ServiceKey, Table};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{DrainMode, Drained};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use self::fixture::{Cycle, FakeKernel};
use super::facts::{Clients, Control, EntryId, Host, lists};
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::servers;
use crate::config::entry_endpoint;
use crate::config::options::Options;
use crate::drain::drain_list::DrainList;
use crate::monitor::tests::config;
use crate::monitor::tests::random_steps::{self, Step, any_step, file};
use crate::monitor::{Monitor, SavedState};
use crate::scale_out::by_vip::LocalVips;

const SESSIONS: Clients =
    Clients { has_connections: true, has_open_connections: true, has_flows: false, has_sticky_clients: true };

/// How a director shares its VIP with others.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Alone,
    Announce,
    /// The director is also real server 10.0.0.2.
    ByVip,
}

/// The parts of the daemon that decide and write the table.
struct Director {
    monitor: Monitor,
    mode: Mode,
    cycle: Cycle,
    now: Time,
}

fn local_vips(holds_vip: bool) -> LocalVips {
    let [own, vip] = [2, 100].map(|last| IpAddr::from([10, 0, 0, last]));
    LocalVips::new([own, vip].into(), if holds_vip { [own, vip].into() } else { [own].into() })
}

impl Director {
    fn start(text: &str, options: Options, mode: Mode) -> Self {
        let (empty, now) = (Table::default(), Time::ZERO);
        let (mut monitor, _) = Monitor::start(config(text), options, SavedState::default(), &empty, 1, now);
        monitor.defer_new_mh_services(|_| mode == Mode::Announce, now);

        let mut cycle = Cycle::new(FakeKernel::default());
        cycle.is_announcing = mode == Mode::Announce;
        cycle.local_vips = (mode == Mode::ByVip).then(|| local_vips(true));
        let mut director = Self { monitor, mode, cycle, now };
        director.write_changes();
        director
    }

    /// Runs one cycle, and returns its operations.
    fn write_changes(&mut self) -> Vec<Op> {
        let (count, changed) = (self.cycle.kernel.log().len(), self.monitor.settle().services);
        let refused = self.cycle.run(&mut self.monitor, changed, self.now);
        assert!(refused.is_empty(), "{refused:?}");
        self.cycle.kernel.log().split_off(count)
    }

    /// Plays a step a second after the previous one, and writes the table. The VIP arrives or leaves if `holds_vip` says so.
    fn play(&mut self, step: Step, holds_vip: Option<bool>) {
        self.now = self.now + Duration::from_secs(1);
        // Directors that share a VIP adopt no manual edits.
        if self.mode == Mode::Alone || !matches!(step, Step::Edit(_)) {
            let table = self.cycle.reconciler.table();
            let unused = |key: &ServiceKey| self.mode == Mode::Announce && !table.services.contains_key(key);
            random_steps::play(&mut self.monitor, step, unused, self.now);
        }
        if let Some(vips) = &mut self.cycle.local_vips {
            let has_settled = vips.tick(self.now);
            if holds_vip.is_some_and(|holds| vips.update(local_vips(holds), self.now)) || has_settled {
                self.monitor.services.mark_all();
            }
        }
        self.write_changes();
    }

    /// Returns the operations of a resync.
    fn resync(&mut self) -> Vec<Op> {
        self.cycle.reconciler.replace(self.cycle.kernel.table());
        self.monitor.services.mark_all();
        self.write_changes()
    }

    /// Lets all checks of a host pass, or fail until their retries are used up.
    fn set_health(&mut self, last: u8, is_up: bool) {
        let outcome = if is_up { Outcome::pass(Duration::ZERO) } else { Outcome::Fail(Reason::Refused) };
        let mut numbers = Vec::new();
        for (number, check) in self.monitor.checks.numbered() {
            if self.monitor.endpoint(check.servers[0]).addr == IpAddr::from([10, 0, 0, last]) {
                numbers.extend([number; 2]);
            }
        }
        for number in numbers {
            self.monitor.observe(number, outcome.clone(), self.now);
        }
    }

    /// Sets the counters of a server in all services that list it.
    fn set_clients(&mut self, last: u8, clients: Clients) {
        for (key, entry) in self.cycle.kernel.table().services {
            let clients = Clients {
                has_sticky_clients: clients.has_sticky_clients && entry.service.persistence.is_some(),
                ..clients
            };
            let own =
                entry.servers.into_keys().filter(|server| server.addr == IpAddr::from([10, 0, 0, last]));
            self.cycle.clients.extend(own.map(|server| ((key, server), clients)));
        }
    }

    /// Returns the kernel's entries of the drained servers that have a weight, where this director chooses the server.
    fn drained_with_weight(&self) -> Vec<EntryId> {
        let mut found = Vec::new();
        for (id, _, server) in servers(self.monitor.config()) {
            if !self.monitor.drains().contains(*server.endpoint) {
                continue;
            }
            for key in self.monitor.services()[id.vs as usize].keys() {
                let remote_server = Endpoint::new([10, 0, 0, 1], 80);
                if self.cycle.local_vips.as_ref().is_some_and(|vips| !vips.admits(key, &remote_server)) {
                    continue;
                }
                let endpoint = entry_endpoint(server, key);
                if self.cycle.kernel.list(*key).iter().any(|(e, entry)| *e == endpoint && entry.weight > 0) {
                    found.push((*key, endpoint));
                }
            }
        }
        found
    }

    /// Returns the weights of the only service, in address order.
    fn weights(&self) -> Vec<u32> {
        let table = self.cycle.kernel.table();
        table.services.values().flat_map(|entry| entry.servers.values()).map(|s| s.weight).collect()
    }
}

/// Returns a virtual server with three real servers of weight 10. Only the first has a check.
fn three_servers(lines: &str) -> String {
    let server = |last, check| format!("real_server 10.0.0.{last} 80 {{\nweight 10\n{check}\n}}\n");
    let servers = [server(1, "TCP_CHECK {\nretry 0\n}"), server(2, ""), server(3, "")].concat();
    format!("virtual_server 10.0.0.100 80 {{\nlb_kind DR\nprotocol TCP\n{lines}\n{servers}}}\n")
}

#[test]
fn failed_server_of_a_roll_stays_unless_that_strands_its_clients() {
    for (lines, template, weights) in [
        ("", Control::Off, &[0, 10, 10][..]),
        ("protocol UDP", Control::Ours, &[10, 10]),
        ("persistence_timeout 60", Control::Off, &[10, 10]),
        ("persistence_timeout 60", Control::Ours, &[0, 10, 10]),
        ("persistence_timeout 60", Control::On, &[0, 10, 10]),
    ] {
        let mut director = Director::start(&three_servers(lines), Options::default(), Mode::Alone);
        director.cycle.host.template = template;
        director.play(Step::Roll(1), None);
        director.play(Step::Outcome(0, Outcome::Fail(Reason::Refused)), None);
        assert_eq!(director.weights(), weights, "{lines}, {template:?}");
    }
}

#[test]
fn failed_server_leaves_when_a_drain_replaces_its_roll() {
    let mut director = Director::start(&three_servers(""), Options::default(), Mode::Alone);
    director.play(Step::Roll(1), None);
    director.play(Step::Outcome(0, Outcome::Fail(Reason::Refused)), None);
    director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
    assert_eq!(director.weights(), [10, 10]);
}

fn quiescent() -> Options {
    Options { quiescent: true, keeps_last_server: true, ..Options::default() }
}

fn refusal() -> Step {
    Step::Outcome(0, Outcome::Fail(Reason::Refused))
}

#[test]
fn quiescent_server_stays_unless_that_strands_its_clients() {
    for (lines, weights, has_fallback) in [
        ("lb_algo rr", &[0, 10, 10][..], false),
        ("lb_algo sh", &[0, 10, 10], true),
        ("lb_algo mh", &[0, 10, 10], true),
        ("lb_algo dh", &[10, 10], false),
        ("protocol UDP", &[10, 10], false),
        ("persistence_timeout 60", &[10, 10], false),
    ] {
        let mut director = Director::start(&three_servers(lines), quiescent(), Mode::Alone);
        director.play(refusal(), None);
        let table = director.cycle.kernel.table();
        let is_set = table.services.values().any(|entry| entry.service.flags.has(ServiceFlags::SCHED_1));
        assert_eq!((director.weights(), is_set), (weights.to_vec(), has_fallback), "{lines}");
    }
}

#[test]
fn quiescent_server_outlasts_only_a_graceful_drain() {
    let mut director = Director::start(&three_servers(""), quiescent(), Mode::Alone);
    director.play(refusal(), None);
    for (step, weights) in [
        (Step::Roll(1), &[0, 10, 10][..]),
        (Step::Drain(1, Some(DrainMode::Graceful)), &[0, 10, 10]),
        (Step::Drain(1, Some(DrainMode::Now)), &[10, 10]),
        (Step::Drain(1, None), &[0, 10, 10]),
    ] {
        director.play(step.clone(), None);
        assert_eq!(director.weights(), weights, "{step:?}");
    }
}

/// The kernel gives a server of `mh` slots by its last weight above 0.
#[test]
fn quiescent_server_has_the_same_mh_slots_on_every_director() {
    let text = three_servers("alpha\nlb_algo mh");
    let mut running =
        Director::start(&text.replace("10.0.0.1 80", "10.0.0.4 80"), quiescent(), Mode::Announce);
    running.play(refusal(), None);
    running.play(Step::Reload(text.clone()), None);
    for mut director in [running, Director::start(&text, quiescent(), Mode::Announce)] {
        director.play(refusal(), None);
        assert_eq!(director.weights(), [0, 10, 10]);
        let log: Vec<_> = director.cycle.kernel.log().iter().map(Op::to_string).collect();
        assert!(log.iter().any(|op| op.ends_with("-r 10.0.0.1:80 -g -w 10")), "{log:?}");
    }
}

#[test]
fn restart_takes_only_an_unexplained_weight_of_0_for_a_failure() {
    let text = three_servers("");
    for (step, is_up) in [(refusal(), false), (Step::Drain(1, Some(DrainMode::Graceful)), true)] {
        let mut director = Director::start(&text, quiescent(), Mode::Alone);
        director.play(step, None);
        let (found, drained_before) = (director.cycle.kernel.table(), director.monitor.drains().clone());
        let saved = SavedState { was_quiescent: true, drained_before, ..director.monitor.saved_state() };
        for options in [quiescent(), Options::default()] {
            let (monitor, _) = Monitor::start(config(&text), options, saved.clone(), &found, 1, director.now);
            assert_eq!(monitor.services()[0].health().servers[0].up, is_up);
        }
    }
}

#[test]
fn server_that_by_vip_omits_lends_no_sh_slots() {
    let mut director = Director::start(&three_servers("lb_algo sh"), Options::default(), Mode::ByVip);
    director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
    assert_eq!(director.weights(), [0, 19, 10]);
    director.play(Step::Wait, Some(false));
    director.play(Step::Wait, None);
    assert_eq!((director.weights(), director.resync()), (vec![10], vec![]));
}

#[test]
fn sh_slots_follow_the_order_in_which_servers_are_added() {
    let text = three_servers("lb_algo sh").replace("10.0.0.2 80", "10.0.0.4 80");
    let options = Options { compatibility: Compatibility::Keepalived, ..Options::default() };
    for (mode, weights) in [(Mode::Alone, [0, 10, 19]), (Mode::Announce, [0, 19, 10])] {
        let mut director = Director::start(&text.replace("10.0.0.100", "10.0.0.200"), options.clone(), mode);
        director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
        director.play(Step::Reload(text.clone()), None);
        assert_eq!((director.weights(), director.resync()), (weights.to_vec(), vec![]), "{mode:?}");
    }
}

#[test]
fn drained_server_that_goes_down_keeps_its_sh_slots_unless_clients_are_bound_to_it() {
    let drain = || Step::Drain(1, Some(DrainMode::Graceful));
    for (lines, steps, weights) in [
        ("", [drain(), refusal()], &[0, 19, 10][..]),
        ("persistence_timeout 60", [drain(), refusal()], &[10, 10]),
        ("", [refusal(), drain()], &[10, 10]),
    ] {
        let text = three_servers(&format!("lb_algo sh\n{lines}"));
        let mut director = Director::start(&text, Options::default(), Mode::Alone);
        steps.iter().for_each(|step| director.play(step.clone(), None));
        assert_eq!(director.weights(), weights, "{lines}, {steps:?}");
    }
}

#[test]
fn ordinary_write_lists_no_service() {
    for (lines, step, count) in [
        ("lb_algo sh", Step::Outcome(0, Outcome::Fail(Reason::Refused)), 0),
        ("lb_algo rr", Step::Drain(1, Some(DrainMode::Graceful)), 0),
        ("lb_algo rr", Step::Roll(1), 0),
        ("lb_algo sh", Step::Drain(1, Some(DrainMode::Graceful)), 1),
    ] {
        let mut director = Director::start(&three_servers(lines), Options::default(), Mode::Alone);
        director.play(step.clone(), None);
        assert_eq!(director.cycle.listed.len(), count, "{lines}, {step:?}");

        director.play(Step::Wait, None);
        assert!(director.cycle.listed.is_empty(), "the service is not being written");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn drained_servers_have_no_weight_and_a_resync_changes_nothing(
        text in file(),
        steps in prop::collection::vec((any_step(), prop::option::weighted(0.1, any::<bool>())), 1..60),
        mode in select(&[Mode::Alone, Mode::Announce, Mode::ByVip]),
        template in select(&[Control::Ours, Control::On, Control::Off]),
        brake_percent in prop::option::of(Just(25)),
        keeps_last_server in any::<bool>(),
        quiescent in any::<bool>(),
        reset_after in prop::option::of((0..4u64).prop_map(Duration::from_secs)),
        slow_start in prop::option::of(Just(Duration::from_secs(10))),
        compatibility in select(vec![Compatibility::default(), Compatibility::Keepalived]),
    ) {
        let options = Options {
            brake_percent, keeps_last_server, quiescent, reset_after: reset_after.into(), slow_start, compatibility, ..Options::default()
        };
        let mut director = Director::start(&text, options, mode);
        director.cycle.host.template = template;
        prop_assert_eq!(director.resync(), []);
        for (step, holds_vip) in steps {
            director.play(step, holds_vip);
            prop_assert_eq!(director.drained_with_weight(), []);
            prop_assert_eq!(director.resync(), []);
        }
    }
}
