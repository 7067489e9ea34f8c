//! Manual edits of the IPVS table, such as `ipvsadm -e ... -w 0`.
//!
//! [`detect`] finds them, [`edit`] describes one, and `rules` decides which are kept and for how long.

pub(crate) mod detect;
pub(crate) mod edit;
mod rules;
