//! Shows that each invariant can fail: a correct cluster passes, and each kind of damage is reported.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::addr::{Family, Mac, Prefix};
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::{self, Forward, Service, ServiceEntry, Table};

use super::snapshot::{DirectorStatus, PeerStatus, ServerStatus};
use super::*;
use crate::storm::plan::Director::{D1, D2};
use crate::storm::plan::Server::{S1, S2};
use crate::storm::plan::{Director, DrainMode, Instance, Node};

const SETTINGS: &str = "layout=dr priority.d1=140 has.B=1 group=1 vmac.B=1 routes=1 sync=1 has.s3=0";
const SERVERS: [&str; 2] = ["10.0.0.21:80", "10.0.0.22:80"];

struct Case {
    expected: Expected,
    snapshots: [Snapshot; 2],
}

impl Case {
    /// A converged cluster in which d1 is master.
    fn correct() -> Self {
        let expected = Expected::new(SETTINGS.parse().unwrap());
        let mut snapshots =
            [(D1, "MASTER", 140), (D2, "BACKUP", 100)].map(|director| snapshot(&expected, director));
        let master = &mut snapshots[0];
        master.addresses = vec![address("ens192", "10.0.0.100/32"), address("vrrp.52", "10.0.0.101/32")];
        master.routes = vec!["10.9.1.0/24".parse().unwrap()];
        master.rules = vec![Rule { priority: 900, source: "10.8.1.0/24".parse().ok() }];
        master.sync_daemons = vec![DaemonRole::Master];
        Self { expected, snapshots }
    }

    /// The same directors with the recommended setup. Only their instances are adapted to it.
    fn twins() -> Self {
        let mut case =
            Self { expected: Expected::new("layout=rules twins=1".parse().unwrap()), ..Self::correct() };
        for instances in case.snapshots.iter_mut().filter_map(|snapshot| snapshot.instances.as_mut()) {
            instances.truncate(1);
            instances[0].name = "vrid-51".into();
        }
        case
    }

    fn set(&mut self, setting: &str) {
        self.expected.set(setting.parse().unwrap());
    }

    fn instance(&mut self, director: Director) -> &mut InstanceStatus {
        &mut self.snapshots[director as usize].instances.as_mut().unwrap()[0]
    }

    fn release(&mut self, target: Option<Instance>, outcome: Outcome) {
        self.expected.set_released(D2, target, true, outcome, false);
    }

    fn violated(&self) -> BTreeSet<Invariant> {
        let violations = check_converged(&self.expected, &self.snapshots, Duration::from_secs(4));
        violations.iter().map(|violation| violation.invariant).collect()
    }
}

fn address(interface: &str, prefix: &str) -> (String, Prefix) {
    (interface.to_owned(), prefix.parse().unwrap())
}

fn snapshot(expected: &Expected, (director, state, priority): (Director, &str, u8)) -> Snapshot {
    let instance = |name: &str| InstanceStatus {
        name: name.into(),
        state: state.into(),
        age: 9.0,
        priority,
        unset: vec![],
        peers: vec![],
    };
    let servers =
        SERVERS.map(|s| ServerStatus { address: s.into(), up: true, drained: false, weight: 1 }).into();
    let mut entry = ServiceEntry::new(Service::new("rr", Family::Inet));
    entry.servers = SERVERS.map(|s| (s.parse().unwrap(), table::Server::new(Forward::Route, 1))).into();
    Snapshot {
        instances: Some(vec![instance("A"), instance("B")]),
        services: Some(vec![ServiceStatus {
            name: "10.0.0.100:80".into(),
            servers,
            quorum: true,
            sorry: false,
        }]),
        vmacs: vec![("vrrp.52".into(), Mac::virtual_router(Family::Inet, 52))],
        table: Table { services: [(expected.settings.services()[0].key(), entry)].into() },
        sync_daemons: vec![DaemonRole::Backup],
        in_sync_multicast_group: true,
        ..Snapshot::empty(director)
    }
}

type Damage = (Invariant, fn(&mut Case));

