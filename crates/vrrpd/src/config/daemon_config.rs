//! The complete configuration of the daemon, and the trait that provides it.

use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Command, SyncDaemon};
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::options_file::{RunningOptions, Scope};
use lvs_protocol::plan::KnownFindings;

use super::notify::NotifyConfig;
use super::{Balanced, IpLine, Spec, Vip};
use crate::config::split_brain_mode;
use crate::track::Setup;
use crate::track::watch::{Follower, TrackedBlocks};

/// Provides the configuration at startup and on every reload, from a file or from command-line options.
pub trait ConfigSource: Clone + Send + 'static {
    /// Reads and validates the configuration.
    ///
    /// # Errors
    /// The configuration cannot be read or is invalid.
    fn read(&mut self) -> anyhow::Result<DaemonConfig>;

    /// Reads the options file for the next [`read`](Self::read), and returns lines for the response to the reload.
    ///
    /// # Errors
    /// The scope includes the options, and they are invalid.
    fn reload_options(&mut self, _scope: Scope) -> anyhow::Result<String> {
        Ok(String::new())
    }

    /// Returns the options, if they come from the options file.
    fn running_options(&self) -> Option<&RunningOptions> {
        None
    }
}

/// The complete configuration of the daemon, with all defaults applied.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DaemonConfig {
    /// The name under which the daemon runs.
    pub compatibility: Compatibility,
    /// The virtual routers, in the file's order.
    pub instances: Vec<Spec>,
    /// Static addresses, routes and rules.
    pub static_config: StaticConfig,
    /// The startup and shutdown scripts.
    pub lifecycle_scripts: LifecycleScripts,
    /// The `lvs_sync_daemon` setting, if it is not tied to an instance.
    pub sync_daemon: Option<SyncDaemon>,
    /// The services that the `virtual_server` blocks define.
    pub balanced: Balanced,
    /// If true, interfaces may be missing at startup.
    pub dynamic_interfaces: bool,
    /// Scripts, files and processes that some instance tracks.
    pub tracked: TrackedBlocks,
    /// The notify scripts and FIFOs.
    pub notify: NotifyConfig,
    /// Real-time scheduling and memory locking.
    pub realtime: RealtimeConfig,
    /// The debounce delays for link state changes.
    pub link_delays: Vec<LinkDelay>,
    /// The minimum intervals between gratuitous ARP messages and between neighbor advertisements.
    pub garp_intervals: GarpIntervals,
    /// The mode of split-brain detection.
    pub split_brain: split_brain_mode::Mode,
    /// If true, a planned failover does not transfer IPVS connections.
    pub no_connection_handover: bool,
    /// If true, connection sync does not correct stale persistence templates.
    pub no_template_repair: bool,
    /// Where the dump files are written.
    pub dump_files: DumpFiles,
    /// The configured values for keepalived.json: an object with the name of each instance as a key.
    pub dumped_settings: serde_json::Value,
    /// The file that this was read from; `None` for command-line options.
    pub origin: Option<LoadedConfig>,
    /// The warnings and tolerated errors of that file.
    pub findings: KnownFindings,
    /// What the options say about the safeguards. `None` for a keepalived.conf, which has none by default.
    pub safeguards: Option<Safeguards>,
}

/// What the admin has chosen for the defaults of `--vip`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Safeguards {
    /// `--sync-connections`
    pub sync_connections: Choice,
    /// `--follow-checks`
    pub follow_checks: Choice,
}

/// The state of an option that also has a form with `--no-`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// It applies while its condition holds.
    Default,
    /// It always applies.
    On,
    /// It never applies.
    Off,
}

impl Choice {
    /// Combines an option with its opposite.
    pub fn of(is_on: bool, is_off: bool) -> Self {
        match (is_on, is_off) {
            (true, _) => Self::On,
            (false, true) => Self::Off,
            (false, false) => Self::Default,
        }
    }
}

impl DaemonConfig {
    /// Returns the commands of the notify scripts and the tracked scripts.
    pub(crate) fn commands(&self) -> impl Iterator<Item = &Command> {
        self.notify.commands().chain(self.tracked.scripts.iter().map(|script| &script.command))
    }

