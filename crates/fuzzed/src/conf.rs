//! Fuzzes the keepalived.conf parser: it must finish quickly, report valid locations, and round-trip valid
//! configurations.

use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::findings::report::{Format, report};
use lvs_core::conf::print::print;
use lvs_core::conf::{Config, Diag, Env, NoFiles, Severity, parse};
use nix::time::{ClockId, clock_gettime};

/// The CPU time limit is a base plus an amount per byte, about ten times what valid files need when instrumented.
const BASE_TIME_LIMIT: Duration = Duration::from_millis(200);
const TIME_LIMIT_PER_BYTE: Duration = Duration::from_micros(100);

fn read(text: &[u8]) -> (Config, Vec<Diag>) {
    let env = Env { id: "me".to_owned(), ..Env::default() };
    parse("f", text, &mut NoFiles, &env)
}

/// Returns the CPU time used by this thread.
fn cpu_time() -> Duration {
    let now = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("every Linux has this clock");
    now.into()
}

/// Returns the CPU time of `action`. If it reaches `suspicious`, returns the best of three runs.
fn measure(suspicious: Duration, mut action: impl FnMut()) -> Duration {
    let mut once = || {
        let start = cpu_time();
        action();
        cpu_time() - start
    };
    let first = once();
    if first < suspicious { first } else { first.min(once()).min(once()) }
}

/// Parses, validates and prints a configuration within the CPU time limit.
pub fn conf(text: &[u8]) {
    let bound = BASE_TIME_LIMIT + TIME_LIMIT_PER_BYTE * u32::try_from(text.len()).unwrap_or(u32::MAX);
    let took = measure(bound, || check_invariants(text));
    assert!(took < bound, "{took:?} for {} bytes", text.len());
}

fn check_invariants(text: &[u8]) {
    let (config, findings) = &read(text);
    let lines = text.iter().filter(|b| **b == b'\n').count() + 1;
    for d in findings {
        if let Some(e) = &d.at {
            assert!((1..=lines).contains(&(e.place.line as usize)), "{d}");
        }
    }
    for format in [Format::Text, Format::Json] {
        report(None, "f", findings, "", format, false);
    }
    // After an error, a block that others refer to may be missing.
    if findings.iter().all(|d| d.severity != Severity::Error) {
        // The printer replaces the keys of `auth_hmac` by an invalid placeholder.
        let mut without_keys = config.clone();
        without_keys.instances.iter_mut().for_each(|instance| instance.auth_hmac = None);
        assert_round_trip(&without_keys);
    }
    // Building vrrpd's setup must not panic either.
    let _ = vrrpd::config::from_keepalived_conf(config, Compatibility::Native);
}

fn assert_round_trip(config: &Config) {
    let printed = print(config);
    let (reparsed, findings) = read(printed.as_bytes());
    let errors: Vec<&Diag> = findings.iter().filter(|d| d.severity == Severity::Error).collect();
    assert!(errors.is_empty(), "the printed configuration is invalid: {errors:?}\n{printed}");
    // The outline differs, because printing omits statements without effect.
    let reparsed = Config { outline: config.outline.clone(), ..reparsed };
    assert!(
        *config == reparsed,
        "the configuration does not round-trip:\n{printed}\n--- became\n{}",
        print(&reparsed)
    );
}

/// Checks that parsing scales about linearly: eight times the input may take at most sixteen times as long.
pub fn conf_growth(text: &[u8]) {
    if text.is_empty() {
        return;
    }
    let repeat_to = |n: usize| text.iter().copied().cycle().take(n).collect::<Vec<u8>>();
    let (small, large) = (repeat_to(4 << 10), repeat_to(32 << 10));
    let short = measure(Duration::ZERO, || drop(read(&small))).max(Duration::from_millis(10));
    let long = measure(16 * short, || drop(read(&large)));
    assert!(long < 16 * short, "{short:?} for {} bytes, {long:?} for {}", small.len(), large.len());
}
