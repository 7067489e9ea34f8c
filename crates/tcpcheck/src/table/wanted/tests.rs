//! Tests of the whole path from the monitor to an in-memory kernel.

mod reset_after;

use std::cell::RefCell;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::compatibility::Compatibility;
use lvs_core::ipvs::fake::Fake;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceFlags};
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::DrainMode;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::*;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::servers;
use crate::config::entry_endpoint;
use crate::config::options::Options;
use crate::config::zero_weight::StickyClients;
use crate::monitor::SavedState;
use crate::monitor::tests::config;
use crate::monitor::tests::random_steps::{self, Step, any_step, file};
use crate::scale_out::by_vip::LocalVips;
use crate::table::read_host_state::services_to_list;
use crate::table::reconcile::Reconciler;

/// An in-memory kernel that a test can read while a reconciler writes it.
#[derive(Clone, Default)]
struct Kernel(Rc<RefCell<Fake>>);

impl Ipvs for Kernel {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.0.borrow_mut().read()
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        self.0.borrow_mut().apply(ops)
    }
}

impl Kernel {
    /// Lists the servers of a service as Linux does, newest first.
    fn list(&self, key: ServiceKey) -> Vec<(Endpoint, Server)> {
        let fake = self.0.borrow();
        let mut unlisted =
            fake.table.services.get(&key).map(|entry| entry.servers.clone()).unwrap_or_default();
        let mut listed = Vec::new();
        for op in fake.log.iter().rev() {
            match op {
                Op::AddServer(service, endpoint, _) if *service == key => {
                    listed.extend(unlisted.remove_entry(endpoint));
                }
                _ => {}
            }
        }
        listed
    }
}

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
    moves_persistent_clients: bool,
    local_vips: LocalVips,
    kernel: Kernel,
    reconciler: Reconciler<Kernel>,
    now: Time,
}

fn local_vips(holds_vip: bool) -> LocalVips {
    let [own, vip] = [2, 100].map(|last| IpAddr::from([10, 0, 0, last]));
    LocalVips::new([own, vip].into(), if holds_vip { [own, vip].into() } else { [own].into() })
}

impl Director {
    fn start(text: &str, options: Options, mode: Mode) -> Self {
        let (empty, now, kernel) = (Table::default(), Time::ZERO, Kernel::default());
        let (mut monitor, _) = Monitor::start(config(text), options, SavedState::default(), &empty, 1, now);
        monitor.defer_new_mh_services(|_| mode == Mode::Announce, now);
        let reconciler = Reconciler::new(kernel.clone(), empty);
        let local_vips = local_vips(true);
        let mut director =
            Self { monitor, mode, moves_persistent_clients: false, local_vips, kernel, reconciler, now };
        director.write_changes();
        director
    }

    /// Builds the wanted table, and prepares the reconciler for it.
    fn build(&mut self, desired: Table, gone: BTreeSet<ServiceKey>) -> (Table, BTreeSet<ServiceKey>) {
        let keys = services_to_list(&self.monitor, &desired);
        let host = HostState {
            server_lists: keys.into_iter().map(|key| (key, self.kernel.list(key))).collect(),
            sticky_clients: if self.moves_persistent_clients {
                StickyClients::Move
            } else {
                StickyClients::Stay
            },
            local_vips: (self.mode == Mode::ByVip).then_some(&self.local_vips),
            is_announcing: self.mode == Mode::Announce,
            is_stopping: false,
        };
        let wanted = WantedTable::build(&self.monitor, desired, gone, &host);
        self.reconciler.order = Arc::clone(self.monitor.order());
        if let Some(idle_weights) = wanted.idle_weights {
            self.reconciler.set_idle_weights(idle_weights);
        }
        (wanted.services, wanted.gone)
    }

    fn write(&mut self, desired: Table, gone: BTreeSet<ServiceKey>) {
        let (want, gone) = self.build(desired, gone);
        let (_, refused) = self.reconciler.apply(want, &gone);
        assert!(refused.is_empty(), "{refused:?}");
    }

    fn write_changes(&mut self) {
        self.monitor.advance_reset_timers(self.now);
        if let Some((desired, gone)) = self.monitor.settle().services {
            self.write(desired, gone);
        }
    }

    /// Plays a step a second after the previous one, and writes the table. The VIP arrives or leaves if `holds_vip` says so.
    fn play(&mut self, step: Step, holds_vip: Option<bool>) {
        self.now = self.now + Duration::from_secs(1);
        // Directors that share a VIP adopt no manual edits.
        if self.mode == Mode::Alone || !matches!(step, Step::Edit(_)) {
            let unused = |key: &ServiceKey| self.mode == Mode::Announce && !self.reconciler.has(key);
            random_steps::play(&mut self.monitor, step, unused, self.now);
        }
        self.write_changes();
        let has_settled = self.local_vips.tick(self.now);
        let has_moved = holds_vip.is_some_and(|holds| self.local_vips.update(local_vips(holds), self.now));
        if self.mode == Mode::ByVip && (has_settled || has_moved) {
            self.write(self.monitor.table(), BTreeSet::new());
        }
    }

