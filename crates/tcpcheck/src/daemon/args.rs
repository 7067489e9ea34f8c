//! The arguments of `tcpcheck watch`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, ValueHint};
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::{Config, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::{ServiceFlags, ServiceKey};
use lvs_core::runtime::cli::{BraceTolerance, ConfigId};
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::daemon::metrics_server;
use lvs_core::time::parse_duration;
use lvs_protocol::config_source::saved_table;
use lvs_protocol::tcpcheck::UnusedCheck;

use crate::checks::hold_down::HoldDown;
use crate::config::check_options::{CheckOptions, UNUSED_OPTION};
use crate::config::options::{Close, DEFAULT_RESET_AFTER, FailOpen, Options, Via};
use crate::config::per_service::{self, Arguments, Conflict, PerService, Scoped};
use crate::config::{self, setup_warnings, unused_options, via_vip};
use crate::notify::events_output::Events;
use crate::rules;

// The headings of the help.
const CONFIGURATION: &str = "Configuration";
const CHECKS: &str = "Health checks";
const RECOVERY: &str = "Failure and recovery";
const TABLE: &str = "IPVS table";
const MONITORING: &str = "Monitoring and control";

/// The shortest `--suspect-after`. The daemon wakes up several times within that time while an attempt is open.
const MIN_SUSPECT_AFTER: Duration = Duration::from_millis(10);

/// The arguments of `tcpcheck watch`.
#[derive(Clone, Debug, Args)]
#[command(group = ArgGroup::new("table").args(["ipvs", "rules"]).multiple(true))]
pub(crate) struct WatchArgs {
    /// Load the table that 'ipvsctl save' has written, and keep later edits with ipvsctl; implies --ipvs
    #[arg(long, value_name = "FILE", conflicts_with = "config", value_hint = ValueHint::FilePath)]
    #[arg(help_heading = CONFIGURATION)]
    pub rules: Option<String>,
    /// The virtual servers: a keepalived.conf, or the output of 'ipvsctl -Sn' or 'ipvsctl list --json'
    ///
    /// Without a keepalived.conf, the default is /etc/lvs/rules. With --ipvs, a file of rule lines is the same as --rules.
    #[arg(long, short = 'f', value_name = "FILE", default_value = DEFAULT_PATH, value_hint = ValueHint::FilePath)]
    #[arg(help_heading = CONFIGURATION)]
    pub config: String,
    #[command(flatten, next_help_heading = CONFIGURATION)]
    pub id: ConfigId,
    #[command(flatten, next_help_heading = CONFIGURATION)]
    pub braces: BraceTolerance,
    /// File of drained servers, one ADDRESS[:PORT] per line; read at startup and on reload
    #[arg(long, value_name = "FILE", help_heading = CONFIGURATION, hide_short_help = true)]
    pub drain_file: Option<PathBuf>,
    /// Dry run: describe the checks and print the rules that would be applied
    #[arg(long, help_heading = CONFIGURATION, hide_short_help = true)]
    pub explain: bool,
    #[command(flatten, next_help_heading = CHECKS)]
    pub checks: CheckOptions,
    /// Start attempts early by a random amount of up to this percentage of the interval [default: 5; under keepalived, 0]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=50))]
    #[arg(help_heading = CHECKS, hide_short_help = true)]
    pub jitter: Option<u8>,
    /// How to close the connection of a passed attempt
    #[arg(long, value_enum, default_value_t = Close::Fin, help_heading = CHECKS, hide_short_help = true)]
    pub close: Close,
    /// BIRD's control socket, for BFD_CHECK [default: /run/bird/bird.ctl, else /run/bird.ctl]
    #[arg(long, value_name = "PATH", help_heading = CHECKS, hide_short_help = true)]
    pub bird_socket: Option<PathBuf>,
    /// Give a failed server weight 0, and reset its connections after this time [default: 30s with --rules]
    ///
    /// 'never' removes it at once and resets nothing. That is the default with --config, --quiescent or --by-vip.
    #[arg(long, value_name = "[SERVICE=]TIME", value_parser = reset_time, requires = "table")]
    #[arg(help_heading = RECOVERY)]
    // Its sysctl would send a reused port to the peer, whose synchronized entry sends it back.
    #[arg(conflicts_with = "by_vip")]
    pub reset_after: Vec<Scoped<Option<Duration>>>,
    /// Send each drain and resume to the other directors through vrrpd, and adopt theirs [default with --rules]
    #[arg(long, requires = "table", conflicts_with_all = ["drain_file", "by_vip", "announce"])]
    #[arg(help_heading = RECOVERY, hide_short_help = true)]
    pub share_drains: bool,
    /// Keep each drain and resume on this director
    #[arg(long, conflicts_with = "share_drains", help_heading = RECOVERY, hide_short_help = true)]
    pub no_share_drains: bool,
    /// Consecutive passed attempts that bring a failed server back
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = RECOVERY, hide_short_help = true)]
    pub rise: u32,
    /// Flap damping: keep a server out this long after its second outage, doubling with each further outage
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = RECOVERY)]
    #[arg(hide_short_help = true)]
    pub hold_down: Option<Duration>,
    /// Maximum hold-down; staying up for longer resets it [default: 5m]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = RECOVERY)]
    #[arg(hide_short_help = true)]
    pub hold_down_max: Option<Duration>,
    /// Raise the weight of a recovered server gradually over this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = RECOVERY)]
    #[arg(hide_short_help = true)]
    pub slow_start: Option<Duration>,
    /// Remove at most this percentage of a virtual server's real servers
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(1..=100))]
    #[arg(help_heading = RECOVERY, hide_short_help = true)]
    pub brake: Option<u8>,
    /// With --rules: while all servers of a service are slow or answer with an error, keep those that respond
    #[arg(long, requires = "rules", conflicts_with_all = ["config", "announce"], help_heading = RECOVERY)]
    pub fail_open: bool,
    /// Give a server no new clients while its check has waited this long, and far longer than usual, if the others are quick
    #[arg(long, value_name = "[SERVICE=]TIME", value_parser = suspect_time, requires = "table")]
    #[arg(help_heading = RECOVERY, hide_short_help = true)]
    pub suspect_after: Vec<Scoped<Duration>>,
    /// Disable passive failure detection: no fast probes, and only the configured checks take a server out
    /// [also: TCPCHECK_NO_SUSPICION=1]
    #[arg(long, help_heading = RECOVERY, hide_short_help = true)]
    pub no_suspicion: bool,
    /// Update the kernel's IPVS table from the configuration and the health checks
    #[arg(long, help_heading = TABLE)]
    pub ipvs: bool,
    /// How often to check the IPVS table for changes made by other programs
    #[arg(long, default_value = "10s", value_name = "TIME", value_parser = parse_duration)]
    #[arg(help_heading = TABLE, hide_short_help = true)]
    pub resync: Duration,
    /// Remove the configured services from the table on exit
    #[arg(long, requires = "table", help_heading = TABLE, hide_short_help = true)]
    pub clear_on_exit: bool,
    /// Add the VIP of each virtual server that has its quorum to this interface, for a routing daemon to announce
    #[arg(long, value_name = "IFACE", requires = "table", help_heading = TABLE, hide_short_help = true)]
    pub announce: Option<String>,
    /// Balance only the VIPs that this node holds, and serve the others locally (for two directors that are also real
    /// servers and each master of a different VIP)
    #[arg(long, requires = "table", conflicts_with = "announce", help_heading = TABLE)]
    #[arg(hide_short_help = true)]
    pub by_vip: bool,
    /// Print each state change (default: text without --ipvs, nothing with it)
    #[arg(long, value_enum, value_name = "FORM", help_heading = MONITORING, hide_short_help = true)]
    pub events: Option<Events>,
    /// Path of the control socket for status, metrics, drain and resume (default with --ipvs: in /run/lvs)
    #[arg(long, value_name = "PATH", help_heading = MONITORING, hide_short_help = true)]
    pub socket: Option<PathBuf>,
    /// Serve Prometheus metrics over HTTP at this address; a port alone uses the loopback address [default: off]
    #[arg(long, value_name = "[ADDRESS:]PORT", value_parser = metrics_server::address, help_heading = MONITORING)]
    pub metrics_listen: Option<SocketAddr>,
}

