//! The startup of `tcpcheck watch`. All input is read and validated before anything is changed.

use lvs_core::conf::findings::report::pluralize;
use lvs_core::conf::schema::{TOP, Tool};
use lvs_core::conf::{Config, Diag, Severity};
use lvs_core::desired;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::sysctl_advice::{self, Setting};
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::daemon::events;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::process::memory;
use lvs_core::sys::sysctl::{self, Key};

use super::load_rules::Rules;
use super::{Daemon, dry_run};
use crate::allowed_scripts::Programs;
use crate::checks::via_vip;
use crate::config::options::Via;
use crate::config::{notices, run_file};
use crate::daemon::args::WatchArgs;
use crate::daemon::realtime::apply_realtime_settings;
use crate::daemon::save_and_restore::load_saved_state;
use crate::daemon::table_lock::{claim, claim_and_read};
use crate::drain::drain_file;
use crate::drain::drain_list::DrainList;
use crate::error::UsageError;
use crate::log_lines::{log_all, print_all, shortened};
use crate::monitor::Monitor;
use crate::notify::Notifications;
use crate::notify::events_output::EventOutput;
use crate::rules::store;
use crate::scale_out::by_vip::LocalVips;
use crate::scale_out::mh_order::sort_mh_servers;
use crate::table::KernelTable;
use crate::table::backup_only::disable_forwarding_until_master;
use crate::table::reconcile::Reconciler;

/// Runs `tcpcheck watch` and returns 0 after a normal stop. Fails on invalid arguments or files, and on system errors.
pub(crate) fn run(args: &WatchArgs) -> anyhow::Result<u8> {
    if let Some(why) = args.conflict() {
        return Err(UsageError(why.to_owned()).into());
    }
    let loaded = LoadedConfig::read(args.config.as_ref(), Tool::Tcpcheck);
    let (rules, parsed) = if args.rules.is_some() && !args.explain {
        let (rules, parsed, notes) = Rules::start(args)?;
        print_all(&notes);
        (Some(rules), parsed)
    } else {
        (None, args.load(true).map_err(|e| UsageError(e.to_string()))?)
    };
    let (dump_files, (mut config, findings)) = (DumpFiles::of(&parsed), parsed.into());
    if let Err(e) = config::enter_namespace_of(&config) {
        print_error("tcpcheck", e);
    }
    print_findings(&findings);
    let mut drains = None;
    if let Some(path) = &args.drain_file {
        let (listed, notes) = drain_file::load(path, &config).map_err(|e| UsageError(e.to_string()))?;
        print_all(&notes);
        drains = Some(listed);
    }
    if args.explain {
        let (_, notes) = Programs::prepare(&mut config, args.compatibility());
        print_all(&notes);
        print_warnings(&notices(&config, &args.options()));
        let found = if args.ipvs { Client::open()?.read()? } else { Table::default() };
        let (saved_state, notes) = load_saved_state(args, &config, drains, &found, 1)?;
        print_all(&notes);
        dry_run::print(config, args.options(), saved_state, &found, Results::stream())?;
        return Ok(0);
    }
    watch(args, config, loaded, dump_files, drains, rules)
}

fn watch(
    args: &WatchArgs,
    mut config: Config,
    loaded: LoadedConfig,
    dump_files: DumpFiles,
    drains: Option<DrainList>,
    rules: Option<Rules>,
) -> anyhow::Result<u8> {
    if args.checks.via == Via::Vip {
        via_vip::permitted()?;
    }
    let missing = left_out(&config);
    print_warnings(&notices(&config, &args.options()));
    events::init_process_as(args.compatibility(), "tcpcheck", log::LevelFilter::Info)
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
        load_saved_state(args, &config, drains, &found, owner.map_or(1, |k| k.place))?;
    log_all(&notes);
    if let Some(owner) = owner {
        let others = owner.services_of_others();
        saved_state.owned.retain(|key| !others.contains(key));
    }
    if let Some(rules) = &rules {
        saved_state.failed = rules.withheld.failed_servers(&config);
    } else if args.ipvs {
        store::discard_for(&config).unwrap_or_else(|e| log::error!("{e}"));
    }
    let now = clock::now();
    let seed = now.as_nanos() ^ (u64::from(std::process::id()) << 40);
    if args.by_vip {
        found = LocalVips::read()?.conclusive(&found);
    }
    let (monitor, commands) = Monitor::start(config, args.options(), saved_state, &found, seed, now);
    let notify = Notifications::new(EventOutput::open(args.events, args.ipvs)?, args.ipvs)?;
    let mut daemon = Daemon::new(monitor, table, rules, notify, args.clone(), seed)?;
    (daemon.loaded_config, daemon.dump_files) = (Some(loaded), dump_files);
    daemon.set_programs(programs);
    daemon.execute(commands);
    let status = daemon.run();
    if args.ipvs && args.compatibility().daemons_run_lifecycle_scripts() {
        LifecycleScripts::new(daemon.config(), Tool::Tcpcheck).run_shutdown();
    }
    log::logger().flush();
    Ok(status?)
}

