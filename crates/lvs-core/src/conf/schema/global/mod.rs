//! Keywords of `global_defs`, and of the settings outside all blocks.

mod general;
mod mail;
mod process;
mod vrrp;

pub(super) use general::GLOBAL;
pub(crate) use general::ROWS;
pub(super) use process::TOP_LEVEL_SETTINGS;
