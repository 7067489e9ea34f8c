//! The options that define checks. Most are for a table file, which cannot configure checks itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use lvs_core::addr::Endpoint;
use lvs_core::conf::model::{Check, CheckKind, Probe, RealServer, Status};
use lvs_core::conf::{At, Config, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_protocol::options_file::Problem;
use lvs_protocol::tcpcheck::UnusedCheck;

use super::options::Via;
use super::per_service::{Arguments, PerService, Scoped, ServiceIndex, positive_duration};
use super::service_check::{ServiceCheck, is_host_name};
use super::stored_checks::StoredChecks;
use super::timing::{RETRY_DELAY, Timing, Timings};
use crate::checks::http::mask_option;

const DEFAULT_STATUSES: &str = "200-299";
const DNS_PORT: u16 = 53;

/// The code of the warning about a check or setting for a service that does not exist.
pub(crate) const UNUSED_OPTION: &str = "check-without-service";

/// The options that decide what each check sends, where and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, serde::Serialize, serde::Deserialize)]
#[serde(from = "StoredChecks", into = "StoredChecks")]
pub(crate) struct CheckOptions {
    /// With --rules: check each server of a service (VIP:PORT or fwmark:N) with this request, such as
    /// VIP:443=https://NAME/healthz or VIP:3306=http://:9200/. Without SERVICE, the target's VIP and port select it
    /// (repeatable) [default: a TCP connection]
    #[arg(long = "check", value_name = "[SERVICE=]TARGET")]
    pub(super) targets: Vec<String>,
    /// The Host header and TLS server name of each --check that names no site
    #[arg(long = "check-host", value_name = "NAME", requires = "targets", value_parser = host_name)]
    #[arg(hide_short_help = true)]
    pub(super) host: Option<String>,
    /// The HTTP statuses that pass a --check, such as 200-399,401 [default: 200-299]
    #[arg(long = "check-status", value_name = "[SERVICE=]LIST", requires = "targets", value_parser = status_list)]
    pub(super) statuses: Vec<Scoped<String>>,
    /// With --rules: the time between two checks of a server [default: 1s for HTTP, else 6s]
    #[arg(long, value_name = "[SERVICE=]TIME", value_parser = positive_duration)]
    pub(super) interval: Vec<Scoped<Duration>>,
    /// With --rules: the timeout of each attempt [default: 3s; 5s with persistence]
    #[arg(long, value_name = "[SERVICE=]TIME", value_parser = positive_duration)]
    pub(super) timeout: Vec<Scoped<Duration>>,
    /// With --rules: the retries, a second apart, before a server is down [default: 2]
    #[arg(long, value_name = "[SERVICE=]N", value_parser = retries)]
    pub(super) retries: Vec<Scoped<u32>>,
    /// Check a server at its own address (rip), or also at the VIP (vip)
    ///
    /// With --rules, the default is both, but the VIP counts only where it has responded before, or clients fail too.
    #[arg(long, value_enum, hide_short_help = true)]
    pub via: Option<Via>,
    /// With --rules: give a failed server weight 0 instead of removing it, so that it keeps its connections
    /// (TCP services without persistence)
    #[arg(long, hide_short_help = true)]
    pub quiescent: bool,
}

pub(super) fn retries(text: &str) -> anyhow::Result<Scoped<u32>> {
    Scoped::parse(text, |count| Ok(count.parse()?))
}

fn host_name(text: &str) -> anyhow::Result<String> {
    ensure!(is_host_name(text), "write a name such as www.example.com");
    Ok(text.to_owned())
}

pub(super) fn status_list(text: &str) -> anyhow::Result<Scoped<String>> {
    Scoped::parse(text, |list| parse_statuses(list).map(|_| list.to_owned()))
}

/// Parses a list of HTTP statuses and ranges, such as `200-399,401`.
fn parse_statuses(list: &str) -> anyhow::Result<Vec<At<Status>>> {
    let code = |text: &str| text.parse().ok().filter(|code| (100..=999).contains(code));
    let mut ranges = Vec::new();
    for item in list.split(',') {
        let (from, to) = item.split_once('-').unwrap_or((item, item));
        let range = code(from).zip(code(to)).filter(|(from, to)| from <= to);
        let (from, to) = range.with_context(|| {
            format!("'{item}' is not a status or range; write a list such as 200-399,401")
        })?;
        ranges.push(At::assumed(Status { from, to }));
    }
    Ok(ranges)
}

/// Returns a valid list of HTTP statuses as the fewest ranges, in ascending order.
fn normalize_statuses(list: &str) -> String {
    let mut ranges = parse_statuses(list).unwrap_or_default();
    ranges.sort_by_key(|range| range.from);
    let mut merged: Vec<Status> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last) if range.from <= last.to + 1 => last.to = last.to.max(range.to),
            _ => merged.push(range.value),
        }
    }
    merged.iter().map(|range| format!("{}-{}", range.from, range.to)).collect::<Vec<_>>().join(",")
}

