//! The rs-prep binary. All logic is in the library.

fn main() -> std::process::ExitCode {
    lvs_core::runtime::cli::finish("rs-prep", rs_prep::main(std::env::args_os()))
}