const DAMAGE: &[Damage] = &[
    (Invariant::Daemon, |c| c.snapshots[1].instances = None),
    (Invariant::Daemon, |c| c.snapshots[1].services = None),
    (Invariant::Daemon, |c| c.set("renamed.B=1")),
    (Invariant::Released, |c| c.release(None, Outcome::Accepted)),
    (Invariant::Released, |c| c.instance(D2).state = "RELEASED".into()),
    (Invariant::State, |c| c.instance(D2).state = "FAULT".into()),
    (Invariant::State, |c| c.instance(D2).age = 1.0),
    (Invariant::State, |c| c.instance(D2).priority = 1),
    (Invariant::State, |c| c.instance(D1).unset.push("10.0.0.100/32".into())),
    (Invariant::State, |c| {
        c.set("track=weight");
        c.expected.set_script_fails(D1, true);
    }),
    (Invariant::Group, |c| c.instance(D1).state = "BACKUP".into()),
    (Invariant::Master, |c| c.instance(D1).state = "BACKUP".into()),
    (Invariant::Master, |c| c.instance(D2).state = "MASTER".into()),
    (Invariant::Master, |c| ["priority.d1=100", "priority.d2=120"].into_iter().for_each(|s| c.set(s))),
    (Invariant::Master, |c| {
        c.set("keepalived=1");
        c.snapshots[1].addresses.push(address("ens192", "10.0.0.100/32"));
    }),
    (Invariant::Vip, |c| c.snapshots[0].addresses.clear()),
    (Invariant::Vip, |c| c.snapshots[0].addresses[1].0 = "ens192".into()),
    (Invariant::Vip, |c| c.snapshots[1].addresses.push(address("ens192", "10.0.0.102/32"))),
    (Invariant::Vip, |c| c.set("prefix=24")),
    (Invariant::Vmac, |c| c.snapshots[1].vmacs.clear()),
    (Invariant::Vmac, |c| c.set("vrid.B=62")),
    (Invariant::Routes, |c| c.snapshots[0].routes.clear()),
    (Invariant::Routes, |c| c.snapshots[1].rules.push(Rule { priority: 112, source: None })),
    (Invariant::Sync, |c| c.snapshots[0].sync_daemons.push(DaemonRole::Backup)),
    (Invariant::Sync, |c| c.snapshots[1].in_sync_multicast_group = false),
    (Invariant::Table, |c| c.set("udp=1")),
    (Invariant::Table, |c| c.set("persistence=1")),
    (Invariant::Table, |c| c.set("layout=nat")),
    (Invariant::Table, |c| c.set("weight.s1=2")),
    (Invariant::Table, |c| c.expected.set_drained(D1, S1, Some(DrainMode::Graceful), Outcome::Accepted)),
    (Invariant::Table, |c| c.expected.set_weight(D1, S1, Some(7), Outcome::Accepted)),
    (Invariant::Table, |c| c.snapshots[0].services.as_mut().unwrap()[0].quorum = false),
    (Invariant::Status, |c| c.expected.set_service_up(S2, false)),
    (Invariant::Status, |c| c.snapshots[0].services.as_mut().unwrap()[0].servers[0].weight = 5),
    (Invariant::Announce, |c| c.set("layout=announce")),
];

#[test]
fn correct_cluster_passes() {
    assert_eq!(Case::correct().violated(), [].into());
}

#[test]
fn each_kind_of_damage_violates_its_invariant() {
    for (index, (invariant, damage)) in DAMAGE.iter().enumerate() {
        let mut case = Case::correct();
        damage(&mut case);
        assert!(
            case.violated().contains(invariant),
            "case {index}: {:?}, expected {invariant}",
            case.violated()
        );
    }
}

#[test]
fn directors_must_report_exactly_their_differences() {
    let is_accepted = |case: &mut Case, state: &str, parts: &[&str]| {
        for (snapshot, other) in case.snapshots.iter_mut().zip([D2, D1]) {
            let address = Node::Director(other).address(Family::Inet);
            let differences = parts.iter().map(ToString::to_string).collect();
            snapshot.other_directors = vec![DirectorStatus { address, state: state.into(), differences }];
        }
        !case.violated().contains(&Invariant::Agreement)
    };
    let case = &mut Case::twins();
    for snapshot in &mut case.snapshots {
        snapshot.running_table.insert("-a -t 10.0.0.100:80 -r 10.0.0.21:80 -g -w 1".into());
    }
    assert!(case.violated().contains(&Invariant::Agreement), "neither lists the other");
    case.expected.set_drained(D1, S2, Some(DrainMode::Now), Outcome::Accepted);
    assert!(is_accepted(case, "equal", &[]), "the drained server is not in the table");
    assert!(!is_accepted(case, "unknown", &[]) && !is_accepted(case, "different", &["table"]));
    case.expected.set_drained(D1, S1, Some(DrainMode::Now), Outcome::Accepted);
    assert!(is_accepted(case, "different", &["drains"]) && !is_accepted(case, "equal", &[]));
    case.snapshots[1].running_table.insert("-A -t 10.0.0.100:81 -s rr".into());
    assert!(
        is_accepted(case, "different", &["table", "drains"]) && !is_accepted(case, "different", &["drains"])
    );
}

