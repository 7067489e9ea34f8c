//! The command `tcpcheck`; everything is in the library.

fn main() -> std::process::ExitCode {
    lvs_core::runtime::cli::finish("tcpcheck", tcpcheck::main(std::env::args_os()))
}