/// Parses `[SERVICE=]TIME`, or `never` as `None`.
fn reset_time(text: &str) -> anyhow::Result<Scoped<Option<Duration>>> {
    let time = Scoped::parse(text, |time| match time {
        "never" => Ok(None),
        _ => parse_duration(time).map(Some).map_err(anyhow::Error::msg),
    })?;
    anyhow::ensure!(
        time.value.is_some() || time.service.is_none(),
        "'never' cannot name a service, because the sysctls cover the whole host; give it a long time, such as 24h"
    );
    Ok(time)
}

fn suspect_time(text: &str) -> anyhow::Result<Scoped<Duration>> {
    let time = per_service::duration(text)?;
    anyhow::ensure!(time.value >= MIN_SUSPECT_AFTER, "it must be at least {MIN_SUSPECT_AFTER:?}; try 500ms");
    Ok(time)
}

impl WatchArgs {
    /// Sets the options that `--rules` implies. A saved table that is the configuration counts as `--rules` with `--ipvs`.
    pub(crate) fn with_implied(mut self) -> Self {
        if let Some(file) = &self.rules {
            (self.config, self.ipvs) = (file.clone(), true);
        } else if let Some(file) =
            saved_table(&self.config).filter(|_| self.compatibility().reads_table_files())
        {
            self.rules = self.ipvs.then(|| file.clone());
            self.config = file;
        }
        self
    }

