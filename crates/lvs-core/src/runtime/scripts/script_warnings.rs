//! Warns about scripts that are run but will not work as intended.
//!
//! These are scripts with an unusable `#!` line or on a `noexec` mount, and scripts that stop, kill or look for keepalived while the daemons run under
//! their own names.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::Read;
use std::path::Path;

use super::job::ScriptPolicy;
use super::security;
use crate::compatibility::Compatibility;
use crate::conf::model::{CheckKind, Command, Notify, VirtualServer};
use crate::conf::schema::Tool;
use crate::conf::{Config, Diag, Excerpt, Place, Severity};
use crate::keepalived_in_scripts::find_keepalived_use;
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::shebang::{self, check_interpreter};
use crate::sys::file;
use crate::text::lossy;

const CODE: &str = "script-uses-keepalived";
const HELP: &str = "install the package lvs-tools-keepalived and run keepalived.service (doc/migration.md), or change the script; \
                    a check gives up the VIP by exiting with status 1";

const UNSTARTABLE_CODE: &str = "no-program";
const UNSTARTABLE_HELP: &str =
    "as in keepalived, a check that has never started counts as passed; otherwise its exit status counts";

const PROVISIONAL_HELP: &str =
    "give the script a #! line and its whole path, so that it counts in full from the start";

/// Only this much of a script is searched.
const MAX_SCRIPT_BYTES: u64 = 256 * 1024;

/// Returns the warnings about scripts that a daemon logs when it loads `config`.
pub fn startup_warnings(compatibility: Compatibility, config: &Config, daemon: Tool) -> Vec<String> {
    let line = |(place, message): (Place, String), code: &str, help: &str| {
        format!("{}: {message} [{code}]; {help}", config.files.show(place))
    };
    let mut lines: Vec<String> = unstartable(config, daemon)
        .into_iter()
        .map(|found| line(found, UNSTARTABLE_CODE, UNSTARTABLE_HELP))
        .collect();
    if compatibility.warns_about_keepalived_in_scripts() {
        lines.extend(audit(config, daemon).into_iter().map(|found| line(found, CODE, HELP)));
    }
    lines
}

/// Returns the findings for `check`. `source` returns the text of a configuration file by its name.
pub(crate) fn findings(
    config: &Config,
    compatibility: Compatibility,
    mut source: impl FnMut(&str) -> Vec<u8>,
) -> Vec<Diag> {
    let mut findings = Vec::new();
    for daemon in [Tool::Vrrpd, Tool::Tcpcheck] {
        let found = [
            (Severity::Warning, UNSTARTABLE_CODE, UNSTARTABLE_HELP, unstartable(config, daemon)),
            (Severity::Warning, CODE, HELP, audit(config, daemon)),
            (
                Severity::Note,
                "provisional-check",
                PROVISIONAL_HELP,
                provisional(config, compatibility, daemon),
            ),
        ];
        for (severity, code, help, messages) in found {
            for (place, message) in messages {
                if findings.iter().any(|known: &Diag| known.message == message) {
                    continue;
                }
                let file = config.files.name(place.file).to_owned();
                let index = place.line.saturating_sub(1) as usize;
                let text = lossy(&source(&file)).lines().nth(index).unwrap_or_default().to_owned();
                let finding = Diag::new(severity, code, Some(Excerpt { file, place, text }), message);
                findings.push(Diag { help: Some(help.to_owned()), teller: Some(daemon), ..finding });
            }
        }
    }
    if !compatibility.warns_about_keepalived_in_scripts() {
        findings.retain(|finding| finding.code != CODE);
    }
    findings
}

/// Returns one message for each script that the kernel may not start, with the first place that names it.
fn unstartable(config: &Config, daemon: Tool) -> Vec<(Place, String)> {
    let mut seen = HashSet::new();
    let mut found = Vec::new();
    for command in commands(config, daemon) {
        let Some(program) = command.argv.first().filter(|program| seen.insert(*program)) else { continue };
        let Ok(path) = security::find(program) else { continue };
        if let Err(problem) = security::check_mount(&path).and_then(|()| check_interpreter(&path)) {
            found.push((command.argv.place, problem.to_string()));
        } else if shebang::is_missing(&path) {
            let message = format!(
                "{}: keepalived cannot start it, because its first line is not #!/bin/sh or similar; /bin/sh runs it here",
                path.display()
            );
            found.push((command.argv.place, message));
        }
    }
    found
}

/// Returns one message for each program of a provisional check.
fn provisional(config: &Config, compatibility: Compatibility, daemon: Tool) -> Vec<(Place, String)> {
    let policy = ScriptPolicy::new(&config.global).with_compatibility(compatibility);
    let effect = match daemon {
        Tool::Vrrpd => {
            "makes this host the last choice instead of causing FAULT, unless it begins to fail on the master"
        }
        _ => "removes no real server until it has passed for one of the same virtual server",
    };
    let mut seen = HashSet::new();
    let mut found = Vec::new();
    for command in checks(config, daemon).into_iter().filter(|c| seen.insert(c.program_and_user())) {
        let Ok((job, _)) = policy.prepare(command, &mut Accounts::default()) else { continue };
        if job.must_succeed_first() {
            found.push((
                command.argv.place,
                format!("keepalived does not run {}, so it {effect}", job.name()),
            ));
        }
    }
    found
}

