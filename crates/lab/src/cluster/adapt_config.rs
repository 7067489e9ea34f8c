//! Replaces or removes the parts of a configuration that the lab cannot provide, such as scripts, email and routes.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::conf::At;
use lvs_core::conf::model::{
    Address, Check, CheckKind, Command, Config, Http, Mail, Notify, Probe, Tracking,
};

use super::tested_services::client_protocol;
use crate::tools::traffic::ClientProtocol;

/// A path that exists while the application on a director is running. Tracking scripts test for it.
pub const ALIVE: &str = "/run/program.alive";
/// The process name of the application on a director, for `vrrp_track_process`.
pub const PROGRAM: &str = "program";
/// The path of the script that replaces a `MISC_CHECK`. It sends a client request to the real server.
pub const CHECK: &str = "/run/check";
/// The directory of the tracked files.
pub const FILES: &str = "/run/tracked";

/// Messages for the user about what was assumed or omitted, without duplicates.
pub(super) type Notes = BTreeSet<String>;

/// Modifies a configuration so that it runs in the lab, and records the changes in `notes`.
pub(super) fn adapt(config: &mut Config, notes: &mut Notes) {
    global(config, notes);
    let mut notifiers = config.notifiers().map(|c| c.argv.join(" ")).collect::<BTreeSet<_>>();
    let notify = config.instances.iter_mut().map(|i| &mut i.notify);
    notify.chain(config.sync_groups.iter_mut().map(|g| &mut g.notify)).for_each(remove_notify_scripts);
    tracked(config, notes);
    for server in &mut config.virtual_servers {
        (server.quorum_up, server.quorum_down, server.mail) = (None, None, None);
        let client_protocol = client_protocol(server);
        for real in &mut server.real_servers {
            (real.notify_up, real.notify_down, real.mail) = (None, None, None);
            real.checks.retain_mut(|check| adapt_check(check, client_protocol, notes));
        }
    }
    notifiers.remove("");
    if !notifiers.is_empty() {
        notes.insert(format!("notify scripts are not run: {}", abbreviate(notifiers)));
    }
    interfaces(config, notes);
}

fn global(config: &mut Config, notes: &mut Notes) {
    let global = &mut config.global;
    for command in [global.startup_script.take(), global.shutdown_script.take()].into_iter().flatten() {
        notes.insert(format!("not run: {}", command.argv.join(" ")));
    }
    (global.notify_fifo, global.vrrp_fifo, global.lvs_fifo) = (None, None, None);
    (global.net_namespace, global.mail) = (None, Mail::default());
    (global.instance, global.use_pid_dir, global.umask) = Default::default();
    (global.script_user, global.script_group) = (Some(At::assumed("root".to_owned())), None);
    (global.script_security, global.delay_after_boot) = (At::default(), At::default());
    let routes = config.static_routes.len() + config.static_rules.len();
    let virtual_routes = config.instances.iter().map(|i| i.routes.len() + i.rules.len()).sum::<usize>();
    if routes + virtual_routes > 0 {
        notes.insert(format!("{} routes and rules are omitted", routes + virtual_routes));
    }
    (config.static_routes, config.static_rules, config.track_groups) = Default::default();
    for instance in &mut config.instances {
        (instance.routes, instance.rules) = Default::default();
        // The lab has no key files, and a printed configuration has no keys.
        if instance.auth_hmac.take().is_some() {
            notes.insert("auth_hmac is omitted".to_owned());
        }
    }
}

fn remove_notify_scripts(notify: &mut Notify) {
    let Notify { master, backup, fault, stop, deleted, master_rx_lower_pri, any, mail, .. } = notify;
    for command in [master, backup, fault, stop, deleted, master_rx_lower_pri, any] {
        *command = None;
    }
    *mail = None;
}

/// Points tracked scripts and processes at the test application, relocates tracked files, and removes BFD.
fn tracked(config: &mut Config, notes: &mut Notes) {
    let scripts: BTreeSet<_> = config.tracked_scripts().map(|s| s.command.argv.join(" ")).collect();
    if !scripts.is_empty() {
        notes.insert(format!(
            "a check of the test application replaces the tracking scripts {}",
            abbreviate(scripts)
        ));
    }
    for script in &mut config.scripts {
        script.command = command(["/usr/bin/test", "-e", ALIVE]);
    }
    for process in &mut config.track_processes {
        notes.insert(format!(
            "the test application replaces the tracked process {}",
            process.process.join(" ")
        ));
        process.process = At::assumed(vec![PROGRAM.to_owned()]);
        (process.param_match, process.quorum, process.quorum_max) = (None, At::assumed(1), None);
        process.full_command = At::default();
    }
    let files: BTreeSet<String> = config.track_files.iter().map(|f| f.path.value.clone()).collect();
    if !files.is_empty() {
        notes.insert(format!("tracked files contain 0: {}", abbreviate(files)));
    }
    // A shell creates these files, so their paths must not come from the user's configuration.
    for (number, file) in config.track_files.iter_mut().enumerate() {
        (file.path, file.init) = (At::assumed(format!("{FILES}/{number}")), None);
    }
    let tracking = config.instances.iter_mut().map(|i| &mut i.track);
    let all = tracking.chain(config.sync_groups.iter_mut().map(|g| &mut g.track));
    all.for_each(|t: &mut Tracking| t.bfd.clear());
    if !std::mem::take(&mut config.bfd_sessions).is_empty() {
        notes.insert("BFD sessions are omitted".to_owned());
    }
}

