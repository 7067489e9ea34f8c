//! The startup of `tcpcheck watch`. All input is read and validated before anything is changed.

use std::io;
use std::time::Duration;

use anyhow::{Context, bail};
use log::Level;
use lvs_core::conf::model::Global;
use lvs_core::conf::schema::{TOP, Tool};
use lvs_core::conf::{Config, Diag, Severity};
use lvs_core::desired;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::events;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::runtime::ownership::service_owner::{ServiceOwner, ServiceOwnerError};
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::output::{print_error, stdout};
use lvs_core::sys::poll::Poll;
use lvs_core::sys::process::sched_mlock;

use super::{Daemon, dry_run, log_all};
use crate::allowed_scripts::Programs;
use crate::checks::via_vip;
use crate::config::options::Via;
use crate::config::{notices, run_file};
use crate::daemon::args::{Events, WatchArgs};
use crate::daemon::reload_change_log::shortened;
use crate::drain::drain_file;
use crate::drain::drain_list::DrainList;
use crate::error::UsageError;
use crate::log_lines::LogLines;
use crate::monitor::{Monitor, SavedState};
use crate::notify::Notifications;
use crate::notify::events_output::{EventOutput, StdoutWriter};
use crate::scale_out::by_vip::LocalVips;
use crate::scale_out::mh_order::misplaced;
use crate::table::KernelTable;
use crate::table::backup_only::{disable_forwarding_until_master, handover_may_zero_weights};
use crate::table::reconcile::Reconciler;
use crate::table::state_file::{self, PreviousDaemon};

/// How long to wait for a program that locks the table briefly, such as `ipvsctl apply`.
const CLAIM_WAIT: Duration = Duration::from_secs(3);

/// Runs `tcpcheck watch` and returns 0 after a normal stop. Fails on invalid arguments or files, and on system errors.
pub(crate) fn run(args: &WatchArgs) -> anyhow::Result<u8> {
    if let Some(why) = args.conflict() {
        return Err(UsageError(why.to_owned()).into());
    }
    let loaded = LoadedConfig::read(args.config.as_ref(), Tool::Tcpcheck);
    let (mut config, findings) = args.load(true).map_err(|e| UsageError(e.to_string()))?;
    if let Err(e) = config::enter_namespace_of(&config) {
        print_error("tcpcheck", e);
    }
    print_findings(&findings);
    let mut drains = None;
    if let Some(path) = &args.drain_file {
        let (listed, notes) = drain_file::load(path, &config).map_err(|e| UsageError(e.to_string()))?;
        print_notes(&notes);
        drains = Some(listed);
    }
    if args.explain {
        let (_, notes) = Programs::prepare(&mut config);
        print_notes(&notes);
        print_warnings(&notices(&config, &args.options()));
        let found = if args.ipvs { Client::open()?.read()? } else { Table::default() };
        let (saved_state, notes) = load_saved_state(args, &config, drains, &found, 1)?;
        print_notes(&notes);
        dry_run::print(config, args.options(), saved_state, &found, stdout())?;
        return Ok(0);
    }
    watch(args, config, loaded, drains)
}