    /// Resolves all script paths and users. This may block, so a reload calls it outside the event loop.
    #[must_use]
    pub fn with_programs(mut self) -> Self {
        let programs = self.notify.programs.find(self.commands(), &self.notify.global);
        self.tracked.programs = programs.clone();
        self.notify.programs = programs;
        self
    }

    /// Gives the instance its sync daemon if the previous run has set `backup_only`, which works only with one.
    pub fn continue_dual_role(&mut self) {
        if self.safeguards.is_some_and(|chosen| chosen.sync_connections != Choice::Off)
            && IpvsSysctl::BackupOnly.is_temporary()
        {
            self.instances.iter_mut().for_each(|spec| spec.sync_daemon = Some(spec.implied_sync_daemon()));
        }
    }

    /// Makes each instance's priority depend on the health checks behind its VIPs (`--follow-checks`). Members of a sync
    /// group use the VIPs of the whole group.
    pub fn follow_checks(&mut self) {
        let is_default = self.safeguards.is_some_and(|chosen| chosen.follow_checks == Choice::Default);
        self.tracked.setup = if is_default {
            Setup::Implied { has_rules_option: tcpcheck_has_rules_option() }
        } else if self.origin.is_none() {
            Setup::Options
        } else if self.balanced != Balanced::default() {
            Setup::VirtualServers
        } else if tcpcheck_has_rules_option() {
            Setup::BesideRules
        } else {
            Setup::FloatingIp
        };
        let follower = |spec: &Spec| {
            let other = |o: &&Spec| {
                o.name == spec.name || spec.sync_group.is_some() && o.sync_group == spec.sync_group
            };
            let vips = self.instances.iter().filter(other).flat_map(|o| &o.vips).map(|v| v.prefix.addr);
            Follower { instance: spec.name.clone(), vips: vips.collect() }
        };
        self.tracked.followers = self.instances.iter().map(follower).collect();
        self.instances.iter_mut().for_each(|spec| spec.follows_checks = true);
    }
}

/// Returns true if tcpcheck is meant to run with `--rules`, even if it has failed to start. The units give both daemons the
/// variables of /etc/default/lvs-tools.
fn tcpcheck_has_rules_option() -> bool {
    let options = std::env::var("TCPCHECK_OPTIONS").unwrap_or_default();
    options.split_whitespace().any(|word| word == "--rules" || word.starts_with("--rules="))
}

/// `static_ipaddress`, `static_routes` and `static_rules`: set for as long as the daemon runs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StaticConfig {
    /// The entries of `static_ipaddress`.
    pub addresses: Vec<Vip>,
    /// The entries of `static_routes` and `static_rules`.
    pub ip_lines: Vec<IpLine>,
}

/// The configured real-time priority and memory locking.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RealtimeConfig {
    /// `vrrp_rt_priority`: the real-time priority, or `None` for normal scheduling.
    pub priority: Option<u32>,
    /// `max_auto_priority`: the limit for raising the priority when timers fire late. 0 disables raising.
    pub max_auto_priority: u32,
    /// `min_auto_priority_delay`: how late a timer must fire to raise the priority.
    pub min_auto_priority_delay: Duration,
    /// `vrrp_no_swap`: whether memory is locked.
    pub no_swap: bool,
}

/// The minimum intervals between address announcements (`garp_interval`, `gna_interval`).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GarpIntervals {
    /// The intervals for gratuitous ARP and for neighbor advertisements on each interface outside a `garp_group`.
    pub default: [Duration; 2],
    /// The interfaces of each `garp_group`, with the two intervals that they share.
    pub groups: Vec<(Vec<String>, [Duration; 2])>,
}

/// The debounce delays of one interface (`interface_up_down_delays`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkDelay {
    /// The interface name.
    pub interface: String,
    /// How long the link must be down before it is treated as down.
    pub down: Duration,
    /// How long the link must be up before it is treated as up.
    pub up: Duration,
}
