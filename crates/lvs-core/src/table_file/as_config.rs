//! Reads a table file as a configuration in which every real server has a TCP check.

use std::time::Duration;

use super::detect::adds_service;
use super::virtual_servers::{with_any_ports, without_settings};
use super::{InputFormat, TableFile, detect_format};
use crate::addr::Endpoint;
use crate::compatibility::Compatibility;
use crate::conf::model::{Check, LeftOut, VirtualServer};
use crate::conf::schema::TOP;
use crate::conf::{At, Config, Diag, Parsed, Severity};
use crate::ipvs::table::{Protocol, ServiceKey};
use crate::rule::Names;
use crate::text::lossy;

const INTERVAL: Duration = Duration::from_secs(6);
const TIMEOUT: Duration = Duration::from_secs(3);
const RETRIES: u32 = 2;

/// Parses rule lines or JSON. Returns `None` if `text` is to be read as a keepalived.conf.
pub(crate) fn parse(
    compatibility: Compatibility,
    name: &str,
    text: &[u8],
    names: &dyn Names,
) -> Option<Parsed> {
    let text = lossy(text);
    if !compatibility.reads_table_files() || !is_table(&text) {
        return None;
    }
    Some(TableFile::parse(name, &text, names).into_config(name))
}

impl TableFile {
    /// Returns the configuration that produces this table, with a TCP check for each real server of a TCP port.
    /// A service that has rules but no valid `-A` is left out. Findings refer to the file as `name`.
    pub fn into_config(self, name: &str) -> Parsed {
        let Self { table, timeouts, daemons, mut findings, in_conflict } = self;
        let mut config = Config::default();
        config.files.add(name);
        config.global.timeouts = timeouts.map(At::assumed);
        if !daemons.is_empty() {
            let message = format!("{name}: its sync daemons are not started; use 'ipvsctl --start-daemon'");
            findings.push(Diag::new(Severity::Warning, "sync-daemons-ignored", None, message));
        }
        for (key, entry) in &table.services {
            let mut service = with_any_ports(key, entry);
            findings.extend(add_checks(key, &mut service));
            config.virtual_servers.push(service);
        }
        for key in in_conflict.iter().filter(|key| !table.services.contains_key(key)) {
            config.left_out.push(LeftOut::of_service(&without_settings(key)));
        }
        Parsed { config, findings, compatibility: Compatibility::Native, is_table: true }
    }
}

/// Returns true if a configuration file is read as rule lines, and neither as JSON nor as a keepalived.conf.
pub fn has_rule_lines(bytes: &[u8]) -> bool {
    let text = lossy(bytes);
    is_table(&text) && detect_format(&text) != InputFormat::Json
}

/// A keepalived.conf may be empty, or begin with a stray line such as `---`, and the first rule may be mistyped. So the
/// first line alone does not decide.
fn is_table(text: &str) -> bool {
    if detect_format(text) == InputFormat::Keepalived && !adds_service(text) {
        return false;
    }
    let mut has_content = false;
    for word in text.lines().filter_map(|line| line.split_whitespace().next()) {
        if TOP.find(word).is_some() || word.starts_with("include") || word.starts_with(['@', '$', '~']) {
            return false;
        }
        has_content |= !word.starts_with(['#', '!']);
    }
    has_content
}

