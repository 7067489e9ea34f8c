//! `ipvsctl resume`: decides which saved weights still apply, and restores them.

use lvs_core::sys::netlink::ipvs::Client;

use super::command::{ServersArgs, change, saved_weights_error};
use super::messages;
use crate::commands::drain::targets::Target;
use crate::drain_saved_weights::{SavedWeight, SavedWeights};
use crate::error::Failure;
use crate::output::Results;

/// The action that `resume` takes for one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ResumeAction {
    /// Restore this saved weight.
    Restore(u32),
    /// The server is not drained and has this weight.
    NotDrained(u32),
    /// The server has weight 0, but no weight was saved.
    Unknown,
    /// The server has been replaced or edited since it was drained. Holds the saved weight.
    Replaced(u32),
}

/// Decides how to resume a server, given its saved record, if any.
pub(super) fn resume_action(target: &Target, saved: Option<&SavedWeight>) -> ResumeAction {
    match (target.server.weight, saved) {
        (0, Some(record)) if record.fits(&target.to_save()) => ResumeAction::Restore(record.weight),
        (0, Some(record)) => ResumeAction::Replaced(record.weight),
        (0, None) => ResumeAction::Unknown,
        (weight, _) => ResumeAction::NotDrained(weight),
    }
}

/// Restores the saved weights of drained servers. Returns 1 if any server could not be restored, except with
/// `if_drained` one that is in service.
pub(crate) fn resume(args: &ServersArgs, if_drained: bool) -> Result<u8, Failure> {
    let mut client = Client::open()?;
    let (targets, lock) = args.find(&mut client, "resume")?;
    let saved = SavedWeights::open().map_err(saved_weights_error)?;
    let (mut changes, mut report) = (Vec::new(), String::new());
    for target in &targets {
        let what = resume_action(
            target,
            saved.get(&target.key, target.endpoint).map_err(saved_weights_error)?.as_ref(),
        );
        if let ResumeAction::Restore(weight) = what {
            changes.push(target.set_weight(weight));
        } else {
            saved.forget(&target.key, target.endpoint).map_err(saved_weights_error)?;
        }
        report += &messages::resumed(target, &what);
    }
    change(&mut client, &saved, &targets, &changes)?;
    for target in &targets {
        saved.forget(&target.key, target.endpoint).map_err(saved_weights_error)?;
    }
    drop(lock);
    Results::print(&report);
    let expected = targets.iter().filter(|target| !if_drained || target.server.weight == 0).count();
    Ok(u8::from(changes.len() < expected))
}