/// Makes an HTTP or HTTPS request accept the statuses of `--check-status`, if there are any.
fn with_statuses(mut check: ServiceCheck, list: Option<String>) -> anyhow::Result<ServiceCheck> {
    if let (Some(http), Some(list)) = (check.http_mut(), list) {
        for url in &mut http.urls {
            url.status = parse_statuses(&list)?;
        }
    }
    Ok(check)
}

/// Returns an unused check without the values of its query.
pub(crate) fn masked(unused: &UnusedCheck) -> UnusedCheck {
    UnusedCheck {
        option: unused.option.clone(),
        check: mask_option(&unused.check),
        suggestion: unused.suggestion.as_deref().map(mask_option),
    }
}

impl Timing {
    fn check(self, kind: CheckKind, to: Endpoint) -> Check {
        let interval = At::assumed(self.interval(&kind));
        let timeout = At::assumed(self.timeout);
        let (connect_to, mark) = (At::assumed(to), At::default());
        Check {
            place: At::default(),
            kind,
            probe: Probe { connect_to, bind_addr: None, bind_port: None, bind_if: None, mark, timeout },
            retry: At::assumed(self.retries),
            retry_delay: At::assumed(RETRY_DELAY),
            interval,
            warmup: interval,
            alpha: At::default(),
            log_all_failures: At::default(),
        }
    }
}

/// Gives each unchecked name server the checks that it has for TCP. Returns the services in which all servers got some.
fn follow_tcp_checks(config: &mut Config, keys: &[ServiceKey]) -> BTreeSet<ServiceKey> {
    let name_services =
        keys.iter().enumerate().filter(|(_, key)| key.vip().is_some_and(|vip| vip.port == DNS_PORT));
    let indexes: BTreeMap<_, _> = name_services.map(|(index, key)| (*key, index)).collect();
    let mut followed = BTreeSet::new();
    for (key, udp) in &indexes {
        let ServiceKey::Addr { protocol: Protocol::Udp, vip } = *key else { continue };
        let Some(tcp) = indexes.get(&ServiceKey::Addr { protocol: Protocol::Tcp, vip }) else { continue };
        let tcp_servers = config.virtual_servers[*tcp].real_servers.iter();
        let mut checks: BTreeMap<_, _> =
            tcp_servers.map(|server| (*server.endpoint, server.checks.clone())).collect();

        let servers = &mut config.virtual_servers[*udp].real_servers;
        for server in servers.iter_mut().filter(|server| server.checks.is_empty()) {
            server.checks = checks.remove(&server.endpoint).unwrap_or_default();
        }
        if servers.iter().all(|server| !server.checks.is_empty()) {
            followed.insert(*key);
        }
    }
    followed
}

/// A probable mistake in a valid value of `--check`.
struct CheckWarning {
    code: &'static str,
    value: String,
    message: String,
}