fn watch(
    args: &WatchArgs,
    mut config: Config,
    loaded: LoadedConfig,
    drains: Option<DrainList>,
) -> anyhow::Result<u8> {
    if args.via == Via::Vip {
        via_vip::permitted()?;
    }
    let missing = left_out(&config);
    print_warnings(&notices(&config, &args.options()));
    events::init_process("tcpcheck", log::LevelFilter::Info).map_err(anyhow::Error::msg)?;
    missing.iter().for_each(|line| log::error!("{line}"));
    apply_realtime_settings(&config.global);
    let (programs, notes) = Programs::prepare(&mut config);
    log_all(&notes);
    let mut found = Table::default();
    let mut table = None;
    if args.ipvs {
        let mut client = Client::open()?;
        let (owner, read) = claim_and_read(&mut client, || {
            let owner = claim(args, &config)?;
            LifecycleScripts::new(&config, Tool::Tcpcheck).run_startup();
            Ok(owner)
        })?;
        found = read;
        disable_forwarding_until_master(&config, &mut client);
        if args.announce.is_some() {
            sort_mh_servers(&mut client, &found);
        }
        let reconciler = Reconciler::new(client, found.clone());
        let state_file = run_file(owner.place, ".json")?;
        table = Some(KernelTable::new(reconciler, owner, args.resync, state_file));
    }
    let owner = table.as_ref().map(|table| &table.owner);
    let (mut saved_state, notes) =
        load_saved_state(args, &config, drains, &found, owner.map_or(1, |k| k.place))?;
    log_all(&notes);
    if let Some(owner) = owner {
        let others = owner.services_of_others();
        saved_state.owned.retain(|key| !others.contains(key));
    }
    let now = clock::now();
    let seed = now.as_nanos() ^ (u64::from(std::process::id()) << 40);
    if args.by_vip {
        found = LocalVips::read()?.conclusive(&found);
    }
    let (monitor, commands) = Monitor::start(config, args.options(), saved_state, &found, seed, now);
    let notify = Notifications::new(event_output(args)?, args.ipvs)?;
    let mut daemon = Daemon::new(monitor, table, notify, args.clone(), seed)?;
    daemon.loaded_config = Some(loaded);
    daemon.set_programs(programs);
    daemon.execute(commands);
    let status = daemon.run();
    if args.ipvs {
        LifecycleScripts::new(daemon.config(), Tool::Tcpcheck).run_shutdown();
    }
    log::logger().flush();
    Ok(status?)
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

/// Sorts the servers of existing `mh` services, because their order determines which server a client gets.
fn sort_mh_servers(client: &mut Client, found: &Table) {
    let hashed = found.services.iter().filter(|(_, entry)| entry.service.is_consistent());
    for (key, entry) in hashed {
        let mut listed = Vec::new();
        if client.servers(key, |s| listed.push(s.endpoint)).is_err() {
            return;
        }
        let known = |endpoint| Some((endpoint, *entry.servers.get(&endpoint)?));
        let moved = misplaced(&listed).into_iter().filter_map(known);
        let ops: Vec<_> =
            moved.flat_map(|(e, server)| [Op::DelServer(*key, e), Op::AddServer(*key, e, server)]).collect();
        // If a server cannot be added again, the first resync restores it.
        client.apply(&ops);
    }
}

fn print_warnings(lines: &[String]) {
    for line in lines {
        print_error("tcpcheck", format_args!("warning: {line}"));
    }
}

/// Prints log messages to standard error, for use before logging starts.
fn print_notes(notes: &[(Level, String)]) {
    for (level, text) in notes {
        let word = if *level == Level::Warn { "warning" } else { "error" };
        print_error("tcpcheck", format_args!("{word}: {text}"));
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

/// Claims the table, then reads it. In the other order, servers that the previous owner adds in between would count as down.
fn claim_and_read<O>(
    ipvs: &mut impl Ipvs,
    claim: impl FnOnce() -> anyhow::Result<O>,
) -> anyhow::Result<(O, Table)> {
    let owner = claim()?;
    let found = ipvs.read().context("the IPVS table cannot be read")?;
    Ok((owner, found))
}

/// Loads the state that the previous daemon in this lock slot saved, and returns what still applies, with log messages.
fn load_saved_state(
    args: &WatchArgs,
    config: &Config,
    drains: Option<DrainList>,
    found: &Table,
    place: usize,
) -> io::Result<(SavedState, LogLines)> {
    let mut notes = Vec::new();
    let previous =
        if args.ipvs { state_file::load(&run_file(place, ".json")?) } else { Ok(PreviousDaemon::default()) };
    let previous = previous.unwrap_or_else(|why| {
        notes.push((Level::Error, why.to_string()));
        PreviousDaemon::default()
    });
    let mut saved_state = previous.saved_state;
    if !previous.config.is_empty() && previous.config != state_file::full_path(&args.config) {
        // The new configuration may be an experiment, so do not remove the services of the previous one.
        let others = saved_state.forget_others(config);
        let stays = others.iter().filter(|key| found.services.contains_key(key));
        let previous_path = &previous.config;
        let line = |key| {
            format!("{key}: stays in the table: it belongs to the previous configuration {previous_path}")
        };
        notes.extend(shortened(stays.map(line).collect()).map(|line| (Level::Warn, line)));
    }
    if let Some(drains) = drains {
        saved_state.drains = drains;
    }
    if args.announce.is_some() || args.by_vip {
        // All directors must have the same table, so manual edits are dropped.
        saved_state.edits.clear();
    }
    saved_state.zero_weights_are_temporary = args.by_vip || handover_may_zero_weights(config);
    if *config.global.flush {
        saved_state.owned.extend(found.services.keys());
    }
    Ok((saved_state, notes))
}

/// Claims ownership of the configured services, preferring the lock slot last used for this configuration file.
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
                let soon = clock::now() + Duration::from_millis(50);
                Poll::new()?.wait(Some(soon), &mut Vec::new())?;
            }
            Err(ServiceOwnerError::Table(OwnerError::Taken(who))) => {
                bail!("{who} keeps the IPVS table here; stop it first")
            }
            other => return Ok(other?),
        }
    }
}

/// Opens the output for `--events`.
fn event_output(args: &WatchArgs) -> io::Result<Option<EventOutput>> {
    let form = args.events.or(if args.ipvs { None } else { Some(Events::Text) });
    let Some(form) = form else { return Ok(None) };
    let writer = StdoutWriter::start(stdout())?;
    Ok(Some(match form {
        Events::Text => EventOutput::Text(writer),
        Events::Json => EventOutput::Json(writer),
        Events::Rules => EventOutput::Rules {
            reconciler: Reconciler::new(writer.clone(), Table::default()),
            writer,
            incomplete: true,
        },
    }))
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
