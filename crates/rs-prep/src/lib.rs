//! Configures an LVS real server: adds the VIP to `lo` or a tunnel device, hides it from ARP, and can undo both. The
//! library target exists for tests and fuzzing only, and has no stable API.
//!
//! `host` reads the host state, the pure functions in `plan` and `checks` decide which steps are needed, and `host`
//! applies them. The order matters: a host that has the VIP before its ARP settings answers ARP for it, and a single
//! reply can make a client bypass the director for as long as it keeps sending.

mod checks;
mod cli;
mod cluster;
mod commands;
mod error;
mod finding;
mod firewall;
mod host;
mod observe;
mod output;
mod plan;
pub mod probe;
mod state_file;

pub use cli::main;
