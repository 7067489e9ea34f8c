//! Generates lvs-keepalived.conf(5) from the keyword tables, and compares it with the committed page.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use lvs_core::conf::schema::{Block, Keyword, Status, Tool, blocks};

const HEAD: &str = include_str!("head.mdoc");
const TAIL: &str = include_str!("tail.mdoc");

/// Sample findings. A test keeps them equal to the actual output of `check`.
const SAMPLE: &str = include_str!("../../../../examples/broken/same-vrid.txt");

/// Maps a keyword's name, arguments and description to the first block that has it. Later blocks refer to it.
type Described = HashMap<[&'static str; 3], String>;

/// Returns the manual page in mdoc format.
fn page() -> String {
    let mut out = HEAD.to_owned();
    let mut described = Described::new();
    blocks(&mut |path, block| section(&mut out, path, block, &mut described));
    out.push_str(TAIL);
    let sample: Vec<String> = SAMPLE.lines().map(escape).collect();
    out.replace("@SAMPLE@", &sample.join("\n"))
}

/// Appends the keyword list of a block. List blocks are described at the keyword that opens them.
fn section(out: &mut String, path: &[&'static str], block: &Block, described: &mut Described) {
    if block.keywords.is_empty() {
        return;
    }
    let name = match path {
        [] => "the top level".to_owned(),
        [_, "real_server", check @ ..] if !check.is_empty() => check.join(" > "),
        _ => path.join(" > "),
    };
    let mut entries = Vec::new();
    let mut unsupported = BTreeMap::<&str, Vec<&str>>::new();
    let mut lists = BTreeMap::<String, Vec<&str>>::new();
    for keyword in block.iter() {
        let first =
            described.entry([keyword.name, keyword.takes, keyword.about]).or_insert_with(|| name.clone());
        let list = match keyword.status {
            // A second clause says why the keyword is not needed, which deserves an entry.
            Status::Ignored if !keyword.about.contains([',', ';']) => {
                lists.entry("Without effect".to_owned())
            }
            Status::Unsupported(difference) => {
                unsupported.entry(difference).or_default().push(keyword.name);
                continue;
            }
            Status::Used(_) | Status::Ignored if *first != name => lists.entry(format!("As in {first}")),
            _ => {
                entries.push(keyword);
                continue;
            }
        };
        list.or_default().push(keyword.name);
    }

    let title = if path.is_empty() { "Top level".to_owned() } else { path.join(" > ") };
    let _ = writeln!(out, ".Ss {}", escape(&title));
    let usual = most_common_tools(&entries);
    if let Some(tools) = usual {
        let _ = writeln!(out, "Used by {}.", tool_names(tools));
    }
    out.push_str(".Bl -tag -width Ds\n");
    entries.iter().for_each(|keyword| item(out, keyword, usual));
    for (difference, names) in unsupported {
        let _ = writeln!(out, ".It Ic {}\n.Em Not supported :\n{}.", names.join(" , "), escape(difference));
    }
    for (heading, names) in lists {
        let _ = writeln!(out, ".It {heading}:\n{}.", names.join(", "));
    }
    out.push_str(".El\n");
}

/// Returns the set of tools that uses the most of `keywords`.
fn most_common_tools(keywords: &[&Keyword]) -> Option<&'static [Tool]> {
    let mut counts = BTreeMap::<_, usize>::new();
    for keyword in keywords {
        if let Status::Used(tools) = keyword.status {
            *counts.entry(tools).or_default() += 1;
        }
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(tools, _)| tools)
}

fn tool_names(tools: &[Tool]) -> String {
    tools.iter().map(|tool| tool.name()).collect::<Vec<_>>().join(", ")
}

/// Appends the entry of a keyword. It names its tools only if they differ from the block's `usual` ones.
fn item(out: &mut String, k: &Keyword, usual: Option<&[Tool]>) {
    let _ = write!(out, ".It Ic {}", escape(k.name));
    if !k.takes.is_empty() {
        let _ = write!(out, " Ar {}", k.takes.split(' ').map(escape).collect::<Vec<_>>().join(" "));
    }
    out.push_str(if k.block.is_some() { " Brq ...\n" } else { "\n" });
    if !k.about.is_empty() {
        let _ = writeln!(out, "{}.", escape(k.about));
    }
    let _ = match k.status {
        Status::Used(tools) if Some(tools) != usual => writeln!(out, ".Pq {}", tool_names(tools)),
        Status::Used(_) | Status::Unsupported(_) => Ok(()),
        Status::Ignored => writeln!(out, ".Em \\&No effect ."),
        Status::Old(of) => writeln!(out, "Same as\n.Ic {of} ."),
        Status::Foreign(instead) => writeln!(out, ".Em Skipped :\n{}.", escape(instead)),
    };
}

/// Escapes text so that mdoc interprets no part of it as a macro, escape sequence or delimiter.
fn escape(text: &str) -> String {
    let text = text.replace('\\', "\\e").replace('-', "\\-");
    let protect = text.starts_with(['.', '\'']) || matches!(text.as_str(), "|" | "[" | "]");
    if protect { format!("\\&{text}") } else { text }
}

#[test]
fn man_page_matches_the_tables() {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../man/lvs-keepalived.conf.5");
    if std::env::var_os("LVS_UPDATE_GOLDEN").is_some() {
        std::fs::write(&path, page()).unwrap();
    }
    let committed = std::fs::read_to_string(&path).unwrap();
    assert!(
        committed == page(),
        "man/lvs-keepalived.conf.5 is out of date; regenerate it with LVS_UPDATE_GOLDEN=1 cargo test -p lvs-core"
    );
}
