//! The options that define checks. Most are for a table file, which cannot configure checks itself.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use lvs_core::addr::Endpoint;
use lvs_core::conf::model::{Check, CheckKind, Probe, RealServer};
use lvs_core::conf::{At, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::time::parse_duration;

use super::options::Via;
use super::target_syntax::Target;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(6);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);
const DEFAULT_RETRIES: u32 = 2;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The options that decide what each check sends, where and when. The state file stores them under these names.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub(crate) struct CheckOptions {
    /// With rule lines or JSON: check each server of this service with this request, such as https://VIP/healthz or
    /// dns://VIP/NAME (repeatable) [default: a TCP connection]
    #[arg(long = "check", value_name = "TARGET")]
    targets: Vec<String>,
    /// The Host header and TLS server name of --check [default: the VIP]
    #[arg(long = "check-host", value_name = "NAME", requires = "targets", value_parser = host_name)]
    host: Option<String>,
    /// With rule lines or JSON: the time between two checks of a server [default: 6s]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    interval: Option<Duration>,
    /// With rule lines or JSON: the timeout of each attempt [default: 3s]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    timeout: Option<Duration>,
    /// With rule lines or JSON: the retries, a second apart, before a server is down [default: 2]
    #[arg(long, value_name = "N")]
    retries: Option<u32>,
    /// Which address of a real server to check
    #[arg(long, value_enum, default_value_t = Via::Rip)]
    pub via: Via,
}

fn positive_duration(text: &str) -> anyhow::Result<Duration> {
    let duration = parse_duration(text).map_err(anyhow::Error::msg)?;
    ensure!(!duration.is_zero(), "it must be more than 0");
    Ok(duration)
}

fn host_name(text: &str) -> anyhow::Result<String> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._:[]".contains(c);
    ensure!(!text.is_empty() && text.chars().all(is_valid), "write a name such as www.example.com");
    Ok(text.to_owned())
}

impl CheckOptions {
    /// Sets the checks of a table file. Fails if a target is invalid, or if an option does not apply to a keepalived.conf.
    pub(crate) fn apply(&self, parsed: &mut Parsed) -> anyhow::Result<()> {
        let Parsed { config, findings, is_table, .. } = parsed;
        if *self == (Self { via: self.via, ..Self::default() }) {
            return Ok(());
        }
        ensure!(
            *is_table,
            "--check, --interval, --timeout and --retries need a file with rule lines or JSON; in a keepalived.conf, \
             write check blocks, and set delay_loop, connect_timeout and retry"
        );
        // Each virtual server of a table has exactly one service.
        let keys = desired::keys(config).concat();
        let mut targets = vec![Vec::new(); keys.len()];
        for text in &self.targets {
            let (vip, target) = self.target(text)?;
            let selected = select(&keys, vip, &target);
            if selected.is_empty() {
                let message =
                    format!("--check {text}: the table has no service with this protocol, VIP and port yet");
                findings.push(Diag::new(Severity::Warning, "check-without-service", None, message));
            }
            for index in selected {
                targets[index].push(target.clone());
                let subject = format!("{} ", keys[index]);
                findings.retain(|found| found.code != "no-checker" || !found.message.starts_with(&subject));
            }
        }
        for (service, targets) in config.virtual_servers.iter_mut().zip(targets) {
            service.delay_loop.value = self.interval.unwrap_or(DEFAULT_INTERVAL);
            for server in &mut service.real_servers {
                server.checks = self.checks(server, &targets);
            }
        }
        Ok(())
    }

    /// Parses a value of `--check`. Names are not resolved, so that a start does not depend on DNS.
    fn target(&self, text: &str) -> anyhow::Result<(IpAddr, Target)> {
        let mut target = Target::parse(text)?;
        if let (CheckKind::Http(http) | CheckKind::Ssl(http), Some(host)) = (&mut target.kind, &self.host) {
            http.virtualhost = Some(At::assumed(host.clone()));
        }
        let hint = || format!("--check {text}: write the service's VIP, and give a name with --check-host");
        Ok((target.host.parse().with_context(hint)?, target))
    }

    /// Returns the checks of a server, which so far has the default TCP check or none.
    fn checks(&self, server: &RealServer, targets: &[Target]) -> Vec<Check> {
        let mut checks = Vec::with_capacity(1);
        // A ping does not test the port, and only the TCP check can test the VIP.
        let needs_tcp = self.via == Via::Vip || targets.iter().all(|target| target.kind == CheckKind::Ping);
        if needs_tcp && !server.checks.is_empty() {
            checks.push(self.check(CheckKind::Tcp, *server.endpoint));
        }
        for target in targets {
            let port = if server.endpoint.port == 0 { target.port } else { server.endpoint.port };
            let check = self.check(target.kind.clone(), Endpoint { port, ..*server.endpoint });
            if !checks.contains(&check) {
                checks.push(check);
            }
        }
        checks
    }

