//! Gives each director the user's own configuration text, edited only where the lab needs it.
//!
//! keepalived must not get a text printed from our model: it would hide every keyword that the two programs read differently.
//! The edits are the difference between the printed original and the printed adapted configuration, applied to the user's text.

use std::collections::BTreeSet;
use std::ops::Range;

use lvs_core::conf::print::print;
use lvs_core::conf::{Config, Env, Loader, NoFiles, parse};

use super::Plan;
use super::statement_spans::{Statement, statements};

const MAX_INCLUDE_DEPTH: usize = 16;

/// A user's configuration as one host reads it.
pub struct Source {
    text: String,
    config: Config,
}

impl Source {
    /// Inlines the includes of the file `name` and keeps the `@id` lines of one host. `config` is what that host parses.
    pub fn new(name: &str, text: &[u8], id: &str, config: &Config, loader: &mut dyn Loader) -> Self {
        Self { text: flatten(name, text, id, loader, 0), config: config.clone() }
    }
}

/// Gives each director the user's configuration text, edited to match its planned configuration. A director without
/// an entry in `sources` uses the first entry.
pub fn adopt(plan: &mut Plan, sources: &[Source]) {
    for (index, director) in plan.directors.iter_mut().enumerate() {
        let source = sources.get(index).or(sources.first());
        match source.and_then(|source| edit(source, &director.config)) {
            Some(text) => director.text = Some(text),
            None => plan.notes.push(format!(
                "{} runs a normalized copy of the file, which could not be edited in place; keepalived may read the original differently",
                director.machine.name
            )),
        }
    }
}

fn flatten(name: &str, text: &[u8], id: &str, loader: &mut dyn Loader, depth: usize) -> String {
    let mut flat = String::new();
    for mut line in String::from_utf8_lossy(text).lines() {
        if let Some(tagged) = line.trim_start().strip_prefix('@') {
            let (tag, rest) = tagged.split_once(char::is_whitespace).unwrap_or((tagged, ""));
            let applies = tag.strip_prefix('^').map_or(tag == id, |excluded| excluded != id);
            line = if applies { rest } else { "" };
        }
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [keyword, pattern, ..]
                if keyword.starts_with("include") && keyword.len() <= 8 && depth < MAX_INCLUDE_DEPTH =>
            {
                for path in loader.find(name, pattern.trim_matches('"')).unwrap_or_default() {
                    let included = loader.read(&path).unwrap_or_default();
                    flat += &flatten(&path, &included, id, loader, depth + 1);
                }
            }
            _ => flat = flat + line + "\n",
        }
    }
    flat
}

/// Edits the source's text so that it parses as `wanted`. Returns `None` if the edits do not achieve that.
fn edit(source: &Source, wanted: &Config) -> Option<String> {
    let (before, after) = (print(&source.config), print(wanted));
    let mut editor = Editor { before: &before, after: &after, edits: Vec::new() };
    editor.block(&statements(&source.text), source.text.len(), &statements(&before), &statements(&after));
    let mut text = source.text.clone();
    editor.edits.sort_by_key(|(span, _)| span.start);
    for (span, replacement) in editor.edits.into_iter().rev() {
        text.replace_range(span, &replacement);
    }
    let (edited, _) = parse("edited", text.as_bytes(), &mut NoFiles, &Env { seed: 1, ..Env::default() });
    (print(&edited) == after).then_some(text)
}

struct Editor<'a> {
    before: &'a str,
    after: &'a str,
    /// Replacements in the user's text.
    edits: Vec<(Range<usize>, String)>,
}

impl Editor<'_> {
    /// Records the edits that apply the difference between `before` and `after` to the block `user` in the user's text.
    /// The body of that block ends at the offset `end`.
    fn block(
        &mut self,
        user: &[Statement<'_>],
        end: usize,
        before: &[Statement<'_>],
        after: &[Statement<'_>],
    ) {
        let mut seen = BTreeSet::new();
        for keyword in
            after.iter().chain(before).map(Statement::keyword).filter(|keyword| seen.insert(*keyword))
        {
            let [user, before, after] = [user, before, after]
                .map(|all| all.iter().filter(|s| s.keyword() == keyword).collect::<Vec<_>>());
            let old = before.iter().map(|statement| &self.before[statement.span.clone()]);
            let new: Vec<_> = after.iter().map(|statement| &self.after[statement.span.clone()]).collect();
            if old.eq(new.iter().copied()) {
                continue;
            }
            let are_blocks =
                user.iter().chain(&before).chain(&after).all(|statement| statement.body.is_some());
            if are_blocks && before.len() == after.len() && user.len() >= before.len() {
                self.nested(&user, &before, &after);
            } else {
                self.edits.extend(user.iter().map(|statement| (statement.span.clone(), String::new())));
                self.edits.extend(new.iter().map(|text| (end..end, format!("\n{text}\n"))));
            }
        }
    }

    /// Edits the bodies of all blocks with one keyword. `user` may have more blocks than `before`, which was printed
    /// from the parsed configuration and so lacks blocks with errors.
    fn nested(&mut self, user: &[&Statement<'_>], before: &[&Statement<'_>], after: &[&Statement<'_>]) {
        for (index, (old, new)) in before.iter().zip(after).enumerate() {
            let by_name = || user.iter().find(|statement| statement.words == old.words);
            let own = if user.len() == before.len() { user.get(index) } else { by_name() };
            if let (Some(own), Some(old), Some(new)) =
                (own.and_then(|s| s.body.as_ref()), &old.body, &new.body)
            {
                self.block(&own.statements, own.end, &old.statements, &new.statements);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::plan;
    use crate::fixtures::example_cluster::CONFIG;

    fn adopted(text: &str) -> Plan {
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let source = Source::new("f", text.as_bytes(), "", &config, &mut NoFiles);
        let mut plan = plan(vec![(String::new(), config)]).unwrap();
        adopt(&mut plan, &[source]);
        plan
    }

    #[test]
    fn keywords_that_keepalived_reads_differently_stay_as_written() {
        for director in adopted(CONFIG).directors {
            let text = director.text.unwrap();
            assert_eq!(text.matches("nb_get_retry 3").count(), 4, "{text}");
        }
    }

    #[test]
    fn only_what_the_lab_needs_is_edited() {
        let plan = adopted(
            "vrrp_instance A\n{\n interface eth0 # uplink\n virtual_router_id 1\n priority 100\n notify_master \"/opt/up.sh {\"\n \
             virtual_ipaddress { 10.0.0.1 }\n}\n",
        );
        let [own, partner] = [0, 1].map(|index| plan.directors[index].text.as_deref().unwrap());
        assert!(own.contains("interface eth0 # uplink\n virtual_router_id 1\n priority 100\n"), "{own}");
        assert!(!own.contains("/opt/up.sh"), "{own}");
        assert!(partner.contains("# uplink"), "{partner}");
        assert!(partner.contains("priority 90"), "{partner}");
    }

    #[test]
    fn text_that_cannot_be_edited_is_reported() {
        let plan = adopted(
            "$N=notify_master /opt/up.sh\nvrrp_instance A {\n interface eth0\n virtual_router_id 1\n $N\n virtual_ipaddress {\n 10.0.0.1\n }\n}\n",
        );
        assert_eq!(plan.directors[0].text, None);
        assert!(plan.notes.iter().any(|note| note.contains("normalized copy")), "{:?}", plan.notes);
    }
}
