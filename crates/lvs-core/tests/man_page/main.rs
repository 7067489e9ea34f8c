//! Generates lvs-keepalived.conf(5) from the keyword tables, and compares it with the committed page.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use lvs_core::conf::schema::{Block, Keyword, Status, blocks};

const HEAD: &str = include_str!("head.mdoc");
const TAIL: &str = include_str!("tail.mdoc");

/// Sample diagnostics. A test keeps them equal to the actual output of `check`.
const BROKEN: [&str; 2] = [
    include_str!("../../../../examples/broken/misspelt.txt"),
    include_str!("../../../../examples/broken/same-vrid.txt"),
];

/// Returns the manual page in mdoc format.
fn page() -> String {
    let mut out = HEAD.to_owned();
    let mut described = HashMap::new();
    blocks(&mut |path, block| section(&mut out, path, block, &mut described));
    out.push_str(
        ".Sh DIAGNOSTICS\nThe following examples show what\n.Ic check\nprints for two common mistakes.\n",
    );
    BROKEN.iter().for_each(|text| literal(&mut out, text));
    out.push_str(TAIL);
    out
}

/// Appends `text` as a literal display.
fn literal(out: &mut String, text: &str) {
    out.push_str(".Bd -literal\n");
    for line in text.lines() {
        let _ = writeln!(out, "{}", escape(line));
    }
    out.push_str(".Ed\n");
}

/// Appends the keyword list of a block. List blocks are described at the keyword that opens them.
///
/// Health checks share many keywords. `described` maps each entry to the check that has its description.
fn section(out: &mut String, path: &[&'static str], block: &Block, described: &mut HashMap<String, &str>) {
    if block.keywords.is_empty() {
        return;
    }
    let title = if path.is_empty() { "Top level".to_owned() } else { path.join(" > ") };
    let _ = writeln!(out, ".Ss {}\n.Bl -tag -width Ds", escape(&title));
    let mut shared = BTreeMap::<&str, Vec<&str>>::new();
    for keyword in block.iter() {
        let mut entry = String::new();
        item(&mut entry, keyword);
        if let [_, "real_server", check, ..] = path {
            let first = *described.entry(entry.clone()).or_insert(check);
            if first != *check {
                shared.entry(first).or_default().push(keyword.name);
                continue;
            }
        }
        out.push_str(&entry);
    }
    for (check, names) in shared {
        let _ = writeln!(out, ".It As in {check}:\n{}.", names.join(", "));
    }
    out.push_str(".El\n");
}

fn item(out: &mut String, k: &Keyword) {
    let _ = write!(out, ".It Ic {}", escape(k.name));
    if !k.takes.is_empty() {
        let _ = write!(out, " Ar {}", k.takes.split(' ').map(escape).collect::<Vec<_>>().join(" "));
    }
    out.push_str(if k.block.is_some() { " Brq ...\n" } else { "\n" });
    if !k.about.is_empty() {
        let _ = writeln!(out, "{}.", escape(k.about));
    }
    let _ = match k.status {
        Status::Used(tools) => {
            let names: Vec<&str> = tools.iter().map(|t| t.name()).collect();
            writeln!(out, ".Em Used by {} .", names.join(", "))
        }
        Status::Ignored => writeln!(out, ".Em \\&No effect ."),
        Status::Unsupported(differs) => writeln!(out, ".Em Not supported :\n{}.", escape(differs)),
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