/// Gives each real server a TCP check, or returns a warning if such a check could remove healthy servers.
fn add_checks(key: &ServiceKey, service: &mut VirtualServer) -> Option<Diag> {
    let why = match key {
        ServiceKey::Mark { .. } => "a firewall mark has no protocol or port",
        ServiceKey::Addr { protocol, .. } if *protocol != Protocol::Tcp => "it is not a TCP service",
        ServiceKey::Addr { .. } if service.real_servers.iter().any(|server| server.endpoint.port == 0) => {
            "port 0 cannot be connected to"
        }
        ServiceKey::Addr { .. } => {
            service.delay_loop.value = INTERVAL;
            for server in &mut service.real_servers {
                server.checks = vec![tcp_check(*server.endpoint)];
            }
            return None;
        }
    };
    let message = format!(
        "{key} gets no TCP check, because {why}; without another check, a failed application goes unnoticed"
    );
    let example = match key {
        ServiceKey::Mark { mark, .. } => format!("fwmark:{mark}=http://:80/healthz"),
        ServiceKey::Addr { vip, .. } if vip.port == 53 => format!("{vip}=dns://"),
        ServiceKey::Addr { protocol: Protocol::Udp, vip } => format!("{vip}=udp://:{}", vip.port),
        ServiceKey::Addr { vip, .. } => format!("{vip}=http://:80/healthz"),
    };
    let help = format!("give 'tcpcheck watch' a check for it, such as --check {example}");
    let warning = Diag::new(Severity::Warning, "no-checker", None, message);
    Some(Diag { service: Some(*key), help: Some(help), ..warning })
}

fn tcp_check(server: Endpoint) -> Check {
    let mut check = Check::new(server);
    check.interval.value = INTERVAL;
    check.warmup.value = INTERVAL;
    check.probe.timeout.value = TIMEOUT;
    check.retry.value = RETRIES;
    check
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::with_all_alive;
    use crate::rule::NoNames;
    use crate::table_file::to_json;

    const RULES: &str = "# includes DNS
        -A -t 10.0.0.1:80 -s sh -p 60 -M 255.255.255.0 -b sh-port
        -a -t 10.0.0.1:80 -r 10.0.0.2:8080 -m -w 3 -x 9
        -A -u 10.0.0.1:53
        -a -u 10.0.0.1:53 -r 10.0.0.2
        -A -t 10.0.0.1:0 -p
        -a -t 10.0.0.1:0 -r 10.0.0.2 -w 0
        -A -f 7 -6
        -a -f 7 -6 -r [fd00::2]:0 -i
        -a -f 7 -6 -r [fd00::2]:80 -g  # The kernel keeps this port.
        -A -f -2
        -a -f 4294967294 -r 10.0.0.2";

    #[test]
    fn table_is_kept_and_only_tcp_ports_are_checked() {
        let table = TableFile::parse("rules", RULES, &NoNames).table;
        for text in [RULES, &serde_json::to_string_pretty(&to_json(&table)).unwrap()] {
            let Parsed { config, findings, .. } =
                parse(Compatibility::Native, "rules", text.as_bytes(), &NoNames).unwrap();
            assert_eq!(with_all_alive(&config), table);
            let checks = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers[0].checks);
            assert_eq!(Vec::from_iter(checks.map(|c| c.probe.connect_to.to_string())), ["10.0.0.2:8080"]);
            assert_eq!(Vec::from_iter(findings.iter().map(|f| f.code)), ["no-checker"; 4]);
        }
    }

    #[test]
    fn bad_first_line_hides_no_rule() {
        for line in ["A -t 10.0.0.9:80", "[root@a]# ipvsadm -Sn"] {
            let text = format!("{line}\n-A -t 10.0.0.1:80\n");
            let parsed = parse(Compatibility::Native, "rules", text.as_bytes(), &NoNames).unwrap();
            assert_eq!((parsed.config.virtual_servers.len(), parsed.findings.len()), (1, 1), "{line}");
        }
    }

    #[test]
    fn only_a_service_that_is_missing_is_left_out() {
        let text = "-A -t 10.0.0.1:80 -p soon
            -a -t 10.0.0.1:80 -r 10.0.0.2
            -a -t 10.0.0.1:80 -r 10.0.0.3
            -A -t 10.0.0.9:80
            -A -t 10.0.0.9:80";
        let config = TableFile::parse("rules", text, &NoNames).into_config("rules").config;
        assert_eq!(Vec::from_iter(config.left_out.iter().map(|left| &left.name)), ["10.0.0.1 80"]);
    }

    #[test]
    fn unusual_keepalived_conf_is_not_a_table() {
        for text in
            ["", "! empty\n", "---\nvirtual_server 10.0.0.1 80 {\n}\n", "[root@a]# cat\ninclude *.conf\n"]
        {
            assert!(!is_table(text), "{text}");
        }
    }
}