/// Claims the configured services, and returns the kernel's table with its current contents.
fn open_table(args: &WatchArgs, config: &Config) -> anyhow::Result<(KernelTable, Table)> {
    let mut client = Client::open()?;
    let (owner, found) = claim_and_read(&mut client, || {
        let owner = claim(args, config)?;
        if args.compatibility().daemons_run_lifecycle_scripts() {
            LifecycleScripts::new(config, Tool::Tcpcheck).run_startup();
        }
        Ok(owner)
    })?;
    disable_forwarding_until_master(config, &mut client);
    if args.announce.is_some() {
        sort_mh_servers(&mut client, &found);
    }
    let reconciler = Reconciler::new(client, found.clone());
    let state_file = run_file(owner.place, ".json")?;
    Ok((KernelTable::new(reconciler, owner, args.resync, state_file), found))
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
        self.notify.configure(self.monitor.config());
        self.args.metrics_listen.into_iter().for_each(|address| self.runtime.listen_for_metrics(address));
        self.set_timeouts();
        self.watch_addresses(now);
        self.begin_announcing();
        self.defer_new_mh_services(now);
        self.reconcile_sync_daemons();
        self.log_removed_services();
        self.apply_changes(now);
        if let Some(table) = &mut self.table {
            table.next_resync = now + table.interval;
        }
        self.save_state(now);
        self.rules.iter_mut().for_each(Rules::finish_start);
        self.warn_about_sysctls();
        memory::trim();
        memory::drop_code_pages();
        let (checks, services) = (self.monitor.checks().count(), self.monitor.all_keys().count());
        log::info!("watching {} with {}", pluralize(services, "service"), pluralize(checks, "check"));
        self.runtime.systemd.ready();
        self.update_systemd();
    }

    /// Logs a warning if an IPVS sysctl would harm the clients of the configured services.
    fn warn_about_sysctls(&self) {
        let all = &self.monitor.config().virtual_servers;
        let has_inhibit_on_failure =
            all.iter().flat_map(|vs| &vs.real_servers).any(|s| *s.inhibit_on_failure);
        let value = |name: &str| sysctl::read(&Key::path(&format!("net/ipv4/vs/{name}"))).ok().flatten();
        // Include only the servers that matter here. A full copy would double the memory of the table.
        let table = self.table.as_ref().map(|_| self.monitor.table_with(sysctl_advice::depends_on_servers));
        let settings = table.map(|table| sysctl_advice::evaluate(&table, has_inhibit_on_failure, value));
        // Either value of expire_nodest_conn harms some clients, so the choice is left to the site.
        let (choices, others): (Vec<_>, Vec<_>) =
            settings.into_iter().flatten().partition(|setting| setting.name == "expire_nodest_conn");
        if let Some(Setting { name, value: 0, meaning, .. }) = choices.first() {
            log::info!("net.ipv4.vs.{name} is 0: {meaning}");
        }
        if let Some(line) = others.iter().find_map(Setting::warning) {
            log::warn!("{line}");
        }
    }

    /// Logs the services that startup removes because they left the configuration while the daemon was stopped.
    fn log_removed_services(&self) {
        if self.table.is_some() {
            let lines = self.monitor.leaving().map(|key| format!("{key}: no longer in the file, removed"));
            shortened(lines.collect()).for_each(|line| log::info!("{line}"));
        }
    }
}
