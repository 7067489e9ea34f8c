//! Runs `nft` and `iptables-save` to list the firewall rules.

use std::io::ErrorKind;
use std::process::{Command, Stdio};

use crate::addr::Family;
use crate::sys::file;
use crate::sys::nft;

/// The comment that precedes the output of `iptables-legacy-save`. The output's own header does not tell the backends apart.
pub(super) const LEGACY_MARKER: &str = "# legacy backend\n";
const IPTABLES_TABLES: [&str; 5] = ["filter", "nat", "mangle", "raw", "security"];

/// The firewall rules as the system's tools print them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rulesets {
    /// The tables that iptables does not manage, as `nft -a -nn` lists them.
    pub nft: Option<String>,
    /// The tables of `iptables-save` and `ip6tables-save`, each with its family.
    pub saved: Vec<(Family, String)>,
    /// The output of `arptables-save`.
    pub arptables: Option<String>,
}

/// Lists the rules of this network namespace. Returns `None` if some exist but cannot be listed.
///
/// Only existing tables are queried, because merely running `iptables -t nat` enables connection tracking.
pub fn rulesets() -> Option<Rulesets> {
    let mut rules = Rulesets::default();
    for table in nft::tables().ok()? {
        if let Some(saved) = saved_table(&table) {
            rules.saved.push(saved);
        } else if let Some(text) = listed_table(&table) {
            rules.nft.get_or_insert_default().push_str(&text);
        } else if !table.is_own && ["inet", "ip", "ip6"].contains(&table.family) {
            return None;
        }
    }
    for (family, names, [legacy_tool, only_tool]) in [
        (Family::Inet, "/proc/net/ip_tables_names", ["iptables-legacy-save", "iptables-save"]),
        (Family::Inet6, "/proc/net/ip6_tables_names", ["ip6tables-legacy-save", "ip6tables-save"]),
    ] {
        let names = match file::read_to_string(names) {
            Ok(text) => text,
            Err(e) if e.kind() == ErrorKind::NotFound => continue,
            Err(_) => return None,
        };
        for table in names.lines() {
            let saved = |tool: &str| output(tool, &["-t", table]);
            let text = match saved(legacy_tool) {
                Some(text) => format!("{LEGACY_MARKER}{text}"),
                None => saved(only_tool)?,
            };
            rules.saved.push((family, text));
        }
    }
    if file::read_to_string("/proc/net/arp_tables_names").is_ok_and(|names| !names.is_empty()) {
        let saved = output("arptables-legacy-save", &[]).or_else(|| output("arptables-save", &[]));
        rules.arptables = Some(saved?);
    }
    Some(rules)
}

/// Lists a table of nftables that iptables manages. nft may be unable to show the extensions in its rules.
fn saved_table(table: &nft::Table) -> Option<(Family, String)> {
    // iptables creates no sets. It lists a rule that uses one without that condition, and reports no error.
    if table.has_sets || !IPTABLES_TABLES.contains(&table.name.as_str()) {
        return None;
    }
    let (family, tool) = match table.family {
        "ip" => (Family::Inet, "iptables-nft-save"),
        "ip6" => (Family::Inet6, "ip6tables-nft-save"),
        _ => return None,
    };
    // For a table with other rules or chains than its own, the tool prints a comment, and perhaps an empty table.
    let text = output(tool, &["-t", &table.name])?;
    if text.lines().any(|line| line.starts_with("# Table ")) {
        return None;
    }
    // It also lists a range of addresses that nft has loaded as its last address.
    let hides_range = table.name == "filter"
        && !text.contains("-m iprange")
        && listed_table(table).is_some_and(|listed| has_address_range(&listed));
    (!hides_range).then_some((family, text))
}

fn listed_table(table: &nft::Table) -> Option<String> {
    output("nft", &["-a", "-nn", "list", "table", table.family, &table.name])
}

fn has_address_range(listed: &str) -> bool {
    let words: Vec<_> = listed.split_whitespace().filter(|word| *word != "!=").collect();
    words.windows(2).any(|pair| ["saddr", "daddr"].contains(&pair[0]) && pair[1].contains('-'))
}

fn output(tool: &str, args: &[&str]) -> Option<String> {
    let done = Command::new(tool).args(args).stdin(Stdio::null()).stderr(Stdio::null()).output().ok()?;
    done.status.success().then(|| String::from_utf8_lossy(&done.stdout).into_owned())
}
