//! The command `tcpcheck`; everything is in the library.

use lvs_protocol::options_file::{Daemon, arguments};

fn main() -> std::process::ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    lvs_core::runtime::cli::finish("tcpcheck", tcpcheck::main(arguments(Daemon::Tcpcheck)))
}