impl CheckOptions {
    /// Sets the checks of a table file. Fails if a target is invalid, or if an option does not apply to a keepalived.conf.
    pub(crate) fn apply(&self, parsed: &mut Parsed) -> anyhow::Result<()> {
        let Parsed { config, findings, is_table, .. } = parsed;
        if !*is_table {
            return self.validate_for_keepalived_conf();
        }
        // Each virtual server of a table has exactly one service.
        let keys = desired::keys(config).concat();
        let statuses = PerService::new(&self.statuses);
        let mut targets = vec![Vec::new(); keys.len()];
        let (services, mut checked) = (ServiceIndex::new(&keys), BTreeSet::new());
        for text in &self.targets {
            let target = self.target(text)?;
            for &index in target.select(&services) {
                targets[index].push(with_statuses(target.clone(), statuses.get(&[keys[index]]))?);
                checked.insert(keys[index]);
            }
        }
        for CheckWarning { code, message, .. } in self.warnings(config) {
            findings.push(Diag::new(Severity::Warning, code, None, message));
        }

        let timings = self.timings();
        for ((service, targets), key) in config.virtual_servers.iter_mut().zip(targets).zip(&keys) {
            let timing = timings.of(service, &[*key]);
            service.delay_loop.value = timing.quiet_interval;
            for server in &mut service.real_servers {
                server.checks = self.checks(server, &targets, timing);
            }
        }
        checked.extend(follow_tcp_checks(config, &keys));
        findings.retain(|found| {
            found.code != "no-checker" || found.service.is_none_or(|key| !checked.contains(&key))
        });
        Ok(())
    }

    pub(crate) fn timings(&self) -> Timings {
        Timings {
            interval: PerService::new(&self.interval),
            timeout: PerService::new(&self.timeout),
            retries: PerService::new(&self.retries),
        }
    }

