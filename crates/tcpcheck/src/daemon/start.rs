//! The startup of `tcpcheck watch`. All input is read and validated before anything is changed.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail};
use lvs_core::conf::model::Global;
use lvs_core::conf::schema::{TOP, Tool};
use lvs_core::conf::{Config, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::sysctl_advice::{self, Setting};
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::daemon::events;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::runtime::ownership::service_owner::{self, ServiceOwner, ServiceOwnerError};
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::clock::sleep;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::process::{memory, sched_mlock};
use lvs_core::sys::resolver::{self, Hosts};
use lvs_core::sys::{clock, run_dir};
use lvs_core::text::pluralize;
use lvs_protocol::ipvs_sysctl::{IpvsSysctl, Layout};
use lvs_protocol::options_file::{self, DaemonOptions, RunningOptions};
use lvs_protocol::plan::KnownFindings;
use lvs_protocol::reset_after_advice::evaluate_with_reset_after;
use lvs_protocol::running_table::Store;
use lvs_protocol::sysctl_command::set_permanently;

use super::args::WatchArgs;
use super::rules::retry_names::{NameRetry, kept_addresses};
use super::save_and_restore::load_saved_state;
use super::scale_out::announcement;
use super::source::Source;
use super::{Daemon, dry_run};
use crate::allowed_scripts::Programs;
use crate::config::{notices, reserve_services_for_bad_rules, run_file};
use crate::drain::drain_file::DrainFile;
use crate::error::UsageError;
use crate::kernel::Kernel;
use crate::kernel::backup_only::disable_forwarding_until_master;
use crate::kernel::state_file;
use crate::log_lines::{log_all, print_all, shortened};
use crate::monitor::Monitor;
use crate::monitor::service::manual_edits::detect::ServerEdits;
use crate::notify::Notifications;
use crate::notify::events_output::EventOutput;
use crate::rules::{self, HostServices, Rules};
use crate::scale_out::by_vip::LocalVips;

/// The wait for a host name that has an address. The daemon repeats a slower lookup in the background.
const LOOKUP_TIME: Duration = Duration::from_secs(1);

/// Runs `tcpcheck watch` and returns 0 after a normal stop. Fails on invalid arguments or files, and on system errors.
pub(crate) fn run(args: WatchArgs) -> anyhow::Result<u8> {
    let args = &if is_second_daemon(&args) { args } else { args.with_implied() };
    if let Some(conflict) = args.conflict() {
        return Err(UsageError(conflict.message).into());
    }
    resolver::limit_wait(LOOKUP_TIME);
    let loaded = LoadedConfig::read(args.config.as_ref(), Tool::Tcpcheck);
    let (rules, parsed, hosts) = load(args)?;
    print_warnings(&args.warnings(&parsed));
    let has_bad_rules = parsed.is_table && parsed.findings.iter().any(|d| d.severity == Severity::Error);
    let retries_names = has_bad_rules || rules.is_some() && kept_addresses(&parsed.findings).is_some();
    let Parsed { mut config, findings, compatibility, .. } = parsed;
    let dump_files = DumpFiles::of(&config.global, compatibility);
    if let Err(e) = config::enter_namespace_of(&config) {
        print_error("tcpcheck", e);
    }
    print_findings(&findings);
    let mut drains = None;
    if let Some(path) = &args.drain_file {
        let file = DrainFile::read(path).map_err(|e| UsageError(e.to_string()))?;
        print_all(&file.notes(&config));
        drains = Some(file);
    }
    if args.explain {
        let (_, notes) = Programs::prepare(&mut config, args.compatibility());
        print_all(&notes);
        print_warnings(&notices(&config, &args.options()));
        let found = if args.ipvs { Client::open()?.read()? } else { Table::default() };
        let (mut saved_state, notes) = load_saved_state(args, (&config, &hosts), drains, &found, 1)?;
        print_all(&notes);
        if args.rules.is_some() {
            saved_state.failed = rules::preview_failed_servers(&config);
        }
        dry_run::print(args, config, saved_state, &found, Results::stream())?;
        return Ok(0);
    }
    let file =
        LoadedFile { loaded, findings: KnownFindings::of(&findings), dump_files, hosts, retries_names };
    watch(args, config, file, drains, rules)
}

/// Returns true if `--config` must run its file as it is, because the namespace's one running table belongs to another daemon.
fn is_second_daemon(args: &WatchArgs) -> bool {
    let is_taken = || Store::existing().is_ok_and(|store| store.is_some_and(|store| store.has_daemon()));
    let is_reserved =
        || options_file::value(WatchArgs::DAEMON, "--rules").is_some_and(|file| file != args.config);
    args.rules.is_none() && args.config != config::DEFAULT_PATH && (is_reserved() || is_taken())
}

/// What the daemon keeps of its file, apart from the configuration.
struct LoadedFile {
    loaded: LoadedConfig,
    findings: KnownFindings,
    dump_files: DumpFiles,
    hosts: Hosts,
    /// True if a host name may not have resolved.
    retries_names: bool,
}

/// Loads the configuration, with the addresses of its host names. With `--rules`, it also claims the running table, except in a dry run.
fn load(args: &WatchArgs) -> anyhow::Result<(Option<Rules>, Parsed, Hosts)> {
    let as_usage_error = |e: anyhow::Error| UsageError(e.to_string());
    let Some(settings) = args.rules_settings() else {
        return Ok((None, args.load(true).map_err(as_usage_error)?, Hosts::new()));
    };
    let (rules, mut parsed, hosts) = if args.explain {
        let preview = rules::preview(&settings, &read_host_services()).map_err(as_usage_error)?;
        (None, preview.parsed, preview.hosts)
    } else {
        let explain = |e| {
            let directory = run_dir::LVS.path();
            anyhow::anyhow!(
                "cannot write to {}: {e}\nhelp: --rules needs root and a writable /run",
                directory.display()
            )
        };
        let store = Store::create().map_err(explain)?;
        let claim = store.claim().map_err(explain)?;
        let claim = claim
            .context("another 'tcpcheck watch --rules' runs here; add your services to it with ipvsctl")?;
        // An error recurs, and is reported, when the table is opened.
        let read_kernel =
            || Client::open().ok().and_then(|mut client| client.read().ok()).unwrap_or_default();
        let (rules, parsed, notes) =
            Rules::start(store, claim, settings, &read_host_services(), read_kernel)?;
        print_all(&notes);
        let hosts = rules.running().hosts().clone();
        (Some(rules), parsed, hosts)
    };
    reserve_services_for_bad_rules(&mut parsed);
    args.adjust(&mut parsed).map_err(as_usage_error)?;
    Ok((rules, parsed, hosts))
}

/// Reads the host's services before this daemon has claimed any. Errors recur, and are reported, when it opens the table.
pub(crate) fn read_host_services() -> HostServices {
    let mut host = HostServices::default();
    if let Ok(mut client) = Client::open() {
        let _ = client.services(|service| _ = host.in_kernel.insert(service.key));
    }
    if service_owner::any_claimed() {
        if let Ok(owner) = ServiceOwner::claim("tcpcheck", BTreeSet::new(), |_| false) {
            host.of_other_daemons = owner.services_of_others();
        }
    }
    host
}

fn watch(
    args: &WatchArgs,
    mut config: Config,
    LoadedFile { loaded, findings, dump_files, hosts, retries_names }: LoadedFile,
    drains: Option<DrainFile>,
    rules: Option<Rules>,
) -> anyhow::Result<u8> {
    let missing = left_out(&config);
    print_warnings(&notices(&config, &args.options()));
    events::init_process(args.compatibility(), "tcpcheck", log::LevelFilter::Info)
        .map_err(anyhow::Error::msg)?;
    missing.iter().for_each(|line| log::error!("{line}"));
    apply_realtime_settings(&config.global);
    let (programs, notes) = Programs::prepare(&mut config, args.compatibility());
    log_all(&notes);

    let mut found = Table::default();
    let mut table = None;
    if args.ipvs {
        let (kernel, contents) = open_table(args, &config)?;
        (table, found) = (Some(kernel), contents);
    }

    let owner = table.as_ref().map(|table| &table.owner);
    let (mut saved_state, notes) =
        load_saved_state(args, (&config, &hosts), drains, &found, owner.map_or(1, |k| k.place))?;
    log_all(&notes);
    if let Some(owner) = owner {
        let others = owner.services_of_others();
        saved_state.owned.retain(|key| !others.contains(key));
    }
    if let Some(rules) = &rules {
        saved_state.failed = rules.failed_servers(&config);
    } else if args.ipvs {
        rules::discard_for(&config).unwrap_or_else(|e| log::error!("{e}"));
    }

    let now = clock::now();
    let seed = now.as_nanos() ^ (u64::from(std::process::id()) << 40);
    if args.by_vip {
        found = LocalVips::read()?.conclusive(&found);
    }
    let (monitor, commands) = Monitor::start(config, args.options(), saved_state, &found, seed, now);

    let notify = Notifications::new(EventOutput::open(args.events, args.ipvs)?, args.ipvs)?;
    let options = RunningOptions::of_this_process(WatchArgs::DAEMON, args.compatibility());
    let source = Source { options, loaded: Some(loaded), findings, dump_files, ..Source::new(args.clone()) };
    let mut daemon = Daemon::new(monitor, table, rules, notify, source, seed)?;
    if retries_names {
        daemon.name_retry = NameRetry::Due(now);
    }
    daemon.set_programs(programs);
    daemon.checks.execute(commands, &daemon.monitor);

    let status = daemon.run();
    if args.ipvs && args.compatibility().daemons_run_lifecycle_scripts() {
        LifecycleScripts::new(daemon.monitor.config(), Tool::Tcpcheck).run_shutdown();
    }
    log::logger().flush();
    Ok(status?)
}

/// Claims the configured services, and returns the kernel's table with its current contents.
fn open_table(args: &WatchArgs, config: &Config) -> anyhow::Result<(Kernel, Table)> {
    let mut client = Client::open()?;
    let (owner, found) = claim_and_read(&mut client, || {
        let owner = claim(args, config)?;
        if args.compatibility().daemons_run_lifecycle_scripts() {
            LifecycleScripts::new(config, Tool::Tcpcheck).run_startup();
        }
        Ok(owner)
    })?;
    disable_forwarding_until_master(config, &mut client);

    let edits = if args.rules.is_some() { ServerEdits::AllSettings } else { ServerEdits::Weight };
    Ok((Kernel::new(client, owner, found.clone(), edits, args.resync, args.announce.is_some())?, found))
}

fn print_warnings(lines: &[String]) {
    for line in lines {
        print_error("tcpcheck", format_args!("warning: {line}"));
    }
}

fn print_findings(findings: &[Diag]) {
    for finding in findings.iter().filter(|d| d.severity >= Severity::Warning && d.concerns(Tool::Tcpcheck)) {
        print_error("tcpcheck", finding);
    }
}

/// Returns log lines about the blocks that were skipped because of errors, and what happens to their services.
fn left_out(config: &Config) -> Vec<String> {
    let ours = |block| TOP.find(block).is_some_and(|k| k.status.is_used_by(Tool::Tcpcheck));
    let left = config.left_out.iter().filter(|l| ours(l.block));
    let mut lines: Vec<String> = left.map(|l| format!("started without {l}")).collect();
    let stay = if desired::reserved(config).unknown {
        "their services cannot be identified: no service is removed until the configuration is fixed"
    } else {
        "their services stay in the table unchanged until the configuration is fixed"
    };
    if !lines.is_empty() {
        lines.push(stay.to_owned());
    }
    lines
}

impl Daemon {
    pub(super) fn start_up(&mut self) {
        let now = clock::now();
        if let Some(address) = self.source.args.metrics_listen {
            self.runtime.listen_for_metrics(address);
        }
        announcement::clean_up(self.state_file.host_changes(), &self.monitor, self.announcement.as_mut());
        self.configure_parts(now);
        self.log_removed_services();
        // The monitor has started from the table that was just read, so there is nothing to adopt.
        self.write(now);
        self.state_file.store_drains(self.monitor.drains());
        if self.rules.as_mut().is_some_and(|rules| !rules.finish_start()) {
            self.runtime.request_reload(None);
        }
        if self.kernel.is_some() {
            warn_about_sysctls(&self.monitor, self.source.args.by_vip);
        }
        memory::trim();
        memory::drop_code_pages();
        let (checks, services) =
            (self.monitor.checks.iter().count(), self.monitor.services.all_keys().count());
        log::info!("watching {} with {}", pluralize(services, "service"), pluralize(checks, "check"));
        self.runtime.systemd.ready();
        self.update_systemd();
    }

    /// Logs the services that startup removes because they left the configuration while the daemon was stopped.
    fn log_removed_services(&self) {
        if self.kernel.is_some() {
            let lines =
                self.monitor.services.leaving().map(|key| format!("{key}: no longer in the file, removed"));
            shortened(lines.collect()).for_each(|line| log::info!("{line}"));
        }
    }
}

/// Logs a warning if an IPVS sysctl would harm the clients of the configured services.
fn warn_about_sysctls(monitor: &Monitor, has_by_vip: bool) {
    let all = &monitor.config().virtual_servers;
    let has_inhibit_on_failure = all.iter().flat_map(|vs| &vs.real_servers).any(|s| *s.inhibit_on_failure);
    let value = |name: &str| IpvsSysctl::from_short_name(name)?.admin_value();
    let mut table = Table::default();
    for (vs, key) in monitor.services().iter().flat_map(|s| s.keys().iter().map(|key| (s.config(), key))) {
        // Include only the servers that matter here. A full copy would double the memory of the table.
        let has_servers = sysctl_advice::depends_on_servers(key, &desired::service(vs, key.family()));
        let servers = vs.real_servers.iter().filter(|_| has_servers);
        let servers = servers.map(|real| (real, desired::server(real, *real.weight)));
        table.services.insert(*key, desired::entry(vs, key, servers, None));
    }
    let evaluate = if monitor.options().resets_connections() {
        evaluate_with_reset_after
    } else {
        sysctl_advice::evaluate
    };
    let settings = evaluate(&table, has_inhibit_on_failure, value);

    let nodest = IpvsSysctl::ExpireNodestConn;
    // Either value of expire_nodest_conn harms some clients, so the choice is left to the site.
    let (choices, others): (Vec<_>, Vec<_>) =
        settings.into_iter().partition(|setting| setting.name == nodest.short_name());

    let layout = Layout { has_by_vip, ..Layout::default() };
    if choices.iter().any(|setting| setting.advised.is_some()) && nodest.is_safe_in(layout) {
        if monitor.options().quiesces() {
            log::warn!(
                "{nodest} is 0, but --quiescent needs 1: a client that reuses the port of a closed connection \
                     still reaches a failed server; run: {}",
                set_permanently(nodest.name(), 1)
            );
        } else if has_inhibit_on_failure {
            log::info!("{nodest} is 0, but inhibit_on_failure works better with 1; see 'ipvsctl settings'");
        }
    }
    if let Some(line) = others.iter().find_map(Setting::warning) {
        log::warn!("{line}");
    }
}

/// Applies `checker_rt_priority` and `checker_no_swap`. A failure is only a warning.
fn apply_realtime_settings(global: &Global) {
    let priority = global.checker_rt_priority.map_or(Ok(()), |priority| sched_mlock::schedule(*priority));
    if let Err(e) = priority {
        log::warn!("checker_rt_priority: {e}: it needs CAP_SYS_NICE");
    }
    let locked = if *global.checker_no_swap { sched_mlock::lock_memory() } else { Ok(()) };
    if let Err(e) = locked {
        log::warn!("checker_no_swap: {e}: it needs CAP_IPC_LOCK");
    }
}

/// How long to wait for a program that locks the table briefly, such as `ipvsctl apply`.
const CLAIM_WAIT: Duration = Duration::from_secs(3);

/// Locks the configured services against other daemons. It prefers the numbered lock last used for this configuration
/// file, because the number also selects the state file.
fn claim(args: &WatchArgs, config: &Config) -> anyhow::Result<ServiceOwner> {
    let own = state_file::full_path(&args.config);
    let was_used_for_config = |place| {
        let previous = run_file(place, ".json").map(|path| state_file::load(&path).unwrap_or_default());
        previous.is_ok_and(|previous| previous.config == own)
    };
    let until = clock::now() + CLAIM_WAIT;
    loop {
        let services = desired::keys(config).into_iter().flatten().collect();
        match ServiceOwner::claim("tcpcheck", services, was_used_for_config) {
            Err(ServiceOwnerError::Table(OwnerError::Taken(_)) | ServiceOwnerError::Wanted(..))
                if clock::now() < until =>
            {
                sleep(Duration::from_millis(50));
            }
            Err(ServiceOwnerError::Table(OwnerError::Taken(who))) => {
                bail!("{who} keeps the IPVS table here; stop it first")
            }
            other => return Ok(other?),
        }
    }
}

/// Locks the IPVS table, then reads it. In the other order, servers that the previous daemon adds in between would
/// count as down.
fn claim_and_read<O>(
    ipvs: &mut impl Ipvs,
    claim: impl FnOnce() -> anyhow::Result<O>,
) -> anyhow::Result<(O, Table)> {
    let owner = claim()?;
    let found = ipvs.read().context("the IPVS table cannot be read")?;
    Ok((owner, found))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use lvs_core::addr::Family;
    use lvs_core::ipvs::IpvsError;
    use lvs_core::ipvs::fake::Fake;
    use lvs_core::ipvs::plan::Op;
    use lvs_core::ipvs::table::{Service, ServiceKey};

    use super::*;

    /// A table that several programs write.
    struct Shared<'a>(&'a RefCell<Fake>);

    impl Ipvs for Shared<'_> {
        fn read(&mut self) -> Result<Table, IpvsError> {
            self.0.borrow_mut().read()
        }

        fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
            self.0.borrow_mut().apply(ops)
        }
    }

    #[test]
    fn table_is_read_after_the_claim() {
        let table = RefCell::new(Fake::default());
        let key = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 100), 80);
        let final_write = || {
            Shared(&table).apply(&[Op::AddService(key, Service::new("rr", Family::Inet))]);
            Ok(())
        };
        let ((), found) = claim_and_read(&mut Shared(&table), final_write).unwrap();
        assert_eq!(found.services.keys().collect::<Vec<_>>(), [&key]);
    }
}
