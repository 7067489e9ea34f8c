//! The running table, which ipvsctl and `tcpcheck watch --rules` share through files in /run/lvs.
//!
//! The running table is the IPVS table as it would be if no server had failed or been drained. ipvsctl changes it together
//! with the kernel's table, so an edit needs no daemon. The daemon then applies it like a reloaded configuration.
//!
//! [`RunningTable`] is the stored value, and [`Store`] locks, reads and writes it. [`Editor`] is ipvsctl's side of the protocol.
//! The daemon's side is in tcpcheck's module `rules`.

mod edit;
mod editor;
mod moves;
mod rule_lines;
mod store;
mod table;
mod withheld;

pub use editor::{EditScope, Editor};
pub use store::{Access, CHECKSUMS_INTERVAL, DaemonClaim, Store, WriteError, loaded_hosts};
pub use table::{EmptyFile, RunningTable, Save, add_missing, parse_rules, rule_text};
pub use withheld::{Withheld, closed_by_checks, is_closed_by_checks};
