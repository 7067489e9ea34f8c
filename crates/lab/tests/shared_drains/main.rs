//! `tcpcheck watch --share-drains`: a drain or resume on one director reaches the others.
#![allow(clippy::expect_used)]

mod cluster;
mod evacuations;
mod failovers;
mod guards;
mod layouts;
mod releases;
mod rolls;
mod transports;
