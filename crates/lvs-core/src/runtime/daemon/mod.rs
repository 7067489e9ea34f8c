//! The services of a daemon: its event sources, control socket, metrics endpoint, log and systemd notifications.

mod client_connections;
pub mod control_socket;
pub mod dump_files;
pub mod events;
pub mod line_queue;
pub mod log;
pub mod metrics_server;
pub mod start_failure;
pub mod systemd;
