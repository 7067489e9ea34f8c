//! Without options, the table is keepalived's. It has the real servers `a` and `b`, and the sorry server `s`.

use lvs_core::ipvs::plan::step;
use proptest::array::uniform3;

use super::*;

const INHIBIT: &str = "inhibit_on_failure\n";
const SORRY: &str = "sorry_server 10.0.0.9 80\n";

/// Returns a virtual server with checked real servers of these weights.
fn virtual_server(lines: &str, weights: &[u32]) -> String {
    let server = |(last, weight)| {
        format!("real_server 10.0.0.{last} 80 {{\nweight {weight}\nTCP_CHECK {{\nretry 0\n}}\n}}\n")
    };
    let servers: String = (1..).zip(weights).map(server).collect();
    format!("virtual_server 10.0.0.100 80 {{\nlb_kind DR\nprotocol TCP\n{lines}\n{servers}}}\n")
}

fn pair(lines: &str, weight: u32) -> Director {
    Director::start(&virtual_server(lines, &[weight; 2]), Options::default(), Mode::Alone)
}

impl Director {
    /// Lists the servers by their letters, each with its weight unless that is 1.
    fn letters(&self) -> String {
        let mut words = Vec::new();
        for (endpoint, server) in self.cycle.kernel.table().services.values().flat_map(|entry| &entry.servers)
        {
            let letter = match endpoint.to_string().as_str() {
                "10.0.0.1:80" => "a",
                "10.0.0.2:80" => "b",
                "10.0.0.9:80" => "s",
                _ => "?",
            };
            words.push(if server.weight == 1 {
                letter.to_owned()
            } else {
                format!("{letter}={}", server.weight)
            });
        }
        words.join(" ")
    }

    /// Sets the health of `a` and `b`, and returns the servers in the table.
    fn with_health(&mut self, a: bool, b: bool) -> String {
        self.set_health(1, a);
        self.set_health(2, b);
        self.write_changes();
        self.letters()
    }
}

#[test]
fn table_matches_keepalived_for_each_option() {
    // The states are: initial, both up, a down, both down, a recovered.
    for (lines, expected) in [
        (&[][..], ["a b", "a b", "b", "", "a"]),
        (&[INHIBIT], ["a b", "a b", "a=0 b", "a=0 b=0", "a b=0"]),
        (&["alpha\n"], ["", "a b", "b", "", "a"]),
        (&[SORRY], ["a b", "a b", "b", "s", "a"]),
        (&[SORRY, "sorry_server_inhibit"], ["a b s=0", "a b s=0", "b s=0", "s", "a s=0"]),
        (&[SORRY, "quorum 2"], ["a b", "a b", "s", "s", "s"]),
        (&["quorum 2"], ["a b", "a b", "b", "", "a"]),
        (&[SORRY, "quorum 2\nhysteresis 1"], ["s", "s", "s", "s", "s"]),
        (&[SORRY, "alpha"], ["s", "a b", "b", "s", "a"]),
        // Without quorum, a healthy server with `inhibit_on_failure` gets weight 0 and is not removed.
        (&[SORRY, INHIBIT, "quorum 2"], ["a b", "a b", "a=0 b=0 s", "a=0 b=0 s", "a=0 b=0 s"]),
    ] {
        let mut director = pair(&lines.concat(), 1);
        let mut tables = vec![director.letters()];
        for (a, b) in [(true, true), (false, true), (false, false), (true, false)] {
            tables.push(director.with_health(a, b));
        }
        assert_eq!(tables, expected, "{lines:?}");
        assert_eq!(director.cycle.sysctls, Default::default(), "{lines:?}");
    }
}

