//! The parts of the daemon that know about drains beyond its own list: the commands on this host, and the other directors.

pub(super) mod rolls;
pub(super) mod sharing;
