//! What a pair of directors does with the README's short options, and where a default must not apply.
#![allow(clippy::expect_used)]

mod connection_sync;
mod doctor_notes;
mod health_checks;
mod networks;
mod site;
mod two_machines;
