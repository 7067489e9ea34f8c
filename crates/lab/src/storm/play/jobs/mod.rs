//! Plays an admin's jobs while clients use the site.
//!
//! Jobs and clients are futures on one thread, because a context switch is expensive in the lab's kernel.

mod clients;
mod director;
mod drains;
mod edits;
mod pair;
mod schedule;
mod site;
mod tasks;
mod watch;

pub(super) use schedule::play;
