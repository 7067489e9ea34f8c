//! Text helpers for messages.

mod color;
pub(super) mod sanitize;
pub(super) mod spelling;

pub use color::coloured;
pub use sanitize::{lossy, plain, plain_lines, printable};
pub use spelling::{nearest, pluralize};

#[doc(hidden)]
pub use crate::compat::in_text::*;
