//! A minimal replacement for the standard library's program startup. The commands do not use it; it remains for compatibility.
//!
//! It opens closed standard streams, ignores SIGPIPE and turns a panic into exit status 101. It needs glibc, because with
//! another C library std has no arguments unless it starts the program itself.
#![allow(unsafe_code)]

use std::env::ArgsOs;
use std::ffi::c_int;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, IntoRawFd};
use std::panic::catch_unwind;

use nix::libc;

/// The exit status that std uses after a panic.
const PANICKED: c_int = 101;

/// Defines the program's C `main` from a `fn(ArgsOs) -> u8`. The crate must declare `#![no_main]`.
#[macro_export]
macro_rules! start {
    ($main:path) => {
        #[allow(missing_docs)]
        // SAFETY: the C library calls `main` once with these types, before any other thread exists.
        #[unsafe(no_mangle)]
        pub extern "C" fn main(
            _count: ::std::ffi::c_int,
            _words: *const *const ::std::ffi::c_char,
        ) -> ::std::ffi::c_int {
            $crate::sys::process::c_main::run($main)
        }
    };
}

/// Runs a program; see [`start!`](crate::start).
pub fn run(main: fn(ArgsOs) -> u8) -> c_int {
    open_streams();
    // SAFETY: no handler is installed: the signal is ignored.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
    let status = catch_unwind(|| c_int::from(main(std::env::args_os()))).unwrap_or(PANICKED);
    // A program that cares about an error has flushed before.
    let _ = io::stdout().flush();
    status
}

/// Opens /dev/null for each closed standard stream. Otherwise the next socket would take its number and receive the
/// output.
fn open_streams() {
    // `open` returns the lowest free number. The first descriptor above 2 is closed again.
    while let Ok(null) = File::options().read(true).write(true).open("/dev/null") {
        if null.as_raw_fd() > 2 {
            return;
        }
        let _ = null.into_raw_fd();
    }
}
