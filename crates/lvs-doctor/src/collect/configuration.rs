//! Finds the configuration that the daemons use, and reads it as they do.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use lvs_core::conf::model::CheckKind;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Env, NoFiles, Parsed, parse};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Server;
use lvs_core::rule::NoNames;
use lvs_core::runtime::config;
use lvs_core::runtime::scripts::accounts::Accounts;
use lvs_core::runtime::scripts::job::{ScriptError, ScriptPolicy};
use lvs_core::runtime::scripts::security::ProgramError;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::TableFile;
use lvs_protocol::config_source::default_file;
use lvs_protocol::options_file::{self, Daemon};
use lvs_protocol::running_table::{RunningTable, Store};
use lvs_protocol::vrrpd::{Router, TrackerKind};

use crate::config_summary::ConfigSummary;
use crate::evidence::{CheckStatus, ConfigFinding, Configuration, Daemons, Failure, Observed};

/// # Errors
/// The user has named a file that cannot be read. Any other file may be missing.
pub(super) fn load(
    named: Option<&str>,
    id: Option<String>,
    daemons: &Daemons,
    checks: Option<&CheckStatus>,
) -> Result<Configuration> {
    let of_vrrpd = daemons.vrrp_before.as_ref().and_then(|status| status.config.clone());
    let loaded = checks.and_then(|status| status.config.clone()).or(of_vrrpd.clone());
    config::set_config_id(id.or(loaded.as_ref().map(|loaded| loaded.id.clone())));
    // The running table outlasts its daemon, so it also names the file of one that has died.
    let running = Store::read_existing().ok().flatten().filter(|_| !daemons.running.contains("keepalived"));
    let rules = rules_file(running.as_ref(), daemons, checks.is_some());
    let rules = rules.filter(|rules| named.is_none_or(|file| file == rules));
    let has_rules = rules.is_some();
    let file = match named.map(str::to_owned).or(rules).or(loaded.map(|loaded| loaded.file)) {
        Some(file) => file,
        None => options_file::value(Daemon::Tcpcheck, "--config").unwrap_or(default_file().to_owned()),
    };
    let parsed = read(&file, daemons);
    let is_table = has_rules || parsed.as_ref().is_ok_and(|parsed| parsed.is_table);
    let model: Observed<Config> = match parsed.map(|parsed| parsed.config) {
        Err(failure) if named.is_some() => bail!("{}", failure.reason),
        Err(_) if is_missing(&file) => Observed::Skipped,
        result => result.into(),
    };
    let is_file_read = model.get().is_some();
    let mut config =
        Configuration { file, is_file_read, has_rules, is_table, model, ..Configuration::default() };
    if let Some(running) = running.filter(|_| has_rules) {
        use_running_table(&mut config, running);
    }
    config.has_vrrp_options = of_vrrpd.is_none()
        && (daemons.vrrp_before.is_some() || options_file::value(Daemon::Vrrpd, "--vip").is_some());
    config.vrrp_file = of_vrrpd.map(|own| own.file).filter(|own| named.is_none() && *own != config.file);
    config.has_keepalived_conf = !is_missing(config::DEFAULT_PATH);
    use_instances_of_vrrpd(&mut config, daemons);
    config.summary = summarize(&config, daemons);
    Ok(config)
}

/// Replaces the services of the rules file with those of the running table, and records how the two differ.
fn use_running_table(config: &mut Configuration, mut running: RunningTable) {
    let names = Lookups::cached();
    running.detect_save(&names);
    let (file, in_file) = (&config.file, running.read_file(&names));
    config.saved_table = in_file.as_ref().map(|table| running.checksum_of_file(table));
    config.has_no_saved_rules = is_missing(file) || in_file.is_some_and(|table| table.services.is_empty());
    config.has_unsaved_changes = running.has_unsaved_edits();
    for edit in running.unsaved_edits() {
        if let Op::EditServer(service, server, Server { weight: 0, .. }) = edit {
            config.unsaved_zero_weights.push((service, server));
        }
    }
    config.model = Observed::Seen(TableFile::parse(file, running.rules(), &NoNames).into_config(file).config);
}

