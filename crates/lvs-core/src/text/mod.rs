//! Text helpers for messages.

mod color;
pub(crate) mod integer;
pub(super) mod lookalike;
pub(super) mod sanitize;
pub(super) mod spelling;
mod wrap;

pub(crate) use color::coloured;
pub use lookalike::describe as describe_lookalike;
pub(crate) use sanitize::plain_lines;
pub use sanitize::{lossy, plain, printable};
pub use spelling::{nearest, pluralize};
pub use wrap::wrap;
