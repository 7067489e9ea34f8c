//! Keeps the backup's connection table complete, so that idle connections survive a crash of the master.
//!
//! The kernel's sync daemon sends a connection only when packets flow, so a backup that starts later never learns the idle ones.
//! With `lvs_sync_daemon`, the master therefore sends its whole table when a backup requests it, and periodically for backups
//! that cannot request it. [`master_schedule`] and [`backup_progress`] only decide. A [`worker`] thread does all I/O, so that
//! neither a large table nor a flood of requests can delay an advertisement.
//!
//! Three requests are served without delay, and then one every 10 seconds. Each of these transfers is repeated once, and
//! may spend 3 seconds of the CPU budget in advance.
//!
//! A backup also requests the table after its own real servers have changed ([`server_changes`]), and corrects
//! the persistence templates of clients that have moved ([`templates`]).

mod backup_progress;
mod backup_role;
mod cpu_budget;
mod master_schedule;
mod message;
mod receiver_check;
mod role;
mod server_changes;
mod table_batches;
mod templates;
mod worker;
mod worker_start_stop;

pub(super) use role::Plan;
pub(super) use worker_start_stop::Resync;
