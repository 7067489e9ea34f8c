use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceFlags};
use lvs_core::ipvs::{ServiceState, Stats};
use lvs_core::time::Time;

use super::*;
use crate::commands::drain::resume::{ResumeAction, resume_action};
use crate::drain_hash_adjustments::Adjustments;
use crate::snapshot::Entry;

const SECOND: Duration = Duration::from_secs(1);

fn state(endpoint: &str, weight: u32, [active, inactive, persistent]: [u32; 3]) -> ServerState {
    let server = Server { upper: 50, lower: 40, ..Server::new(Forward::Route, weight) };
    let endpoint = endpoint.parse().unwrap();
    ServerState { endpoint, server, active, inactive, persistent, stats: Stats::default() }
}

fn key(port: u16) -> ServiceKey {
    ServiceKey::tcp([192, 168, 15, 111], port)
}

fn entry(port: u16, servers: Vec<ServerState>) -> Entry {
    let service = Service { persistence: Some(3600), ..Service::new("rr", Family::Inet) };
    Entry { service: ServiceState { key: key(port), service, stats: Stats::default() }, servers }
}

fn cluster() -> Vec<Entry> {
    let both = |port| ["102", "103"].map(|n| state(&format!("192.168.15.{n}:{port}"), 5, [3, 2, 1])).into();
    vec![entry(443, both(443)), entry(7885, both(7885))]
}

fn real(text: &str) -> RealServer {
    text.parse().unwrap()
}

fn start_drain(targets: Vec<Target>, timeout: Option<Duration>) -> Drain {
    Drain::new(targets, Limits { timeout, skip_inactive: false }, Time::ZERO)
}

fn one() -> Vec<Target> {
    targets::select(&cluster(), Some(key(7885)), [real("192.168.15.102")]).unwrap()
}

fn shown(targets: &[Target]) -> Vec<String> {
    targets.iter().map(ToString::to_string).collect()
}

#[test]
fn servers_are_selected_by_service_and_port() {
    let all = cluster();
    assert_eq!(shown(&one()), ["192.168.15.102:7885 of -t 192.168.15.111:7885"]);
    let everywhere = targets::select(&all, None, [real("192.168.15.103")]).unwrap();
    assert_eq!(
        shown(&everywhere),
        ["192.168.15.103:443 of -t 192.168.15.111:443", "192.168.15.103:7885 of -t 192.168.15.111:7885"]
    );
    let one_port = targets::select(&all, None, [real("192.168.15.103:443")]).unwrap();
    assert_eq!(one_port.len(), 1);
    let twice = ["192.168.15.103:443", "192.168.15.103", "192.168.15.102:443"].map(real);
    assert_eq!(targets::select(&all, None, twice).unwrap().len(), 3, "duplicates are removed");
}

#[test]
fn missing_service_or_server_is_named() {
    let all = cluster();
    let error = |service, server| targets::select(&all, service, [real(server)]).unwrap_err().to_string();
    assert!(error(Some(key(1)), "192.168.15.102").contains("no such service"));
    assert!(error(Some(key(443)), "192.168.15.9").contains("has no real server 192.168.15.9"));
    assert!(error(None, "192.168.15.102:80").contains("no service has a real server 192.168.15.102:80"));
}

#[test]
fn only_the_weight_changes() {
    let target = &one()[0];
    assert_eq!(
        target.set_weight(0).to_string(),
        "-e -t 192.168.15.111:7885 -r 192.168.15.102:7885 -g -w 0 -x 50 -y 40"
    );
    assert_eq!(target.remove().to_string(), "-d -t 192.168.15.111:7885 -r 192.168.15.102:7885");
}

#[test]
fn resume_restores_only_saved_weights() {
    let busy = one()[0].clone();
    let drained = Target { server: Server { weight: 0, ..busy.server }, ..busy.clone() };
    let record = busy.to_save();
    assert_eq!(resume_action(&drained, Some(&record)), ResumeAction::Restore(5));
    assert_eq!(resume_action(&drained, None), ResumeAction::Unknown);
    assert_eq!(resume_action(&busy, Some(&record)), ResumeAction::NotDrained(5));
}

#[test]
fn resume_skips_replaced_server() {
    let busy = Target { connections: 7, ..one()[0].clone() };
    let record = busy.to_save();
    let now = |connections, forward| Target {
        connections,
        server: Server { weight: 0, forward, ..busy.server },
        ..busy.clone()
    };
    assert_eq!(resume_action(&now(9, Forward::Route), Some(&record)), ResumeAction::Restore(5));
    assert_eq!(resume_action(&now(0, Forward::Route), Some(&record)), ResumeAction::Replaced(5));
    assert_eq!(resume_action(&now(9, Forward::Masq), Some(&record)), ResumeAction::Replaced(5));
}

fn status_at(start_drain: &Drain, weight: u32, counts: [u32; 3], seconds: u32) -> Status {
    let servers = [(key(7885), state("192.168.15.102:7885", weight, counts))];
    start_drain.status(&servers, Time::ZERO + SECOND * seconds)
}

