//! `ipvsctl save`: merges the table's edits into the rules file, which `tcpcheck watch --rules` loads at boot.

mod command;
mod encoding;
mod merge;
mod old_file;
mod selection;

pub(crate) use command::{Args, run};
