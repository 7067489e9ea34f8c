//! The options and output of `settings`, and `--fix`.

use std::fmt::Write;
use std::path::Path;

use lvs_core::addr::Family;
use lvs_core::ipvs::sysctl_advice::{EXPIRE_NODEST_CONN_RULE, evaluate};
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config;
use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::file::{self, replace_file};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::sysctl::{self, Key};
use lvs_protocol::findings::Severity;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::options_file::is_reset_after_running;
use lvs_protocol::reset_after_advice::evaluate_with_reset_after;
use lvs_protocol::sysctl_command::set_permanently;

use super::entry::{EXPIRE_NODEST_CONN, Entry, Target, is_nearly_full, neighbour_key};
use super::host_state::{self, NatInterface, Neighbours};
use super::{connection_table, firewall};
use crate::error::Failure;
use crate::output::{Results, fit_line, print_error};
use crate::snapshot::Snapshot;

/// The options of `settings`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Print one JSON array
    #[arg(long)]
    json: bool,
    /// Apply the advised values, and set expire_nodest_conn to 1; the firewall is never changed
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
        for Entry { setting, target, .. } in &entries {
            if let (Target::Sysctl { key, .. }, Some(value)) = (target, setting.advised) {
                sysctl::write(key, value).map_err(|e| Failure::Refused(e.to_string()))?;
                if setting.name == EXPIRE_NODEST_CONN {
                    name_cost_of_expiry(&snapshot, &setting.key, args.persist);
                }
            }
        }
        entries = check(&snapshot)?;
    }
    if args.persist {
        write(&mut entries, args.fix)?;
    }
    let text = if args.json {
        let settings: Vec<_> = entries.iter().map(|entry| &entry.setting).collect();
        serde_json::to_string_pretty(&settings).unwrap_or_default() + "\n"
    } else {
        text(&entries)
    };
    Results::print(&text);
    Ok(0)
}

/// Prints the cost of `expire_nodest_conn`, which `--fix` has turned on. A service with `mh` needs that value.
fn name_cost_of_expiry(snapshot: &Snapshot, key: &str, is_persisted: bool) {
    if snapshot.entries.iter().any(|entry| entry.service.service.scheduler == "mh") {
        return;
    }
    let undo = if is_persisted { set_permanently(key, 0) } else { format!("sysctl -w {key}=0") };
    let note = format!(
        "note: {key} is now 1, so a network outage that fails the checks also resets open connections\n\
         help: {EXPIRE_NODEST_CONN_RULE}; to undo it: {undo}"
    );
    print_error("ipvsctl", note);
}

fn check(snapshot: &Snapshot) -> Result<Vec<Entry>, Failure> {
    let services = snapshot.entries.iter().map(|entry| (entry.service.clone(), entry.servers.clone()));
    let table = lvs_core::ipvs::table(services);
    let host = host_state::host(snapshot, &table)
        .map_err(|e| Failure::Refused(format!("cannot read the network configuration: {e}")))?;
    let mut entries = check_failure_sysctls(&table);
    entries.extend(connection_table::check(&host));
    entries.extend(host.schedule_icmp.map(|value| schedule_icmp(&table, value)));
    entries.extend(host.neighbours.iter().flat_map(neighbour_limits));
    entries.extend(host.nat_interfaces.iter().map(forwarding));
    let rules = rulesets().map(|listings| Ruleset::parse(&listings));
    entries.extend(firewall::check(&table, rules.as_ref(), &host));
    Ok(entries)
}

/// Checks the sysctls that matter when a real server or a director fails.
fn check_failure_sysctls(table: &Table) -> Vec<Entry> {
    let read = |name: &str| IpvsSysctl::from_short_name(name)?.value();
    let settings = if is_reset_after_running() {
        evaluate_with_reset_after(table, false, read)
    } else {
        evaluate(table, false, read)
    };

    let mut entries: Vec<Entry> = settings.into_iter().map(Entry::from).collect();
    for entry in &mut entries {
        if let Some(value) = IpvsSysctl::from_short_name(entry.setting.name).and_then(IpvsSysctl::admin_value)
        {
            entry.set_lasting_value(value);
        }
    }
    entries
}

