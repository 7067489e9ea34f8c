//! Loads the daemon's configuration from a keepalived.conf.

use std::path::PathBuf;

use anyhow::{Context, Result, anyhow, bail};
use lvs_core::addr::{Family, Mac};
use lvs_core::conf::Parsed;
use lvs_core::conf::model::{Instance, LeftOut};
use lvs_core::conf::schema::{TOP, Tool};
use lvs_core::conf::{Config, Diag, Severity, avoid_vmac_names};
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config as conf;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::scripts::script_warnings;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::plan::KnownFindings;

use crate::config::{self, ConfigSource, DaemonConfig, StaticConfig};

/// The configuration file, which is read again on every reload.
#[derive(Clone, Debug)]
pub struct ConfigFile {
    path: PathBuf,
    /// True after the first successful read. From then on any error rejects the whole file.
    running: bool,
    braces: BraceTolerance,
}

/// A valid file configures nothing that vrrpd would do.
#[derive(Debug, thiserror::Error)]
#[error("{0}: there is no vrrp_instance in it: nothing to do")]
pub(crate) struct NothingToDo(String);

impl ConfigFile {
    /// Creates a source for `path` without reading it.
    pub fn new(path: PathBuf) -> Self {
        Self { path, running: false, braces: BraceTolerance::default() }
    }

    /// Sets whether unmatched braces are accepted.
    pub fn with_braces(self, braces: BraceTolerance) -> Self {
        Self { braces, ..self }
    }

    /// Reads the file as a reload does, and returns it with its warnings.
    pub(crate) fn preview_reload(self) -> Result<(DaemonConfig, Vec<Diag>)> {
        let (config, mut findings, _) = Self { running: true, ..self }.load()?;
        findings.retain(|finding| finding.severity == Severity::Warning && finding.concerns(Tool::Vrrpd));
        Ok((config, findings))
    }

    fn load(&self) -> Result<(DaemonConfig, Vec<Diag>, Vec<LeftOut>)> {
        let path = self.path.to_str().context("the file's name is not UTF-8")?;
        let compatibility = self.braces.compatibility();
        let Parsed { mut config, mut findings, .. } =
            conf::load(compatibility, path, Tool::Vrrpd, None).map_err(|e| anyhow!("{path}: {e}"))?;
        let dump_files = DumpFiles::of(&config.global, compatibility);
        self.braces.apply(&config, &mut findings);
        // At startup, invalid blocks and lines are skipped as long as one valid instance remains, or, in a file
        // without instances, one static entry.
        let statics = config.static_addresses.len() + config.static_routes.len() + config.static_rules.len();
        let is_static_only = statics > 0 && config.left_out.iter().all(|left| left.block != "vrrp_instance");
        let is_startup = !self.running && (!config.instances.is_empty() || is_static_only);
        if findings.iter().any(|f| f.stops(Tool::Vrrpd, is_startup)) {
            let ours = findings.iter().filter(|f| f.concerns(Tool::Vrrpd));
            let lines: Vec<String> = ours.map(ToString::to_string).collect();
            bail!("{}", lines.join("\n"));
        }
        avoid_foreign_interfaces(&mut config);
        let daemon_config = config::from_keepalived_conf(&config, compatibility);
        if daemon_config.instances.is_empty()
            && daemon_config.sync_daemon.is_none()
            && daemon_config.static_config == StaticConfig::default()
        {
            bail!(NothingToDo(path.to_owned()));
        }
        for line in script_warnings::startup_warnings(compatibility, &config, Tool::Vrrpd) {
            log::warn!("{line}");
        }
        let ours = |l: &LeftOut| TOP.find(l.block).is_some_and(|k| k.status.is_used_by(Tool::Vrrpd));
        let left_out = config.left_out.iter().filter(|l| ours(l)).cloned().collect();
        Ok((DaemonConfig { dump_files, ..daemon_config }, findings, left_out))
    }
}

/// Renames the VMACs whose default names belong to other programs' interfaces, as keepalived does.
fn avoid_foreign_interfaces(config: &mut Config) {
    let has_vmac =
        |i: &Instance| i.vmac.is_some() || i.addresses.iter().chain(&i.excluded).any(|a| a.vmac.is_some());
    if !config.instances.iter().any(has_vmac) {
        return;
    }
    let configured: Vec<Mac> = config.instances.iter().filter_map(|i| Some(*i.vmac.as_ref()?.mac)).collect();
    let is_vmac = |mac: Mac| {
        let standard = [Family::Inet, Family::Inet6].map(|family| Mac::virtual_router(family, mac.0[5]));
        standard.contains(&mac) || configured.contains(&mac)
    };
    // Without the list, the default names stay, and a conflict is reported when the VMAC is created.
    let links = Rtnl::open().ok().and_then(|mut rtnl| rtnl.links().ok()).unwrap_or_default();
    avoid_vmac_names(config, links.into_iter().filter(|l| !l.mac.is_some_and(is_vmac)).map(|l| l.name));
}

impl ConfigSource for ConfigFile {
    fn read(&mut self) -> Result<DaemonConfig> {
        let origin = Some(LoadedConfig::read(&self.path, Tool::Vrrpd));
        let (daemon_config, findings, left_out) = self.load()?;
        // Findings about virtual_server and the like are for tcpcheck and ipvsctl to report.
        for finding in findings.iter().filter(|f| f.concerns(Tool::Vrrpd)) {
            // The log gets one line per finding. `vrrpd check` also shows the source excerpt.
            let first = finding.headline();
            match finding.severity {
                Severity::Note => log::debug!("{first}"),
                Severity::Warning => log::warn!("{first}"),
                Severity::Error => log::error!("{first}"),
            }
        }
        for left in &left_out {
            log::error!("started without {left}");
        }
        self.running = true;
        Ok(DaemonConfig { origin, findings: KnownFindings::of(&findings), ..daemon_config })
    }
}
