//! The `lvs-apply` binary.

fn main() -> std::process::ExitCode {
    lvs_core::runtime::cli::finish("lvs-apply", lvs_apply::main(std::env::args_os()))
}
