//! Detects blocks with the same name.

use std::collections::HashMap;

use crate::conf::findings::Findings;
use crate::conf::model::LeftOut;
use crate::conf::schema::block_names::{INSTANCE, SERVER_GROUP, SYNC_GROUP};
use crate::conf::{At, Place};

/// Keeps the first block of each name, as keepalived does. A duplicate instance or sync group is an error there too.
/// keepalived accepts other duplicates silently, so they are only warnings.
pub(super) fn drop_duplicates<T>(
    findings: &mut Findings,
    what: &'static str,
    list: &mut Vec<T>,
    left: &mut Vec<LeftOut>,
    name: fn(&T) -> &At<String>,
) {
    findings.set_block(Some(what));
    let mut seen: HashMap<String, Place> = HashMap::new();
    list.retain(|item| {
        let name = name(item);
        match seen.get(&name.value) {
            Some(first) => {
                let message = format!("{what} {} is already defined; this one is left out", name.value);
                let finding = if ![INSTANCE, SYNC_GROUP].contains(&what) {
                    findings.warning("duplicate-name", name.place, message)
                } else {
                    findings.error("duplicate-name", name.place, message)
                };
                finding.help("give it another name").related_location("first defined here", *first);
                false
            }
            None => {
                seen.insert(name.value.clone(), name.place);
                true
            }
        }
    });
    // Errors in a duplicate must not mark the name of the first block as left out.
    if what != SERVER_GROUP {
        left.retain(|l| l.block != what || seen.get(&l.name).is_none_or(|first| *first == l.place));
    }
}