#[test]
fn drain_completes_without_connections() {
    let w = start_drain(one(), None);
    let left = |active, inactive, persistent| RemainingConnections { active, inactive, persistent };
    assert_eq!(status_at(&w, 0, [3, 0, 0], 1), Status::Waiting(left(3, 0, 0)));
    // A persistent client would return to this server.
    assert_eq!(status_at(&w, 0, [0, 0, 1], 2), Status::Waiting(left(0, 0, 1)));
    // Removing the server would drop the last packets of a closing connection.
    assert_eq!(status_at(&w, 0, [0, 4, 0], 3), Status::Waiting(left(0, 4, 0)));
    assert_eq!(status_at(&w, 0, [0, 0, 0], 4), Status::Drained(left(0, 0, 0)));
    let skipping = Drain::new(one(), Limits { timeout: None, skip_inactive: true }, Time::ZERO);
    assert_eq!(status_at(&skipping, 0, [0, 4, 0], 3), Status::Drained(left(0, 4, 0)));
    assert!(matches!(status_at(&skipping, 0, [0, 0, 1], 3), Status::Waiting(_)));
}

#[test]
fn drain_times_out_at_deadline() {
    let w = start_drain(one(), Some(SECOND * 10));
    assert!(matches!(status_at(&w, 0, [1, 0, 0], 9), Status::Waiting(_)));
    assert!(matches!(status_at(&w, 0, [1, 0, 0], 10), Status::TimedOut(_)));
    // Completion takes precedence over the timeout.
    assert!(matches!(status_at(&w, 0, [0, 0, 0], 10), Status::Drained(_)));
}

#[test]
fn outside_change_ends_drain() {
    let w = start_drain(one(), None);
    let Status::Interfered(changed, _) = status_at(&w, 5, [0, 0, 0], 1) else { panic!("not noticed") };
    assert_eq!(changed[0].1, Interference::Weight(5));
    let Status::Interfered(changed, left) = w.status(&[], Time::ZERO) else { panic!("not noticed") };
    assert_eq!(changed[0].1, Interference::Removed);
    let text = messages::interfered(&w, &changed, left, |_| Some(5));
    assert!(text.ends_with("another process removed it before it was drained; its connections are cut off"));
}

/// The other servers stay at weight 0, so the message must list them.
#[test]
fn outside_change_reports_remaining_servers() {
    let both = ["192.168.15.102", "192.168.15.103"].map(real);
    let w = start_drain(targets::select(&cluster(), None, both).unwrap(), None);
    let at = |port, n, weight| (key(port), state(&format!("192.168.15.{n}:{port}"), weight, [3, 0, 0]));
    let now = [at(443, 102, 0), at(443, 103, 7), at(7885, 103, 0)];
    let Status::Interfered(changed, left) = w.status(&now, Time::ZERO) else { panic!("not noticed") };
    let text = messages::interfered(&w, &changed, left, |_| Some(5));
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines.len(), 5, "{text}");
    assert!(lines[0].starts_with("192.168.15.103:443 of") && lines[0].contains("gave it weight 7"), "{text}");
    assert!(lines[1].contains("192.168.15.102:7885 of") && lines[1].contains("removed it"), "{text}");
    assert!(lines[2].ends_with("left: 6 active, 0 inactive, 0 persistent"), "{text}");
    assert!(lines[3].contains("ipvsctl resume -t 192.168.15.111:443 192.168.15.102:443;"), "{text}");
    assert!(lines[4].contains("ipvsctl resume -t 192.168.15.111:7885 192.168.15.103:7885;"), "{text}");
}

