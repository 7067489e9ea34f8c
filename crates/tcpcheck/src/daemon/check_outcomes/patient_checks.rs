//! Runs the patient checks that the monitor needs, at most one at a time for each regular check.

use std::collections::BTreeMap;
use std::sync::Arc;

use lvs_core::time::Time;

use crate::engine::{Engine, Finished};
use crate::monitor::{EngineCommand, Monitor};
use crate::passive::detector;

/// The patient checks in flight.
#[derive(Default)]
pub(in crate::daemon) struct PatientChecks {
    /// Maps each one's number in the engine to the number of its regular check.
    in_flight: BTreeMap<u32, u32>,
}

impl PatientChecks {
    /// Starts a patient check after an attempt of a regular check, if that needs one and has none.
    pub(super) fn start_if_needed(&mut self, check: u32, monitor: &Monitor, engine: &mut Engine, now: Time) {
        let (Some(timeout), Some(regular)) = (monitor.patient_timeout(check), monitor.check(check)) else {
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
    pub(in crate::daemon) fn cancel_outdated(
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
    (monitor.check_count() + detector::ENGINE_NUMBERS) as u32 + check
}
