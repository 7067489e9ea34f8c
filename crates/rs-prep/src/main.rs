//! The rs-prep binary. All logic is in the library.

fn main() -> std::process::ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    lvs_core::runtime::cli::finish("rs-prep", rs_prep::main(std::env::args_os()))
}
