//! What is known about vrrpd, tcpcheck and keepalived on this host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::runtime::notify::NotifyFailure;
use lvs_core::sys::process::deployment::Deployment;
use lvs_protocol::config_source::ConfigSource;
use lvs_protocol::vrrpd::{Router, State};

use super::{CheckStatus, CheckedServer, CheckedService, Observed, VrrpStatus};
use crate::observe::programs::Privileges;

#[derive(Debug, Default)]
pub(crate) struct Daemons {
    /// Which of them run in this network namespace.
    pub running: BTreeSet<&'static str>,
    pub deployment: Deployment,
    pub privileges: Privileges,
    /// The `--socket` option that selects a daemon, if it needs one.
    pub socket_options: BTreeMap<&'static str, String>,
    /// The process ID of each daemon that has a mount namespace of its own.
    pub isolated: BTreeMap<&'static str, u32>,
    /// True if the systemd unit that runs vrrpd is masked.
    pub is_masked: bool,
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

    /// Returns the common status of vrrpd or tcpcheck, if that daemon has answered.
    pub(crate) fn status(&self, name: &str) -> Option<Daemon<'_>> {
        let (config, notify) = match name {
            "vrrpd" => self.vrrp.get().map(|status| (&status.config, &status.notify))?,
            _ => self.checks.get().map(|status| (&status.config, &status.notify))?,
        };
        Some(Daemon { config: ConfigSource::of(config.as_ref()), notify_failures: &notify.notify_failures })
    }
}

/// The status fields that both vrrpd and tcpcheck report.
pub(crate) struct Daemon<'a> {
    pub config: Option<ConfigSource>,
    pub notify_failures: &'a [NotifyFailure],
}
