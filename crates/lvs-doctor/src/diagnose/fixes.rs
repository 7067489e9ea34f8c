//! The commands that several diagnoses print as their fix.

use std::net::IpAddr;

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::firewall::Ruleset;
use lvs_core::shell::word;
use lvs_protocol::config_source::{APPLY_COMMAND, hint_for_rules};
use lvs_protocol::firewall_rules;
use lvs_protocol::options_file::{self, Daemon};

use crate::evidence::{Evidence, TableServer};
use crate::observe::layout::Layout;
use crate::observe::network::Network;

pub(super) const RELOAD_ALL: &str = "vrrpd reload --all";
const EDIT_RULES: &str = "lvs-apply --edit";
const EDIT_OPTIONS: &str = "lvs-apply --edit options";
const EDIT_BOTH: &str = "lvs-apply --edit both";

/// Returns the command that applies a changed file. That is the untested `reload` only if lvs-apply cannot handle this host.
pub(super) fn apply_or<'a>(evidence: &Evidence, reload: &'a str) -> &'a str {
    if suits_lvs_apply(evidence) { APPLY_COMMAND } else { reload }
}

/// Returns true if lvs-apply finds the daemons, and would not demand the start of one that this host does without.
fn suits_lvs_apply(Evidence { config, daemons, .. }: &Evidence) -> bool {
    let lacks_vrrpd = config.needs("vrrpd") && !daemons.running.contains("vrrpd");
    let lacks_tcpcheck = !config.summary.services.is_empty() && !daemons.running.contains("tcpcheck");
    match daemons.layout {
        // A table without health checks may be loaded by ipvsctl.
        Layout::Standard => !lacks_tcpcheck || config.needs("tcpcheck"),
        Layout::HalfOfKeepalived => !lacks_vrrpd && !lacks_tcpcheck,
        Layout::Custom => false,
    }
}

/// Returns true if `lvs-apply --edit` works here, which it does if neither daemon reads a keepalived.conf.
pub(super) fn edits_copies(evidence @ Evidence { config, daemons, .. }: &Evidence) -> bool {
    let reads_config = config.vrrp_file.is_some() || config.is_file_read && !config.has_rules;
    let would_read_default = config.has_keepalived_conf && !(config.has_rules && config.has_vrrp_options);
    !reads_config
        && !would_read_default
        && daemons.deployment.compatibility() == Compatibility::Native
        && suits_lvs_apply(evidence)
}

/// Returns the command that edits a copy of `file`, and installs it only if it passes the tests, if there is one.
pub(super) fn tested_edit(evidence: &Evidence, file: &str) -> Option<&'static str> {
    if !edits_copies(evidence) {
        None
    } else if file == options_file::PATH {
        Some(EDIT_OPTIONS)
    } else {
        (evidence.config.has_rules && file == evidence.config.file).then_some(EDIT_RULES)
    }
}

/// Returns the fix that makes `change` in the configuration, and applies it.
pub(super) fn edit(evidence: &Evidence, change: &str) -> String {
    if let Some(command) = tested_edit(evidence, &evidence.config.file) {
        return format!("{command}  # {change}");
    }
    format!("vi {}{}  # {change}", word(&evidence.config.file), and_apply(evidence))
}

/// Returns the fix that changes a service: `in_conf` in keepalived.conf, or `in_rules` in a saved table. It edits the file,
/// because `ipvsctl -E` and `-e` reset every option that is not repeated.
pub(super) fn edit_service(evidence: &Evidence, in_conf: &str, in_rules: &str) -> String {
    let change = if evidence.config.is_table { in_rules } else { in_conf };
    if !evidence.config.has_unsaved_changes {
        return edit(evidence, change);
    }

    // The cause may be one of the unsaved changes.
    if edits_copies(evidence) {
        edit(evidence, &format!("keep the unsaved changes that it shows, and {change}"))
    } else if has_edited_rules(evidence) {
        edit(evidence, change)
    } else {
        // After an edit in place, the reload would refuse to drop them.
        format!("{} && {}", save(&evidence.config.file), edit(evidence, change))
    }
}

fn save(rules: &str) -> String {
    format!("ipvsctl save {}", word(rules))
}

