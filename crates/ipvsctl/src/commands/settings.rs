//! `ipvsctl settings`: checks the kernel settings and firewall rules that affect the clients of the current IPVS table.

mod data_plane;
mod entry;
mod firewall;
mod host_state;
mod persist;

use std::fmt::Write;

use lvs_core::runtime::config::table_facts::evaluate_sysctls;
use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::sysctl;

use self::entry::{Entry, Target};
use crate::error::Failure;
use crate::output::print;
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
pub(super) fn run(args: &Args) -> Result<u8, Failure> {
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
        serde_json::to_string_pretty(&entries).unwrap_or_default() + "\n"
    } else {
        text(&entries)
    };
    print(&text).map(|()| 0)
}

fn check(snapshot: &Snapshot) -> Result<Vec<Entry>, Failure> {
    let services = snapshot.entries.iter().map(|entry| (entry.service.clone(), entry.servers.clone()));
    let table = lvs_core::ipvs::table(services);
    let host = host_state::host(snapshot, &table)
        .map_err(|e| Failure::Refused(format!("cannot read the network configuration: {e}")))?;
    let mut entries: Vec<Entry> = evaluate_sysctls(&table, false).into_iter().map(Entry::from).collect();
    entries.extend(data_plane::check(&table, &host));
    let rules = rulesets().map(|listings| Ruleset::parse(&listings));
    entries.extend(firewall::check(&table, rules.as_ref(), &host.nat_interfaces, host.keeps_conntrack));
    Ok(entries)
}

fn text(entries: &[Entry]) -> String {
    let mut out = String::new();
    // Writing to a String cannot fail.
    for entry in entries {
        let _ = writeln!(out, "{} = {}\n    {}", entry.key, entry.value, entry.meaning);
        let _ = match (entry.advised, &entry.target, &entry.fix) {
            (Some(value), Target::Sysctl { .. }, _) => writeln!(out, "    advised: {value} (--fix sets it)"),
            (Some(value), _, Some(fix)) => writeln!(out, "    advised: {value}: {fix}"),
            (None, _, Some(fix)) => writeln!(out, "    fix: {fix}"),
            (_, _, None) => Ok(()),
        };
    }
    out
}