#[test]
fn interrupted_drain_reports_state_and_commands() {
    let w = start_drain(one(), None);
    let left = RemainingConnections { active: 3, inactive: 0, persistent: 1 };
    let text = messages::incomplete(w.targets(), "ended by SIGINT", left, |_| Some(5));
    for part in [
        "3 active, 0 inactive, 1 persistent",
        "stays at weight 0",
        "ipvsctl resume -t 192.168.15.111:7885 192.168.15.102:7885",
        "ipvsctl -d -t 192.168.15.111:7885 -r 192.168.15.102:7885",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn opening_message_mentions_persistence() {
    assert!(messages::opening(&one(), false).contains("expire_quiescent_template"));
    assert_eq!(messages::opening(&one(), true), format!("draining {}: weight 5 -> 0\n", one()[0]));
}

#[test]
fn opening_message_warns_about_dh() {
    let with = |scheduler: &str| {
        let mut all = cluster();
        all[1].service.service.scheduler = scheduler.to_owned();
        messages::opening(&targets::select(&all, Some(key(7885)), [real("192.168.15.102")]).unwrap(), true)
    };
    assert!(with("dh").contains("dh has no fallback"));
    assert!(!with("sh").contains("fallback"));
    assert!(!with("rr").contains("fallback"));
}

/// Simulates drains (weight 0) and resumes of three servers of weight 10. Returns the fallback flag and the weights
/// after each step.
fn simulate(scheduler: &str, flags: ServiceFlags, steps: &[(usize, u32)]) -> Vec<(bool, Vec<u32>)> {
    let mut service = Service { flags, ..Service::new(scheduler, Family::Inet) };
    let server = |n| (format!("10.0.0.{n}:80").parse().unwrap(), Server::new(Forward::Route, 10));
    let mut servers: Vec<_> = (1..=3).map(server).collect();
    let mut adjustments = Adjustments::default();
    let step = |&(index, weight): &(usize, u32)| {
        let change = Op::EditServer(key(80), servers[index].0, Server::new(Forward::Route, weight));
        let listing = Listing { key: key(80), service: &service, servers: servers.clone() };
        let (ops, after) = adjustments.plan(&listing, &[change], |_| Some(10));
        adjustments = after;
        for op in ops {
            match op {
                Op::EditService(_, new) => service = new,
                Op::EditServer(_, at, new) => servers.iter_mut().find(|s| s.0 == at).unwrap().1 = new,
                other => panic!("{other}"),
            }
        }
        (service.flags.has(ServiceFlags::SCHED_1), servers.iter().map(|s| s.1.weight).collect())
    };
    steps.iter().map(step).collect()
}

#[test]
fn overlapping_drains_with_sh_end_with_the_original_weights_and_flags() {
    assert_eq!(
        simulate("sh", ServiceFlags::default(), &[(0, 0), (1, 0), (0, 10), (1, 10)]),
        [(true, vec![0, 19, 10]), (true, vec![0, 0, 28]), (true, vec![14, 0, 15]), (false, vec![10, 10, 10])]
    );
}

#[test]
fn other_schedulers_keep_their_weights_and_a_configured_fallback_flag_stays() {
    let (none, fallback) = (ServiceFlags::default(), ServiceFlags::SCHED_1);
    for (scheduler, flags, during, after) in
        [("mh", none, true, false), ("mh", fallback, true, true), ("wrr", none, false, false)]
    {
        let expected = [(during, vec![0, 10, 10]), (after, vec![10, 10, 10])];
        assert_eq!(simulate(scheduler, flags, &[(0, 0), (0, 10)]), expected, "{scheduler}");
    }
}

#[test]
fn saved_weight_round_trips() {
    let dir = std::env::temp_dir().join(format!("ipvsctl-drain-{}", std::process::id()));
    let saved = SavedWeights::below(&dir, "net-1");
    let target = &one()[0];
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None);
    saved.save(&target.key, target.endpoint, &target.to_save()).unwrap();
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap().map(|r| r.weight), Some(5));
    // A second drain must not overwrite the weight that the first one saved.
    let drained = Target { server: Server { weight: 0, ..target.server }, ..target.clone() };
    saved.save(&target.key, target.endpoint, &drained.to_save()).unwrap();
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap().map(|r| r.weight), Some(5));
    assert!(saved.forget(&target.key, target.endpoint).unwrap());
    assert!(!saved.forget(&target.key, target.endpoint).unwrap());
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None);
    std::fs::remove_dir_all(&dir).unwrap();
}

#[test]
fn table_changes_discard_saved_weight() {
    let dir = std::env::temp_dir().join(format!("ipvsctl-after-{}", std::process::id()));
    let saved = SavedWeights::below(&dir, "net-1");
    let target = &one()[0];
    let (key, server) = (target.key, target.endpoint);
    assert_eq!(saved.discard_obsolete(&[Op::Flush]).unwrap(), [], "nothing was ever drained");
    for (op, back) in [
        (target.set_weight(7), true),
        (Op::DelServer(key, server), false),
        (Op::AddServer(key, server, target.server), false),
        (Op::DelService(key), false),
        (Op::Flush, false),
    ] {
        saved.save(&target.key, target.endpoint, &target.to_save()).unwrap();
        assert_eq!(
            saved.discard_obsolete(&[target.set_weight(0), Op::DelService(self::key(78))]).unwrap(),
            []
        );
        assert!(saved.get(&target.key, target.endpoint).unwrap().is_some());
        assert_eq!(
            saved.discard_obsolete(std::slice::from_ref(&op)).unwrap().len(),
            usize::from(back),
            "{op}"
        );
        assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None, "{op}");
    }
    std::fs::remove_dir_all(&dir).unwrap();
}

#[test]
fn table_owner_is_named() {
    let server = "192.168.15.102";
    assert!(
        table_owned_message("tcpcheck (process 7)", "resume", server)
            .ends_with("tcpcheck resume 192.168.15.102")
    );
    let other = table_owned_message("ipvsctl apply (process 8)", "drain", server);
    assert!(other.starts_with("ipvsctl apply (process 8) manages") && !other.contains("tcpcheck"), "{other}");
}
