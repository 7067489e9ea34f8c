//! `tcpcheck drain --evacuate`: moves every kind of client away, so that the servers can be switched off.
//!
//! `preconditions` decides whether it may go on, `end_conditions` when its wait is over, and `steps` does the I/O.
//! With shared drains, a backup only has to `follow` the master.

mod end_conditions;
mod follow;
mod mark_connections;
mod preconditions;
mod steps;

pub(super) use steps::run;
