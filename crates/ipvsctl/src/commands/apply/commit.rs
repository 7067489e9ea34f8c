//! Writes a diff to the kernel in batches, verifies the result, and rolls back on failure.

use std::collections::BTreeMap;
use std::fmt::Write;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};

use crate::error::Failure;

/// Formats operations as rule lines.
pub(super) fn lines(ops: impl Iterator<Item = Op>) -> String {
    ops.fold(String::new(), |mut text, op| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{op}");
        text
    })
}

/// Changes the kernel's table to `want` and reads it back to verify. Returns the applied operations.
pub(super) fn commit(
    kernel: &mut impl Ipvs,
    want: &Table,
    scope: &Scope,
    rollback: bool,
    stop: Stop<'_>,
) -> Result<OpList, Failure> {
    let before = kernel.read()?;
    let ops: OpList = changes(&before, want, scope).collect();
    // A stop takes effect only between batches, so the status of each operation is known.
    let loaded = kernel.load(&ops, stop);
    if loaded != Loaded::default() {
        let (mut text, done) = outcome(&ops, &loaded);
        if rollback {
            text.push_str(&roll_back(kernel, &before, want, stop)?);
        } else if done > 0 {
            text.push_str("\ncompleted changes were kept, because of --no-rollback");
        }
        return Err(Failure::Refused(text));
    }
    let rest = if ops.is_empty() { String::new() } else { lines(changes(&kernel.read()?, want, scope)) };
    if rest.is_empty() {
        return Ok(ops);
    }
    let text = "the kernel accepted every operation, but its table differs from the file; still missing:\n";
    let mut text = text.to_owned() + rest.trim_end();
    if rollback {
        text.push_str(&roll_back(kernel, &before, want, stop)?);
    }
    Err(Failure::Refused(text))
}

/// Returns a report with the status of each operation, and the number that succeeded.
fn outcome(ops: &OpList, loaded: &Loaded) -> (String, usize) {
    let refused: BTreeMap<usize, &IpvsError> = loaded.refused.iter().map(|(i, e)| (*i, e)).collect();
    let (left, why) = loaded.stopped.as_ref().map_or((&[][..], None), |(left, why)| (left, Some(why)));
    let done = ops.count() - refused.len() - left.len();
    let mut text = match why {
        Some(why) => format!("{why}: {done} of {} operations were done", ops.count()),
        None => format!("{} of {} operations failed", refused.len(), ops.count()),
    };
    for (i, op) in ops.iter().enumerate() {
        // Writing to a String cannot fail.
        let _ = match refused.get(&i) {
            Some(e) => write!(text, "\n  FAILED    {op}: {e}"),
            None if left.binary_search(&i).is_ok() => write!(text, "\n  not done  {op}"),
            None => write!(text, "\n  done      {op}"),
        };
    }
    (text, done)
}

/// Restores the table to `before` and returns a report. A first signal does not interrupt the rollback, but `stop` is
/// still called so that a second one terminates the program.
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
        let (report, _) = outcome(&ops, &loaded);
        format!("\nNOT rolled back: {report}\nstill different:\n{}", rest.trim_end())
    })
}

#[cfg(test)]
mod tests;
