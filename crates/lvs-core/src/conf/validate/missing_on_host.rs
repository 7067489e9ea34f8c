//! Advice about interfaces that the host lacks, and scripts that it cannot run.

use std::collections::HashSet;

use crate::conf::Host;
use crate::conf::findings::Findings;
use crate::conf::model::{CheckKind, Command, Config, Instance};

const PROGRAM_HELP: &str = "correct the path, the permissions or the user, or install the program";
/// The words that only a shell understands at the start of a command.
const SHELL_WORDS: [&str; 9] = ["[[", "if", "!", "{", "exit", "exec", "cd", "source", "."];

fn help_for(command: &Command) -> &'static str {
    let is_shell_syntax =
        |word: &String| SHELL_WORDS.contains(&word.as_str()) || word.starts_with(['<', '(']);
    if command.argv.first().is_some_and(is_shell_syntax) {
        "this is shell syntax, but no shell runs the line: put it into a script, or after /bin/bash -c"
    } else {
        PROGRAM_HELP
    }
}

pub(super) fn unrunnable_check_programs(config: &Config, host: &Host, findings: &mut Findings) {
    let servers = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers);
    for rs in servers {
        for check in &rs.checks {
            let CheckKind::Misc(misc) = &check.kind else { continue };
            let Some(why) = host.refused.get(&misc.command.program_and_user()) else { continue };
            let message = format!(
                "{why}: this health check is disabled and treats real_server {} as up",
                rs.endpoint.value
            );
            findings.warning("no-program", misc.command.argv.place, message).help(help_for(&misc.command));
        }
    }
}

/// Warns about tracked scripts that cannot be run. Untracked scripts never run anyway.
pub(super) fn unrunnable_tracked_scripts(config: &Config, host: &Host, findings: &mut Findings) {
    for script in config.tracked_scripts() {
        let Some(why) = host.refused.get(&script.command.program_and_user()) else { continue };
        let message = format!(
            "{why}: vrrp_script {} is disabled, and the instances that track it ignore it",
            script.name.value
        );
        findings.warning("no-program", script.command.argv.place, message).help(help_for(&script.command));
    }
}

/// Warns once per program about notify scripts that cannot be run.
pub(super) fn unrunnable_notify_scripts(config: &Config, host: &Host, findings: &mut Findings) {
    let mut reported = HashSet::new();
    for command in config.notifiers() {
        let Some((program, why)) = host.refused.get_key_value(&command.program_and_user()) else { continue };
        if reported.insert(program) {
            let message = format!("{why}: this notify script will not run");
            let mut help = PROGRAM_HELP.to_owned();
            if command.user.is_some() {
                help += "; the word after the command is read as a user name";
            }
            findings.warning("no-program", command.argv.place, message).help(help);
        }
    }
}

pub(super) fn missing_interfaces(config: &Config, i: &Instance, host: &Host, findings: &mut Findings) {
    let vmac = i.vmac.as_ref().map(|v| v.name.value.as_str());
    let own = i.interface.iter();
    let vips = i.addresses.iter().chain(&i.excluded).map(|a| &a.dev).filter(|d| d.is_written());
    let tracked = i.track.interfaces.iter().map(|r| &r.name);
    for name in own.chain(vips).chain(tracked) {
        if !host.interfaces.contains(&name.value) && vmac != Some(name.as_str()) {
            let prevents_start = i.interface.as_ref() == Some(name) && !*config.global.dynamic_interfaces;
            let consequence = if prevents_start {
                "vrrpd does not start without it, unless global_defs has dynamic_interfaces".to_owned()
            } else {
                format!("{} waits in FAULT until it appears", i.name.value)
            };
            let message = format!("this host has no interface {}: {consequence}", name.value);
            let near = crate::text::nearest(name, host.interfaces.iter().map(String::as_str));
            let available = || host.interfaces.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let help = near
                .map_or_else(|| format!("the host has {}", available()), |n| format!("did you mean '{n}'?"));
            findings.warning("no-interface", name.place, message).help(help);
        }
    }
}
