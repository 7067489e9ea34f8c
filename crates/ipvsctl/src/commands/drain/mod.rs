//! `ipvsctl drain` and `resume`: take real servers out of service without breaking connections, and put them back.
//!
//! A drain saves each server's weight (`SavedWeights`), sets it to 0, and polls the connection counts until they
//! reach zero. `targets` selects the servers, and `end_conditions` decides when the drain is complete.

mod command;
mod end_conditions;
mod messages;
mod resume;
mod targets;

pub(crate) use command::{Args, ServersArgs, run};
pub(crate) use resume::resume;
