//! `checker_rt_priority` and `checker_no_swap`.

use lvs_core::conf::model::Global;
use lvs_core::sys::process::sched_mlock;

/// Applies `checker_rt_priority` and `checker_no_swap`. A failure is only a warning.
pub(super) fn apply_realtime_settings(global: &Global) {
    let priority = global.checker_rt_priority.map_or(Ok(()), |priority| sched_mlock::schedule(*priority));
    if let Err(e) = priority {
        log::warn!("checker_rt_priority: {e}: it needs CAP_SYS_NICE");
    }
    let locked = if *global.checker_no_swap { sched_mlock::lock_memory() } else { Ok(()) };
    if let Err(e) = locked {
        log::warn!("checker_no_swap: {e}: it needs CAP_IPC_LOCK");
    }
}
