//! `ipvsctl save`: writes the table to the rules file, which `tcpcheck watch --rules` loads at boot.

mod command;
mod old_file;
mod selection;

pub(crate) use command::{Args, run};