    fn check(&self, kind: CheckKind, to: Endpoint) -> Check {
        let interval = At::assumed(self.interval.unwrap_or(DEFAULT_INTERVAL));
        let timeout = At::assumed(self.timeout.unwrap_or(DEFAULT_TIMEOUT));
        let (connect_to, mark) = (At::assumed(to), At::default());
        Check {
            place: At::default(),
            kind,
            probe: Probe { connect_to, bind_addr: None, bind_port: None, bind_if: None, mark, timeout },
            retry: At::assumed(self.retries.unwrap_or(DEFAULT_RETRIES)),
            retry_delay: At::assumed(RETRY_DELAY),
            interval,
            warmup: interval,
            alpha: At::default(),
            log_all_failures: At::default(),
        }
    }
}

/// Returns the index of the service that would receive a target's request, or for a ping those of all services of the VIP.
fn select(keys: &[ServiceKey], vip: IpAddr, target: &Target) -> Vec<usize> {
    let has_vip = |index: &usize| keys[*index].vip().is_some_and(|own| own.addr == vip);
    let protocol = match target.kind {
        CheckKind::Ping => return (0..keys.len()).filter(has_vip).collect(),
        CheckKind::Udp(_) | CheckKind::Dns(_) => Protocol::Udp,
        _ => Protocol::Tcp,
    };
    for port in [target.port, 0] {
        let wanted = ServiceKey::Addr { protocol, vip: Endpoint::new(vip, port) };
        if let Some(index) = keys.iter().position(|key| *key == wanted) {
            return vec![index];
        }
    }
    Vec::new()
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;
    use crate::config::build_checks::configured_checks;
    use crate::config::options::Options;

    const WEB: &str = "-A -t 10.0.0.9:80\n-a -t 10.0.0.9:80 -r 10.0.0.1";
    const NAT: &str = "-A -t [fd00::9]:443\n-a -t [fd00::9]:443 -r [fd00::1]:8443 -m";
    const DNS: &str = "-A -u 10.0.0.9:53\n-a -u 10.0.0.9:53 -r 10.0.0.1";
    const ALL_PORTS: &str = "-A -t 10.0.0.9:0 -p\n-a -t 10.0.0.9:0 -r 10.0.0.1";

    fn load(rules: &str, flags: &str) -> anyhow::Result<(Parsed, Via)> {
        let command = CheckOptions::augment_args(Command::new("watch").no_binary_name(true));
        let options = CheckOptions::from_arg_matches(&command.try_get_matches_from(flags.split(' '))?)?;
        let mut parsed = TableFile::parse("rules", rules, &NoNames).into_config("rules");
        options.apply(&mut parsed)?;
        Ok((parsed, options.via))
    }

    #[test]
    fn target_selects_the_service_and_the_request() {
        for (rules, flags, expected) in [
            (WEB, "http://10.0.0.9/a", "fetch /a from 10.0.0.1:80"),
            (WEB, "ping://10.0.0.9", "connect to 10.0.0.1:80; ping 10.0.0.1"),
            (WEB, "http://10.0.0.9 --check 10.0.0.9:80", "fetch / from 10.0.0.1:80; connect to 10.0.0.1:80"),
            (WEB, "http://10.0.0.9 --via vip", "ask for 10.0.0.9:80 on 10.0.0.1; fetch / from 10.0.0.1:80"),
            (WEB, "https://10.0.0.9", "connect to 10.0.0.1:80; check-without-service"),
            (NAT, "https://[fd00::9]", "fetch / from [fd00::1]:8443 over TLS"),
            (DNS, "dns://10.0.0.9/example.com", "ask 10.0.0.1:53 for example.com"),
            (DNS, "udp://10.0.0.9:53", "send a datagram to 10.0.0.1:53"),
            (DNS, "10.0.0.9:53", "no-checker; check-without-service"),
            (ALL_PORTS, "10.0.0.9:21", "connect to 10.0.0.1:21"),
        ] {
            let (parsed, via) = load(rules, &format!("--check {flags}")).unwrap();
            let checks = configured_checks(&parsed.config, &Options { via, ..Options::default() });
            let mut found: Vec<_> = checks.iter().map(|check| check.key.task.to_string()).collect();
            found.extend(parsed.findings.iter().map(|finding| finding.code.to_owned()));
            assert_eq!(found.join("; "), expected);
        }
    }

    #[test]
    fn defaults_are_those_of_a_table_without_options() {
        let config = |flags| load(WEB, flags).unwrap().0.config;
        assert_eq!(config("--check 10.0.0.9:80"), config("--via rip"));
    }

    #[test]
    fn host_option_sets_the_header_and_the_server_name() {
        let (parsed, _) = load(NAT, "--check https://[fd00::9] --check-host www.example.com").unwrap();
        let checks = configured_checks(&parsed.config, &Options::default());
        let crate::checks::Task::Http(http) = &*checks[0].key.task else { unreachable!() };
        assert!(String::from_utf8_lossy(&http.pages[0].request).contains("\r\nHost: www.example.com\r\n"));
        assert_eq!(http.pages[0].server_name.as_deref(), Some("www.example.com"));
    }

    #[test]
    fn invalid_value_is_refused() {
        for (flags, why) in [
            ("--check http://www.example.com/", "--check-host"),
            ("--check ftp://10.0.0.9", "ftp:// is unknown"),
            ("--check http://10.0.0.9 --check-host a\r\nb", "write a name"),
            ("--check-host a", "--check <TARGET>"),
        ] {
            let error = load(WEB, flags).err().unwrap().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
