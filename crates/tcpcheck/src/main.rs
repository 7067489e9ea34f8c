//! The command `tcpcheck`; everything is in the library.

use lvs_protocol::options_file::{Daemon, arguments};

fn main() -> std::process::ExitCode {
    lvs_core::runtime::cli::finish("tcpcheck", tcpcheck::main(arguments(Daemon::Tcpcheck)))
}
