//! Starts a daemon's helper threads.

use std::io;
use std::thread::Builder;

use nix::sys::signal::SigSet;

/// Starts a thread with all signals blocked. The daemon reads its signals from a descriptor, so one delivered to this
/// thread would be lost. Keep `stack` small, because `mlockall` locks all of it.
///
/// # Errors
/// No thread can be started.
pub fn start(name: &str, stack: usize, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let previous = SigSet::thread_get_mask()?;
    // The new thread inherits this mask. Signals that arrive in the meantime stay pending.
    SigSet::all().thread_set_mask()?;
    let started = Builder::new().name(name.to_owned()).stack_size(stack).spawn(work);
    previous.thread_set_mask()?;
    started.map(drop)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use nix::sys::signal::Signal;

    use super::*;

    #[test]
    fn new_thread_blocks_signals_and_caller_does_not() {
        let (sender, receiver) = channel();
        start("test", 128 * 1024, move || sender.send(SigSet::thread_get_mask()).unwrap()).unwrap();
        let blocked = receiver.recv().unwrap().unwrap();
        assert!(
            [Signal::SIGTERM, Signal::SIGINT, Signal::SIGALRM]
                .into_iter()
                .all(|signal| blocked.contains(signal))
        );
        assert!(!SigSet::thread_get_mask().unwrap().contains(Signal::SIGTERM));
    }
}
