//! The `vrrpd` binary. When it is invoked as `keepalived`, it accepts keepalived's command line.

use std::ffi::OsString;
use std::process::ExitCode;

use lvs_core::runtime::cli::finish;

fn main() -> ExitCode {
    let args: Vec<OsString> = std::env::args_os().collect();
    if lvs_supervisor::is_invoked_as_keepalived(args.first()) {
        finish("keepalived", lvs_supervisor::run(args))
    } else {
        finish("vrrpd", vrrpd::commands::run(args))
    }
}
