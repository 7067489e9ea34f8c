//! Turns text into a tree of statements, handling includes, definitions, `@id` lines, `~SEQ`, `~LST` and comments.

mod encoding;
mod include;
mod lexer;
mod line_expansion;
mod line_reader;
mod quoted;
mod seq_and_lst;
mod source_text;
mod tree;
mod variables;

pub use encoding::decode;
pub(crate) use encoding::decoded;
pub use include::{IncludeError, Loader, NoFiles};
pub(crate) use lexer::{chars, is_blank};
pub(super) use line_reader::read;
pub(crate) use quoted::quoted_words;
pub(crate) use source_text::{LineIndex, Sources};
pub(crate) use tree::{Stmt, Tree};
