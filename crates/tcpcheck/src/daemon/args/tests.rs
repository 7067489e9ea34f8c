use clap::Parser;

use super::*;

#[derive(Parser)]
struct Watch {
    #[command(flatten)]
    args: WatchArgs,
}

fn uses_suspicion(line: &str, variable: Option<&str>) -> bool {
    let env = |name| variable.filter(|_| name == "TCPCHECK_NO_SUSPICION").map(OsString::from);
    Watch::parse_from(line.split(' ')).args.uses_suspicion(env)
}

fn compared(options: &str) -> String {
    let line = format!("watch --rules file {options}");
    Watch::parse_from(line.split_whitespace()).args.compared_options(|_| None).join(" ")
}

/// Directors of different releases compare these words.
#[test]
fn compared_options_have_a_fixed_spelling() {
    let typed = "--via vip --timeout 500ms --interval 1 --retries 0 --rise 2 --hold-down 1m --slow-start 30 \
        --brake 50 --quiescent --no-suspicion --by-vip --check-host WWW.example.com --check https://[FD00:0::9] \
        --check udp://10.0.0.9:7/0A --check dns://10.0.0.9/Example.com. --check ping://fd00::9 \
        --check smtp://10.0.0.9/ --check 10.0.0.9:21 --check http://10.0.0.9?a --check http://10.0.0.9:80/?a";
    let expected = "--brake=50 --by-vip --check-host=www.example.com --check=10.0.0.9:21 \
        --check=dns://10.0.0.9:53/example.com?type=A --check=http://10.0.0.9:80/?a \
        --check=https://[fd00::9]:443/ --check=ping://[fd00::9] --check=smtp://10.0.0.9:25 \
        --check=udp://10.0.0.9:7/0a --hold-down-max=300s --hold-down=60s --interval=1s --no-suspicion \
        --quiescent --retries=0 --rise=2 --slow-start=30s --timeout=0.5s --via=vip";
    assert_eq!(compared(typed), expected);
    assert_eq!(compared(expected), expected);

    let typed = "--check fwmark:7=:9200 --check [fd00:0::9]:53/udp=dns:// --check 10.0.0.9:443=https://WWW/a#b \
        --check-status 401,300-399,200-310";
    let expected = "--check-status=200-399,401-401 --check=10.0.0.9:443=https://www:443/a \
        --check=[fd00::9]:53/udp=dns://:53/?type=SOA --check=fwmark:7=:9200 \
        --interval=1s --reset-after=30s --retries=2 --rise=1 --share-drains --timeout=3s --via=vip";
    assert_eq!(compared(typed), expected);
    assert_eq!(compared(expected), expected);
    assert_eq!(compared("--check 10.0.0.9:80 --check-status 200-299"), compared("--check 10.0.0.9:80"));
}

#[test]
fn settings_of_one_service_are_compared_in_any_order_and_spelling() {
    let typed = "--reset-after [FD00:0::9]:53/udp=0 --reset-after 30 --timeout fwmark:1=500ms --interval 10.0.0.9:25=1m \
        --retries 10.0.0.9:25=0 --check 10.0.0.9:80 --check-status 10.0.0.9:80=200-299";
    let expected = "--check-status=10.0.0.9:80=200-299 --check=10.0.0.9:80 --interval=10.0.0.9:25=60s --interval=1s \
        --reset-after=30s --reset-after=[fd00::9]:53/udp=0s --retries=10.0.0.9:25=0 --retries=2 --rise=1 \
        --share-drains --timeout=3s --timeout=fwmark:1=0.5s --via=vip";
    assert_eq!(compared(typed), expected);
    assert_eq!(compared(expected), expected);
}

#[test]
fn reset_after_of_one_service_needs_a_general_one() {
    let conflict = |line: &str| Watch::parse_from(line.split(' ')).args.conflict();
    assert!(conflict("watch --ipvs --reset-after 10.0.0.9:80=0").is_some());
    assert_eq!(conflict("watch --ipvs --reset-after 10.0.0.9:80=0 --reset-after 30s"), None);
}

#[test]
fn defaults_and_local_options_are_no_difference() {
    let local = "--socket /run/s --metrics-listen 9113 --resync 1s --jitter 0 --close rst";
    for options in ["", "--interval 1 --timeout 3000ms --retries 2 --rise 1 --via vip --share-drains", local]
    {
        assert_eq!(
            compared(options),
            "--interval=1s --reset-after=30s --retries=2 --rise=1 --share-drains --timeout=3s --via=vip"
        );
    }
}

