//! Runs `nft` and `iptables-save` to list the firewall rules.

use std::io::ErrorKind;
use std::process::{Command, Stdio};

use crate::addr::Family;
use crate::sys::file;
use crate::sys::nft;

/// The comment that precedes the output of `iptables-legacy-save`. The output's own header does not tell the backends apart.
pub(super) const LEGACY_MARKER: &str = "# legacy backend\n";

/// The firewall rules as the system's tools print them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rulesets {
    /// The output of `nft -a -nn list ruleset`.
    pub nft: Option<String>,
    /// The tables of `iptables-save` and `ip6tables-save` that nft does not list, each with its family.
    pub saved: Vec<(Family, String)>,
    /// The output of `arptables-save`.
    pub arptables: Option<String>,
}

/// Lists the rules of this network namespace. Returns `None` if some exist but cannot be listed.
///
/// Only existing tables are queried, because merely running `iptables -t nat` enables connection tracking.
pub fn rulesets() -> Option<Rulesets> {
    let mut rules = Rulesets::default();
    if nft::any_table().ok()? {
        match output("nft", &["-a", "-nn", "list", "ruleset"]) {
            Some(text) => rules.nft = Some(text),
            None => {
                rules.saved.push((Family::Inet, output("iptables-nft-save", &[])?));
                rules.saved.push((Family::Inet6, output("ip6tables-nft-save", &[])?));
            }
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

fn output(tool: &str, args: &[&str]) -> Option<String> {
    let done = Command::new(tool).args(args).stdin(Stdio::null()).stderr(Stdio::null()).output().ok()?;
    done.status.success().then(|| String::from_utf8_lossy(&done.stdout).into_owned())
}
