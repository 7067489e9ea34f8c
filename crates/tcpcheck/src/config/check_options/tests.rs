use clap::{Args, Command, FromArgMatches};
use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use serde::Deserialize;
use serde_json::{Value, json};

use super::*;
use crate::checks::Task;
use crate::checks::http::Page;
use crate::config::build_checks::configured_checks;
use crate::config::options::Options;

const WEB: &str = "-A -t 10.0.0.9:80\n-a -t 10.0.0.9:80 -r 10.0.0.1";
const NAT: &str = "-A -t [fd00::9]:443\n-a -t [fd00::9]:443 -r [fd00::1]:8443 -m";
const DNS: &str = "-A -u 10.0.0.9:53\n-a -u 10.0.0.9:53 -r 10.0.0.1";
const ALL_PORTS: &str = "-A -t 10.0.0.9:0 -p\n-a -t 10.0.0.9:0 -r 10.0.0.1";
const MARKS: &str = "-A -f 1\n-a -f 1 -r 10.0.0.1\n-A -f 1 -6\n-a -f 1 -6 -r [fd00::1]:0";
const TCP_AND_UDP: &str = "-A -t 10.0.0.9:53\n-a -t 10.0.0.9:53 -r 10.0.0.1
                           -A -u 10.0.0.9:53\n-a -u 10.0.0.9:53 -r 10.0.0.2";

fn options(flags: &str) -> anyhow::Result<CheckOptions> {
    let command = CheckOptions::augment_args(Command::new("watch").no_binary_name(true));
    Ok(CheckOptions::from_arg_matches(&command.try_get_matches_from(flags.split(' '))?)?)
}

fn load(rules: &str, flags: &str) -> anyhow::Result<(Parsed, Via)> {
    let options = options(flags)?;
    let mut parsed = TableFile::parse("rules", rules, &NoNames).into_config("rules");
    options.apply(&mut parsed)?;
    Ok((parsed, options.via.unwrap_or_default()))
}

#[test]
fn target_selects_the_service_and_the_request() {
    for (rules, flags, expected) in [
        (WEB, "http://10.0.0.9/a", "fetch /a from 10.0.0.1:80"),
        (WEB, "ping://10.0.0.9", "connect to 10.0.0.1:80; ping 10.0.0.1"),
        (WEB, "http://10.0.0.9 --check 10.0.0.9:80", "fetch / from 10.0.0.1:80; connect to 10.0.0.1:80"),
        (WEB, "10.0.0.9:80=:81 --via vip", "ask for 10.0.0.9:80 on 10.0.0.1; connect to 10.0.0.1:81"),
        (WEB, "http://10.0.0.9 --via vip", "ask for 10.0.0.9:80 on 10.0.0.1; fetch / from 10.0.0.1:80"),
        (WEB, "https://10.0.0.9", "connect to 10.0.0.1:80; check-without-service"),
        (NAT, "https://[fd00::9]", "fetch / from [fd00::1]:8443 over TLS"),
        (DNS, "dns://10.0.0.9/example.com", "ask 10.0.0.1:53 for example.com"),
        (DNS, "udp://10.0.0.9:53", "send a datagram to 10.0.0.1:53"),
        (DNS, "10.0.0.9:53", "no-checker; check-without-service"),
        (ALL_PORTS, "10.0.0.9:21", "connect to 10.0.0.1:21"),
        (WEB, "http://10.0.0.9/?a=http://b", "fetch /?a=*** from 10.0.0.1:80"),
        (DNS, "dns://10.0.0.9/example.com?type=MX", "ask 10.0.0.1:53 for example.com"),
        (WEB, "10.0.0.9:80=http://:9200/?a=b", "fetch /?a=*** from 10.0.0.1:9200"),
        (WEB, "10.0.0.9:80=:81", "connect to 10.0.0.1:81"),
        (WEB, "10.0.0.9:80=ping://", "connect to 10.0.0.1:80; ping 10.0.0.1"),
        (
            WEB,
            "10.0.0.9:80=http://:81 --via vip",
            "ask for 10.0.0.9:80 on 10.0.0.1; fetch / from 10.0.0.1:81",
        ),
        (WEB, "10.0.0.9:81=http://", "connect to 10.0.0.1:80; check-without-service"),
        (NAT, "[fd00::9]:443=https://shop.example:9443", "fetch / from [fd00::1]:9443 over TLS"),
        (NAT, "[fd00::9]:443=https://", "fetch / from [fd00::1]:443 over TLS; check-port"),
        (NAT, "[fd00::9]:443=https://:443", "fetch / from [fd00::1]:443 over TLS"),
        (ALL_PORTS, "10.0.0.9:0=smtp://", "greet the mail server 10.0.0.1:25"),
        (MARKS, "fwmark:1=http:///a", "fetch /a from 10.0.0.1:80; fetch /a from [fd00::1]:80"),
        (MARKS, "fwmark:2=:80", "no-checker; no-checker; check-without-service"),
        (
            TCP_AND_UDP,
            "10.0.0.9:53=dns:///a",
            "connect to 10.0.0.1:53; ask 10.0.0.1:53 for a; ask 10.0.0.2:53 for a",
        ),
        (TCP_AND_UDP, "10.0.0.9:53/udp=dns:///a", "connect to 10.0.0.1:53; ask 10.0.0.2:53 for a"),
        (TCP_AND_UDP, "10.0.0.9:53/tcp=:54", "connect to 10.0.0.1:54; no-checker"),
    ] {
        let (parsed, via) = load(rules, &format!("--check {flags}")).unwrap();
        let checks = configured_checks(&parsed.config, &Options { via, ..Options::default() });
        let mut found: Vec<_> = checks.iter().map(|check| check.key.task.to_string()).collect();
        found.extend(parsed.findings.iter().map(|finding| finding.code.to_owned()));
        assert_eq!(found.join("; "), expected);
    }
}

