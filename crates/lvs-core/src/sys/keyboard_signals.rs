//! Leaves the terminal's interrupt and quit keys to a child process, such as an editor.
#![allow(unsafe_code)]

use std::ffi::c_int;

use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

extern "C" fn discard(_: c_int) {}

/// Runs `work`, during which SIGINT and SIGQUIT do not end this process.
///
/// A program that `work` starts gets their default actions, because a handler is not inherited like a mask or `SIG_IGN`.
pub fn without_keyboard_signals<T>(work: impl FnOnce() -> T) -> T {
    let handler = SigAction::new(SigHandler::Handler(discard), SaFlags::SA_RESTART, SigSet::empty());
    // SAFETY: the handler does nothing.
    let previous =
        [Signal::SIGINT, Signal::SIGQUIT].map(|signal| (signal, unsafe { sigaction(signal, &handler) }));

    let result = work();

    for (signal, action) in previous {
        if let Ok(action) = action {
            // SAFETY: this action was in effect before.
            _ = unsafe { sigaction(signal, &action) };
        }
    }
    result
}
