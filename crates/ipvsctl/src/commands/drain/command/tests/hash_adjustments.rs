//! Tests of the weights and flags of `sh` and `mh` services during a drain.

use super::*;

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
