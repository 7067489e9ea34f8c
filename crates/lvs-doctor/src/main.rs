//! The `lvs-doctor` binary.

fn main() -> std::process::ExitCode {
    lvs_core::runtime::cli::finish("lvs-doctor", lvs_doctor::main(std::env::args_os()))
}