/// Returns true if the rules file has services, and has changed since tcpcheck loaded it.
fn has_edited_rules(Evidence { config, daemons, .. }: &Evidence) -> bool {
    let loaded = daemons.status("tcpcheck").and_then(|status| status.config);
    !config.has_no_saved_rules && loaded.is_some_and(|loaded| loaded.changed_on_disk == Some(true))
}

/// Returns the fix for a rules file that differs from the running table.
pub(super) fn reconcile_rules(evidence: &Evidence) -> String {
    let (file, apply) = (&evidence.config.file, apply_or(evidence, "tcpcheck reload"));
    let config = &evidence.config;
    let is_invalid = config.saved_table.is_none() && !config.has_no_saved_rules;
    if is_invalid && edits_copies(evidence) {
        return format!("{EDIT_RULES}  # correct the file; 'lvs-apply -n' shows its errors");
    }

    // A save would keep a wrong or temporary change for good.
    let has_only_unsaved_changes = config.has_unsaved_changes && !has_edited_rules(evidence);
    if has_only_unsaved_changes && !config.has_no_saved_rules && edits_copies(evidence) {
        format!("{EDIT_RULES}  # keep the unsaved changes that it shows, or quit to learn how to drop them")
    } else if !has_edited_rules(evidence) {
        save(file)
    } else if evidence.config.has_unsaved_changes {
        let choice = format!("to keep the changes of both, run 'ipvsctl save' and then '{apply}'");
        format!("ipvsctl diff {}  # {choice}", word(file))
    } else {
        apply.to_owned()
    }
}

/// Returns the commands that change a VRRP instance, which may be defined by options instead of a file.
pub(super) fn edit_vrrp(evidence: &Evidence, change: &str) -> String {
    if evidence.config.has_vrrp_options {
        edit_options(evidence, Daemon::Vrrpd, change)
    } else {
        edit_vrrp_keyword(evidence, change)
    }
}

/// Like [`edit_vrrp`], for adding or removing a VIP. Its services must change in the same run.
pub(super) fn edit_vips(evidence: &Evidence, change: &str) -> String {
    let fix = edit_vrrp(evidence, change);
    match fix.strip_prefix(EDIT_OPTIONS) {
        Some(comment) if evidence.config.has_rules => format!("{EDIT_BOTH}{comment}"),
        _ => fix,
    }
}

/// Like [`edit_vrrp`], for the password.
pub(super) fn edit_password(evidence: &Evidence, change: &str) -> String {
    let has_options =
        evidence.config.has_vrrp_options && evidence.daemons.options_checksum(Daemon::Vrrpd).is_some();
    if has_options && !edits_copies(evidence) {
        return format!("vi {} && {RELOAD_ALL}  # {change}", options_file::PATH);
    }
    edit_vrrp(evidence, change)
}

/// Returns the name of a VRRP setting on this director: its keyword in keepalived.conf, or the option of vrrpd.
pub(super) fn vrrp_setting<'a>(evidence: &Evidence, keyword: &'a str) -> &'a str {
    match keyword {
        _ if !evidence.config.has_vrrp_options => keyword,
        "interface" => "--interface",
        "virtual_ipaddress" => "--vip",
        "advert_int" => "--interval",
        "version" => "--v3",
        "auth_pass" | "auth_type" => "--password-file",
        _ => keyword,
    }
}

/// Like [`edit_vrrp`], for a change that no option of vrrpd can make.
pub(super) fn edit_vrrp_keyword(evidence: &Evidence, change: &str) -> String {
    if evidence.config.has_vrrp_options {
        format!("man lvs-keepalived.conf  # with a keepalived.conf instead of vrrpd's options: {change}")
    } else if let Some(file) = &evidence.config.vrrp_file {
        format!("vi {} && {}  # {change}", word(file), apply_or(evidence, "vrrpd reload"))
    } else {
        edit(evidence, change)
    }
}

/// Returns the commands that move a VRRP instance to another interface.
pub(super) fn change_interface(evidence: &Evidence, interface: &str) -> String {
    edit_vrrp(evidence, &format!("write {} {interface}", vrrp_setting(evidence, "interface")))
}