    /// Returns the first two arguments that contradict each other.
    pub(crate) fn conflict(&self) -> Option<Conflict> {
        if self.hold_down_max.zip(self.hold_down).is_some_and(|(max, base)| max < base) {
            let message = "--hold-down-max is shorter than --hold-down; raise it, or lower --hold-down";
            return Some(Conflict { word: "--hold-down-max".to_owned(), message: message.to_owned() });
        }

        let resets = self.reset_times().general.is_some();
        if let Some(Scoped { text, .. }) =
            self.reset_after.iter().find(|time| time.service.is_some() && !resets)
        {
            let message = format!(
                "--reset-after {text} needs a time for the other services too, because its sysctls cover the whole host; \
                 set --reset-after 30s"
            );
            return Some(Conflict { word: text.clone(), message });
        }

        if self.share_drains && !resets {
            let message = "--share-drains needs the sysctls that move clients; set --reset-after 30s";
            return Some(Conflict { word: "--share-drains".to_owned(), message: message.to_owned() });
        }

        if !self.suspect_after.is_empty() && !self.uses_suspicion(std::env::var_os) {
            let cause = if self.no_suspicion { "--no-suspicion" } else { "TCPCHECK_NO_SUSPICION=1" };
            let message = format!("--suspect-after cannot be used with {cause}; remove one of them");
            return Some(Conflict { word: "--suspect-after".to_owned(), message });
        }
        self.per_service().conflict()
    }

    /// Returns true if `--reset-after` has its default time. `--quiescent` asks for weight 0 during the whole outage.
    fn has_default_reset(&self) -> bool {
        let is_given = self.reset_after.iter().any(|time| time.service.is_none());
        self.rules.is_some() && !is_given && !self.by_vip && !self.checks.quiescent
    }

