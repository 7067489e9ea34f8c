//! Finds out whether `vrrpd reload --all --strict` has had the intended effect. Each of these warnings fails it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use anyhow::Result;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::ownership::service_owner::any_claimed;
use lvs_core::sys::netlink::ipvs;
use lvs_core::sys::process::deployment::Deployment;
use lvs_protocol::options_file::{self, Daemon, are_applied, ignored_text};
use lvs_protocol::tcpcheck::ServiceName;
use lvs_protocol::vrrpd::Report;
use lvs_protocol::vrrpd::control_protocol::ClientError;

use super::changed_checks::{self, tcpcheck_daemons};
use crate::commands::client::read;
use crate::peers::IPVS;

/// What is known about a reload in progress.
pub(super) struct Verification<'a> {
    socket: &'a str,
    /// False under the `keepalived` command, which reads the options only at its start.
    covers_options: bool,
    has_old_checks: bool,
    /// The VIPs before the reload, if tcpcheck has kept its old options.
    checked_vips: Option<BTreeSet<String>>,
}

impl<'a> Verification<'a> {
    pub(super) fn new(socket: &'a str) -> Self {
        Self { socket, covers_options: false, has_old_checks: false, checked_vips: None }
    }

    /// Records the state between the reloads of tcpcheck and vrrpd.
    pub(super) fn before_vrrpd(&mut self) {
        self.covers_options = true;
        let checksums: Vec<_> =
            tcpcheck_daemons().filter_map(|daemon| daemon.status().ok()?.options_checksum).collect();
        self.has_old_checks = !are_applied(Daemon::Tcpcheck, &checksums);
        if self.has_old_checks {
            self.checked_vips = read(self.socket).ok().as_ref().map(vips);
        }
    }

    /// Waits for the changed checks, and returns the warnings.
    pub(super) fn finish(self) -> Vec<String> {
        let mut warnings = Vec::new();
        let report = read(self.socket).unwrap_or_else(|e| {
            if !matches!(e.downcast_ref(), Some(ClientError::NotRunning(_))) {
                warnings.push(format!("cannot verify the VIPs: {e:#}"));
            }
            Report::default()
        });
        if self.covers_options {
            let notes = [Daemon::Tcpcheck, Daemon::Vrrpd].into_iter().flat_map(ignored_text);
            warnings.extend(notes.map(|note| note.headline()).collect::<BTreeSet<_>>());
            warnings.extend(self.unapplied_options(&report));
        }
        match abandoned_services(&report.removed_vips) {
            Ok(abandoned) => warnings.extend(abandoned),
            Err(e) => warnings.push(format!("cannot tell whether a removed VIP has a service: {e:#}")),
        }
        match changed_checks::wait() {
            Ok(failed) => warnings.extend(failed),
            Err(e) => warnings.push(format!("cannot verify the health checks: {e:#}")),
        }
        warnings
    }

    fn unapplied_options(&self, report: &Report) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.has_old_checks || is_tcpcheck_missing() {
            warnings.push(not_in_effect(Daemon::Tcpcheck));
        }
        if !are_applied(Daemon::Vrrpd, report.options_checksum.as_slice()) {
            warnings.push(not_in_effect(Daemon::Vrrpd));
        }
        if let Some(checked) = &self.checked_vips {
            for vip in vips(report).difference(checked) {
                warnings.push(format!(
                    "the new VIP {vip} lacks its checks from TCPCHECK_OPTIONS until tcpcheck restarts"
                ));
            }
        }
        warnings
    }
}

fn is_tcpcheck_missing() -> bool {
    options_file::value(Daemon::Tcpcheck, "--rules").is_some()
        && !any_claimed()
        && !Daemon::Tcpcheck.is_running()
}

fn not_in_effect(daemon: Daemon) -> String {
    let (name, variable) = (daemon.name(), daemon.variable());
    if daemon.is_running() {
        return format!("{name} runs with other options than {variable} until it restarts");
    }
    let start = match Deployment::detect() {
        units @ Deployment::SeparateUnits => units.start(name),
        _ => "start it with those options".to_owned(),
    };
    format!("{variable} has no effect, because {name} is not running: {start}")
}

fn vips(report: &Report) -> BTreeSet<String> {
    report.instances.iter().flat_map(|router| router.vips.clone()).collect()
}

/// Returns a warning for each removed VIP that still has a service in the kernel's table.
fn abandoned_services(removed_vips: &[IpAddr]) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    if removed_vips.is_empty() || !Path::new(IPVS).exists() {
        return Ok(warnings);
    }
    let mut unreported = BTreeSet::from_iter(removed_vips);
    ipvs::Client::open()?.services(|service| match service.key {
        ServiceKey::Addr { vip, .. } if unreported.remove(&vip.addr) => warnings.push(format!(
            "the VIP {} was removed, but still has the service {}; restore the VIP, or delete its services",
            vip.addr,
            ServiceName::Single(service.key)
        )),
        _ => {}
    })?;
    Ok(warnings)
}