/// Returns the commands that change a daemon's options. A typo must not stop the daemon.
pub(super) fn edit_options(evidence: &Evidence, daemon: Daemon, change: &str) -> String {
    match apply_options(evidence, daemon) {
        Some(_) if edits_copies(evidence) => format!("{EDIT_OPTIONS}  # {change}"),
        Some(apply) => format!("vi {} && {apply}  # {change}", options_file::PATH),
        None => format!("restart {} with other options  # {change}", daemon.name()),
    }
}

/// Returns the commands that validate and apply the options file, or `None` if the daemon does not use it.
pub(super) fn apply_options(evidence: &Evidence, daemon: Daemon) -> Option<String> {
    let daemons = &evidence.daemons;
    // Both commands name each option that needs a restart.
    if daemons.options_checksum(daemon).is_some() {
        return Some(apply_or(evidence, RELOAD_ALL).to_owned());
    }
    let unit = daemons.deployment.unit(daemon.name())?;
    Some(format!("{} check --options && systemctl restart {unit}", daemon.name()))
}

/// Returns the commands that make the daemons use the file, each after ` && `.
pub(super) fn and_apply(evidence: &Evidence) -> String {
    if !suits_lvs_apply(evidence) {
        return and_reload(evidence);
    }
    let (mut commands, mut is_loaded) = (Vec::new(), false);
    for name in ["tcpcheck", "vrrpd"] {
        match evidence.daemons.status(name) {
            Some(status) => is_loaded |= status.config.is_some(),
            None if evidence.config.needs(name) => commands.push(format!(" && {}", start(evidence, name))),
            None => {}
        }
    }
    commands.dedup();
    // lvs-apply applies nothing while a daemon is stopped, so it comes last.
    if is_loaded {
        commands.push(format!(" && {APPLY_COMMAND}"));
    }
    commands.concat()
}

/// Like [`and_apply`], after a change of a script or a key file, which lvs-apply does not notice.
pub(super) fn and_reload(evidence: &Evidence) -> String {
    let mut commands = Vec::new();
    for name in ["tcpcheck", "vrrpd"] {
        match evidence.daemons.status(name) {
            Some(status) if status.config.is_some() => commands.push(format!(" && {name} reload")),
            None if evidence.config.needs(name) => commands.push(format!(" && {}", start(evidence, name))),
            _ => {}
        }
    }
    commands.dedup();
    commands.concat()
}

pub(super) fn start(evidence: &Evidence, daemon: &str) -> String {
    let (command, file) = (evidence.daemons.deployment.start(daemon), &evidence.config.file);
    if evidence.config.has_rules {
        hint_for_rules(&command, file)
    } else {
        command.replace(DEFAULT_PATH, &word(file))
    }
}

/// Returns the command that moves the VIPs of an instance. The other directors may get the same advice, so the last one
/// must keep them.
pub(super) fn release(instance: &str, repair: &str) -> String {
    format!("vrrpd release {}  # moves the VIP; {repair}, then run vrrpd resume", word(instance))
}

/// Returns the command that hides the clients' addresses from a NAT server, so that its routes do not matter.
pub(super) fn snat(evidence: &Evidence, server: IpAddr) -> String {
    let tool = if server.is_ipv4() { "iptables" } else { "ip6tables" };
    format!("{} && {tool} -t nat -A POSTROUTING -d {server} -j MASQUERADE", keep_conntrack(evidence))
}

/// Returns the commands that make connection tracking follow the NAT connections.
pub(super) fn keep_conntrack(Evidence { ipvs, rules, .. }: &Evidence) -> String {
    let with_nat = ipvs.services().iter().filter(|service| service.servers.iter().any(TableServer::is_nat));
    let services = with_nat.filter_map(|service| Some((service.protocol(), service.endpoint()?)));
    firewall_rules::keep_conntrack(rules.get().unwrap_or(&Ruleset::default()), services)
}

/// Returns what is wrong with an interface that cannot be used, and the fix.
pub(super) fn dead_link(network: &Network, interface: &str) -> (&'static str, String) {
    let name = word(interface);
    match network.link_named(interface) {
        None => ("does not exist", "ip -brief link  # create it, or correct the configuration".to_owned()),
        Some(link) if link.up => {
            ("has no carrier", format!("ethtool {name}  # check its cable and its switch port"))
        }
        Some(_) => ("is down", format!("ip link set {name} up")),
    }
}
