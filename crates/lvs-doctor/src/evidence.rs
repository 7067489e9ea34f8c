//! The input of the diagnosis, with one type for each source, and the questions that combine several sources.

mod ipvs;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::{Check, Command, Instance, Notify, VirtualServer};
use lvs_core::conf::{Config, Place};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::firewall::{Field, Rule, Ruleset};
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::NotifyFailure;
use lvs_core::sys::ethernet::capture::Record;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::process::deployment::Deployment;
use lvs_protocol::checksums::Checksum;
use lvs_protocol::doctor::{Code, Subject};
use lvs_protocol::findings::Severity;
use lvs_protocol::marks::may_set;
use lvs_protocol::options_file;
use lvs_protocol::rs_prep::{CheckReport, Holder, ProbeReport};
pub(crate) use lvs_protocol::tcpcheck::{
    Server as CheckedServer, Service as CheckedService, Status as CheckStatus,
};
pub(crate) use lvs_protocol::vrrpd::Report as VrrpStatus;
use lvs_protocol::vrrpd::{Router, State};
use serde::Deserialize;

pub(crate) use self::ipvs::{Ipvs, MAX_SUCCESS_AGE, Table, TableServer, TableService};
use crate::config_summary::{ConfigSummary, sync_destination};
use crate::observe::ipvsadm_service::IpvsadmService;
use crate::observe::layout::Layout;
use crate::observe::network::Network;
use crate::observe::programs::Privileges;
use crate::observe::requests::Answer;
use crate::observe::sockets::Sockets;
use crate::observe::units::Units;

/// Everything that is known about this host.
#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub host: String,
    pub kernel: Option<KernelVersion>,
    pub is_director: bool,
    pub network: Network,
    pub config: Configuration,
    pub daemons: Daemons,
    pub options: Vec<Options>,
    /// It is read only beside `tcpcheck watch --rules`.
    pub ipvsadm_service: Option<IpvsadmService>,
    pub ipvs: Ipvs,
    pub probes: Probes,
    pub rules: Observed<Ruleset>,
    /// The packets of half-open connections and of an unconfirmed sync, from just before the last sample of the connections.
    pub capture: Record,
    pub sockets: Observed<Sockets>,
    /// The result of `rs-prep check`.
    pub real_server: Observed<CheckReport<Finding>>,
    /// The notes of `rs-prep check`, which a host can have even after it has lost its last VIP.
    pub vip_notes: Vec<Finding>,
}

impl Evidence {
    /// Returns the failures that leave the result of the run unknown.
    pub(crate) fn failures(&self) -> impl Iterator<Item = &Failure> {
        let failures = [
            self.config.model.failure(),
            self.config.findings.failure(),
            self.ipvs.table.failure(),
            self.ipvs.settings.failure(),
            self.sockets.failure(),
            self.real_server.failure(),
        ];
        failures.into_iter().chain(self.probes.vips.iter().map(Observed::failure)).flatten()
    }

    /// Returns the status of the VRRP instance that moves `vip`.
    pub(crate) fn router_of(&self, vip: IpAddr) -> Option<&Router> {
        self.daemons.instance(self.config.instance_of(vip)?)
    }

    /// Returns true for a director with `--rules` that has no virtual service, neither its own nor another program's.
    pub(crate) fn has_empty_table(&self) -> bool {
        self.config.has_rules
            && self.config.summary.services.is_empty()
            && self.ipvs.table.get().is_some_and(|table| table.services.is_empty())
    }

    /// Returns the rules that may set a firewall mark, or `None` if the rules are unknown.
    pub(crate) fn mark_rules(&self, mark: u32) -> Option<Vec<&Rule>> {
        Some(self.rules.get()?.rules().filter(|rule| may_set(rule, mark)).collect())
    }

    /// Returns the address of a service, or those that the rules for its firewall mark select.
    pub(crate) fn vips_of(&self, service: &TableService) -> BTreeSet<IpAddr> {
        let mut vips = BTreeSet::from_iter(service.address);
        let Some(mark) = service.mark else { return vips };
        for rule in self.mark_rules(mark).unwrap_or_default() {
            vips.extend(rule.addresses(Field::Destination));
        }
        vips.retain(|vip| vip.is_ipv6() == service.is_ipv6());
        vips
    }

