//! The command `ipvsctl`, also installed as `ipvsadm`, `ipvsadm-save` and `ipvsadm-restore`.

fn main() -> std::process::ExitCode {
    lvs_core::sys::resolver::set_loaded_hosts(lvs_protocol::running_table::loaded_hosts);
    lvs_core::runtime::cli::finish("ipvsctl", ipvsctl::main(std::env::args_os()).into())
}
