//! Finds problems in an IPVS table and reports them with the source lines that define it.
//!
//! [`Located`] is a table with its source locations. [`warnings()`] checks it, using facts about the local [`Host`].

mod excerpt;
mod located_table;
mod warnings;

pub use excerpt::{Excerpts, Texts};
pub use located_table::Located;
pub use warnings::{Host, Reach, warnings};
