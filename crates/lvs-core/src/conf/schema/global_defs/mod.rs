//! Keywords of `global_defs`, and of the settings outside all blocks.

mod email_keywords;
pub(in crate::conf) mod general_keywords;
pub(super) mod process_keywords;
mod vrrp_keywords;
