//! Tests of when the several checks of one server run.

use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use serde_json::json;

use super::*;
use crate::config::check_options::CheckOptions;
use crate::config::options::Via;

const INTERVAL: Duration = Duration::from_secs(6);

/// Starts a saved table whose only server has a `--via vip` probe and a health page.
fn saved_table(jitter_percent: u8) -> Fixture {
    let rules = "-A -t 10.0.0.100:80\n-a -t 10.0.0.100:80 -r 10.0.0.1";
    let mut parsed = TableFile::parse("rules", rules, &NoNames).into_config("rules");
    let checks = json!({ "targets": ["http://10.0.0.100/"], "via": "Vip", "interval": INTERVAL });
    serde_json::from_value::<CheckOptions>(checks).unwrap().apply(&mut parsed).unwrap();
    let options = Options { via: Via::Vip, jitter_percent, ..Options::default() };
    let (table, now) = (Table::default(), Time::ZERO);
    let (monitor, _) = Monitor::start(parsed.config, options, SavedState::default(), &table, 1, now);
    Fixture::unsettled(monitor, table, now)
}

/// Lets both checks pass for some intervals. Returns the time between their next attempts, as a part of the interval.
fn offset_after(b: &mut Fixture, intervals: u32) -> f64 {
    b.run_checks(INTERVAL * intervals, |_, _| pass());
    let [first, second] = [0, 1].map(|number| b.monitor.checks.get(number).unwrap().state.due());
    first.max(second).since(first.min(second)).div_duration_f64(INTERVAL)
}

#[test]
fn checks_of_a_saved_table_alternate_without_running_more_often() {
    for jitter_percent in [0, 5] {
        let mut b = saved_table(jitter_percent);
        for intervals in [4, 200] {
            let offset = offset_after(&mut b, intervals);
            assert!((0.4..0.6).contains(&offset), "{offset}");
        }
        for check in b.monitor.checks.iter() {
            assert!((204..215).contains(&check.attempts.passed()), "{}", check.attempts.passed());
        }
    }
}

#[test]
fn checks_alternate_again_after_their_retries_ran_together() {
    let mut b = saved_table(5);
    offset_after(&mut b, 4);
    for number in [0, 1] {
        b.monitor.observe(number, fail(), b.now);
    }
    let offset = offset_after(&mut b, 3);
    assert!((0.4..0.6).contains(&offset), "{offset}");
}

#[test]
fn checks_of_a_keepalived_conf_keep_their_timing() {
    let server = server("10.0.0.1 80", "TCP_CHECK { \n connect_port 81 \n }");
    let offset = offset_after(&mut Fixture::new(&service("10.0.0.100 80", "", &[server])), 4);
    assert!(!(0.1..0.9).contains(&offset), "{offset}");
}
