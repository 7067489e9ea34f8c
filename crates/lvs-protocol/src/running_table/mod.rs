//! The files in /run/lvs through which ipvsctl and `tcpcheck watch --rules` share the running table.
//!
//! The running table is the IPVS table as it would be if no server had failed or been drained. ipvsctl changes it together
//! with the kernel's table, so an edit needs no daemon. The daemon then applies it like a reloaded configuration.

mod edit;
mod store;
mod table;
mod withheld;

pub use edit::Edit;
pub use store::SharedFile;
pub use table::{RunningTable, add_missing, parse_rules, rule_text};
pub use withheld::Withheld;