fn text(entries: &[Entry]) -> String {
    let mut out = String::new();
    // Writing to a String cannot fail.
    for Entry { setting, target, .. } in entries {
        // The firewall's entries are no kernel settings, and their value is only a count.
        if setting.key.contains('.') {
            out += &fit_line(&format!("{} = {}", setting.key, setting.value), 8);
        } else {
            out += &format!("{}\n", setting.key);
        }
        out += &fit_line(&format!("    {}", setting.meaning), 4);
        // A command stays on one line, so that it can be copied.
        let _ = match (setting.advised, target, &setting.fix) {
            (Some(value), ..) if setting.name == EXPIRE_NODEST_CONN => {
                writeln!(out, "    --fix sets it to {value}")
            }
            (Some(value), Target::Sysctl { .. }, _) => writeln!(out, "    advised: {value} (--fix sets it)"),
            (Some(value), _, Some(fix)) => writeln!(out, "    advised: {value}: {fix}"),
            (None, _, Some(fix)) => writeln!(out, "    fix: {fix}"),
            (_, _, None) => Ok(()),
        };
    }
    out
}

/// Checks that IP forwarding is enabled for the replies of NAT real servers.
///
/// `--fix` enables forwarding only on the real servers' interface, so that the host does not start to route between its
/// other networks. IPv6 has only a global switch, which also stops the host from accepting router advertisements.
fn forwarding(interface: &NatInterface) -> Entry {
    let NatInterface { family, name, forwards, has_vmac } = interface;
    let (value, works) =
        (i32::from(*forwards), format!("replies of the NAT real servers on {name} are forwarded"));
    let entry = match family {
        Family::Inet if *has_vmac => Entry::new("forwarding", "net.ipv4.ip_forward", value, &works),
        Family::Inet => {
            Entry::sysctl("forwarding", Key::conf(*family, name, "forwarding"), value, &works, *forwards)
        }
        Family::Inet6 => Entry::new("forwarding", &Key::conf(*family, "all", "forwarding"), value, &works),
    };
    if *forwards {
        return entry;
    }
    let detail = match family {
        Family::Inet => "net.ipv4.ip_forward=1 enables it on all interfaces",
        Family::Inet6 => {
            "set accept_ra=2 first on interfaces that learn their default route from router advertisements"
        }
    };
    let meaning =
        format!("IP forwarding is off, so replies of the NAT real servers on {name} are dropped ({detail})");
    entry.advise(Severity::Error, &meaning, 1)
}

const DEFAULT_NEIGHBOUR_LIMIT: i32 = 1024;
const MIN_ADVISED_NEIGHBOURS: i32 = 8192;

fn neighbour_limits(table: &Neighbours) -> Vec<Entry> {
    let Neighbours { family, servers, entries, soft_limit, hard_limit, is_writable } = *table;
    let usage =
        format!("the neighbour table has {entries} entries, and {servers} real servers need one each");
    let entry = |name, value| {
        let key = neighbour_key(family, name);
        if is_writable {
            Entry::sysctl(name, key, value, &usage, hard_limit > DEFAULT_NEIGHBOUR_LIMIT)
        } else {
            Entry::new(name, &key, value, &usage)
        }
    };
    let (mut soft, mut hard) = (entry("gc_thresh2", soft_limit), entry("gc_thresh3", hard_limit));
    let needed = servers.max(entries);
    if is_nearly_full(needed, hard_limit) {
        let advised = needed.saturating_mul(4).max(MIN_ADVISED_NEIGHBOURS);
        let meaning = format!("{usage}; beyond the limit of {hard_limit}, healthy servers are unreachable");
        hard = hard.advise(Severity::Warning, &meaning, advised);
        if soft_limit < advised / 2 {
            soft = soft.advise(
                Severity::Advice,
                "above this size the kernel evicts recently used entries",
                advised / 2,
            );
        }
    }
    let mut limits = vec![soft, hard];
    for fix in limits.iter_mut().filter_map(|entry| entry.setting.fix.as_mut()).filter(|_| !is_writable) {
        fix.push_str(", in the host's initial network namespace");
    }
    limits
}

fn schedule_icmp(table: &Table, value: i32) -> Entry {
    let entry =
        |meaning| Entry::sysctl("schedule_icmp", IpvsSysctl::ScheduleIcmp.key(), value, meaning, true);
    if value != 0 {
        return entry("ICMP errors for connections of other directors are scheduled to a real server");
    }
    let entry = entry("ICMP errors only reach a real server if this director knows their connection");
    // Any other scheduler would send the error to an arbitrary server.
    if !table.services.values().any(|entry| entry.service.is_consistent()) {
        return entry;
    }
    let meaning = "with several active directors (ECMP), \"fragmentation needed\" arrives at one that does not know the \
                   connection and is dropped, so large responses hang";
    entry.advise(Severity::Warning, meaning, 1)
}

const SYSCTL_FILE: &str = "/etc/sysctl.d/90-lvs-director.conf";
/// Loads `ip_vs` before systemd-sysctl runs, because its sysctls do not exist until then.
const MODULES_FILE: &str = "/etc/modules-load.d/lvs-director.conf";
const MODPROBE_FILE: &str = "/etc/modprobe.d/lvs-director.conf";

