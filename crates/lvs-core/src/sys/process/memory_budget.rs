//! Refuses a reload that is unlikely to fit into the daemon's memory limit, because running out of memory ends the process.
//!
//! The need is estimated from the size of the files. Nothing is allocated to find out, and a start is never refused.
#![allow(unsafe_code)]

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};

use crate::sys::file;

/// Memory needed to parse and apply one word of a configuration.
const BYTES_PER_WORD: u64 = 256;
/// Memory that any reload needs.
const RESERVE_BYTES: u64 = 2 << 20;

thread_local! {
    /// The bytes that the configuration reload on this thread may still use. `None` if there is no limit or no reload.
    static BUDGET: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Makes all threads share one malloc arena if the address space is limited (`RLIMIT_AS`). glibc would otherwise
/// reserve 64 MiB for each new thread. Call this before starting a thread.
pub(crate) fn share_heap_if_limited() {
    #[cfg(target_env = "gnu")]
    if soft_limit(Resource::RLIMIT_AS).is_some() {
        // SAFETY: mallopt takes two integers and may be called at any time.
        unsafe { nix::libc::mallopt(nix::libc::M_ARENA_MAX, 1) };
    }
}

/// Makes [`charge`] enforce the current memory limits on this thread.
pub(crate) fn enforce_on_this_thread() {
    let status = file::read_to_string("/proc/self/status").unwrap_or_default();
    let limits = [
        (soft_limit(Resource::RLIMIT_AS), "VmSize:"),
        (soft_limit(Resource::RLIMIT_DATA), "VmData:"),
        (cgroup_limit(), "RssAnon:"),
    ];
    let free =
        limits.into_iter().filter_map(|(limit, used)| Some(limit?.saturating_sub(bytes_of(&status, used)?)));
    BUDGET.set(free.min().map(|bytes| bytes.saturating_sub(RESERVE_BYTES)));
}

/// Subtracts the estimated memory for loading a configuration file from this thread's budget. Fails with `OutOfMemory`
/// if the budget is too small.
pub(crate) fn charge(text: &[u8]) -> io::Result<()> {
    let Some(budget) = BUDGET.get() else { return Ok(()) };
    let left = budget.checked_sub(estimate(text)).ok_or_else(|| {
        let reason = "there is not enough memory for the new configuration: raise the limit of this daemon \
                      (MemoryMax=, LimitAS=, ulimit -v)";
        io::Error::new(io::ErrorKind::OutOfMemory, reason)
    })?;
    BUDGET.set(Some(left));
    Ok(())
}

fn estimate(text: &[u8]) -> u64 {
    let code =
        text.split(|byte| *byte == b'\n').filter_map(|line| line.split(|byte| b"#!".contains(byte)).next());
    let words = code.flat_map(|line| line.split(u8::is_ascii_whitespace)).filter(|word| !word.is_empty());
    2 * text.len() as u64 + BYTES_PER_WORD * words.count() as u64
}

fn soft_limit(resource: Resource) -> Option<u64> {
    getrlimit(resource).ok().map(|(soft, _)| soft).filter(|soft| *soft != RLIM_INFINITY)
}

fn bytes_of(status: &str, field: &str) -> Option<u64> {
    let kibibytes = status.lines().find_map(|line| line.strip_prefix(field)?.strip_suffix("kB"))?;
    Some(kibibytes.trim().parse::<u64>().ok()? * 1024)
}

fn cgroup_limit() -> Option<u64> {
    let files = limit_files(&file::read_to_string("/proc/self/cgroup").ok()?);
    files.iter().filter_map(|path| file::read_to_string(path).ok()?.trim().parse().ok()).min()
}

/// Returns the files that hold the memory limits of the listed cgroups (v1 or v2) and of their ancestors.
fn limit_files(groups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in groups.lines() {
        let mut words = line.splitn(3, ':');
        let (Some(number), Some(kinds), Some(group)) = (words.next(), words.next(), words.next()) else {
            continue;
        };
        let (root, file) = match number {
            "0" => ("/sys/fs/cgroup", "memory.max"),
            _ if kinds.split(',').any(|kind| kind == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let whole = Path::new(root).join(group.trim_start_matches('/'));
        files.extend(whole.ancestors().take_while(|g| g.starts_with(root)).map(|g| g.join(file)));
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_of_cgroup_v1_and_v2_are_found() {
        let files = |groups| limit_files(groups).iter().map(|f| f.display().to_string()).collect::<Vec<_>>();
        let v2 =
            ["/sys/fs/cgroup/a/b/memory.max", "/sys/fs/cgroup/a/memory.max", "/sys/fs/cgroup/memory.max"];
        assert_eq!(files("0::/a/b\n"), v2);
        let v1 = "/sys/fs/cgroup/memory/a/memory.limit_in_bytes";
        assert_eq!(files("5:pids:/a\n4:cpu,memory:/a\n")[..], [v1, &v1.replace("/a/", "/")]);
    }

    #[test]
    fn files_share_one_budget_and_comments_cost_little() {
        let text = b"delay_loop 5 # a comment of many words\n";
        charge(text).unwrap();
        BUDGET.set(Some(3 * BYTES_PER_WORD));
        charge(text).unwrap();
        assert_eq!(charge(text).unwrap_err().kind(), io::ErrorKind::OutOfMemory);
        BUDGET.set(None);
    }
}
