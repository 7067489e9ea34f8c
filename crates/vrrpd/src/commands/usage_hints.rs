//! Hints for invalid command lines whose intent is clear: guessed subcommands, keepalived's options, or only `-v`.

use std::ffi::OsString;

use clap::Parser;
use clap::error::ErrorKind;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::shell;
use lvs_core::sys::process::deployment::Deployment;
use lvs_supervisor::Options;

use super::args::Cli;

/// Nonexistent subcommands that admins may try, and what to run instead. Suggesting the closest spelling would mislead:
/// for `failover` it is `handover`, which stops keepalived, and for `unrelease` it is `release`.
const GUESSES: [(&str, &str); 5] = [
    (
        "failover fallover switchover switch handoff maintenance maint standby backup demote stepdown resign yield drain \
         evacuate pause suspend offline",
        "did you mean 'release'? It moves the VIPs to another router and keeps this host out of the election until 'vrrpd resume'",
    ),
    (
        "failback fallback switchback unrelease undrain unpause unstandby rejoin online",
        "did you mean 'resume'? It ends maintenance and lets this host rejoin the election",
    ),
    (
        "takeover promote master preempt",
        "to move the VIPs to this host, run 'vrrpd release' on the current master; 'vrrpd is-master' tests whether this host has them",
    ),
    ("state show list info", "did you mean 'status'?"),
    ("validate verify test configtest checkconfig", "did you mean 'check'?"),
];

/// Options with which other daemons validate their configuration. By spelling, `--default-config` would be suggested.
const CHECK_OPTIONS: [&str; 5] =
    ["--check-config", "--config-check", "--test-config", "--configtest", "--validate"];

/// Returns a message that names the right command, or `None` if the command line is valid or its intent is unknown.
pub(super) fn hint(args: &[OsString]) -> Option<String> {
    let error = Cli::try_parse_from(args).err()?;
    if let Some(hint) = subcommand_hint(args) {
        return Some(hint);
    }
    let has = |option: &str| args.iter().any(|arg| arg.as_encoded_bytes().starts_with(option.as_bytes()));
    if has("-i") && (has("--vrid") || has("--vip")) && !has("--interface") {
        return Some("-i is short for --config-id, as in keepalived; did you mean '--interface'?".to_owned());
    }
    match error.kind() {
        ErrorKind::UnknownArgument if CHECK_OPTIONS.into_iter().any(has) => {
            Some("no option validates the configuration; did you mean 'vrrpd check'?".to_owned())
        }
        ErrorKind::UnknownArgument => keepalived_hint(args),
        // There is no default configuration file, so that the daemon is never started by mistake.
        ErrorKind::MissingRequiredArgument if args.iter().skip(1).all(|arg| arg == "-v") => Some(format!(
            "no configuration or subcommand given: 'vrrpd --config {DEFAULT_PATH}' runs VRRP in the foreground{}; \
             'vrrpd status' queries a running daemon, and 'vrrpd --help' shows the rest",
            as_a_service(&["vrrpd"])
        )),
        _ => None,
    }
}

/// Looks up the subcommand in [`GUESSES`], ignoring case, hyphens and underscores.
fn subcommand_hint(args: &[OsString]) -> Option<String> {
    let typed = args.iter().skip(1).find(|arg| *arg != "help")?.to_str()?;
    let name = typed.to_ascii_lowercase().replace(['-', '_'], "");
    let (_, advice) = GUESSES.iter().find(|(guesses, _)| guesses.split(' ').any(|guess| guess == name))?;
    (!typed.starts_with('-')).then(|| format!("'{typed}' is not a subcommand; {advice}"))
}

