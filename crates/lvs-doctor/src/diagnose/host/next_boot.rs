//! Points out what a reboot would undo: units that were only started, and fixes that change only the running system.

use std::net::IpAddr;

use crate::observe::units::{KEEPALIVED, TARGET, Units};
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

/// Parts of commands whose effect ends at a reboot, each with the way to keep it. The first match applies.
const TEMPORARY_COMMANDS: [(&[&str], &str); 5] = [
    (
        &["rs-prep check --fix", "rs-prep heal"],
        "run 'rs-prep persist --format unit --write' on the real server",
    ),
    (&[".arp_ignore=", ".arp_announce=", ".backup_only="], "run 'rs-prep persist --format sysctl.d --write'"),
    (&[" -j ", "nft insert", "nft delete"], "save the firewall's rules"),
    (
        &["ip route add", "ip -6 route add", " route replace", "ip address add"],
        "change the network configuration",
    ),
    (&["sysctl -w", "sysctl -qw"], "add it to /etc/sysctl.d"),
];

/// Notes the active units that are not enabled. A cluster manager may start them, so that is not a problem.
pub(in crate::diagnose) fn disabled_units(Units { active, enabled }: &Units, found: &mut Problems) {
    let mut disabled = Vec::new();
    for &unit in active {
        let starts_with_target = unit != KEEPALIVED && enabled.contains(TARGET);
        if unit != TARGET && !starts_with_target && !enabled.contains(unit) {
            disabled.push(unit);
        }
    }
    let unit = match disabled[..] {
        [] => return,
        [only] => only,
        _ => TARGET,
    };
    let mut fix = format!("systemctl enable {unit}");
    // keepalived.service conflicts with each of the other units.
    for other in enabled.iter().filter(|other| (**other == KEEPALIVED) != (unit == KEEPALIVED)) {
        fix += &format!(" && systemctl disable {other}");
    }
    let cause = format!("{unit} is not enabled, so it will not start at boot");
    found.add(Note, Code::NotEnabled, unit, &cause, &fix);
}

/// Notes an enabled keepalived.service beside running units that conflict with it.
pub(in crate::diagnose) fn enabled_keepalived(Units { active, enabled }: &Units, found: &mut Problems) {
    // The target stays active after keepalived.service has stopped its services.
    let runs_separate_unit = active.iter().any(|unit| ![KEEPALIVED, TARGET].contains(unit));
    if runs_separate_unit && enabled.contains(KEEPALIVED) {
        let cause = "keepalived.service is enabled, so a boot or an upgrade of its package can start it, \
                     which stops vrrpd and tcpcheck";
        let fix = "systemctl disable keepalived && systemctl mask keepalived";
        found.add(Note, Code::KeepalivedEnabled, KEEPALIVED, cause, fix);
    }
}

/// Adds a reminder to each fix that a reboot would undo. Many of them come from the other commands.
pub(in crate::diagnose) fn mark_temporary_fixes(found: &mut Problems) {
    // A lost VIP is already in a boot file.
    for problem in found.0.iter_mut().filter(|problem| problem.code != Code::VipLost) {
        let (commands, separator) = match problem.fix.split_once("  # ") {
            Some((commands, _)) => (commands, "; "),
            None => (problem.fix.as_str(), "  # "),
        };
        if let Some(remedy) = how_to_keep(commands) {
            problem.fix += &format!("{separator}for the next boot, {remedy}");
        }
    }
}

/// Returns how the effect of `commands` can survive a reboot, or `None` if nothing more is needed.
fn how_to_keep(commands: &str) -> Option<String> {
    // A permanent fix ends with the command that stores or activates it, so only the last one counts.
    let last = commands.rsplit(['&', ';']).next()?;
    if ["firewall-cmd --permanent", " --persist", "rs-prep up"].iter().any(|part| last.contains(part)) {
        return None;
    }
    if let Some(command) = persistent_up(last) {
        return Some(format!("run '{command}' on the real server"));
    }
    for (parts, remedy) in TEMPORARY_COMMANDS {
        if parts.iter().any(|part| last.contains(part)) {
            return Some(remedy.to_owned());
        }
    }
    None
}

/// Returns the command that persists the VIP which `command` repairs. It leaves the VIP's scope as it is.
fn persistent_up(command: &str) -> Option<String> {
    let (_, vip) = command.split_once("rs-prep check --fix ")?;
    let vip: IpAddr = vip.parse().ok()?;
    Some(format!("rs-prep up {vip}"))
}
