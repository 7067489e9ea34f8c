//! Plays a schedule on two copies of a site, one with keepalived and one with our `keepalived` command.
//!
//! Both copies take each step at the same time, so that they see the same load. Once they are quiet again, what they have
//! observed is compared.

mod advertisements;
mod clients;
mod comparison;
mod recorder;
mod state;
mod surroundings;
mod twin;

pub use comparison::Coverage;
pub(super) use comparison::compare;