/// Returns a hint with the equivalent command if `args` is a keepalived command line.
fn keepalived_hint(args: &[OsString]) -> Option<String> {
    // `--signum` and `--namespace` have no equivalent.
    let options =
        Options::read(args.to_vec()).ok().filter(|o| o.signum.is_none() && o.namespace.is_none())?;
    let id = options.config_id.map_or_else(String::new, |id| format!(" --config-id {}", shell::word(&id)));
    let file = format!("{}{id}", shell::path(&options.file));
    if options.config_test.is_some() {
        return Some(format!("these are keepalived's options; the equivalent is: tcpcheck check {file}"));
    }
    let verbose = if options.log_detail { " -v" } else { "" };
    let vrrpd = format!("vrrpd --config {file}{verbose}");
    let tcpcheck = format!("tcpcheck watch --ipvs --config {file}");
    let (commands, daemons): (_, &[_]) = match (options.vrrp, options.check) {
        (true, false) => (vrrpd, &["vrrpd"]),
        (false, true) => (tcpcheck, &["tcpcheck"]),
        _ => (format!("{vrrpd}, and for the health checks: {tcpcheck}"), &["tcpcheck", "vrrpd"]),
    };
    Some(format!(
        "these are keepalived's options; the equivalent is: {commands}; that stays in the foreground and logs to standard error{}",
        as_a_service(daemons)
    ))
}

/// Returns a clause with the command that starts the units of these daemons, or nothing if this host uses none.
fn as_a_service(daemons: &[&str]) -> String {
    let deployment = Deployment::detect();
    let mut units: Vec<&str> = daemons.iter().filter_map(|daemon| deployment.unit(daemon)).collect();
    units.dedup();
    if units.is_empty() {
        String::new()
    } else {
        format!("; as a service: systemctl start {}", units.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint_for(line: &str) -> String {
        hint(&line.split(' ').map(OsString::from).collect::<Vec<_>>()).unwrap_or_default()
    }

    #[test]
    fn guessed_subcommands_lead_to_the_one_with_that_effect() {
        for (lines, advice) in [
            (
                "failover,failover VI_1,Fail-Over,help failover,switchover,maintenance on,standby",
                "mean 'release'",
            ),
            ("failback,unrelease VI_1,undrain", "mean 'resume'"),
            ("takeover,promote", "'vrrpd release' on the current master"),
            ("show", "mean 'status'"),
            ("--check-config,--config /a --validate,--check-config=/a", "mean 'vrrpd check'"),
        ] {
            for line in lines.split(',') {
                let hint = hint_for(&format!("vrrpd {line}"));
                assert!(hint.contains(advice), "{line}: {hint}");
                assert!(!hint.contains("handover"), "{line}: {hint}");
            }
        }
    }

    #[test]
    fn typos_and_instance_names_are_not_guesses() {
        for line in
            ["vrrpd handovr", "vrrpd release standby", "vrrpd release standby extra", "vrrpd --standby"]
        {
            assert_eq!(hint_for(line), "", "{line}");
        }
    }

    #[test]
    fn config_id_beside_a_router_suggests_interface() {
        assert!(hint_for("vrrpd -i eth0 --vrid 51 --vip 10.0.0.1").contains("did you mean '--interface'"));
        assert_eq!(hint_for("vrrpd -i one --interface eth0 --vrid 51"), "");
    }

    #[test]
    fn keepalived_options_are_translated() {
        assert!(hint_for("vrrpd -t -f /a.conf").ends_with(": tcpcheck check /a.conf"));
        assert!(hint_for("vrrpd --config-test").ends_with(&format!(": tcpcheck check {DEFAULT_PATH}")));
        let daemon = hint_for("vrrpd -n -l -D -f /a.conf");
        assert!(daemon.contains(": vrrpd --config /a.conf -v, and"), "{daemon}");
        assert!(daemon.contains("--ipvs --config /a.conf;"), "{daemon}");
        assert!(hint_for("vrrpd -P -n").contains(&format!(": vrrpd --config {DEFAULT_PATH};")));
        assert!(hint_for("vrrpd --check -f /a").contains(": tcpcheck watch --ipvs --config /a;"));
        assert!(hint_for("vrrpd -n -i one -f /a").contains(": vrrpd --config /a --config-id one, and"));
        assert_eq!(hint_for("vrrpd --signum=RELOAD"), "");
        assert!(hint_for("vrrpd -v").contains("in the foreground"));
        assert_eq!(hint_for("vrrpd --no-such"), "");
        assert_eq!(hint_for("vrrpd --config /a"), "");
    }
}
