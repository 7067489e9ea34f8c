//! Reports the timeouts and sync daemons of a file, which `apply` does not set.

use lvs_core::ipvs::IpvsError;
use lvs_core::ipvs::plan::Op;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::table_file::TableFile;

use crate::output::print_error;

/// Prints a warning with a command for each setting in which the kernel differs from the file.
pub(super) fn warn(file: &TableFile, client: &mut Client) -> Result<(), IpvsError> {
    if let Some(wanted) = file.timeouts {
        let now = client.timeouts()?;
        let pairs = [(wanted.tcp, now.tcp), (wanted.tcp_fin, now.tcp_fin), (wanted.udp, now.udp)];
        // A timeout of 0 leaves the kernel's value unchanged.
        if pairs.iter().any(|(wanted, now)| *wanted != 0 && wanted != now) {
            print_warning("set the file's timeouts", &Op::SetTimeouts(wanted));
        }
    }
    for daemon in &file.daemons {
        if !client.daemons()?.contains(daemon) {
            print_warning("start the file's sync daemon", &Op::StartDaemon(daemon.clone()));
        }
    }
    Ok(())
}

fn print_warning(action: &str, op: &Op) {
    print_error("ipvsctl", format_args!("warning: apply does not {action}; run: ipvsctl {op}"));
}
