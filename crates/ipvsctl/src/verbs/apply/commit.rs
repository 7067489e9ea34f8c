//! Writes a difference to the kernel in batches, reads the table again to prove it, and rolls back if asked to.

use std::collections::BTreeMap;
use std::fmt::Write;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Scope, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};

use super::lines;
use crate::error::Failure;

/// Reads the table, writes the difference and reads again to prove it; returns what was done.
pub(super) fn commit(
    kernel: &mut impl Ipvs,
    want: &Table,
    scope: &Scope,
    rollback: bool,
    stop: Stop<'_>,
) -> Result<OpList, Failure> {
    let before = kernel.read()?;
    let ops: OpList = changes(&before, want, scope).collect();
    // It stops between two writes only, so that it is known what was done.
    let loaded = kernel.load(&ops, stop);
    if loaded != Loaded::default() {
        let (mut text, done) = outcome(&ops, &loaded);
        if rollback {
            text.push_str(&roll_back(kernel, &before, want, stop)?);
        } else if done > 0 {
            text.push_str("\nwhat is done stays; --rollback puts the table back when an apply fails");
        }
        return Err(Failure::Refused(text));
    }
    let rest = if ops.is_empty() { String::new() } else { lines(changes(&kernel.read()?, want, scope)) };
    if rest.is_empty() {
        return Ok(ops);
    }
    let text = "the kernel took every operation, but its table is not the file's; still missing:\n";
    let mut text = text.to_owned() + rest.trim_end();
    if rollback {
        text.push_str(&roll_back(kernel, &before, want, stop)?);
    }
    Err(Failure::Refused(text))
}

/// What became of each operation, and how many were done.
fn outcome(ops: &OpList, loaded: &Loaded) -> (String, usize) {
    let refused: BTreeMap<usize, &IpvsError> = loaded.refused.iter().map(|(i, e)| (*i, e)).collect();
    let (left, why) = loaded.stopped.as_ref().map_or((&[][..], None), |(left, why)| (left, Some(why)));
    let done = ops.count() - refused.len() - left.len();
    let mut text = match why {
        Some(why) => format!("{why}: {done} of {} operations were done", ops.count()),
        None => format!("{} of {} operations failed", refused.len(), ops.count()),
    };
    for (i, op) in ops.iter().enumerate() {
        // Into memory: cannot fail.
        let _ = match refused.get(&i) {
            Some(e) => write!(text, "\n  FAILED    {op}: {e}"),
            None if left.binary_search(&i).is_ok() => write!(text, "\n  not done  {op}"),
            None => write!(text, "\n  done      {op}"),
        };
    }
    (text, done)
}

/// Restores the services of the file and those that were there before. A signal does not stop it half-way; `stop` is still
/// called, so that a second signal ends the program.
fn roll_back(
    kernel: &mut impl Ipvs,
    before: &Table,
    want: &Table,
    stop: Stop<'_>,
) -> Result<String, Failure> {
    let ours = Scope::Services(want.services.keys().copied().collect());
    let ops: OpList = changes(&kernel.read()?, before, &ours).collect();
    let loaded = kernel.load(&ops, &mut || {
        stop();
        None
    });
    let rest = lines(changes(&kernel.read()?, before, &ours));
    Ok(if rest.is_empty() {
        "\nrolled back: the table is as it was".to_owned()
    } else {
        let (told, _) = outcome(&ops, &loaded);
        format!("\nNOT rolled back: {told}\nstill different:\n{}", rest.trim_end())
    })
}
