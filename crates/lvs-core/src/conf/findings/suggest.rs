//! Suggestions for unknown keywords.

use crate::conf::schema::{self, Block, Status};
use crate::text::nearest;

/// Returns a hint for an unknown keyword: its correct case, the block where it belongs, or a similar keyword.
pub(crate) fn suggest(name: &str, block: &Block) -> Option<String> {
    let lower = name.to_ascii_lowercase();
    if let Some(k) = block.iter().find(|k| k.name.eq_ignore_ascii_case(name)) {
        return Some(format!("keywords are case sensitive: write '{}'", k.name));
    }
    let allowed_in = schema::blocks_allowing(name);
    if !allowed_in.is_empty() {
        return Some(format!(
            "'{name}' belongs in {}; check for a missing or extra brace before this line",
            join_alternatives(&allowed_in)
        ));
    }
    let known = block.iter().filter(|k| !matches!(k.status, Status::Foreign(_))).map(|k| k.name);
    if let Some(near) = nearest(&lower, known) {
        return Some(format!("did you mean '{near}'?"));
    }
    let mut everywhere = Vec::new();
    schema::blocks(&mut |_, b| everywhere.extend(b.iter().map(|k| k.name)));
    let near = nearest(&lower, everywhere.into_iter())?;
    Some(format!(
        "did you mean '{near}'? It belongs in {}",
        join_alternatives(&schema::blocks_allowing(near))
    ))
}

/// Joins words as `a, b or c`, abbreviating long lists.
fn join_alternatives(words: &[String]) -> String {
    match words {
        [] => String::new(),
        [one] => one.clone(),
        [first, .., last] if words.len() > 4 => format!("{first}, ... or {last}"),
        [head @ .., last] => format!("{} or {last}", head.join(", ")),
    }
}
