//! The build script of the four commands and of the lab: it spares the loader work where programs are started often.
//!
//! At a fixed address there is nothing to relocate, which takes a fifth of a start. Debug builds have one, for the lab starts them
//! thousands of times, and so has ipvsctl, which scripts call for each rule. The others read packets from the network, and their
//! releases keep a random address.

fn main() {
    println!("cargo::rerun-if-changed=../build.rs");
    let var = |name: &str| std::env::var(name).unwrap_or_default();
    if var("TARGET") != "x86_64-unknown-linux-gnu" || var("CARGO_CFG_TARGET_FEATURE").contains("crt-static") {
        return;
    }
    let is_ipvsctl = var("CARGO_PKG_NAME") == "ipvsctl";
    if is_ipvsctl || var("PROFILE") == "debug" {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
    if is_ipvsctl {
        // The unwinder is all that libgcc_s would be loaded for.
        println!("cargo::rustc-link-lib=static:-bundle=gcc_eh");
    }
}
