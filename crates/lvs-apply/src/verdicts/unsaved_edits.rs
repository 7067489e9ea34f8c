//! Asks for confirmation where new files would undo or apply what someone else has left on this director.

use lvs_core::text::pluralize;

use super::{Code, Verdict};

/// Names the unsaved edits that the change would drop. One of them may keep a server out for maintenance.
pub(crate) fn dropped(edits: &[String]) -> Option<Verdict> {
    let more = if edits.len() > 1 { ", ..." } else { "" };
    let message = format!(
        "the running table would lose {}: {}{more}",
        pluralize(edits.len(), "unsaved edit"),
        edits.first()?
    );
    let help = "to keep an edit, add it to the rules, or run 'ipvsctl save' if they are installed; 'lvs-apply --edit' shows its line";
    Some(Code::Removal.unconfirmed(message).with_help(help))
}

/// Reports an editor session without a change, on files that were edited in place and never applied.
pub(crate) fn unapplied_files() -> Verdict {
    let message = "you have changed nothing, but the installed files have changes that are not applied yet";
    Code::NotTested.unconfirmed(message.to_owned())
}
