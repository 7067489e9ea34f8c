use clap::Args;
use lvs_core::conf::Severity;

use super::check::has_options;
use super::next_start::arguments;
use super::validate::Accepted;
use super::*;
use crate::daemon_units::unit::ENVIRONMENT_FILES;
use crate::daemon_units::variable::Variable;

#[derive(Debug, Args)]
struct Options {
    #[arg(long)]
    interface: String,
    #[arg(long)]
    vip: Vec<u8>,
    #[arg(long, default_value_t = 100)]
    priority: u8,
    #[arg(long)]
    nopreempt: bool,
    #[arg(long)]
    password: Option<String>,
}

impl DaemonOptions for Options {
    const DAEMON: Daemon = Daemon::Vrrpd;

    fn problems(&self) -> Vec<Problem> {
        Vec::from_iter((self.interface == "gone").then(|| Problem::unavailable("gone", "no such interface")))
    }

    fn can_reload(&self, option: &str, _: &Self) -> bool {
        option == "vip"
    }
}

fn variable(text: &str) -> Variable {
    Variable::parse("VRRPD_OPTIONS", "f", text.replace('@', "VRRPD_OPTIONS"))
}

fn split(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

fn errors(text: &str) -> String {
    let variable = variable(text);
    let problems = Vec::from_iter(Accepted::<Options>::parse(&variable.words()).err());
    variable.findings(&problems, Severity::Error).iter().map(ToString::to_string).collect()
}

#[test]
fn error_names_the_line_and_the_fix() {
    for (text, place, fix) in [
        ("\n@=\"--interface e \\\n --vipp 1\"", "f:3:2:", "did you mean '--vip'?"),
        ("@='--interface e --vip 1\n--vip=300'", "f:2:1:", "0..=255"),
        ("@=\"--interface e\" # the LAN", "f:1:31:", "move it above"),
        ("@=\"--interface e\n# --vip 1\n\"", "f:2:1:", "move it above"),
        ("@=--interface e\nexport @=--interface f", "f:2:1:", "remove that word"),
        ("@=\"--interface e \u{2013}vip 1\"", "f:1:30:", "type hyphens"),
        ("@=\u{201c}--interface e\u{201d}", "f:1:15:", "type \" instead"),
        ("@=--interface\u{a0}e", "f:1:26:", "no-break space"),
        ("@=--interface e\n@=\"$@ --vip 1\"", "f:2:16:", "write the value"),
        ("@=--interface e\n@=--vip 1", "f:2:1:", "merge them"),
        ("@=\"--interface e\nTCPCHECK_OPTIONS=\"--via vip\"", "f:1:1:", "closing quote"),
        ("TCPCHECK_OPTIONS=\"--via vip\n@=\"--interface e\"", "f:2:1:", "closing quote"),
        ("VRRP_OPTIONS=--interface e", "f:1:1:", "write VRRPD_OPTIONS"),
        ("\u{feff}@=--interface e", "f:1:1:", "byte order mark"),
    ] {
        let error = errors(text);
        assert!(error.starts_with(place) && error.contains(fix), "{text}: {error}");
    }
}

#[test]
fn unusual_files_that_work_have_no_error() {
    for text in [
        "@='--interface e --password #a$\u{2013}'",
        "export @=--old\n@=--interface e\n#@=--new\n@_OLD=--old\nexport @",
        "@=\"--interface e\"\r\n",
    ] {
        assert_eq!(errors(text), "", "{text}");
    }
}

#[test]
fn ignored_text_gets_a_note_with_its_place() {
    for (text, place, cause) in [
        ("@=\"a\" --b", "f:1:19:", "inside the quotes"),
        ("@='é'\t'--b'", "f:1:20:", "joins"),
        ("@=\"a\" \\\n--b", "f:2:1:", "joins"),
        ("@=\"a\" #b", "f:1:19:", "above the variable"),
        ("@=a\n  --b", "f:2:3:", "ignores this line"),
        ("@=a\nOTHER=b\n\"--check c=d\"", "f:3:1:", "ignores this line"),
        ("@=a\n@+=\" --password secret\"", "f:2:1:", "'+='"),
        ("OTHER=a\n\u{a0}@=b", "f:2:1:", "a no-break space (U+00A0)"),
        ("@=a\n \u{3000} @=\"--password secret\"", "f:2:2:", "a full-width space (U+3000)"),
        ("@\u{200b}=a", "f:1:14:", "U+200B"),
        ("@=a\n\u{a0}--b", "f:2:1:", "inside the quotes"),
        ("@ += a", "f:1:1:", "'+='"),
        ("@=a\n# b \\\n @=c", "f:2:5:", "254"),
        ("@=\"a \\\n b \\ \n c\"", "f:2:4:", "a space"),
        ("@=\"a \\\r\n b\"\r\n", "f:1:18:", "carriage return"),
        ("@=a \\\r\n b", "f:1:17:", "carriage return"),
        ("@=a\nOTHER=\u{fffd}", "f:2:7:", "UTF-8"),
    ] {
        let notes = variable(text).ignored_text();
        assert_eq!(notes.len(), 1, "{text}");
        let note = notes[0].to_string();
        assert!(note.starts_with(&format!("{place} note")) && note.contains(cause), "{text}: {note}");
        assert!(!note.contains("secret"), "{note}");
    }
}

#[test]
fn text_that_takes_effect_gets_no_note() {
    for text in [
        "@=\"a \\\n  --b\n  --c\" \r\n",
        "@=\"a \" --b",
        "@=\"a\" \\\n  --b",
        "@=\"a\"'b'c\\ d",
        "\u{a0}\n\u{a0}#@=a\n#\u{a0}@=b\n\u{a0}OTHER=c\n@=d",
        "# a \\\n\n@=b",
        "# a \\\\\n@=b",
        "# a \\\r\n@=b",
        "#@=\"a \\\n# --b \u{fffd}\"\n@=c",
        "OTHER=\"a\" --b\nOTHER+=c\n@=d",
    ] {
        assert!(variable(text).ignored_text().is_empty(), "{text}");
    }
}

#[test]
fn other_variables_are_no_misspellings() {
    for name in ["SNMPD_OPTIONS", "KEEPALIVED_OPTIONS", "@_OLD", "OPTIONS"] {
        assert!(!variable(&format!("{name}=-x")).is_mentioned(), "{name}");
    }
}

#[test]
fn error_hides_the_password() {
    for option in [
        "--password secret",
        "--password=a=secret",
        "--pasword  secret",
        "--password 'a secret'",
        "--password a\\ secret",
        "--password \\\n secret",
        "--password\u{3000}secret",
        "\u{2013}password secret",
    ] {
        let error = errors(&format!("@=\"{option} --vip 300\""));
        assert!(error.contains("****** --vip 300") && !error.contains("secret"), "{error}");
    }
}

#[test]
fn file_is_the_source_only_if_the_arguments_end_with_its_words() {
    let is_source = |in_file| RunningOptions::new(&split("--interface e --vip 1"), split(in_file)).is_some();
    assert!(is_source("--vip 1") && is_source("--interface e --vip 1"));
    assert!(!is_source("") && !is_source("--interface e") && !is_source("--vip 2"));
}

#[test]
fn reload_applies_all_changes_or_none() {
    let running = RunningOptions::new(&split("--interface e --vip 1"), split("--vip 1")).unwrap();
    let reload = |text, scope| running.reload_from::<Options>(&variable(text), scope);
    let (new, next) = reload("@=--vip 1 --priority 100 --vip=2", Scope::All).unwrap().new.unwrap();
    assert_eq!((new.interface.as_str(), new.vip), ("e", vec![1, 2]));
    assert_ne!(next.checksum(), running.checksum());
    assert_eq!(reload("@='--vip  1'", Scope::Config).unwrap().response, "");

    let reloaded = reload("@=--vip 2 --priority 9 --nopreempt", Scope::All).unwrap();
    assert!(reloaded.response.contains("--priority, --nopreempt needs a restart"), "{reloaded:?}");
    let (kept, next) = reloaded.new.unwrap();
    assert_eq!((kept.vip, kept.priority, next.checksum()), (vec![1], 100, running.checksum()));

    for (text, scope, warning) in [
        ("@=", Scope::All, "empty or missing"),
        ("", Scope::All, "empty or missing"),
        ("@=--vip 2", Scope::Config, "lvs-apply"),
        ("@=--typo", Scope::Config, "lvs-apply"),
    ] {
        let reloaded = reload(text, scope).unwrap();
        assert!(reloaded.new.is_none() && reloaded.response.contains(warning), "{text}: {reloaded:?}");
    }
    for text in ["@=--typo", "@=--help", "export @=--vip 1"] {
        assert!(reload(text, Scope::All).is_err(), "{text}");
    }
}

#[test]
fn missing_interface_fails_only_a_reload_that_would_advise_a_restart() {
    let reload = |before| {
        let running = RunningOptions::new(&split(before), split(before)).unwrap();
        running.reload_from::<Options>(&variable("@=--interface gone --vip 1"), Scope::All)
    };
    assert!(reload("--interface e").is_err());
    assert!(reload("--interface gone").unwrap().new.is_some());
}

#[test]
fn arguments_follow_the_shipped_units_and_their_overrides() {
    for (daemon, unit) in [
        (Daemon::Vrrpd, include_str!("../../../../systemd/vrrpd.service")),
        (Daemon::Tcpcheck, include_str!("../../../../systemd/tcpcheck.service")),
    ] {
        assert!(unit.lines().filter_map(|line| line.strip_prefix("EnvironmentFile=-")).eq(ENVIRONMENT_FILES));
        for (changes, file, expected) in [
            ("", "@=a b", Some("a b")),
            ("Environment=\"OPTIONS=x y\" \\\n @=z", "", Some("x y z")),
            ("Environment=OPTIONS=x @=z", "@=a", Some("x a")),
            ("Environment=OPTIONS=x", "OPTIONS=y\n@=a", Some("y a")),
            ("Environment=OPTIONS=%H", "@=a", None),
            ("ExecStart=\nExecStart=/opt/wrapper", "@=a", None),
            ("EnvironmentFile=/etc/site", "@=a", None),
        ] {
            let [changes, file] = [changes, file].map(|text| text.replace('@', daemon.variable()));
            let [common, own] =
                ["OPTIONS", daemon.variable()].map(|name| Variable::parse(name, "f", file.clone()));
            let words = arguments(daemon, &format!("{unit}{changes}"), [&common, &own]);
            let added = words.map(|words| words[daemon.fixed_options().len()..].join(" "));
            assert_eq!(added.as_deref(), expected, "{changes}");
        }
    }
}

#[test]
fn configurations_are_not_taken_for_options() {
    assert!(has_options("# Ansible managed\nexport TCPCHECK_OPTIONS=--via vip"));
    for text in
        ["", "-A -t 10.0.0.1:80", "$VRRP_OPTIONS=nopreempt", "# VRRPD_OPTIONS=-v", "! VRRPD_OPTIONS=-v"]
    {
        assert!(!has_options(text), "{text}");
    }
}

#[test]
fn thousands_of_findings_keep_their_places_without_a_copy_of_a_long_line_each() {
    let values: Vec<_> = (1000..5000).map(|port| format!("10.0.0.1:{port}=8s")).collect();
    let problems: Vec<_> =
        values.iter().map(|value| Problem::warning("unused", value, "it selects nothing")).collect();
    for (separator, line, column) in [("\n", 4001, 1), (" ", 2, 3999 * 27 + 1)] {
        let words: Vec<_> = values.iter().map(|value| format!("--timeout={value}")).collect();
        let text = format!("TCPCHECK_OPTIONS=\"\n{}\"\n", words.join(separator));

        let findings =
            Variable::parse("TCPCHECK_OPTIONS", "options", text).findings(&problems, Severity::Error);

        let excerpts: Vec<_> = findings.iter().map(|finding| finding.at.as_ref().unwrap()).collect();
        assert_eq!((excerpts[3999].place.line, excerpts[3999].place.col), (line, column));
        assert!(excerpts[0].text.starts_with(&words[0]));
        assert!(excerpts.iter().map(|excerpt| excerpt.text.len()).sum::<usize>() < 10 << 20);
    }
}
