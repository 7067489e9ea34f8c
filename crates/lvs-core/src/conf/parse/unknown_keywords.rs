//! Reports unknown keywords, and suggests what was meant.

use super::context::Context;
use crate::conf::schema;
use crate::conf::schema::{Block, Status, block_names, blocks_allowing};
use crate::conf::syntax::Stmt;
use crate::text::spelling::nearest;

impl Context<'_> {
    pub(super) fn unknown(&mut self, stmt: Stmt<'_>, block: &'static Block) {
        let name = stmt.key();
        let end = stmt.last_line();
        let wants_suggestion = self.findings.count_unknown_keyword();
        // Probably from a newer keepalived. Its routers and this one would reject each other's advertisements.
        if block.name == block_names::INSTANCE
            && name.starts_with("auth_")
            && blocks_allowing(name).is_empty()
        {
            let message = format!(
                "unknown keyword '{name}': ignoring this authentication would cause a split brain (two masters); the instance is left out"
            );
            let help = "remove it on all routers of the instance at once, or run keepalived here too";
            self.findings.error("unknown-authentication", stmt.place(0), message).help(help).until(end);
            return;
        }
        let message = if stmt.has_block() {
            format!("unknown block '{name}' in {}; it is skipped to line {end}", block.name)
        } else {
            format!("unknown keyword '{name}' in {}; it is skipped", block.name)
        };
        let help = if wants_suggestion { suggest(name, block) } else { None };
        let finding = self.findings.warning("unknown-keyword", stmt.place(0), message).until(end);
        if let Some(help) = help {
            finding.help(help);
        }
    }
}

/// Returns a hint for an unknown keyword: its correct case, the block where it belongs, or a similar keyword.
pub(super) fn suggest(name: &str, block: &Block) -> Option<String> {
    let lower = name.to_ascii_lowercase();
    if let Some(k) = block.iter().find(|k| k.name.eq_ignore_ascii_case(name)) {
        return Some(format!("keywords are case sensitive: write '{}'", k.name));
    }
    let allowed_in = blocks_allowing(name);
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
    Some(format!("did you mean '{near}'? It belongs in {}", join_alternatives(&blocks_allowing(near))))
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