/// Writes the boot files for the current sysctls and, with `fix`, for the advised `ip_vs` module option. That option's
/// entry is updated to say that a reboot or module reload is needed.
fn write(entries: &mut [Entry], fix: bool) -> Result<(), Failure> {
    let previous = config::text(Path::new(SYSCTL_FILE)).unwrap_or_default();
    write_file(MODULES_FILE, "ip_vs\n")?;
    write_file(SYSCTL_FILE, &sysctl_lines(entries, &previous))?;
    let options = entries.iter_mut().filter(|entry| fix && entry.target == Target::ModuleOption);
    for Entry { setting, .. } in options {
        let Some(value) = setting.advised else { continue };
        write_file(MODPROBE_FILE, &format!("options ip_vs {}={value}\n", setting.name))?;
        setting.fix =
            Some(format!("stored in {MODPROBE_FILE}; reboot or reload the ip_vs module to apply it"));
    }
    Ok(())
}

/// Returns the new contents of the sysctl.d file, keeping the lines of `previous` that set other keys. The checked keys
/// depend on the IPVS table, so a run with an empty table must not remove what the services need after the next boot.
fn sysctl_lines(entries: &[Entry], previous: &str) -> String {
    let stored = entries.iter().filter(|entry| matches!(entry.target, Target::Sysctl { persist: true, .. }));
    let stored: Vec<_> = stored.collect();
    let is_kept = |line: &&str| {
        let key = line.split_once('=').map(|(key, _)| key.trim());
        !line.starts_with('#') && key.is_some_and(|key| stored.iter().all(|new| new.setting.key != key))
    };
    let kept = previous.lines().filter(is_kept).map(|line| format!("{line}\n"));
    stored.iter().map(|new| format!("{} = {}\n", new.setting.key, new.lasting_value)).chain(kept).collect()
}

fn write_file(path: &str, lines: &str) -> Result<(), Failure> {
    let text = format!("# Written by 'ipvsctl settings --persist'\n{lines}");
    let directory = Path::new(path).parent().map_or(Ok(()), file::create_dirs);
    let written = directory.and_then(|()| replace_file(Path::new(path), text.as_bytes(), 0o644));
    written.map_err(|e| Failure::File(path.to_owned(), e))
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey};

    use super::*;

    #[test]
    fn fix_never_enables_forwarding_globally() {
        let target = |family, has_vmac| {
            forwarding(&NatInterface { family, name: "eth1".to_owned(), forwards: false, has_vmac }).target
        };
        let key = Key::conf(Family::Inet, "eth1", "forwarding");
        assert_eq!(target(Family::Inet, false), Target::Sysctl { key, persist: false });
        assert_eq!(
            [target(Family::Inet, true), target(Family::Inet6, false)],
            [Target::Manual, Target::Manual]
        );
    }

    #[test]
    fn neighbour_limits_are_never_lowered() {
        let advised = |servers, entries, soft_limit, hard_limit| {
            let table = Neighbours {
                family: Family::Inet,
                servers,
                entries,
                soft_limit,
                hard_limit,
                is_writable: true,
            };
            neighbour_limits(&table).iter().map(|entry| entry.setting.advised).collect::<Vec<_>>()
        };
        assert_eq!(advised(500, 600, 512, 1024), [None, None]);
        assert_eq!(advised(1300, 10, 512, 1024), [Some(4096), Some(8192)]);
        assert_eq!(advised(2, 1020, 65_536, 1024), [None, Some(8192)]);
        assert_eq!(advised(1300, 1300, 512, 65_536), [None, None]);
    }

    #[test]
    fn icmp_is_scheduled_only_with_consistent_hashing() {
        let advised = |scheduler| {
            let entry = ServiceEntry::new(Service::new(scheduler, Family::Inet));
            schedule_icmp(&Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() }, 0)
                .setting
                .advised
        };
        assert_eq!(["mh", "rr"].map(advised), [Some(1), None]);
    }

    #[test]
    fn earlier_lines_stay_unless_they_are_replaced() {
        let entry = |path, value, persist| Entry::sysctl("", Key::path(path), value, "", persist);
        let entries = [entry("net/a", 1, true), entry("net/b", 0, false)];
        assert_eq!(sysctl_lines(&entries, ""), "net.a = 1\n");
        assert_eq!(sysctl_lines(&entries, "# x = y\nnet.a = 0\nnet.b = 1\n"), "net.a = 1\nnet.b = 1\n");
    }
}
