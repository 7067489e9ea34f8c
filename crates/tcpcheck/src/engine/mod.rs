//! Runs the attempts of all checks concurrently. The descriptor limit bounds their number, and the rest wait in a queue.

pub(crate) mod concurrency_limit;
mod late_handshakes;
mod multiplexer;
pub(crate) mod start_attempts;
pub(crate) mod timer_heap;
mod wait_clock;

use multiplexer::{CHANNELS, DATAGRAMS, PINGS, Running, State};
pub(crate) use multiplexer::{Engine, FIRST_CALLER_TOKEN, Finished, limit};
