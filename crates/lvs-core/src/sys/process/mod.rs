//! Child processes and threads, and this process's own limits, memory, priority and capabilities.

pub mod background_task;
pub mod capabilities;
pub mod child;
pub mod daemonize;
pub mod deployment;
pub mod discovery;
pub mod fd_limit;
pub mod memory;
pub(crate) mod memory_budget;
pub mod permission_hint;
pub mod pid1_init;
pub(crate) mod privileged_launcher;
pub mod proc_fs;
pub mod sched_mlock;
pub mod sibling;
pub mod thread;