/// Adapts a health check so that the test servers pass it. Returns false if the check must be removed.
fn adapt_check(check: &mut Check, client_protocol: ClientProtocol, notes: &mut Notes) -> bool {
    let Probe { connect_to, bind_addr, bind_port, bind_if, mark, .. } = &mut check.probe;
    (*bind_addr, *bind_port, *bind_if, *mark) = (None, None, None, At::default());
    match &mut check.kind {
        CheckKind::Http(http) | CheckKind::Ssl(http) => remove_content_match(http, notes),
        CheckKind::Misc(misc) => {
            notes.insert(format!("a client request replaces the MISC_CHECK {}", {
                abbreviate([misc.command.argv.first().cloned().unwrap_or_default()].into())
            }));
            misc.command = command([CHECK, &connect_to.to_string(), client_protocol.word()]);
        }
        CheckKind::Bfd(_) => return false,
        _ => {}
    }
    true
}

/// Removes content matching from an HTTP check, since the real pages are unknown.
fn remove_content_match(http: &mut Http, notes: &mut Notes) {
    for url in &mut http.urls {
        let content = url.digest.take().map(|_| "digest").or(url.regex.take().map(|_| "regex"));
        if let Some(keyword) = content {
            notes.insert(format!("HTTP checks test only the status code, not the {keyword}"));
        }
        url.regex_options.clear();
        (url.regex_no_match, url.regex_min_offset, url.regex_max_offset) =
            (At::default(), At::default(), None);
    }
}

fn command<const N: usize>(words: [&str; N]) -> Command {
    Command { argv: At::assumed(words.map(str::to_owned).into()), user: None, group: None }
}

/// Lists the first two names, truncated, and the number of remaining ones.
fn abbreviate(names: BTreeSet<String>) -> String {
    let more = names.len().saturating_sub(2);
    let cut = |name: String| match name.char_indices().nth(60) {
        Some((end, _)) => format!("{}..", &name[..end]),
        None => name,
    };
    let shown: Vec<_> = names.into_iter().take(2).map(cut).collect();
    let rest = if more > 0 { format!(" and {more} more") } else { String::new() };
    shown.join(", ") + &rest
}

/// Gives every instance a valid interface name, so that templates with placeholders also work.
fn interfaces(config: &mut Config, notes: &mut Notes) {
    let mut names = BTreeMap::new();
    for instance in &mut config.instances {
        let written = instance.interface.get_or_insert_with(At::default);
        rename(written, &mut names);
        let name = written.value.clone();
        for Address { dev, .. } in instance.addresses.iter_mut().chain(&mut instance.excluded) {
            if dev.is_empty() { dev.value.clone_from(&name) } else { rename(dev, &mut names) }
        }
        instance.track.interfaces.iter_mut().for_each(|i| rename(&mut i.name, &mut names));
    }
    for group in &mut config.sync_groups {
        group.track.interfaces.iter_mut().for_each(|i| rename(&mut i.name, &mut names));
    }
    config.global.sync_daemon.iter_mut().for_each(|d| rename(&mut d.interface, &mut names));
    config.static_addresses.iter_mut().for_each(|a| rename(&mut a.address.dev, &mut names));
    for (old, new) in names {
        let old = if old.is_empty() { "an interface without a name" } else { &old };
        notes.insert(format!("{old} is renamed to {new}"));
    }
}

/// Replaces an invalid interface name. The same input always gets the same replacement.
fn rename(name: &mut At<String>, names: &mut BTreeMap<String, String>) {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if name.is_empty() || name.len() > 15 || !name.chars().all(is_valid) {
        let next = format!("lan{}", names.len() + 1);
        name.value = names.entry(name.value.clone()).or_insert(next).clone();
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;

    #[test]
    fn external_dependencies_are_replaced_and_reported() {
        let text = "vrrp_script chk {\n script \"/opt/check.sh\"\n}\n\
            vrrp_instance A {\n interface <--NIC-->\n virtual_router_id 1\n virtual_ipaddress {\n 10.0.0.1\n }\n\
            notify_master /opt/master.sh\n track_script {\n chk\n }\n}\n\
            virtual_server 10.0.0.1 80 {\n protocol TCP\n real_server 10.0.0.2 80 {\n MISC_CHECK {\n misc_path /opt/misc.sh\n }\n }\n}\n\
            track_file a'$(reboot)' {\n file /opt/number\n}\n";
        let (mut config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let mut notes = Notes::new();
        adapt(&mut config, &mut notes);
        let printed = lvs_core::conf::print::print(&config);
        assert!(!printed.contains("/opt") && !printed.contains("NIC"), "{printed}");
        assert_eq!(*config.track_files[0].path, format!("{FILES}/0"), "the path is passed to a shell");
        for word in ["/opt/check.sh", "/opt/master.sh", "/opt/misc.sh", "<--NIC--> is renamed to lan1"] {
            assert!(notes.iter().any(|n| n.contains(word)), "{word}: {notes:?}");
        }
    }
}