/// Adds the instances of a vrrpd that has options or a file of its own.
fn use_instances_of_vrrpd(config: &mut Configuration, daemons: &Daemons) {
    let routers = match (&config.vrrp_file, daemons.instances()) {
        (Some(own), _) => read(own, daemons).ok().map(|parsed| parsed.config),
        (None, [instance]) if config.has_vrrp_options => Some(from_status(instance)),
        _ => None,
    };
    match (&mut config.model, routers) {
        (Observed::Seen(model), Some(routers)) => model.instances = routers.instances,
        (Observed::Skipped, Some(routers)) => config.model = Observed::Seen(routers),
        _ => {}
    }
}

fn summarize(config: &Configuration, daemons: &Daemons) -> ConfigSummary {
    let mut summary = config.model.get().map(ConfigSummary::of).unwrap_or_default();
    if let (true, [instance]) = (config.has_vrrp_options, &mut summary.instances[..]) {
        // The status does not show these.
        instance.keywords.remove("auth_type");
        instance.nopreempt = None;
        if daemons.vrrp_before.as_ref().is_some_and(|status| status.connection_sync.is_some()) {
            summary.sync.get_or_insert_default();
        }
    }
    summary
}

/// Returns the file of `--rules`. Without a running table, the unit's options name it, unless a daemon runs without them.
/// A missing file counts only while a daemon depends on it, because the table or the options may be left over.
fn rules_file(running: Option<&RunningTable>, daemons: &Daemons, tcpcheck_answers: bool) -> Option<String> {
    let (file, is_needed) = match running {
        Some(running) => (running.file.clone(), tcpcheck_answers),
        None if tcpcheck_answers || daemons.running.contains("keepalived") => return None,
        None => (options_file::value(Daemon::Tcpcheck, "--rules")?, expects_tcpcheck(daemons)),
    };
    (is_needed || Path::new(&file).exists()).then_some(file)
}

/// Returns true if vrrpd runs, and either follows the checks or starts together with tcpcheck at boot.
fn expects_tcpcheck(daemons: &Daemons) -> bool {
    let mut trackers = daemons.instances().iter().flat_map(|instance| &instance.tracked);
    let is_enabled =
        ["tcpcheck.service", "lvs-director.target"].iter().any(|unit| daemons.units.enabled.contains(unit));
    daemons.running.contains("vrrpd")
        && (is_enabled || trackers.any(|tracker| tracker.kind == TrackerKind::Checks))
}

fn is_missing(file: &str) -> bool {
    matches!(Path::new(file).try_exists(), Ok(false))
}

/// Returns the script that a finding is about, if it lacks the execute permission.
pub(super) fn unexecutable_script(config: &Config, finding: &ConfigFinding) -> Option<PathBuf> {
    let mut commands: Vec<_> = config.notifiers().chain(config.scripts.iter().map(|s| &s.command)).collect();
    for check in config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks) {
        if let CheckKind::Misc(misc) = &check.kind {
            commands.push(&misc.command);
        }
    }
    let command = commands.into_iter().find(|command| finding.is_at(config, command.argv.place))?;
    match ScriptPolicy::new(&config.global).prepare(command, &mut Accounts::default()) {
        Err(ScriptError::Program(ProgramError::NotExecutable(path))) => Some(path),
        _ => None,
    }
}

fn read(file: &str, daemons: &Daemons) -> Result<Parsed, Failure> {
    if Path::new(file).metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(Failure::new("configuration", format!("{file}: not a regular file")));
    }
    config::load(daemons.deployment.compatibility(), file, Tool::Tcpcheck, None)
        .map_err(|error| Failure::new("configuration", format!("{file}: {error}")))
}

/// Returns the configuration that is equivalent to the options of a vrrpd without a file.
fn from_status(instance: &Router) -> Config {
    let Router { name, interface, vrid, protocol, priority, interval, addresses, .. } = instance;
    let vips: String = addresses.iter().map(|vip| vip.address.clone() + "\n").collect();
    let text = format!(
        "vrrp_instance {name} {{\ninterface {interface}\nvirtual_router_id {vrid}\nversion {protocol}\n\
         priority {priority}\nadvert_int {interval}\nvirtual_ipaddress {{\n{vips}}}\n}}\n"
    );
    parse("vrrpd", text.as_bytes(), &mut NoFiles, &Env::default()).0
}