    /// Returns the times of `--reset-after`. With `never`, there is no general one.
    fn reset_times(&self) -> PerService<Duration> {
        let PerService { general, by_service } = PerService::new(&self.reset_after);
        PerService {
            general: general.flatten().or(self.has_default_reset().then_some(DEFAULT_RESET_AFTER)),
            by_service: by_service.into_iter().filter_map(|(service, time)| Some((service, time?))).collect(),
        }
    }

    /// Returns the arguments of the options that have one value for each service.
    fn per_service(&self) -> Arguments<'_> {
        self.checks
            .per_service()
            .with("--reset-after", &self.reset_after)
            .with("--suspect-after", &self.suspect_after)
    }

    /// Returns the settings for a service that the configuration lacks.
    pub(crate) fn unused_settings(&self, parsed: &Parsed) -> Vec<UnusedCheck> {
        self.per_service().unused(&desired::keys(&parsed.config).concat())
    }

    /// Returns the checks and settings that select none of these services.
    pub(crate) fn unused(&self, keys: &[ServiceKey]) -> Vec<UnusedCheck> {
        [self.checks.unused(keys), self.per_service().unused(keys)].concat()
    }

    /// Returns false if `--no-suspicion` or `TCPCHECK_NO_SUSPICION=1` disables passive failure detection. `env` looks up an
    /// environment variable.
    pub(crate) fn uses_suspicion(&self, env: impl Fn(&'static str) -> Option<OsString>) -> bool {
        !self.no_suspicion && env("TCPCHECK_NO_SUSPICION").is_none_or(|value| value != "1")
    }

    /// Loads the configuration with [`config::load`] and adjusts it for the flags.
    pub(crate) fn load(&self, at_start: bool) -> anyhow::Result<Parsed> {
        let mut parsed = config::load(&self.config, at_start, &self.braces)?;
        self.adjust(&mut parsed)?;
        Ok(parsed)
    }

    /// Adjusts a configuration for the flags.
    ///
    /// With `--announce`, servers must pass a check before they are used, and checks run wherever the VIP is. Scheduler mh
    /// also gets its fallback flag, without which it would refuse the clients of a drained server.
    pub(crate) fn adjust(&self, parsed: &mut Parsed) -> anyhow::Result<()> {
        self.checks.apply(parsed)?;
        for unused in self.unused_settings(parsed) {
            parsed.findings.push(Diag::new(Severity::Warning, UNUSED_OPTION, None, unused.to_string()));
        }

        let Parsed { config, findings, .. } = parsed;
        // --by-vip prevents the forwarding loop that this finding warns about.
        findings.retain(|finding| !self.by_vip || finding.code != "circle");
        for vs in config.virtual_servers.iter_mut().filter(|_| self.announce.is_some()) {
            (vs.alpha.value, vs.ha_suspend.value) = (true, false);
            if vs.is_consistent() {
                vs.flags.value = vs.flags.with(ServiceFlags::SCHED_1);
            }
        }
        if !self.ipvs {
            config::disable_init_files(config);
        }
        Ok(())
    }

    /// Returns the warnings of a start or reload about a configuration that is adjusted for the flags.
    pub(crate) fn warnings(&self, parsed: &Parsed) -> Vec<String> {
        let mut lines = Vec::from_iter(config::kubernetes_warning(parsed));
        lines.extend(setup_warnings::no_service(parsed, &self.config));
        lines.extend(self.ineffective_options(&parsed.config).into_iter().map(|(_, line)| line));
        if self.checks.via == Some(Via::Vip) && self.options().via == Via::Rip {
            lines.push(
                "--via vip has no effect without CAP_NET_RAW, so the servers' own addresses are checked"
                    .to_owned(),
            );
        }
        lines
    }

    /// Returns each option that can have no effect on some service, with a warning. `config` has its checks.
    pub(crate) fn ineffective_options(&self, config: &Config) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        if self.slow_start.is_some_and(|time| !time.is_zero()) {
            found.extend(
                setup_warnings::ineffective_slow_start(config).into_iter().map(|line| ("--slow-start", line)),
            );
        }
        let suspect_after = unused_options::suspect_after(config, &PerService::new(&self.suspect_after));
        found.extend(suspect_after.into_iter().map(|line| ("--suspect-after", line)));
        if self.hold_down_max.is_some() && self.hold_down.is_none() {
            found.push(("--hold-down-max", "--hold-down-max has no effect without --hold-down".to_owned()));
        }
        for option in self.checks.unused_http_options() {
            found.push((
                option,
                format!("{option} has no effect, because no --check is an http:// or https:// URL"),
            ));
        }
        found
    }

    /// Returns the settings of the running table, or `None` without `--rules`.
    pub(crate) fn rules_settings(&self) -> Option<rules::Settings> {
        Some(rules::Settings { file: self.rules.clone()?, is_editable: !self.must_match_other_directors() })
    }

    /// Returns true with `--announce` or `--by-vip`, where all edits of the table are reverted.
    pub(crate) fn must_match_other_directors(&self) -> bool {
        self.announce.is_some() || self.by_vip
    }

    /// Returns true if the drains are exchanged with the other directors.
    pub(crate) fn shares_drains(&self) -> bool {
        let is_possible = self.stores_drains()
            && !self.must_match_other_directors()
            && self.reset_times().general.is_some();
        self.share_drains || is_possible && !self.no_share_drains
    }

    /// Returns true if the drains outlast a reboot. A drain file would replace them anyway.
    pub(crate) fn stores_drains(&self) -> bool {
        self.rules.is_some() && self.drain_file.is_none()
    }

    /// Returns the name under which the daemon runs.
    pub(crate) fn compatibility(&self) -> Compatibility {
        self.braces.compatibility()
    }

    /// Returns the options that the directors of a cluster should share, sorted. `env` looks up an environment variable.
    pub(crate) fn compared_options(&self, env: impl Fn(&'static str) -> Option<OsString>) -> Vec<String> {
        let mut words = [self.checks.compared(), self.options().compared()].concat();
        for (flag, is_set) in [
            ("--no-suspicion", !self.uses_suspicion(env)),
            ("--by-vip", self.by_vip),
            ("--share-drains", self.shares_drains()),
        ] {
            words.extend(is_set.then(|| flag.to_owned()));
        }
        words.sort();
        words.dedup();
        words
    }

    /// Returns the state of `--fail-open`. With `--announce`, every director would withdraw the VIP for a whole peak.
    pub(crate) fn fail_open(&self) -> FailOpen {
        if self.rules.is_none() || self.announce.is_some() {
            FailOpen::Unavailable
        } else if self.fail_open {
            FailOpen::On
        } else {
            FailOpen::Off
        }
    }

    /// Returns the flags that affect checks and weights.
    pub(crate) fn options(&self) -> Options {
        let via = via_vip::effective(self.checks.via, self.rules.is_some());
        Options {
            rise: self.rise,
            hold_down: self.hold_down.map(|base| HoldDown::new(base, self.hold_down_max)),
            jitter_percent: self.jitter.unwrap_or(self.compatibility().default_jitter_percent()),
            slow_start: self.slow_start,
            brake_percent: self.brake,
            keeps_last_server: self.rules.is_some(),
            fail_open: self.fail_open(),
            quiescent: self.checks.quiescent,
            reset_after: self.reset_times(),
            has_default_reset: self.has_default_reset(),
            suspect_after: PerService::new(&self.suspect_after),
            is_editable: self.rules_settings().is_some_and(|settings| settings.is_editable),
            reset: self.close == Close::Rst,
            via,
            timings: self.rules.as_ref().map(|_| self.checks.timings()),
            may_ignore_probes: self.rules.is_some(),
            own_addresses: via_vip::own_addresses(via, self.rules.is_some()),
            compatibility: self.compatibility(),
        }
    }
}

#[cfg(test)]
mod fuzzing;

#[cfg(test)]
mod tests;