#[test]
fn only_a_master_that_can_serve_stays_beside_a_twin_that_can() {
    let mut case = Case::twins();
    assert!(!case.violated().contains(&Invariant::Master));
    case.snapshots[0].services.as_mut().unwrap()[0].quorum = false;
    assert!(case.violated().contains(&Invariant::Master));
}

#[test]
fn twin_keeps_its_priority_only_if_every_server_is_drained() {
    for drained in 1..=SERVERS.len() {
        let mut case = Case::twins();
        let service = &mut case.snapshots[0].services.as_mut().unwrap()[0];
        service.quorum = false;
        service.servers[..drained].iter_mut().for_each(|server| server.drained = true);
        assert_eq!(case.violated().contains(&Invariant::Master), drained < SERVERS.len());
    }
}

#[test]
fn only_the_default_sync_may_pause_and_only_without_servers() {
    let may_pause = |mut case: Case, has_servers: bool| {
        let backup = &mut case.snapshots[1];
        backup.sync_daemons.clear();
        backup.table.services.values_mut().for_each(|entry| entry.servers.retain(|_, _| has_servers));
        !case.violated().contains(&Invariant::Sync)
    };
    assert!(may_pause(Case::twins(), false));
    assert!(!may_pause(Case::twins(), true));
    assert!(!may_pause(Case::correct(), false));
}

#[test]
fn failed_server_outlasts_only_a_drain_that_followed_its_failure() {
    for fails_first in [true, false] {
        let mut case = Case::twins();
        case.set("has.s3=0");
        // This replaces --reset-after, under which a drained server stays in either case.
        case.set("fail-open=1");
        case.expected.set_service_up(S2, false);
        if fails_first {
            case.expected.set_service_up(S1, false);
        }
        for snapshot in &mut case.snapshots {
            case.expected.set_drained(snapshot.director, S1, Some(DrainMode::Graceful), Outcome::Accepted);
            snapshot.services.as_mut().unwrap()[0].quorum = false;
            snapshot.table.services.values_mut().next().unwrap().servers =
                [(SERVERS[0].parse().unwrap(), table::Server::new(Forward::Route, 0))].into();
        }
        case.expected.set_service_up(S1, false);
        assert_eq!(case.violated().contains(&Invariant::Table), !fails_first);
    }
}

#[test]
fn refused_and_unanswered_requests_need_no_effect() {
    for outcome in [Outcome::Refused, Outcome::Unknown] {
        let mut case = Case::correct();
        case.release(None, outcome);
        case.expected.set_drained(D1, S1, Some(DrainMode::Now), outcome);
        assert_eq!(case.violated(), [].into());
    }
}

#[test]
fn only_a_release_of_the_whole_host_must_survive_regrouping() {
    for (target, must_survive) in [(None, true), (Some(Instance::A), false)] {
        let mut case = Case::correct();
        case.release(target, Outcome::Accepted);
        case.set("group=0");
        assert_eq!(case.violated().contains(&Invariant::Released), must_survive);
    }
}

#[test]
fn probes_reject_answers_from_the_wrong_host() {
    let mut case = Case::correct();
    case.set("persistence=1");
    let probes = probes(&case.expected, &case.snapshots[0]);
    let [identity, _, service] = &probes[..] else { panic!("{probes:?}") };
    let check =
        |probe: &Probe, answers: [&str; 2]| probe.check(&answers.map(String::from)).map(|v| v.invariant);
    assert_eq!((check(identity, ["d1", "d1"]), check(service, ["s2", "s2"])), (None, None));
    assert_eq!(check(identity, ["d2", "d2"]), Some(Invariant::Reachable));
    assert_eq!(check(service, ["s3", "s3"]), Some(Invariant::Served));
    assert_eq!(check(service, ["s1", "s2"]), Some(Invariant::Served));
}

#[test]
fn master_must_announce_after_an_election_or_an_advertisement() {
    let is_excused = |case: &Case, seconds| {
        had_no_reason_to_announce(
            &case.expected,
            &case.snapshots[0],
            Instance::A.vip(),
            Duration::from_secs(seconds),
        )
    };
    let mut case = Case::correct();
    assert!(is_excused(&case, 5), "it was master before the partition ended");
    assert!(!is_excused(&case, 10), "it became master afterwards");
    case.instance(D1).peers.push(PeerStatus { age: 4.0 });
    assert!(!is_excused(&case, 5), "it received an advertisement afterwards");
}