#[test]
fn suggestion_for_an_unused_check_selects_a_service() {
    let two_ports = format!("{WEB}\n-A -t 10.0.0.9:3306");
    for (rules, flags, expected) in [
        (WEB, "http://10.0.0.9:8008/primary", Some("10.0.0.9:80=http://:8008/primary")),
        (WEB, "10.0.0.9:81=https://shop.example/", Some("10.0.0.9:80=https://shop.example/")),
        (&two_ports, "10.0.0.9:9200 --check http://10.0.0.9", Some("10.0.0.9:3306=:9200")),
        (NAT, "http://[fd00::9]/a", Some("https://[fd00::9]:443/a")),
        (NAT, "http://[fd00::9]:80/a", Some("[fd00::9]:443=http://:80/a")),
        ("-A -t 10.0.0.9:8080", "http://10.0.0.9/a", Some("http://10.0.0.9:8080/a")),
        (MARKS, "ping://fd00::9", Some("fwmark:1=ping://")),
        (WEB, "http://10.0.0.8", None),
    ] {
        let keys = desired::keys(&load(rules, "--via rip").unwrap().0.config).concat();
        let unused = |flags: &str| options(&format!("--check {flags}")).unwrap().unused(&keys);
        let [found] = &unused(flags)[..] else { panic!("{flags}") };
        assert_eq!(found.suggestion.as_deref(), expected);
        if let Some(suggestion) = expected {
            assert!(load(rules, &format!("--check {suggestion}")).is_ok() && unused(suggestion).is_empty());
        }
    }
}

#[test]
fn defaults_are_those_of_a_table_without_options() {
    let config = |flags| load(WEB, flags).unwrap().0.config;
    assert_eq!(config("--check 10.0.0.9:80"), config("--via rip"));
}

fn page(flags: &str) -> Page {
    let checks = configured_checks(&load(NAT, flags).unwrap().0.config, &Options::default());
    let mut tasks = checks.iter().map(|check| &*check.key.task);
    tasks
        .find_map(|task| if let Task::Http(http) = task { http.pages.first().cloned() } else { None })
        .unwrap()
}

#[test]
fn host_header_and_server_name_come_from_the_target_or_the_option() {
    for (flags, header, server_name) in [
        ("https://[fd00::9]", "[fd00::9]", None),
        ("https://[fd00::9] --check-host www.example", "www.example", Some("www.example")),
        ("https://[fd00::9] --check-host www.example.", "www.example.", Some("www.example")),
        ("[fd00::9]:443=https://www.example.:8443", "www.example.:8443", Some("www.example")),
        ("[fd00::9]:443=https://:8443", "[fd00::1]:8443", None),
        ("[fd00::9]:443=https:// --check-host www.example", "www.example", Some("www.example")),
        (
            "[fd00::9]:443=https://shop.example:8443 --check-host www",
            "shop.example:8443",
            Some("shop.example"),
        ),
    ] {
        let page = page(&format!("--check {flags}"));
        assert!(
            String::from_utf8_lossy(&page.request).contains(&format!("\r\nHost: {header}\r\n")),
            "{flags}"
        );
        assert_eq!(page.server_name.as_deref(), server_name);
    }
}

