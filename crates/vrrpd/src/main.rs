//! The `vrrpd` binary. When it is invoked as `keepalived`, it accepts keepalived's command line.

use std::process::ExitCode;

use lvs_core::runtime::cli::finish;
use lvs_protocol::options_file::{Daemon, arguments};

fn main() -> ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    let args = arguments(Daemon::Vrrpd);
    if lvs_supervisor::is_invoked_as_keepalived(args.first()) {
        finish("keepalived", lvs_supervisor::run(args))
    } else {
        finish("vrrpd", vrrpd::commands::run(args))
    }
}