#[test]
fn stopped_director_may_keep_only_its_table() {
    let Case { expected, snapshots: [master, _] } = Case::correct();
    let clean = Snapshot { table: master.table.clone(), ..Snapshot::empty(D1) };
    let passes = |snapshot: &Snapshot, nft| check_stopped(&expected, &master.table, snapshot, nft).is_none();
    assert!(passes(&clean, ""));
    assert!(!passes(&clean, "table inet vrrpd"));
    for snapshot in [
        Snapshot { addresses: master.addresses.clone(), ..clean.clone() },
        Snapshot { vmacs: master.vmacs.clone(), ..clean.clone() },
        Snapshot { routes: master.routes.clone(), ..clean.clone() },
        Snapshot { rules: master.rules.clone(), ..clean.clone() },
        Snapshot { sync_daemons: vec![DaemonRole::Backup], ..clean.clone() },
        Snapshot::empty(D1),
    ] {
        assert!(!passes(&snapshot, ""), "{snapshot:?}");
    }
}

#[test]
fn default_sync_daemon_may_stay_only_after_a_crash_with_a_full_run_directory() {
    let may_stay = |mut case: Case, events: &[fn(&mut Expected, Director)]| {
        events.iter().for_each(|event| event(&mut case.expected, D1));
        let snapshot = Snapshot { sync_daemons: vec![DaemonRole::Backup], ..Snapshot::empty(D1) };
        check_stopped(&case.expected, &snapshot.table, &snapshot, "").is_none()
    };
    assert!(may_stay(Case::twins(), &[Expected::fill_run, Expected::kill_vrrpd]));
    assert!(!may_stay(Case::twins(), &[Expected::fill_run]));
    assert!(!may_stay(Case::twins(), &[Expected::kill_vrrpd, Expected::fill_run]));
    assert!(!may_stay(Case::twins(), &[Expected::fill_run, Expected::kill_vrrpd, Expected::reboot]));
    assert!(!may_stay(Case::correct(), &[Expected::fill_run, Expected::kill_vrrpd]));
}

#[test]
fn exits_need_a_reason() {
    let passes = |context, status, log| check_exit("vrrpd", context, status, log).is_none();
    let terminated = ExitContext { terminated: true, ..ExitContext::default() };
    assert!(passes(terminated, 0, ""));
    assert!(!passes(terminated, 1, ""));
    assert!(!passes(terminated, 0, "thread 'reader' panicked"));
    assert!(!passes(ExitContext::default(), 0, ""));
    assert!(!passes(ExitContext::default(), 2, ""));
    assert!(passes(ExitContext { started_with_corrupt_file: true, ..ExitContext::default() }, 2, ""));
}

fn diagnosis(report: serde_json::Value) -> Diagnosis {
    Diagnosis { node: Node::Director(D1), report, has_unread_config: false }
}

#[test]
fn doctor_may_report_only_what_is_true() {
    let mut case = Case::correct();
    let is_accepted = |case: &Case, code: &str| {
        let report =
            serde_json::json!({"problems": [{"code": code, "subject": "10.0.0.100:80"}], "unknown": []});
        diagnosis(report).check_no_alarm(&case.expected).is_none()
    };
    let codes = "flapping changed-by-hand conn_tab_bits quorum-lost config-changed two-holders no-gateway nat-gateway \
                 vip-not-moved sync-unconfirmed no-usable-server";
    let accepted = |case: &Case| Vec::from_iter(codes.split(' ').filter(|code| is_accepted(case, code)));
    assert_eq!(accepted(&case), [""; 0]);
    case.expected.set_weight(D1, S1, Some(0), Outcome::Accepted);
    assert_eq!(accepted(&case), ["changed-by-hand"]);
    case.expected.set_weight(D1, S2, None, Outcome::Accepted);
    assert_eq!(accepted(&case), ["changed-by-hand", "quorum-lost", "no-usable-server"]);
}

#[test]
fn doctor_must_report_an_outage() {
    let mut case = Case::correct();
    assert_eq!(outage(&case.expected, &case.snapshots), None);
    case.snapshots[0].table.services.values_mut().for_each(|service| service.servers.clear());
    let outage = outage(&case.expected, &case.snapshots).unwrap();
    let check = |status| check_alarm(&outage, [diagnosis(serde_json::json!({"status": status}))].into_iter());
    assert!(check("healthy").is_some() && check("warning").is_some() && check("critical").is_none());
}