#[test]
fn status_option_applies_to_both_forms() {
    for target in ["https://[fd00::9]", "[fd00::9]:443=http://"] {
        assert_eq!(page(&format!("--check {target}")).status, [(200, 299)]);
        assert_eq!(
            page(&format!("--check {target} --check-status 200-399,401")).status,
            [(200, 399), (401, 401)]
        );
    }
}

#[test]
fn services_with_the_same_request_keep_their_own_settings() {
    let rules = format!("{WEB}\n{}\n{}", WEB.replace(".9:", ".8:"), WEB.replace(".9:", ".7:"));
    let flags = "--check http://10.0.0.9 --check http://10.0.0.8 --check http://10.0.0.7 \
        --timeout 10.0.0.8:80=8s --timeout 2s --interval 10.0.0.8:80=10s --retries 10.0.0.8:80=0 \
        --check-status 10.0.0.7:80=401";

    let mut found = Vec::new();
    for check in configured_checks(&load(&rules, flags).unwrap().0.config, &Options::default()) {
        let (Task::Http(http), schedule) = (&*check.key.task, &check.key.schedule) else { panic!() };
        let times = [schedule.interval, schedule.timeout].map(|time| time.as_secs());
        found.push((times, schedule.retries, http.pages[0].status[0].0));
    }
    found.sort_unstable();
    assert_eq!(found, [([1, 2], 2, 200), ([1, 2], 2, 401), ([10, 8], 0, 200)]);
}

/// Earlier releases parse every value of `targets`, and ignore unknown keys.
#[test]
fn stored_form_extends_that_of_earlier_releases() {
    let flags = "--check http://10.0.0.9/?a=b --check-host www --interval 1s --via vip";
    let mut stored = json!({"targets": ["http://10.0.0.9/?a=b"], "host": "www", "interval": {"secs": 1, "nanos": 0},
        "timeout": null, "retries": null, "via": "Vip"});
    let assert_stored_as = |flags: &str, stored: &Value| {
        assert_eq!(json!(options(flags).unwrap()), *stored);
        assert_eq!(CheckOptions::deserialize(stored).unwrap(), options(flags).unwrap());
    };
    assert_stored_as(flags, &stored);
    (stored["service_targets"], stored["statuses"]) = (json!(["fwmark:1=:80"]), json!("401"));
    assert_stored_as(&format!("{flags} --check fwmark:1=:80 --check-status 401"), &stored);

    let flags =
        format!("{flags} --check fwmark:1=:80 --check-status 401 --interval fwmark:1=2 --retries fwmark:1=0");
    (stored["service_intervals"], stored["service_retries"]) = (json!(["fwmark:1=2"]), json!(["fwmark:1=0"]));
    assert_stored_as(&flags, &stored);
}

#[test]
fn invalid_value_is_refused() {
    for (flags, why) in [
        ("--check http://www.example.com/", "--check VIP:PORT=http://www.example.com/"),
        ("--check http://:9200/", "':9200' is not a valid host and port"),
        ("--check 10.0.0.9=http://", "'10.0.0.9' is not a service"),
        ("--check fwmark:0=http://", "'fwmark:0' is not a service"),
        ("--check 10.0.0.9:80/icmp=http://", "is not a service"),
        ("--check /healthz", "write a URL, such as https://VIP/healthz"),
        ("--check 10.0.0.9:80=", "is not HOST:PORT"),
        ("--check 10.0.0.9:80=http://a\r\nb/", "is not a host"),
        ("--check 10.0.0.9:80 --check-status 200,", "'' is not a status"),
        ("--check 10.0.0.9:80 --check-status 399-200", "'399-200' is not a status"),
        ("--check 10.0.0.9:80 --check-status 2xx", "'2xx' is not a status"),
        ("--check ftp://10.0.0.9", "ftp:// is unknown"),
        ("--check http://10.0.0.9 --check-host a\r\nb", "write a name"),
        ("--check-host a", "--check <[SERVICE=]TARGET>"),
    ] {
        let error = load(WEB, flags).err().unwrap().to_string();
        assert!(error.contains(why), "{error}");
    }
}