    /// Returns the operations of a resync.
    fn resync(&mut self) -> Vec<Op> {
        let (want, gone) = self.build(self.monitor.table(), BTreeSet::new());
        let (done, refused) = self.reconciler.resync(&want, &gone, &mut |_| None).unwrap();
        assert!(refused.is_empty() && !self.reconciler.is_decision_deferred(), "{refused:?}");
        done
    }

    /// Returns the kernel's entries of the drained servers that have a weight, where this director chooses the server.
    fn drained_with_weight(&self) -> Vec<(ServiceKey, Endpoint)> {
        let mut found = Vec::new();
        for (id, _, server) in servers(self.monitor.config()) {
            if !self.monitor.drains().contains(*server.endpoint) {
                continue;
            }
            for key in self.monitor.services()[id.vs as usize].keys() {
                let remote_server = Endpoint::new([10, 0, 0, 1], 80);
                if self.mode == Mode::ByVip && !self.local_vips.admits(key, &remote_server) {
                    continue;
                }
                let endpoint = entry_endpoint(server, key);
                if self.kernel.list(*key).iter().any(|(e, entry)| *e == endpoint && entry.weight > 0) {
                    found.push((*key, endpoint));
                }
            }
        }
        found
    }

    /// Returns the weights of the only service, in address order.
    fn weights(&self) -> Vec<u32> {
        let fake = self.kernel.0.borrow();
        fake.table.services.values().flat_map(|entry| entry.servers.values()).map(|s| s.weight).collect()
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
    for (lines, moves_persistent_clients, weights) in [
        ("", false, &[0, 10, 10][..]),
        ("protocol UDP", true, &[10, 10]),
        ("persistence_timeout 60", false, &[10, 10]),
        ("persistence_timeout 60", true, &[0, 10, 10]),
    ] {
        let mut director = Director::start(&three_servers(lines), Options::default(), Mode::Alone);
        director.moves_persistent_clients = moves_persistent_clients;
        director.play(Step::Roll(1), None);
        director.play(Step::Outcome(0, Outcome::Fail(Reason::Refused)), None);
        assert_eq!(director.weights(), weights, "{lines}, {moves_persistent_clients}");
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
        let table = director.kernel.read().unwrap();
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
        let log: Vec<_> = director.kernel.0.borrow().log.iter().map(Op::to_string).collect();
        assert!(log.iter().any(|op| op.ends_with("-r 10.0.0.1:80 -g -w 10")), "{log:?}");
    }
}

#[test]
fn restart_takes_only_an_unexplained_weight_of_0_for_a_failure() {
    let text = three_servers("");
    for (step, is_up) in [(refusal(), false), (Step::Drain(1, Some(DrainMode::Graceful)), true)] {
        let mut director = Director::start(&text, quiescent(), Mode::Alone);
        director.play(step, None);
        let (found, drained_before) = (director.kernel.read().unwrap(), director.monitor.drains().clone());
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
fn ordinary_write_lists_no_service() {
    for (lines, step, count) in [
        ("lb_algo sh", Step::Outcome(0, Outcome::Fail(Reason::Refused)), 0),
        ("lb_algo rr", Step::Drain(1, Some(DrainMode::Graceful)), 0),
        ("lb_algo rr", Step::Roll(1), 0),
        ("lb_algo sh", Step::Drain(1, Some(DrainMode::Graceful)), 1),
    ] {
        let mut director = Director::start(&three_servers(lines), Options::default(), Mode::Alone);
        director.play(step.clone(), None);
        let monitor = &director.monitor;
        assert_eq!(services_to_list(monitor, &monitor.table()).len(), count, "{lines}, {step:?}");
        assert!(services_to_list(monitor, &Table::default()).is_empty(), "the service is not being written");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn drained_servers_have_no_weight_and_a_resync_changes_nothing(
        text in file(),
        steps in prop::collection::vec((any_step(), prop::option::weighted(0.1, any::<bool>())), 1..60),
        mode in select(&[Mode::Alone, Mode::Announce, Mode::ByVip]),
        moves_persistent_clients in any::<bool>(),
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
        director.moves_persistent_clients = moves_persistent_clients;
        prop_assert_eq!(director.resync(), []);
        for (step, holds_vip) in steps {
            director.play(step, holds_vip);
            prop_assert_eq!(director.drained_with_weight(), []);
            prop_assert_eq!(director.resync(), []);
        }
    }
}