#[test]
fn fail_open_needs_rules_excludes_announce_and_is_compared() {
    for others in ["--ipvs", "--config file", "--rules file --announce lo"] {
        let line = format!("watch --fail-open {others}");
        assert!(Watch::try_parse_from(line.split(' ')).is_err(), "{line}");
    }
    assert_eq!(compared("--fail-open"), format!("--fail-open {}", compared("")));
}

#[test]
fn reset_after_needs_a_table_and_is_compared() {
    assert!(Watch::try_parse_from(["watch", "--reset-after=30s"]).is_err());
    for (typed, word) in [("--reset-after 1m", "--reset-after=60s"), ("--reset-after 0", "--reset-after=0s")]
    {
        assert!(compared(typed).contains(word), "{typed}");
    }
}

#[test]
fn rules_reset_after_30_seconds_unless_another_option_says_otherwise() {
    let key = ServiceKey::tcp([10, 0, 0, 9], 80);
    for (options, seconds, is_default) in [
        ("--rules f", Some(30), true),
        ("--rules f --announce lo", Some(30), true),
        ("--rules f --reset-after 10.0.0.8:80=0", Some(30), true),
        ("--rules f --reset-after 10.0.0.9:80=5", Some(5), false),
        ("--rules f --reset-after 30s", Some(30), false),
        ("--rules f --reset-after never", None, false),
        ("--rules f --quiescent", None, false),
        ("--rules f --by-vip", None, false),
        ("--ipvs", None, false),
    ] {
        let args = Watch::parse_from(format!("watch {options}").split(' ')).args;
        let policy = args.options().failure_policy(&[key]);
        assert_eq!((policy.reset_after, policy.is_default), (seconds.map(Duration::from_secs), is_default));
        assert_eq!(args.conflict(), None, "{options}");
    }
    assert!(Watch::try_parse_from(["watch", "--ipvs", "--reset-after=fwmark:1=never"]).is_err());
}

#[test]
fn reset_after_conflicts_with_by_vip() {
    assert!(Watch::try_parse_from(["watch", "--ipvs", "--reset-after=30s"]).is_ok());
    assert!(Watch::try_parse_from(["watch", "--ipvs", "--reset-after=30s", "--by-vip"]).is_err());
}

#[test]
fn share_drains_needs_reset_after_excludes_other_owners_of_drains_and_is_compared() {
    let reset = "--reset-after 30s";
    for (options, conflicts) in
        [("--ipvs", true), ("--rules f --reset-after never", true), ("--rules f", false)]
    {
        let args = Watch::parse_from(format!("watch --share-drains {options}").split(' ')).args;
        assert_eq!(args.conflict().is_some(), conflicts, "{options}");
    }
    for others in ["--by-vip", &format!("{reset} --drain-file f"), &format!("{reset} --announce lo")] {
        let line = format!("watch --ipvs --share-drains {others}");
        assert!(Watch::try_parse_from(line.split_whitespace()).is_err(), "{line}");
    }
    assert!(compared(&format!("{reset} --share-drains")).contains("--share-drains"));
}

#[test]
fn suspect_after_needs_a_table_and_suspicion_and_is_compared() {
    let parse = |options: &str| Watch::try_parse_from(format!("watch {options}").split(' '));
    for options in ["--suspect-after 1s", "--ipvs --suspect-after 0", "--ipvs --suspect-after fwmark:1=9ms"] {
        assert!(parse(options).is_err(), "{options}");
    }
    for (others, conflicts) in
        [("--no-suspicion", true), ("--suspect-after 2s", true), ("--suspect-after fwmark:1=2s", false)]
    {
        let args = parse(&format!("--ipvs --suspect-after 1s {others}")).unwrap().args;
        assert_eq!(args.conflict().is_some(), conflicts, "{others}");
    }

    let words = compared("--suspect-after fwmark:1=2 --suspect-after 500ms");
    assert!(words.contains("--suspect-after=0.5s --suspect-after=fwmark:1=2s"), "{words}");
}

#[test]
fn flag_or_variable_disables_suspicion() {
    assert!(!uses_suspicion("watch", Some("1")));
    for other in [None, Some(""), Some("0")] {
        assert!(uses_suspicion("watch", other), "{other:?}");
        assert!(!uses_suspicion("watch --no-suspicion", other), "{other:?}");
    }
}
