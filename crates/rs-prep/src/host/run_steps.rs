//! Applies steps in order and rolls them back if one fails.

use anyhow::{Context, Error, Result, bail};

use crate::host::HostState;
use crate::host::arp_settings::{self, Leak};
use crate::host::kernel::Kernel;
use crate::host::step::Step;

/// Error returned when a step fails.
#[derive(Debug)]
pub(crate) struct StepsFailed {
    /// The first failure.
    pub error: Error,
    /// True if the preceding steps were rolled back successfully.
    pub rolled_back: bool,
}

/// Applies the steps. With `verify_arp`, verifies that the ARP settings are in effect before any address is changed.
///
/// # Errors
/// Returns the first failure, after rolling back the preceding steps.
pub(crate) fn run(kernel: &mut Kernel, steps: &[Step], verify_arp: bool) -> Result<(), StepsFailed> {
    let mut done = Vec::new();
    let result = run_in_order(kernel, steps, verify_arp, &mut done);
    let Err(error) = result else { return Ok(()) };
    Err(match roll_back(kernel, &done) {
        Ok(()) => StepsFailed {
            error: error.context(outcome(&steps[..steps.len().min(done.len() + 1)])),
            rolled_back: true,
        },
        Err(second) => {
            let error = error.context(format!("not done, and the rollback failed ({second:#})"));
            StepsFailed { error, rolled_back: false }
        }
    })
}

/// Describes the host after a rollback. Removed addresses and routes are not restored.
fn outcome(attempted: &[Step]) -> &'static str {
    if attempted.iter().all(|step| step.is_setting() || step.inverse().is_some()) {
        "not done, everything is as it was"
    } else {
        "not all done: misconfigured addresses and routes may be gone; all other changes were rolled back"
    }
}

fn run_in_order(kernel: &mut Kernel, steps: &[Step], verify_arp: bool, done: &mut Vec<Step>) -> Result<()> {
    let mut checked = !verify_arp;
    for step in steps {
        // Read the state again, since interfaces may have appeared after planning.
        if !checked && !step.is_setting() {
            ensure_no_leaks(&kernel.read()?)?;
            checked = true;
        }
        kernel.run(step)?;
        done.push(step.clone());
    }
    Ok(())
}

fn roll_back(kernel: &mut Kernel, done: &[Step]) -> Result<()> {
    let mut undo = done.iter().rev().filter_map(Step::inverse);
    undo.try_for_each(|step| kernel.run(&step))
}

/// Applies independent steps, continues after a failure, and returns the first error.
pub(crate) fn run_each(kernel: &mut Kernel, steps: &[Step]) -> Result<()> {
    let mut first = Ok(());
    for step in steps {
        let done = kernel.run(step);
        // The ARP settings must stay while the VIP is still configured.
        if done.is_err() && matches!(step, Step::RemoveAddress { .. }) {
            return done
                .context("stopped before the settings: without them this host would answer ARP for the VIP");
        }
        first = first.and(done);
    }
    first
}

/// Fails if the ARP settings of any interface would expose a VIP.
pub(crate) fn ensure_no_leaks(host: &HostState) -> Result<()> {
    for nic in host.arp_nics() {
        match arp_settings::leaks(host, nic).first() {
            None => {}
            Some(Leak::Mute) => {
                bail!("{}: arp_ignore 8 is in effect, the host answers no ARP at all", nic.name)
            }
            Some(Leak::Answers(value)) => {
                bail!("{}: arp_ignore {value} is in effect, this host would answer ARP for the VIP", nic.name)
            }
            Some(Leak::Announces(value)) => {
                bail!("{}: arp_announce {value} is in effect, the VIP would be announced", nic.name)
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rollback_message_admits_removals() {
        let device = "ens192".to_owned();
        let up = Step::LinkUp { device: "lo".to_owned() };
        let gone = Step::RemoveAddress { prefix: "10.0.0.1/32".parse().unwrap(), device };
        assert!(outcome(std::slice::from_ref(&up)).contains("everything is as it was"));
        assert!(outcome(&[up, gone]).contains("may be gone"));
    }
}
