//! The options and output of `settings`, and `--fix`.

use std::fmt::Write;

use lvs_core::runtime::config::table_facts::evaluate_sysctls;
use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::sysctl;

use super::entry::{Entry, Target};
use super::ip_forwarding::forwarding;
use super::neighbour_table::neighbour_limits;
use super::schedule_icmp::schedule_icmp;
use super::{connection_table, firewall, host_state, persist};
use crate::error::Failure;
use crate::output::{Results, fit_line};
use crate::snapshot::Snapshot;

/// The options of `settings`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Print one JSON array
    #[arg(long)]
    json: bool,
    /// Apply the advised values that are safe to set; the firewall is never changed
    #[arg(long)]
    fix: bool,
    /// Restore the values at boot (/etc/sysctl.d, /etc/modules-load.d, /etc/modprobe.d); with --fix the advised ones
    #[arg(long)]
    persist: bool,
}

/// Prints the settings, after applying `--fix` and `--persist`.
///
/// # Errors
/// The kernel refused to read or change a setting, or a file cannot be written.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    let snapshot = Snapshot::read(&mut Client::open()?)?;
    let mut entries = check(&snapshot)?;
    if args.fix {
        for entry in &entries {
            if let (Target::Sysctl { key, .. }, Some(value)) = (&entry.target, entry.advised) {
                sysctl::write(key, value).map_err(|e| Failure::Refused(e.to_string()))?;
            }
        }
        entries = check(&snapshot)?;
    }
    if args.persist {
        persist::write(&mut entries, args.fix)?;
    }
    let text = if args.json {
        let settings: Vec<_> = entries.iter().cloned().map(Entry::report).collect();
        serde_json::to_string_pretty(&settings).unwrap_or_default() + "\n"
    } else {
        text(&entries)
    };
    Results::print(&text);
    Ok(0)
}

fn check(snapshot: &Snapshot) -> Result<Vec<Entry>, Failure> {
    let services = snapshot.entries.iter().map(|entry| (entry.service.clone(), entry.servers.clone()));
    let table = lvs_core::ipvs::table(services);
    let host = host_state::host(snapshot, &table)
        .map_err(|e| Failure::Refused(format!("cannot read the network configuration: {e}")))?;
    let mut entries: Vec<Entry> = evaluate_sysctls(&table, false).into_iter().map(Entry::from).collect();
    entries.extend(connection_table::check(&host));
    entries.extend(host.schedule_icmp.map(|value| schedule_icmp(&table, value)));
    entries.extend(host.neighbours.iter().flat_map(neighbour_limits));
    entries.extend(host.nat_interfaces.iter().map(forwarding));
    let rules = rulesets().map(|listings| Ruleset::parse(&listings));
    entries.extend(firewall::check(&table, rules.as_ref(), &host.nat_interfaces, host.keeps_conntrack));
    Ok(entries)
}

fn text(entries: &[Entry]) -> String {
    let mut out = String::new();
    // Writing to a String cannot fail.
    for entry in entries {
        out += &fit_line(&format!("{} = {}", entry.key, entry.value), 8);
        out += &fit_line(&format!("    {}", entry.meaning), 4);
        // A command stays on one line, so that it can be copied.
        let _ = match (entry.advised, &entry.target, &entry.fix) {
            (Some(value), Target::Sysctl { .. }, _) => writeln!(out, "    advised: {value} (--fix sets it)"),
            (Some(value), _, Some(fix)) => writeln!(out, "    advised: {value}: {fix}"),
            (None, _, Some(fix)) => writeln!(out, "    fix: {fix}"),
            (_, _, None) => Ok(()),
        };
    }
    out
}
