//! The command `ipvsctl`, also as `ipvsadm`, `ipvsadm-save` and `ipvsadm-restore`; everything is in the library.
#![cfg_attr(all(target_env = "gnu", not(test)), no_main)]

#[cfg(all(target_env = "gnu", not(test)))]
lvs_core::start!(ipvsctl::main);

#[cfg(not(target_env = "gnu"))]
fn main() -> std::process::ExitCode {
    ipvsctl::main(std::env::args_os()).into()
}