    /// Returns the VIPs of the virtual services in the configuration and in the IPVS table.
    pub(crate) fn balanced_vips(&self) -> BTreeSet<IpAddr> {
        let configured = self.config.summary.services.values().filter_map(|service| service.vip);
        configured.chain(self.ipvs.services().iter().flat_map(|service| self.vips_of(service))).collect()
    }
}

#[derive(Debug, Default)]
pub(crate) enum Observed<T> {
    Seen(T),
    Failed(Failure),
    /// The observation does not apply to this host.
    #[default]
    Skipped,
}

impl<T> Observed<T> {
    pub(crate) fn get(&self) -> Option<&T> {
        let Self::Seen(value) = self else { return None };
        Some(value)
    }

    pub(crate) fn failure(&self) -> Option<&Failure> {
        let Self::Failed(failure) = self else { return None };
        Some(failure)
    }
}

impl<T> Observed<Vec<T>> {
    /// Returns the items that were seen. Use [`Self::get`] to conclude anything from their absence.
    pub(crate) fn items(&self) -> &[T] {
        self.get().map_or(&[], Vec::as_slice)
    }
}

impl<T> From<Result<T, Failure>> for Observed<T> {
    fn from(result: Result<T, Failure>) -> Self {
        result.map_or_else(Self::Failed, Self::Seen)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub command: String,
    pub reason: String,
    pub timed_out: bool,
}

impl Failure {
    pub(crate) fn new(command: &str, reason: String) -> Self {
        Self { command: command.to_owned(), reason, timed_out: false }
    }

