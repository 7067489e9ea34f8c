//! Diagnoses this host by itself: its kernel, its daemons, their files, its next boot, and its setup as a real server.

pub(super) mod config_findings;
pub(super) mod daemons;
pub(super) mod ipvsadm_service;
pub(super) mod kernel;
pub(super) mod loopback_role;
pub(super) mod next_boot;
pub(super) mod options;
pub(super) mod real_server;