    /// Returns the arguments of the options that have one value for each service.
    pub(crate) fn per_service(&self) -> Arguments<'_> {
        Arguments::default()
            .with("--check-status", &self.statuses)
            .with("--interval", &self.interval)
            .with("--timeout", &self.timeout)
            .with("--retries", &self.retries)
    }

    /// Returns true if a check has a query, which may be a secret.
    pub(crate) fn has_query(&self) -> bool {
        self.targets.iter().any(|target| mask_option(target) != *target)
    }

    /// Returns the given options for HTTP, if no check uses that protocol.
    pub(crate) fn unused_http_options(&self) -> Vec<&'static str> {
        let given = [("--check-host", self.host.is_some()), ("--check-status", !self.statuses.is_empty())];
        let is_http =
            |text: &String| ServiceCheck::parse(text).is_ok_and(|mut check| check.http_mut().is_some());
        let unused = given.into_iter().filter(|(_, is_given)| *is_given && !self.targets.iter().any(is_http));
        unused.map(|(option, _)| option).collect()
    }

    fn defines_checks(&self) -> bool {
        *self != Self { via: self.via, quiescent: self.quiescent, ..Self::default() }
    }

    fn validate_for_keepalived_conf(&self) -> anyhow::Result<()> {
        ensure!(
            !self.quiescent,
            "--quiescent needs a file with rule lines or JSON; in a keepalived.conf, write inhibit_on_failure"
        );
        ensure!(
            !self.defines_checks(),
            "--check, --interval, --timeout and --retries need a file with rule lines or JSON; in a keepalived.conf, \
             write check blocks, and set delay_loop, connect_timeout and retry"
        );
        Ok(())
    }

    /// Returns the errors and warnings of [`apply`](Self::apply). Without `services`, only the syntax is validated.
    pub(crate) fn problems(&self, services: Option<&Parsed>) -> Vec<Problem> {
        let mut problems = Vec::new();
        for text in &self.targets {
            problems.extend(self.target(text).err().map(|e| Problem::invalid(text, e.to_string())));
        }
        let Some(services) = services else { return problems };
        if services.is_table {
            for CheckWarning { code, value, message } in self.warnings(&services.config) {
                problems.push(Problem::warning(code, &value, message));
            }
        } else if let Err(e) = self.validate_for_keepalived_conf() {
            problems.push(Problem::invalid("--check", e));
        }
        problems
    }

    fn warnings(&self, table: &Config) -> Vec<CheckWarning> {
        let keys = desired::keys(table).concat();
        let (services, mut warnings) = (ServiceIndex::new(&keys), Vec::new());
        for unused in self.unused(&keys) {
            let message = masked(&unused).to_string();
            warnings.push(CheckWarning { code: UNUSED_OPTION, value: unused.check, message });
        }
        for text in &self.targets {
            let Ok(check) = ServiceCheck::parse(text) else { continue };
            let mut servers =
                check.select(&services).iter().flat_map(|index| &table.virtual_servers[*index].real_servers);
            let Some(server) = servers.find(|server| check.implies_other_port(*server.endpoint)) else {
                continue;
            };
            let (implied, Endpoint { addr, port }) = (check.target.port, *server.endpoint);
            let shown = mask_option(text);
            let message = format!(
                "--check {shown} requests port {implied}, but {addr} serves port {port}; write :{port} in the URL, \
                 or :{implied} if that is intended"
            );
            warnings.push(CheckWarning { code: "check-port", value: text.clone(), message });
        }
        warnings
    }

    /// Returns these options as [`Options::compared`](super::options::Options::compared) does.
    pub(crate) fn compared(&self) -> Vec<String> {
        let Self { targets, host, statuses, via, interval: _, timeout: _, retries: _, quiescent: _ } = self;
        let mut statuses = PerService::new(statuses);
        statuses.general.take_if(|list| normalize_statuses(list) == DEFAULT_STATUSES);

        let mut words = self.timings().compared();
        words.extend(statuses.compared("--check-status", |list| normalize_statuses(list)));
        words.push(if *via == Some(Via::Rip) { "--via=rip" } else { "--via=vip" }.to_owned());
        words.extend(host.iter().map(|host| format!("--check-host={}", host.to_ascii_lowercase())));
        for text in targets {
            let check = ServiceCheck::parse(text).map_or(text.clone(), |check| check.normalized());
            words.push(format!("--check={check}"));
        }
        words
    }

    /// Returns the valid values of `--check` that select none of these services.
    pub(crate) fn unused(&self, keys: &[ServiceKey]) -> Vec<UnusedCheck> {
        let services = ServiceIndex::new(keys);
        let (mut unused, mut checked) = (Vec::new(), BTreeSet::new());
        for text in &self.targets {
            let Ok(check) = ServiceCheck::parse(text) else { continue };
            let selected = check.select(&services);
            if selected.is_empty() {
                unused.push((text.clone(), check));
            }
            checked.extend(selected.iter().map(|index| keys[*index]));
        }
        // The option was probably meant for a service that has no other.
        let (with_check, without): (Vec<_>, Vec<_>) = keys.iter().partition(|key| checked.contains(*key));
        let (with_check, without) = (ServiceIndex::new(&with_check), ServiceIndex::new(&without));
        let describe = |(check, parsed): (String, ServiceCheck)| UnusedCheck {
            option: None,
            check,
            suggestion: parsed.suggestion(&without).or_else(|| parsed.suggestion(&with_check)),
        };
        unused.into_iter().map(describe).collect()
    }

    /// Parses a value of `--check`, and applies `--check-host` to it.
    fn target(&self, text: &str) -> anyhow::Result<ServiceCheck> {
        let mut check = ServiceCheck::parse(text)?;
        let host = self.host.as_ref().filter(|_| !check.names_site());
        if let (Some(http), Some(host)) = (check.http_mut(), host) {
            http.virtualhost = Some(At::assumed(host.clone()));
        }
        Ok(check)
    }

    /// Returns the checks of a server, which so far has the default TCP check or none.
    fn checks(&self, server: &RealServer, targets: &[ServiceCheck], timing: Timing) -> Vec<Check> {
        let mut checks = Vec::with_capacity(1);
        // A ping or a datagram does not test a TCP port, and only the TCP check can test the VIP.
        let needs_tcp = self.via == Some(Via::Vip)
            || targets.iter().all(|target| target.protocol() != Some(Protocol::Tcp));
        if needs_tcp && !server.checks.is_empty() {
            checks.push(timing.check(CheckKind::Tcp, *server.endpoint));
        }
        for requested in targets {
            let check = timing.check(requested.target.kind.clone(), requested.destination(*server.endpoint));
            if !checks.contains(&check) {
                checks.push(check);
            }
        }
        checks
    }
}

#[cfg(test)]
mod tests;