    pub(crate) fn timeout(command: &str) -> Self {
        Self { timed_out: true, ..Self::new(command, "no answer in time".to_owned()) }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Configuration {
    /// The path of keepalived.conf or of the IPVS rules.
    pub file: String,
    pub is_file_read: bool,
    /// True if `file` is that of `tcpcheck watch --rules`. The services of `model` then are those of its running table.
    pub has_rules: bool,
    /// True if `file` has a saved table, with or without `--rules`.
    pub is_table: bool,
    pub has_unsaved_changes: bool,
    /// The real servers that an unsaved change has given weight 0.
    pub unsaved_zero_weights: Vec<(ServiceKey, Endpoint)>,
    /// True if the rules file is missing or has no rules.
    pub has_no_saved_rules: bool,
    /// The checksum of the table in the rules file.
    pub saved_table: Option<Checksum>,
    /// True if vrrpd gets its instance from options. That part of `model` then comes from its status.
    pub has_vrrp_options: bool,
    /// The file of vrrpd, if that is not `file`.
    pub vrrp_file: Option<String>,
    /// True if the default keepalived.conf exists, which a daemon without other options would read.
    pub has_keepalived_conf: bool,
    pub model: Observed<Config>,
    /// The summary of `model`; empty without one.
    pub summary: ConfigSummary,
    pub findings: Observed<Vec<ConfigFinding>>,
}

impl Configuration {
    pub(crate) fn instances(&self) -> &[Instance] {
        self.model.get().map_or(&[], |model| &model.instances)
    }

    pub(crate) fn virtual_servers(&self) -> &[VirtualServer] {
        self.model.get().map_or(&[], |model| &model.virtual_servers)
    }

    pub(crate) fn instance(&self, name: &str) -> Option<&Instance> {
        self.instances().iter().find(|instance| *instance.name == name)
    }

    /// Returns the name of the VRRP instance that moves `vip`.
    pub(crate) fn instance_of(&self, vip: IpAddr) -> Option<&str> {
        Some(&self.summary.instances.iter().find(|instance| instance.vips.contains(&vip))?.name)
    }

    /// Returns the addresses of all VRRP instances.
    pub(crate) fn vips(&self) -> impl Iterator<Item = IpAddr> {
        self.summary.instances.iter().flat_map(|instance| &instance.vips).copied()
    }

    /// Returns true if vrrpd or tcpcheck has work to do.
    pub(crate) fn needs(&self, daemon: &str) -> bool {
        match daemon {
            "vrrpd" => self.has_vrrp_options || !self.instances().is_empty(),
            _ => self.has_rules || self.summary.has_checks,
        }
    }

    /// Returns true unless a VRRP instance certainly has no virtual MAC address.
    pub(crate) fn may_have_vmac(&self, name: &str) -> bool {
        self.instance(name).is_none_or(|config| config.vmac.is_some() || *config.vmac_addresses)
    }

    /// Returns the unicast peers of a VRRP instance.
    pub(crate) fn peers_of(&self, name: &str) -> BTreeSet<IpAddr> {
        let instance = self.summary.instances.iter().find(|instance| instance.name == name);
        instance.map(|instance| instance.peers.clone()).unwrap_or_default()
    }

    /// Returns the multicast group and the port of connection sync.
    pub(crate) fn sync_destination(&self) -> Endpoint {
        sync_destination(self.model.get().and_then(|model| model.global.sync_daemon.as_ref()))
    }

    /// Returns the notify scripts of all instances and sync groups.
    pub(crate) fn notify_scripts(&self) -> Vec<&Notify> {
        let Some(model) = self.model.get() else { return Vec::new() };
        let groups = model.sync_groups.iter().map(|group| &group.notify);
        model.instances.iter().map(|instance| &instance.notify).chain(groups).collect()
    }

    /// Returns the health checks of a real server.
    pub(crate) fn checks_of(&self, server: &Subject) -> Vec<&Check> {
        let servers = self.virtual_servers().iter().flat_map(|service| &service.real_servers);
        servers.filter(|real| server.is_server(*real.endpoint)).flat_map(|real| &real.checks).collect()
    }

    /// Returns true if a real server has `inhibit_on_failure` in one of its services.
    pub(crate) fn inhibits(&self, server: Endpoint) -> bool {
        let mut servers = self.virtual_servers().iter().flat_map(|service| &service.real_servers);
        servers.any(|real| real.endpoint.addr == server.addr && *real.inhibit_on_failure)
    }

    /// Returns the finding that says why a script cannot run.
    pub(crate) fn rejection(&self, command: &Command) -> Option<&ConfigFinding> {
        let line = command.argv.place.line;
        self.findings.items().iter().find(|finding| finding.code == Code::NoProgram && finding.line == line)
    }
}

/// One finding in the JSON output of `tcpcheck check`.
#[derive(Debug, Deserialize)]
pub(crate) struct ConfigFinding {
    pub code: Code,
    pub severity: Severity,
    pub file: String,
    pub line: u32,
    pub message: String,
    pub help: Option<String>,
    /// The script of this line, if it lacks the execute permission.
    #[serde(skip)]
    pub unexecutable_script: Option<PathBuf>,
}

impl ConfigFinding {
    pub(crate) fn is_at(&self, config: &Config, place: Place) -> bool {
        self.line == place.line && config.files.name(place.file) == self.file
    }
}

#[derive(Debug, Default)]
pub(crate) struct Daemons {
    /// Which of them run in this network namespace.
    pub running: BTreeSet<&'static str>,
    pub deployment: Deployment,
    pub layout: Layout,
    pub units: Units,
    pub privileges: Privileges,
    /// The `--socket` option that selects a daemon, if it needs one.
    pub socket_options: BTreeMap<&'static str, String>,
    /// The process ID of each daemon that has a mount namespace of its own.
    pub isolated: BTreeMap<&'static str, u32>,
    /// True if the systemd unit that runs vrrpd is masked.
    pub is_masked: bool,
    /// A runtime directory in which no file can be written.
    pub full_directory: Option<PathBuf>,
    /// Why the last start of vrrpd failed.
    pub start_failure: Option<String>,
    /// An earlier sample of `vrrp`, which shows the counters that are still increasing.
    pub vrrp_before: Option<VrrpStatus>,
    pub vrrp: Observed<VrrpStatus>,
    pub checks: Observed<CheckStatus>,
}

impl Daemons {
    /// Returns the latest status of the VRRP instances.
    pub(crate) fn instances(&self) -> &[Router] {
        self.vrrp.get().or(self.vrrp_before.as_ref()).map_or(&[], |status| &status.instances)
    }

    pub(crate) fn instance(&self, name: &str) -> Option<&Router> {
        self.instances().iter().find(|instance| instance.name == name)
    }

    /// Returns the earlier status of an instance, or `now` if there is none.
    pub(crate) fn earlier<'a>(&'a self, now: &'a Router) -> &'a Router {
        let Some(before) = &self.vrrp_before else { return now };
        before.instances.iter().find(|instance| instance.name == now.name).unwrap_or(now)
    }

    /// Returns the master of an instance whose backup this host is.
    pub(crate) fn master_of(&self, name: &str) -> Option<IpAddr> {
        let instance = self.instance(name)?;
        if instance.state == State::Backup { instance.master } else { None }
    }

    /// Returns true if a VIP moved during this run, so that probes may have found it on two hosts or on none.
    pub(crate) fn is_failing_over(&self) -> bool {
        self.instances().iter().any(|now| now.state != self.earlier(now).state || now.state == State::Leaving)
    }

    pub(crate) fn checked_services(&self) -> &[CheckedService] {
        self.checks.get().map_or(&[], |status| &status.services)
    }

    pub(crate) fn checked_servers(&self) -> impl Iterator<Item = &CheckedServer> {
        self.checked_services().iter().flat_map(|service| &service.servers)
    }

    /// Returns the checksum of a daemon's options, if it takes them from the options file and can reload them.
    pub(crate) fn options_checksum(&self, daemon: options_file::Daemon) -> Option<&str> {
        match daemon {
            options_file::Daemon::Vrrpd => self.vrrp.get()?.options_checksum.as_deref(),
            options_file::Daemon::Tcpcheck => self.checks.get()?.options_checksum.as_deref(),
        }
    }

    /// Returns the common status of vrrpd or tcpcheck, if that daemon has answered.
    pub(crate) fn status(&self, name: &str) -> Option<Daemon<'_>> {
        let (config, notify) = match name {
            "vrrpd" => self.vrrp.get().map(|status| (&status.config, &status.notify))?,
            _ => self.checks.get().map(|status| (&status.config, &status.notify))?,
        };
        Some(Daemon { config: config.as_ref(), notify_failures: &notify.notify_failures })
    }
}

/// What the options file holds for one daemon.
#[derive(Debug)]
pub(crate) struct Options {
    pub daemon: options_file::Daemon,
    /// The result of `check --options`.
    pub findings: Observed<Vec<ConfigFinding>>,
    /// True if the daemon still runs with earlier options.
    pub has_changed: bool,
    /// True if a reload has found that the options in the file need a restart.
    pub needs_restart: bool,
}

/// The status fields that both vrrpd and tcpcheck report.
pub(crate) struct Daemon<'a> {
    pub config: Option<&'a LoadedConfig>,
    pub notify_failures: &'a [NotifyFailure],
}

pub(crate) type Finding = lvs_protocol::findings::Finding<Code, Subject>;
pub(crate) type Probe = ProbeReport<Finding>;

#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// The result of `rs-prep probe` for each VIP. Those beyond the limit are skipped.
    pub vips: Vec<Observed<Probe>>,
    /// The interfaces of the master on this network, if it may have several.
    pub master_interfaces: Vec<Holder>,
    /// The answer to each SYN for a floating IP, its master, or a real server that is down.
    pub answers: BTreeMap<Endpoint, Answer>,
    /// The source address of the packets to each real server that is down.
    pub sources: BTreeMap<IpAddr, IpAddr>,
    /// The VIPs on this host whose pings the default gateway does not answer.
    pub undelivered: BTreeSet<IpAddr>,
    /// The VIPs that are also on a host that runs no VRRP.
    pub held_without_vrrp: BTreeSet<IpAddr>,
}

impl Probes {
    pub(crate) fn completed(&self) -> impl Iterator<Item = &Probe> {
        self.vips.iter().filter_map(Observed::get)
    }

    pub(crate) fn of(&self, vip: IpAddr) -> impl Iterator<Item = &Probe> {
        self.completed().filter(move |probe| probe.vip == vip)
    }

    /// Returns whether a real server answered ARP or neighbor discovery in this run, or `None` if no probe tested that.
    pub(crate) fn is_resolved(&self, server: IpAddr) -> Option<bool> {
        let results = self.completed().flat_map(|probe| &probe.servers).filter(|tested| tested.rip == server);
        results.map(|tested| !tested.macs.is_empty()).max()
    }

    pub(crate) fn has_finding(&self, vip: IpAddr, code: &Code) -> bool {
        self.of(vip).flat_map(|probe| &probe.findings).any(|finding| finding.code == *code)
    }
}
