//! Blocks that were left out of the configuration.

use std::fmt;

use super::Target;
use crate::conf::Place;
use crate::ipvs::table::Protocol;
use crate::text::spelling::pluralize;

/// A top-level block that has an error or depends on a block with one. No part of it is in the [`super::Config`],
/// because a partial instance could run without its password, and a partial service could send all clients to one
/// server.
///
/// Displays as `virtual_server 10.0.0.1 80: 1 error`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    /// The block's keyword, such as `vrrp_instance`.
    pub block: &'static str,
    /// The text after the keyword: a name, an address such as `10.0.0.1 80`, or nothing.
    pub name: String,
    /// The source location where the block begins.
    pub place: Place,
    /// The number of errors reported for this block, at least one.
    pub errors: usize,
    /// The service of a `virtual_server` block, if it could be parsed. No other block may take that service over.
    pub service: Option<(Target, Protocol)>,
    /// The members of a `vrrp_sync_group` block that could be parsed.
    pub members: Vec<String>,
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let space = if self.name.is_empty() { "" } else { " " };
        write!(f, "{}{space}{}: {}", self.block, self.name, pluralize(self.errors, "error"))
    }
}

/// A summary of which top-level statements and blocks were recognized.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outline {
    /// The number of top-level statements with a known keyword.
    pub known: usize,
    /// The locations of the skipped top-level statements. Each has a finding at that location.
    pub skipped: Vec<Place>,
}
