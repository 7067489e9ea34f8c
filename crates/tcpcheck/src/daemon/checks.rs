//! Runs the health checks and the fast probes, and passes their outcomes to the monitor.

mod patient_checks;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use lvs_core::addr::Family;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::sys::socket::tcp::{self, Source};
use lvs_core::text::pluralize;
use lvs_core::time::Time;

use self::patient_checks::PatientChecks;
use super::args::WatchArgs;
use crate::allowed_scripts::Programs;
use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::via_vip::all_vips;
use crate::engine::{Engine, Finished};
use crate::monitor::check::excused_failures::Excuses;
use crate::monitor::check::provisional_checks::ProvenCommands;
use crate::monitor::effects::OutcomeEffects;
use crate::monitor::{EngineCommand, Monitor, NextConfig};
use crate::passive::detector::Detector;

/// Everything that probes the servers.
pub(super) struct Checks {
    /// Its epoll set also serves the daemon's other descriptors.
    pub engine: Engine,
    /// Passive failure detection. `None` without `--ipvs`, or if it is disabled.
    passive: Option<Detector>,
    patient: PatientChecks,
    programs: Arc<Programs>,
    proven: ProvenCommands,
    excuses: Excuses,
    /// The random seed that spreads the first attempts.
    seed: u64,
    /// These limit the log lines about a shortage of descriptors, checks that could not run, and excused failures.
    shortage_log: RateLimiter,
    inconclusive_log: RateLimiter,
    excused_log: RateLimiter,
}

impl Checks {
    /// Prepares the monitor's checks without starting them.
    pub(super) fn new(monitor: &Monitor, args: &WatchArgs, seed: u64) -> io::Result<Self> {
        let mut engine = Engine::new(monitor.checks.iter().count())?;
        engine.set_bird_socket(args.bird_socket.as_deref());
        configure_engine(&mut engine, monitor, args);

        let has_suspicion = args.ipvs && args.uses_suspicion(std::env::var_os);
        Ok(Self {
            engine,
            passive: has_suspicion.then(|| Detector::new(args.announce.is_some())),
            patient: PatientChecks::default(),
            programs: Arc::default(),
            proven: ProvenCommands::default(),
            excuses: Excuses::new(clock::now()),
            seed,
            shortage_log: RateLimiter::default(),
            inconclusive_log: RateLimiter::default(),
            excused_log: RateLimiter::default(),
        })
    }

    /// Returns the programs that the checks may run.
    pub(super) fn programs(&self) -> &Programs {
        &self.programs
    }

    pub(super) fn set_programs(&mut self, programs: Arc<Programs>) {
        self.engine.set_programs(Arc::clone(&programs));
        self.programs = programs;
    }

    /// Starts and stops checks.
    pub(super) fn execute(&mut self, commands: Vec<EngineCommand>, monitor: &Monitor) {
        for command in commands {
            match command {
                EngineCommand::Stop(check) => self.engine.stop(check),
                EngineCommand::Start(check, due) => {
                    if let Some(c) = monitor.checks.get(check) {
                        self.engine.set_task(check, Arc::clone(&c.key.task), c.state.timeout());
                        self.engine.schedule(check, due);
                    }
                }
            }
        }
    }

    /// Switches the monitor and the checks to a new configuration.
    pub(super) fn reload(&mut self, monitor: &mut Monitor, next: NextConfig, args: &WatchArgs, now: Time) {
        self.seed = self.seed.wrapping_add(now.as_nanos());
        if let Some(passive) = &mut self.passive {
            passive.interrupt(monitor, &mut self.engine, now);
        }

        monitor.set_options(args.options());
        let commands = monitor.reload(next, self.seed, now);
        self.patient.cancel_outdated(&commands, monitor, &mut self.engine);
        configure_engine(&mut self.engine, monitor, args);
        self.execute(commands, monitor);
    }

