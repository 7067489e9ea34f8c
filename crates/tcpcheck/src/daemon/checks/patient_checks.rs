//! Runs the patient checks that the monitor needs, at most one at a time for each regular check.

use std::collections::BTreeMap;
use std::sync::Arc;

use lvs_core::time::Time;

use crate::engine::{Engine, Finished};
use crate::monitor::{EngineCommand, Monitor};
use crate::passive::detector;

/// The patient checks in flight.
#[derive(Default)]
pub(super) struct PatientChecks {
    /// Maps each one's number in the engine to the number of its regular check.
    in_flight: BTreeMap<u32, u32>,
}

impl PatientChecks {
    /// Starts a patient check after an attempt of a regular check, if that needs one and has none.
    pub(super) fn start_if_needed(&mut self, check: u32, monitor: &Monitor, engine: &mut Engine, now: Time) {
        let (Some(timeout), Some(regular)) = (monitor.patient_timeout(check), monitor.checks.get(check))
        else {
            return;
        };
        let number = engine_number(monitor, check);
        if self.in_flight.insert(number, check).is_none() {
            engine.set_task(number, Arc::clone(&regular.key.task), timeout);
            engine.schedule(number, now);
        }
    }

    /// Passes an outcome to the monitor and returns true, if it belongs to a patient check.
    pub(super) fn handle(&mut self, ended: &Finished, monitor: &mut Monitor) -> bool {
        let Some(check) = self.in_flight.remove(&ended.check) else { return false };
        monitor.observe_patient_check(check, &ended.outcome);
        true
    }

    /// Cancels the patient checks whose numbers a reload has invalidated. Call it before its `commands` run.
    ///
    /// The others continue, because frequent edits of the table would otherwise keep a hung server.
    pub(super) fn cancel_outdated(
        &mut self,
        commands: &[EngineCommand],
        monitor: &Monitor,
        engine: &mut Engine,
    ) {
        let mut previous = std::mem::take(&mut self.in_flight);
        for command in commands {
            let EngineCommand::Stop(check) = *command else { continue };
            let number = engine_number(monitor, check);
            if previous.remove(&number).is_some() {
                engine.stop(number);
            }
        }

        for (number, check) in previous {
            if number == engine_number(monitor, check) {
                self.in_flight.insert(number, check);
            } else {
                engine.stop(number);
            }
        }
    }
}

/// In the engine, the patient checks follow the regular checks and the fast probes.
fn engine_number(monitor: &Monitor, check: u32) -> u32 {
    (monitor.checks.end() + detector::ENGINE_NUMBERS) as u32 + check
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::Duration;

    use lvs_core::conf::Config;
    use lvs_core::sys::clock;

    use super::*;
    use crate::monitor::NextConfig;
    use crate::monitor::tests::{config, started};

    fn service(ports: &[u16]) -> Config {
        let mut servers = String::new();
        for port in ports {
            servers += &format!("real_server 127.0.0.1 {port} {{\nTCP_CHECK {{\n}}\n}}\n");
        }
        config(&format!(
            "virtual_server 10.0.0.100 80 {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n{servers}}}\n"
        ))
    }

    /// Schedules patient checks for the servers 0 and 1, and reloads to the servers with the indexes `next`.
    /// Returns the regular checks whose patient checks still finish.
    fn finishing_after_reload(next: &[usize]) -> Vec<u32> {
        let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners.each_ref().map(|listener| listener.local_addr().unwrap().port());
        let mut monitor = started(service(&ports[..2]));
        let (mut patient, mut engine) = (PatientChecks::default(), Engine::new(2).unwrap());
        for (check, regular) in monitor.checks.numbered() {
            let number = engine_number(&monitor, check);
            patient.in_flight.insert(number, check);
            engine.set_task(number, Arc::clone(&regular.key.task), Duration::from_secs(5));
            engine.schedule(number, Time::ZERO);
        }

        let next_ports = Vec::from_iter(next.iter().map(|index| ports[*index]));
        let next = NextConfig::new(&monitor.current(), service(&next_ports));
        let commands = monitor.reload(next, 1, Time::ZERO);
        patient.cancel_outdated(&commands, &monitor, &mut engine);

        let mut done = Vec::new();
        engine.run_once(Some(clock::now()), &mut done, &mut Vec::new()).unwrap();
        while engine.in_flight() > 0 {
            engine.run_once(None, &mut done, &mut Vec::new()).unwrap();
        }

        let mut finished = Vec::from_iter(done.iter().map(|ended| ended.check));
        finished.sort_unstable();
        assert!(finished.iter().eq(patient.in_flight.keys()), "{finished:?}: {:?}", patient.in_flight);
        patient.in_flight.into_values().collect()
    }

    #[test]
    fn reload_that_keeps_the_checks_cancels_none() {
        assert_eq!(finishing_after_reload(&[0, 1]), [0, 1]);
    }

    #[test]
    fn replaced_check_does_not_inherit_a_patient_check() {
        assert_eq!(finishing_after_reload(&[2, 1]), [1]);
    }

    #[test]
    fn added_check_shifts_the_numbers_and_cancels_all() {
        assert!(finishing_after_reload(&[0, 1, 2]).is_empty());
    }
}
