//! The two halves of a run: test the changes, and apply them.

use std::thread;
use std::time::Duration;

use lvs_core::runtime::cli::Wait;
use lvs_core::runtime::config::addresses;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::options_file::vrrpd_socket_name;
use lvs_protocol::rs_prep::ProbeReport;

use crate::changes;
use crate::commands::{self, CommandError};
use crate::director::Director;
use crate::report::Report;
use crate::verdicts::vip_on_servers::{self, Question};
use crate::verdicts::{Verdict, health, service_vips, vip_unused};

/// No probe starts later than this after the first. One takes up to 4 s, so the tests end within 10 s.
const PROBE_PERIOD: Duration = Duration::from_secs(5);
/// The `keepalived` command needs a moment to start a daemon that the change has added.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(200);

/// Validates the files, and records the changes and the results of their tests in `report`.
pub(crate) fn test(report: &mut Report) -> Result<Director, CommandError> {
    let director = read_director()?;
    let Director { services, vips, .. } = &director;
    report.changes = changes::list(&director);
    if report.changes.is_empty() {
        if !services.is_running && !vips.is_running {
            let error = "this host is not configured as a director\nhelp: write /etc/default/lvs-tools or /etc/keepalived/keepalived.conf; see lvs-apply(8)";
            return Err(CommandError::Failed(error.to_owned()));
        }
        return Ok(director);
    }
    report.obstacles = services.obstacle.iter().chain(&vips.obstacle).cloned().collect();
    report.warnings.clone_from(&services.warnings);
    report.warnings.extend(vips.warnings.iter().filter(|line| !services.warnings.contains(line)).cloned());

    let last_start = clock::now() + PROBE_PERIOD;
    let (unused, on_servers) =
        concurrently(|| test_new_vips(&director, last_start), || test_servers(&director, last_start));
    report.tests.extend(unused);
    report.tests.extend(service_vips::evaluate(&director));
    report.tests.extend(health::evaluate(&director));
    report.tests.extend(on_servers);
    Ok(director)
}

/// Reloads the daemons, and confirms that they run what was tested.
pub(crate) fn apply(tested: &Director, report: &mut Report) -> Result<(), CommandError> {
    report.changed = true;
    commands::run("vrrpd", &["reload", "--all", "--socket", &vrrpd_socket_name()])?;
    let wait =
        Wait::start(CONFIRMATION_TIMEOUT).map_err(|e| CommandError::Failed(format!("cannot wait: {e}")))?;
    loop {
        let now = read_director()?;
        let mut missing = changes::of_vips(&now.vips.running, &tested.vips.planned);
        missing.extend(changes::of_services(&now.services.running, &tested.services.planned));
        missing.extend(changes::list(&now));
        let Some(first) = missing.first() else { return Ok(()) };
        if wait.pause(CONFIRMATION_INTERVAL).is_err() {
            return Err(CommandError::Failed(format!("the daemons do not run what was tested: {first}")));
        }
    }
}

/// Asks both daemons' commands for their plans. tcpcheck runs the new checks meanwhile.
fn read_director() -> Result<Director, CommandError> {
    const PLAN: [&str; 2] = ["check", "--plan"];
    match concurrently(|| commands::read("tcpcheck", &PLAN), || commands::read("vrrpd", &PLAN)) {
        (Ok(services), Ok(vips)) => Ok(Director { services, vips, own_addresses: addresses() }),
        (Err(CommandError::Invalid(one)), Err(CommandError::Invalid(other))) if !one.contains(&other) => {
            Err(CommandError::Invalid(format!("{one}\n{other}")))
        }
        (Err(e), _) | (_, Err(e)) => Err(e),
    }
}

fn test_new_vips(director: &Director, last_start: Time) -> Vec<Verdict> {
    let vips = director.new_vips();
    let lines: Vec<_> = vips.iter().map(|vip| vip_unused::probe_arguments(vip)).collect();
    let answers: Vec<_> = vips.into_iter().zip(probe(&lines, last_start)).collect();
    vip_unused::evaluate(director, &answers)
}

fn test_servers(director: &Director, last_start: Time) -> Vec<Verdict> {
    let ask = |questions: Vec<Question>| {
        let lines: Vec<_> = questions.iter().map(Question::probe_arguments).collect();
        Vec::from_iter(questions.into_iter().zip(probe(&lines, last_start)))
    };
    let answers = ask(vip_on_servers::questions(director));
    let controls = ask(vip_on_servers::control_questions(director, &answers));
    vip_on_servers::evaluate(director, &answers, &controls)
}

fn probe(lines: &[Vec<String>], last_start: Time) -> Vec<Result<ProbeReport, CommandError>> {
    commands::read_all("rs-prep", lines, last_start)
}

fn concurrently<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    thread::scope(|scope| {
        let first = scope.spawn(first);
        let second = second();
        (first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), second)
    })
}
