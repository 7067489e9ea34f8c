//! `lvs-apply` refuses the slips that would break a cluster, and passes every correct change.
#![allow(clippy::expect_used)]

mod cluster;
mod correct_changes;
mod files;
mod obstacles;
mod released_json;
mod run;
mod slips;
mod web_server;