    /// Returns when [`Self::tick`] should run next.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.passive.as_ref().map(|passive| passive.deadline(&self.engine))
    }

    pub(super) fn tick(&mut self, monitor: &mut Monitor, now: Time) {
        if let Some(passive) = &mut self.passive {
            passive.tick(monitor, &mut self.engine, now);
        }
        if self.engine.take_shortage() && self.shortage_log.pass(now).is_some() {
            let limit = self.engine.limit();
            log::warn!("checks wait for a descriptor: at most {limit} at once; raise LimitNOFILE");
        }
    }

    /// Handles the outcome of an attempt. Returns true if it belongs to a regular check.
    pub(super) fn handle(&mut self, mut ended: Finished, monitor: &mut Monitor) -> bool {
        if self.patient.handle(&ended, monitor)
            || self.passive.as_mut().is_some_and(|passive| passive.handle(&ended, monitor, &mut self.engine))
        {
            return false;
        }

        let dial = monitor.checks.get(ended.check).and_then(|check| check.key.task.dial());
        if let Some(source) = dial.and_then(|dial| dial.source.as_deref()) {
            ended.outcome = excuse_missing_source(ended.outcome, source);
        }
        ended.outcome =
            self.proven.excuse_broken_command(monitor, ended.check, ended.outcome, &self.programs);
        ended.outcome =
            self.excuses.apply(monitor, (ended.check, ended.outcome), has_neighbor_entry, ended.at);
        self.log(&ended, monitor);

        let OutcomeEffects { next_attempt, standby_starts, probe_warnings } =
            monitor.observe(ended.check, ended.outcome, ended.at);
        if let Some(due) = next_attempt {
            self.engine.schedule(ended.check, due);
        }
        self.patient.start_if_needed(ended.check, monitor, &mut self.engine, ended.at);
        self.execute(standby_starts, monitor);
        for line in probe_warnings {
            log::warn!("{line}");
        }
        true
    }

    /// Logs an attempt that is inconclusive or excused, or with `log_all_failures` one that fails while its server is up.
    fn log(&mut self, ended: &Finished, monitor: &Monitor) {
        let Some(check) = monitor.checks.get(ended.check) else { return };
        match (&ended.outcome, &check.excused) {
            (Outcome::Fail(why), _) if check.key.log_all_failures && check.state.is_up() => {
                log::info!("{}: {} failed: {why}", monitor.server_of(check), check.key.task);
            }
            (Outcome::Unknown(why), _) => {
                if let Some(line) = inconclusive_line(&mut self.inconclusive_log, why, ended.at) {
                    log::warn!("{line}");
                }
            }
            (Outcome::Pass { .. }, Some(why))
                if matches!(*check.key.task, Task::Misc(_)) && self.excused_log.pass(ended.at).is_some() =>
            {
                log::warn!("MISC_CHECK: {why}; {}", why.excuse());
            }
            _ => {}
        }
    }
}

fn configure_engine(engine: &mut Engine, monitor: &Monitor, args: &WatchArgs) {
    engine.waits.set_limit(monitor.shortest_suspect_after());
    engine.set_vips(all_vips(monitor.config()));
    engine.set_files(&monitor.checks.files(), args.compatibility());
    engine.set_bfd_sessions(&monitor.checks.bfd_sessions());
}

fn has_neighbor_entry(host: IpAddr) -> bool {
    let neighbors = Rtnl::open().ok().and_then(|mut rtnl| rtnl.neighbours(Family::of(host)).ok());
    neighbors.is_some_and(|all| all.iter().any(|neighbor| neighbor.addr == host))
}

/// Makes a failure inconclusive if this host cannot use the check's source address, interface or mark. A backup lacks a
/// floating `bindto` address, and must have the complete table when it takes over.
fn excuse_missing_source(outcome: Outcome, source: &Source) -> Outcome {
    let Outcome::Fail(_) = outcome else { return outcome };
    let errno = tcp::check_source(&Source { port: 0, ..source.clone() }).err().and_then(|e| e.raw_os_error());
    errno.map_or(outcome, |errno| Outcome::Unknown(Reason::from_errno(errno)))
}

/// Returns the log line for a check that could not run, at most once a minute. A resource shortage affects thousands at once.
fn inconclusive_line(limit: &mut RateLimiter, why: &Reason, now: Time) -> Option<String> {
    let more = match limit.pass(now)? {
        0 => String::new(),
        suppressed => {
            format!(" (and {} since the last message)", pluralize(suppressed as usize, "other check"))
        }
    };
    Some(format!("a check could not run, so its server keeps its state: {why}{more}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_counts_only_if_the_source_is_usable() {
        let excuse = |source| excuse_missing_source(Outcome::Fail(Reason::TimedOut), &source);
        let from = |addr: [u8; 4]| Source { addr: Some(addr.into()), ..Source::default() };
        assert_eq!(excuse(from([127, 0, 0, 1])), Outcome::Fail(Reason::TimedOut));
        assert_eq!(excuse(from([192, 0, 2, 77])), Outcome::Unknown(Reason::Source));
        let no_device = Source { device: Some("no-such-if".to_owned()), ..Source::default() };
        assert!(matches!(excuse(no_device), Outcome::Unknown(_)));
    }

    #[test]
    fn inconclusive_checks_are_logged_once_a_minute() {
        let mut limit = RateLimiter::default();
        let why = Reason::Errno(24);
        let output: Vec<_> = (0..121)
            .filter_map(|n| inconclusive_line(&mut limit, &why, Time::from_nanos(n * 500_000_000)))
            .collect();
        assert_eq!(output.len(), 2, "{output:?}");
        assert!(output[0].ends_with("keeps its state: Too many open files (os error 24)"), "{output:?}");
        assert!(output[1].ends_with("(and 119 other checks since the last message)"), "{output:?}");
    }
}
