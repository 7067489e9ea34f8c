//! BFD session state for `bfd_instance`, obtained from BIRD.

mod bird_poller;
mod bird_reply;
mod sessions;

pub use sessions::{BfdSessions, State};
