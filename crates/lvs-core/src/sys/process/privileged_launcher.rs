//! The thread from which a confined daemon starts user scripts, and creates the files that it shares with them.
//!
//! Linux keeps capabilities, the bounding set and `no_new_privs` per thread, and a new thread or process inherits them from the
//! thread that creates it. A daemon starts the launcher before it confines its main thread, so that scripts get the privileges
//! that the daemon was started with. The launcher and the threads that it creates never read from the network.

use std::io;
use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel};

use super::{capabilities, thread};

/// The launcher thread's stack size. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 128 * 1024;

type Task = Box<dyn FnOnce() + Send>;

static TASKS: OnceLock<Sender<Task>> = OnceLock::new();

/// Starts the launcher thread, which keeps the privileges that user scripts need. Call this before
/// [`capabilities::confine`].
pub(crate) fn init() -> io::Result<()> {
    let (tasks, queue) = channel::<Task>();
    thread::start("launcher", STACK_BYTES, move || queue.into_iter().for_each(|task| task()))?;
    // After a second call the first launcher stays, and the new thread exits.
    let _ = TASKS.set(tasks);
    // A security policy that forbids this also makes `confine` fail, which is reported.
    run(|| Ok(capabilities::keep_for_scripts())).map(drop)
}

/// Runs `work` on the launcher thread and waits for its result. A process without a launcher runs it on the calling thread.
pub(crate) fn run<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    let Some(tasks) = TASKS.get() else { return work() };
    let (reply, result) = channel();
    // If the launcher is gone, the task is dropped and `recv` fails.
    let _ = tasks.send(Box::new(move || drop(reply.send(work()))));
    result.recv().map_err(io::Error::other)?
}
