//! `lvs-apply` refuses the slips that would break a cluster, and passes every correct change.
#![allow(clippy::expect_used)]

mod apply_directors;
mod candidates;
mod cluster;
mod correct_changes;
mod differences;
mod editor;
mod files;
mod hints;
mod installation;
mod name_server;
mod names;
mod obstacles;
mod paths;
mod released_json;
mod run;
mod saved_options;
mod slips;
mod strict;
mod unsaved_edits;
mod web_server;
