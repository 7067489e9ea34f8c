//! Finds matching processes in /proc.
//!
//! Reading a command line accesses the memory of its process, so it blocks while that process holds its memory map lock.

use std::collections::BTreeSet;

use lvs_core::sys::process::proc_fs::ProcFs;

use crate::track::process_rules::Pattern;

/// The processes that a scan examines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ScanScope {
    /// Every process in /proc.
    All,
    /// Only the processes with these PIDs.
    Only(BTreeSet<u32>),
}

/// Returns the PIDs that match each pattern. Zombies do not count.
pub(crate) fn scan(proc: &ProcFs, patterns: &[Pattern], scope: &ScanScope) -> Vec<BTreeSet<u32>> {
    let mut found = vec![BTreeSet::new(); patterns.len()];
    let pids = match scope {
        ScanScope::All => proc.pids(),
        ScanScope::Only(pids) => pids.iter().copied().collect(),
    };
    for pid in pids {
        let Some(stat) = proc.stat(pid).filter(|stat| !matches!(stat.state, 'Z' | 'X')) else { continue };
        for (pattern, found) in patterns.iter().zip(&mut found) {
            let line = if pattern.needs_command_line() { proc.read(pid, "cmdline") } else { Vec::new() };
            if pattern.matches(&stat.name, &line) {
                found.insert(pid);
            }
        }
    }
    found
}