/// Returns one warning for each script that stops, kills or looks for a process named keepalived, with the first
/// configuration location that names the script.
fn audit(config: &Config, daemon: Tool) -> Vec<(Place, String)> {
    let mut scanned: HashMap<&str, Option<String>> = HashMap::new();
    let mut reported = HashSet::new();
    let mut found = Vec::new();
    for command in commands(config, daemon) {
        let line = command.argv.join(" ");
        let inline =
            find_keepalived_use(&line).map(|_| format!("the command in line {}", command.argv.place.line));
        // An interpreter or sudo takes the script as an argument.
        let mut files =
            command.argv.iter().enumerate().filter(|(at, word)| *at == 0 || word.starts_with('/'));
        let culprit = inline.or_else(|| {
            files.find_map(|(_, word)| scanned.entry(word).or_insert_with(|| scan_file(word)).clone())
        });
        if let Some(culprit) = culprit.filter(|culprit| reported.insert(culprit.clone())) {
            let message = format!(
                "{culprit} stops, kills or looks for keepalived, but {} does not run under that name",
                daemon.name()
            );
            found.push((command.argv.place, message));
        }
    }
    found
}

fn commands(config: &Config, daemon: Tool) -> Vec<&Command> {
    let global = &config.global;
    let own_fifo = if daemon == Tool::Vrrpd { &global.vrrp_fifo } else { &global.lvs_fifo };
    let readers =
        [&global.notify_fifo, own_fifo].into_iter().flatten().filter_map(|fifo| fifo.script.as_ref());
    let mut all: Vec<&Command> =
        readers.chain(&global.startup_script).chain(&global.shutdown_script).collect();
    all.extend(checks(config, daemon));
    if daemon == Tool::Vrrpd {
        let notify =
            config.instances.iter().map(|i| &i.notify).chain(config.sync_groups.iter().map(|g| &g.notify));
        all.extend(notify.flat_map(Notify::commands));
    } else {
        all.extend(config.virtual_servers.iter().flat_map(VirtualServer::notifiers));
    }
    all
}

/// Returns the commands of a daemon's tracked scripts or `MISC_CHECK`s.
pub(crate) fn checks(config: &Config, daemon: Tool) -> Vec<&Command> {
    if daemon == Tool::Vrrpd {
        return config.tracked_scripts().map(|script| &script.command).collect();
    }
    let mut all = Vec::new();
    for check in config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks) {
        if let CheckKind::Misc(misc) = &check.kind {
            all.push(&misc.command);
        }
    }
    all
}

/// Returns `line N of FILE` if the script named by `word` stops, kills or looks for a process named keepalived.
fn scan_file(word: &str) -> Option<String> {
    let path = security::find(word).ok()?;
    let line = find_keepalived_use(&lossy(&read_script(&path)?))?;
    Some(format!("line {line} of {}", path.display()))
}

fn read_script(path: &Path) -> Option<Vec<u8>> {
    // Opening a device or reading a file in /proc can block or have side effects. Neither has a size.
    fs::metadata(path).ok().filter(|meta| meta.is_file() && meta.len() > 0)?;
    let file = file::open(path).ok()?;
    let mut text = Vec::new();
    file.take(MAX_SCRIPT_BYTES).read_to_end(&mut text).ok()?;
    (!text.contains(&0)).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conf::{Env, NoFiles, parse};

    #[test]
    fn reports_each_script_once_to_the_daemon_that_runs_it() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("chk");
        fs::write(&path, "#!/bin/sh\nkillall keepalived\n").unwrap();
        let script = path.display();
        let text = format!(
            "vrrp_script unused {{\nscript \"pkill keepalived\"\n}}\n\
             vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\n\
             notify_fault \"/bin/sh {script}\"\nnotify_stop {script}\n}}\n\
             virtual_server 10.0.0.100 80 {{\nprotocol TCP\nquorum_down \"systemctl stop keepalived\"\n\
             real_server 10.0.0.1 80 {{\n}}\n}}\n"
        );
        let config = parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0;
        let [vrrpd, tcpcheck] = [Tool::Vrrpd, Tool::Tcpcheck]
            .map(|daemon| startup_warnings(Compatibility::Native, &config, daemon));
        assert_eq!((vrrpd.len(), tcpcheck.len()), (1, 1), "{vrrpd:?} {tcpcheck:?}");
        assert!(vrrpd[0].starts_with("f:7:"), "{vrrpd:?}");
        assert!(vrrpd[0].contains(&format!("line 2 of {script} stops")), "{vrrpd:?}");
        assert!(tcpcheck[0].contains("the command in line 12 stops"), "{tcpcheck:?}");
    }

    #[test]
    fn bad_shebang_is_reported_by_check_and_at_startup() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("chk");
        fs::write(&path, "#!/no/such/python\n").unwrap();
        let text = format!(
            "vrrp_script chk {{\nscript {}\n}}\n\
             vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\ntrack_script {{\nchk\n}}\n}}\n",
            path.display()
        );
        let config = parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0;
        let (found, logged) = (
            findings(&config, Compatibility::Native, |_| text.clone().into_bytes()),
            startup_warnings(Compatibility::Native, &config, Tool::Vrrpd),
        );
        assert_eq!(found.iter().map(|f| (f.code, f.line())).collect::<Vec<_>>(), [("no-program", 2)]);
        assert!(matches!(&logged[..], [line] if line.contains("/no/such/python")), "{logged:?}");
    }
}