#[test]
fn real_server_can_be_the_sorry_server_too() {
    for (inhibit, expected) in
        [("", ["a=5 b=5", "b=5", "a", "a=5"]), (INHIBIT, ["a=5 b=5", "a=0 b=5", "a b=0", "a=5 b=0"])]
    {
        let mut director = pair(&format!("{inhibit}sorry_server 10.0.0.1 80"), 5);
        let states = [(true, true), (false, true), (false, false), (true, false)];
        assert_eq!(states.map(|(a, b)| director.with_health(a, b)), expected);

        director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
        let weights = director.weights();
        assert!(weights.iter().all(|weight| *weight == 0), "a drained sorry server gets no clients");
    }
}

#[test]
fn sorry_server_switch_leaves_no_gap() {
    for inhibit in ["", INHIBIT] {
        let mut director = pair(&format!("{inhibit}{SORRY}quorum 2"), 1);
        let mut table = director.cycle.kernel.table();
        for is_up in [false, true, false, true] {
            director.set_health(1, is_up);
            let ops = director.write_changes();
            assert_eq!(ops.len(), 3, "{ops:?}");

            for op in ops {
                step(&mut table, &op);
                let mut servers = table.services.values().flat_map(|entry| entry.servers.values());
                assert!(servers.any(|server| server.weight > 0), "no server is active after {op}");
            }
        }
    }
}

#[test]
fn drained_server_stays_but_does_not_count_for_quorum() {
    let mut director = pair(SORRY, 1);
    director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
    assert_eq!(director.letters(), "a=0 b");
    assert_eq!(director.with_health(true, false), "a=0 s");
}

#[test]
fn kept_server_retains_its_weight() {
    let options = Options { keeps_last_server: true, ..Options::default() };
    let mut director = Director::start(&virtual_server("", &[3, 5]), options, Mode::Alone);
    assert_eq!(director.with_health(false, true), "b=5");
    assert_eq!(director.with_health(false, false), "b=5");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    /// With a sorry server or a healthy server of nonzero weight, some server is always active, and a failed or drained one
    /// never is. The kernel accepts every operation on the way, and the service stays.
    #[test]
    fn only_healthy_servers_get_clients(
        (quorum, hysteresis) in (1..4u32, 0..2u32),
        sorry in select(&["", SORRY, "sorry_server 10.0.0.9 80\nsorry_server_inhibit\n"]),
        inhibit in select(&["", INHIBIT]),
        weights in uniform3(0..3u32),
        slow_start in prop::option::of(Just(Duration::from_secs(3))),
        rounds in prop::collection::vec(uniform3(any::<(bool, bool)>()), 1..20),
    ) {
        let text = virtual_server(&format!("{sorry}{inhibit}quorum {quorum}\nhysteresis {hysteresis}"), &weights);
        let mut director = Director::start(&text, Options { slow_start, ..Options::default() }, Mode::Alone);

        for round in rounds {
            director.now = director.now + Duration::from_secs(1);
            director.monitor.advance_slow_starts(director.now);
            let (mut drains, mut limits) = (DrainList::default(), Vec::new());
            for ((last, (is_up, is_drained)), weight) in (1..).zip(round).zip(weights) {
                director.set_health(last, is_up);
                if is_drained {
                    drains = drains.with(Drained::Host([10, 0, 0, last].into()), DrainMode::Graceful);
                }
                limits.push((Endpoint::new([10, 0, 0, last], 80), if is_up && !is_drained { weight } else { 0 }));
            }
            director.monitor.set_drains(drains, director.now);
            let ops = director.write_changes();
            prop_assert!(!ops.iter().any(|op| matches!(op, Op::AddService(..) | Op::DelService(_))), "{ops:?}");

            let (_, entry) = director.cycle.kernel.table().services.pop_first().unwrap();
            if !sorry.is_empty() || limits.iter().any(|(_, limit)| *limit > 0) {
                prop_assert!(entry.servers.values().any(|server| server.weight > 0), "{entry:?}");
            }
            for (endpoint, limit) in limits {
                prop_assert!(entry.servers.get(&endpoint).is_none_or(|server| server.weight <= limit), "{entry:?}");
            }
        }
    }
}
