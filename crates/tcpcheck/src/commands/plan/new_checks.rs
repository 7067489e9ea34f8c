//! Runs checks once, with their retries.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use lvs_core::sys::clock;
use lvs_protocol::plan::Health;

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::CheckKey;
use crate::control::services_json::failure;
use crate::engine::Engine;

/// Runs the checks concurrently, and returns their results in the same order. `vips` are never used as source addresses.
pub(super) fn run(checks: &[&CheckKey], vips: BTreeSet<IpAddr>) -> io::Result<Vec<Health>> {
    let mut engine = Engine::new(checks.len())?;
    engine.set_vips(vips);
    let mut results = vec![Health::Passes; checks.len()];
    let mut open = 0;
    for (number, key) in checks.iter().enumerate() {
        if let Some(why) = why_not_run(&key.task) {
            results[number] = Health::Untested(why.to_owned());
            continue;
        }
        engine.set_task(number as u32, Arc::clone(&key.task), key.schedule.timeout);
        engine.schedule(number as u32, clock::now());
        open += 1;
    }
    let mut failures = vec![0; checks.len()];
    let (mut done, mut events) = (Vec::new(), Vec::new());
    while open > 0 {
        engine.run_once(None, &mut done, &mut events)?;
        for ended in done.drain(..) {
            let number = ended.check as usize;
            let schedule = &checks[number].schedule;
            results[number] = match ended.outcome {
                // Whether that counts depends on the other servers.
                Outcome::Fail(reason @ Reason::ExpiredCertificate) => Health::Untested(reason.to_string()),
                Outcome::Fail(_) if failures[number] < schedule.retries => {
                    failures[number] += 1;
                    engine.schedule(ended.check, ended.at + schedule.retry_delay);
                    continue;
                }
                Outcome::Fail(reason) => failure(&reason),
                Outcome::Unknown(reason) => Health::Untested(reason.to_string()),
                Outcome::Pass { .. } => Health::Passes,
            };
            open -= 1;
        }
    }
    Ok(results)
}

fn why_not_run(task: &Task) -> Option<&'static str> {
    match task {
        Task::Misc(_) => Some("a check script could change something"),
        Task::File(_) => Some("only the daemon follows the file of a FILE_CHECK"),
        Task::Bfd(_) => Some("only the daemon follows the session of a BFD_CHECK"),
        Task::Tcp(_) | Task::Vip(_) | Task::Http(_) | Task::Udp(_) => None,
        Task::Smtp(_) | Task::Dns(_) | Task::Ping(_) | Task::Host(_) => None,
    }
}
