//! The configuration of this host, and what `tcpcheck check` says about it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use lvs_core::conf::model::{Check, Command, Instance, Notify, VirtualServer};
use lvs_core::conf::{Config, Place};
use lvs_protocol::findings::Severity;
use serde::Deserialize;

use super::Observed;
use crate::code::Code;
use crate::config_summary::ConfigSummary;
use crate::problem::Subject;

#[derive(Debug, Default)]
pub(crate) struct Configuration {
    /// The path of keepalived.conf or of the IPVS rules.
    pub file: String,
    pub is_file_read: bool,
    /// True if `file` is that of `tcpcheck watch --rules`. The services of `model` then are those of its running table.
    pub has_rules: bool,
    pub has_unsaved_changes: bool,
    /// True if vrrpd gets its instance from options. That part of `model` then comes from its status.
    pub has_vrrp_options: bool,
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
