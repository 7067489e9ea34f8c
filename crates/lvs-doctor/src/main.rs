//! The `lvs-doctor` binary.

fn main() -> std::process::ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    lvs_core::runtime::cli::finish("lvs-doctor", lvs_doctor::main(std::env::args_os()))
}
