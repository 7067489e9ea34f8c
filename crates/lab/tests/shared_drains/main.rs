//! A drain or resume on one director reaches the others, and outlasts a reboot.
#![allow(clippy::expect_used)]

mod cluster;
mod defaults;
mod evacuations;
mod failovers;
mod guards;
mod layouts;
mod reboots;
mod releases;
mod rolls;
mod transports;
