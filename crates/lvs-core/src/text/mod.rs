//! Text helpers for messages.

mod color;
pub mod integer;
pub(super) mod lookalike;
pub(super) mod sanitize;
pub(super) mod spelling;
mod wrap;

pub use color::coloured;
pub use lookalike::describe as describe_lookalike;
pub use sanitize::{lossy, plain, plain_lines, printable};
pub use spelling::{nearest, pluralize};
pub use wrap::wrap;
