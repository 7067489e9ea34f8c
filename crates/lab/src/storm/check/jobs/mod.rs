//! The promises to an admin and to the clients.
//!
//! They use no model of the daemons. A [`Ledger`] records what was done to the site, and each promise asks whether that
//! explains an observation. Each excuse cites the page of the manual that gives it.

mod clients;
mod commands;
mod ledger;
mod tables;

pub(crate) use clients::{ClientKind, Failure, Move};
pub(crate) use commands::{Command, check_sysctl};
pub(crate) use ledger::{Ledger, Seconds, SpanId, State};
pub(crate) use tables::{KernelTable, check_history, check_intent, history_time};

#[cfg(test)]
mod tests;
