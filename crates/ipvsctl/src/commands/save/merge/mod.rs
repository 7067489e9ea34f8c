//! Merges the edits of a table into the text of a rules file. No I/O.
//!
//! `tables` decides which table the file must have, `document` changes the lines that differ from it, and `line` changes
//! the words of one line.

mod document;
mod line;
mod tables;
#[cfg(test)]
mod tests;

use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::rule::Names;

use self::document::Document;
pub(super) use self::tables::Conflict;

/// The new text of a file.
#[derive(Debug)]
pub(super) struct Merged {
    pub text: String,
    /// The changes that a load of the text would make in the running table.
    pub unapplied: Vec<Op>,
    /// The invalid lines that the text still has.
    pub invalid_lines: Vec<String>,
}

/// Makes the changes from `loaded` to `running` in `text`, and keeps everything else.
pub(super) fn merge(
    text: &str,
    loaded: &Table,
    running: &Table,
    names: &dyn Names,
) -> Result<Merged, Vec<Conflict>> {
    let mut document = Document::parse(text, names);
    let wanted = tables::merge(loaded, running, document.table())?;
    document.change_to(&wanted);

    Ok(Merged {
        text: document.text(),
        unapplied: changes(running, &wanted, &Scope::Everything).collect(),
        invalid_lines: document.invalid_lines(),
    })
}

/// Gives `text` exactly the table `running`. Its comments stay, and its invalid lines become comments.
pub(super) fn overwrite(text: &str, running: &Table, names: &dyn Names) -> Merged {
    let mut document = Document::parse(text, names);
    document.disable_invalid_lines();
    document.change_to(running);
    Merged { text: document.text(), unapplied: Vec::new(), invalid_lines: Vec::new() }
}
