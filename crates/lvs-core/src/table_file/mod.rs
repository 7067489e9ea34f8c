//! Files that hold only an IPVS table: the rule lines of `ipvsctl -Sn`, and the JSON of `ipvsctl list --json`.

pub(crate) mod as_config;
mod detect;
mod host_names;
mod json;
mod parse;
pub mod rule_lines;
mod source_locations;
mod virtual_servers;

pub use as_config::has_rule_lines;
pub use detect::{InputFormat, detect_format};
pub use host_names::NAME_NOT_RESOLVED;
pub use json::{SnapshotDocument, change_to_json, to_json};
pub use parse::TableFile;
pub use source_locations::locate;
pub use virtual_servers::{PortWithoutNat, virtual_server};
