//! Property tests of the rules that preserve a service's capacity.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::random_steps::{Step, any_step, file, play};
use super::*;
use crate::config::options::FailOpen;

/// Generates one service whose servers all get clients.
fn plain_service() -> impl Strategy<Value = String> {
    prop::collection::vec(1..10, 1..=6).prop_map(|weights| {
        let block = |(host, weight)| server(&format!("10.0.0.{host} 80"), &format!("weight {weight}"));
        service("10.0.0.100 80", "", &(1..).zip(weights).map(block).collect::<Vec<_>>())
    })
}

/// Generates the results of checks and fast probes, without any action of an administrator.
fn check_results() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(any_step(), 1..120).prop_map(|mut steps| {
        steps.retain(|step| matches!(step, Step::Outcome(..) | Step::Probe(..)));
        steps
    })
}

fn advance(fixture: &mut Fixture, step: Step) {
    fixture.now = fixture.now + Duration::from_secs(1);
    play(&mut fixture.monitor, step, |_| false, fixture.now);
    fixture.flush();
}

fn servers_with_clients(table: &Table) -> usize {
    let servers = table.services.values().flat_map(|entry| entry.servers.values());
    servers.filter(|server| server.weight > 0).count()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn brake_limits_the_removed_and_diverted_servers(
        text in plain_service(),
        steps in check_results(),
        percent in select(&[1u8, 25, 50, 75]),
    ) {
        let options = Options { brake_percent: Some(percent), ..Options::default() };
        let mut fixture = Fixture::start(&text, &Table::default(), options);
        let all = servers_with_clients(fixture.table());
        let limit = (all * usize::from(percent) / 100).max(1);
        for step in steps {
            advance(&mut fixture, step);
            prop_assert!(all - servers_with_clients(fixture.table()) <= limit);
        }
    }

    #[test]
    fn diversion_leaves_half_of_the_live_weight(text in file(), steps in check_results()) {
        let mut fixture = Fixture::new(&text);
        for step in steps {
            advance(&mut fixture, step);
            for service in fixture.monitor.services() {
                let diverted = service.servers().filter(|(.., server)| server.health().suspected);
                let weight: u64 = diverted.map(|(_, config, server)| server.health().quorum_weight(config)).sum();
                prop_assert!(2 * weight <= service.health().live_weight(service.config()));
            }
        }
    }

    #[test]
    fn failures_never_empty_a_service_of_a_rules_file(
        text in plain_service(),
        steps in check_results(),
        fail_open in select(&[FailOpen::Off, FailOpen::On]),
    ) {
        let options = Options { fail_open, keeps_last_server: true, ..Options::default() };
        let mut fixture = Fixture::start(&text, &Table::default(), options);
        for step in steps {
            advance(&mut fixture, step);
            prop_assert!(servers_with_clients(fixture.table()) > 0);
        }
    }
}
