//! The `lvs-apply` binary.

fn main() -> std::process::ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    lvs_core::runtime::cli::finish("lvs-apply", lvs_apply::main(std::env::args_os()))
}
