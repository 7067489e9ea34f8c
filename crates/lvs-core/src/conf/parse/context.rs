//! The state that block readers share.

use std::collections::HashSet;

use super::vrrp_instance::auth_hmac::AuthHmacReader;
use crate::compatibility::Compatibility;
use crate::conf::findings::Findings;
use crate::conf::model::Global;

/// The state that all block readers share.
pub(super) struct Context<'a> {
    pub(in crate::conf) findings: &'a mut Findings,
    pub(super) compatibility: Compatibility,
    /// `global_defs`, complete before any other block is read.
    pub(in crate::conf) global: Global,
    /// The preference for the next IPv4 and IPv6 rule that specifies none.
    pub(in crate::conf) preferences: [u32; 2],
    /// The names that sync groups list as their members.
    pub(super) grouped: HashSet<String>,
    pub(super) auth_hmac: AuthHmacReader,
}
