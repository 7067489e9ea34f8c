//! The arguments and steps of a roll, and its report after a failure.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueHint};
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::clock;
use lvs_core::sys::output::Results;
use lvs_core::text::pluralize;
use lvs_core::time::parse_duration;
use lvs_protocol::tcpcheck::{Client, DrainOwner, Drained, Request, RollState, WARNING_PREFIX};

use super::observation::{Failure, Settling, Strictness, Verdict};
use super::preconditions::{check_capacity, check_plan, check_vips, sort_plan};
use super::twin::Twin;
use super::update_command;
use super::updated_servers::{UpdatedServers, describe_failure};
use crate::commands::attendance::attend;
use crate::commands::client::warn;
use crate::commands::confirmation;
use crate::commands::drain_wait::open_connections;
use crate::commands::servers::{ServersArgs, wait_for_all};
use crate::error::UsageError;
use crate::scale_out::by_vip::LocalVips;

/// The pause before each count of the connections. The first lets handshakes finish, which the kernel counts as inactive.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The arguments of `tcpcheck roll`.
#[derive(Debug, Args)]
pub(crate) struct RollArgs {
    /// The real servers to update
    #[command(flatten)]
    targets: ServersArgs,
    /// Wait this long for a server's open connections, then update it anyway
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = parse_duration)]
    grace: Duration,
    /// Fail if a server has not passed its health checks this long after its update
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    wait: Duration,
    /// Go on only after a server has been back in service this long without a failed check
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    settle: Duration,
    /// Also fail if a health agent on another port responds with 503 during a later update; omit it for Galera
    #[arg(long, hide_short_help = true)]
    strict: bool,
    /// Go on if an updated server has responded with 503 during a later update, and has recovered
    #[arg(long, conflicts_with = "strict", hide_short_help = true)]
    no_strict: bool,
    /// Put the server in place of TEXT in the command's arguments, as xargs does
    #[arg(short = 'I', value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    placeholder: Option<String>,
    /// The command that updates a server; without -I, it gets the server as its last argument
    #[arg(required = true, last = true, value_hint = ValueHint::CommandWithArguments)]
    command: Vec<String>,
}

impl RollArgs {
    fn strictness(&self) -> Strictness {
        match (self.strict, self.no_strict) {
            (true, _) => Strictness::All,
            (false, false) => Strictness::OwnPort,
            (false, true) => Strictness::Lenient,
        }
    }

    /// Rejects a placeholder that no argument contains, because the command would then be the same for every server.
    fn check_placeholder(&self) -> Result<(), UsageError> {
        match &self.placeholder {
            Some(text) if !self.command[1..].iter().any(|arg| arg.contains(text)) => {
                Err(UsageError(format!(
                    "-I: no argument of the command contains '{text}'; write it where the server belongs"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Returns the command line that updates `server`.
    fn command_for(&self, server: Drained) -> Vec<String> {
        let (mut command, server) = (self.command.clone(), server.to_string());
        match &self.placeholder {
            Some(text) => {
                for arg in &mut command[1..] {
                    *arg = arg.replace(text, &server);
                }
            }
            None => command.push(server),
        }
        command
    }
}

/// Runs `tcpcheck roll`.
///
/// # Errors
/// Fails if the command or a server is refused, and at the first step that fails.
pub(crate) fn run(args: &RollArgs) -> Result<u8> {
    args.check_placeholder()?;
    let program = update_command::locate(&args.command[0]).map_err(|e| UsageError(format!("{e:#}")))?;
    let daemon = args.targets.daemon.client()?;
    let mut plan = Vec::new();
    for server in &args.targets.servers {
        plan.push((*server, daemon.roll_state(*server)?));
    }
    sort_plan(&mut plan);

    check_plan(&plan, &LocalVips::read()?).context("nothing is updated")?;
    daemon.send(&Request::CanMove(vec![plan[0].0])).context("nothing is updated")?;

    attend(&daemon, &[])?;
    roll_all(args, &daemon, &program, &plan).map(|()| 0)
}

fn roll_all(args: &RollArgs, daemon: &Client, program: &Path, plan: &[(Drained, RollState)]) -> Result<()> {
    if let Some(weakness) = plan.iter().find_map(|(_, state)| state.weak_checks.as_ref()) {
        warn(&format!(
            "{weakness}, so a broken release may reach every server; check the application with 'tcpcheck watch --check' or HTTP_GET"
        ));
    }

    // From here on, a signal ends the current step instead of the process.
    let signals = Wait::start(Duration::from_secs(u32::MAX.into()))?;
    let servers: Vec<Drained> = plan.iter().map(|(server, _)| *server).collect();
    let mut done = UpdatedServers::new(args.settle, args.strictness());
    let is_shared = confirmation::discover(daemon)?.is_some();
    for (index, &(server, ref state)) in plan.iter().enumerate() {
        let (twin, is_repeat) = (Twin::of(daemon, server)?, state.drained_by.is_some());
        let step = Step { args, daemon, server, twin, done: &done, is_repeat, is_shared };
        let excused = step
            .run(program, &signals)
            .map_err(|e| anyhow!("{e:#}\n{}", step.what_remains(&servers[index..])))?;
        done.add(server, &excused, clock::now());
    }
    done.verify(daemon, args.wait, || Ok(signals.pause(POLL_INTERVAL)?))
}

/// The part of a roll that concerns one server.
struct Step<'a> {
    args: &'a RollArgs,
    daemon: &'a Client,
    server: Drained,
    twin: Option<Twin>,
    /// The servers that this roll has already updated.
    done: &'a UpdatedServers,
    /// True if an earlier roll left the server drained, so that it may be partly updated.
    is_repeat: bool,
    /// True with shared drains.
    is_shared: bool,
}

impl Step<'_> {
    /// Updates the server, and returns the earlier ones whose failures this may have caused.
    fn run(&self, program: &Path, signals: &Wait) -> Result<Vec<Drained>> {
        self.done.verify(self.daemon, self.args.wait, || Ok(signals.pause(POLL_INTERVAL)?))?;
        let began = clock::now();
        self.drain()?;

        let started = self.drain_twin().and_then(|()| self.wait_for_connections(signals)).and_then(|()| {
            self.print(&format!("running {}", self.args.command[0]));
            update_command::start(program, &self.args.command_for(self.server), self.server)
        });
        if started.is_err() && !self.is_repeat && self.state_of_own_drain().is_ok() {
            self.daemon.send(&Request::Resume(vec![self.server]))?;
            self.twin.iter().try_for_each(|twin| twin.resume(self.daemon))?;
            self.print("resumed without an update");
            self.wait_for_confirmations();
        }

        update_command::wait(started?).context(self.server)?;
        self.resume()?;

        let update = began..clock::now();
        let mut excused = self.done.restarted_with(self.daemon, self.server)?;
        for earlier in &excused {
            warn(&format!(
                "{earlier} failed a check during the update of {}; if they are one machine, let the command drain \
                 and resume its other address",
                self.server
            ));
        }

        self.settle(signals)?;
        for earlier in self.done.paused_during(self.daemon, &update)? {
            warn(&format!(
                "{earlier} responded with 503 during the update of {}, and has recovered; unless it is a database's donor, \
                 use --strict",
                self.server
            ));
            excused.push(earlier);
        }

        if self.is_repeat && !self.is_shared {
            self.print(&format!(
                "if you drained it on the other director, run there: tcpcheck resume {}",
                self.server
            ));
        }
        Ok(excused)
    }

    fn drain(&self) -> Result<()> {
        let state = self.daemon.roll_state(self.server)?;
        check_plan(&[(self.server, state)], &LocalVips::read()?)?;
        self.daemon.send(&Request::CanMove(vec![self.server]))?;

        let response = self.daemon.send(&Request::RollDrain(self.server))?;
        self.print(if self.is_repeat { "still drained by an earlier roll" } else { "drained" });
        response.lines().filter_map(|line| line.strip_prefix(WARNING_PREFIX)).for_each(warn);
        self.wait_for_confirmations();
        Ok(())
    }

    fn drain_twin(&self) -> Result<()> {
        let Some(twin) = &self.twin else { return Ok(()) };
        twin.drain(self.daemon)?;
        self.print(&format!("drained {} too, which belongs to the same machine", twin.server));
        Ok(())
    }

    /// Warns about each director that has not adopted the server's drain or resume. Clients depend on that only after a
    /// failover, so the roll goes on.
    fn wait_for_confirmations(&self) {
        if !self.is_shared {
            return;
        }
        let Ok(Some(spread)) = confirmation::wait(self.daemon, &[self.server]) else { return };
        for gap in &spread.gaps {
            warn(&gap.to_string());
        }
    }

    /// Waits for at most `--grace`. Fails as soon as the update would no longer be safe.
    fn wait_for_connections(&self, signals: &Wait) -> Result<()> {
        let (mut entries, deadline) = (self.daemon.entries(self.server)?, clock::now() + self.args.grace);
        if let Some(twin) = &self.twin {
            entries.extend(self.daemon.entries(twin.server)?);
        }
        let mut is_announced = false;
        loop {
            self.pause_while_drained(signals)?;
            self.done.verify(self.daemon, self.args.wait, || self.pause_while_drained(signals))?;
            let count = open_connections(&entries)?;
            if count == 0 {
                return Ok(());
            }
            let connections = pluralize(count, "connection");
            if clock::now() >= deadline {
                self.print(&format!("going on with {connections} still open"));
                return Ok(());
            }
            if !is_announced {
                self.print(&format!("waiting for {connections}"));
                is_announced = true;
            }
        }
    }

    /// Pauses once, and fails if the server must not stay drained.
    fn pause_while_drained(&self, signals: &Wait) -> Result<()> {
        signals.pause(POLL_INTERVAL)?;
        let state = self.state_of_own_drain()?;
        check_vips(self.server, &state, &LocalVips::read()?)?;
        if !self.is_repeat {
            check_capacity(self.server, &state)?;
        }
        Ok(())
    }

    fn resume(&self) -> Result<()> {
        self.print("waiting for its checks");
        let (wait, updated) = (Wait::start(self.args.wait)?, clock::now());
        let checked = |server| Request::Checked(server, clock::now().since(updated));
        wait_for_all(self.daemon, &[self.server], &wait, checked)?;
        // A host that was switched off before its update has only now got a MAC address.
        let found_late = if self.twin.is_none() { Twin::of(self.daemon, self.server)? } else { None };
        let twin = self.twin.as_ref().or(found_late.as_ref());
        twin.iter().try_for_each(|twin| twin.wait_for_checks(self.daemon, &wait, updated))?;

        let has_lost_vip = check_vips(self.server, &self.state_of_own_drain()?, &LocalVips::read()?).is_err();
        if has_lost_vip && !self.is_shared {
            warn("the VIP moved during the update, to a director where the roll has drained nothing");
        }
        self.daemon.send(&Request::Resume(vec![self.server]))?;
        twin.iter().try_for_each(|twin| twin.resume(self.daemon))?;
        wait_for_all(self.daemon, &[self.server], &wait, Request::Serving)?;
        self.wait_for_confirmations();
        self.print("back in service");
        Ok(())
    }

    /// Observes the server for `--settle`, and then until its next checks have passed, because their interval may be longer.
    fn settle(&self, signals: &Wait) -> Result<()> {
        if self.args.settle.is_zero() {
            return Ok(());
        }
        let (server, seconds) = (self.server, self.args.settle.as_secs_f64());
        let mut settling = Settling::new(&self.daemon.roll_state(server)?, clock::now());
        self.print(&format!("watching its checks for {seconds} s"));
        loop {
            signals.pause(POLL_INTERVAL)?;
            let (now, started) = (clock::now(), settling.started());
            let end = started + self.args.settle;
            let obstacle = self.daemon.send(&Request::Checked(server, now.since(end)))?;
            let state = self.daemon.roll_state(server)?;
            ensure!(state.drained_by.is_none(), "{server}: someone else has drained it meanwhile");
            let is_overdue = now >= end + self.args.wait;
            match settling.observe(&state, now) {
                Verdict::Failed(failure) => return self.reject(&state, failure),
                _ if settling.started() != started => {
                    self.print(&format!("a check timed out; watching for another {seconds} s"));
                }
                Verdict::Passing if now >= end && obstacle.is_empty() => return Ok(()),
                Verdict::Retrying if is_overdue => return self.reject(&state, Failure::Timeouts),
                _ => ensure!(!is_overdue, "timed out while waiting for {obstacle}"),
            }
        }
    }

    /// Fails the step, and drains the server again unless that would cause an outage.
    fn reject(&self, state: &RollState, failure: Failure) -> Result<()> {
        let failure = describe_failure(self.daemon, self.server, failure);
        if let Some(service) = &state.needed_by {
            bail!("{failure}\nit stays in service, because {service} has too few other working servers");
        }
        self.daemon.send(&Request::RollDrain(self.server)).context(failure.clone())?;
        self.print("drained again");
        self.drain_twin().context(failure.clone())?;
        self.wait_for_confirmations();
        bail!(failure)
    }

    fn state_of_own_drain(&self) -> Result<RollState> {
        let (server, state) = (self.server, self.daemon.roll_state(self.server)?);
        let action = if state.drained_by.is_some() { "drained" } else { "resumed" };
        ensure!(
            state.drained_by == Some(DrainOwner::Roll),
            "{server}: someone else has {action} it meanwhile"
        );
        Ok(state)
    }

    fn what_remains(&self, remaining: &[Drained]) -> String {
        let (server, list) =
            (self.server, remaining.iter().map(Drained::to_string).collect::<Vec<_>>().join(" "));
        let verb = match self.daemon.roll_state(server) {
            Ok(state) if state.drained_by == Some(DrainOwner::Roll) => "stays",
            Ok(_) => return format!("remaining: {list}"),
            Err(_) => "may still be",
        };

        let text =
            format!("remaining: {list}\n{server} {verb} drained; repeat this command to begin with it");
        if self.is_shared {
            return text;
        }
        format!("{text}\nto keep it out after a failover, run on the other director: tcpcheck drain {server}")
    }

    fn print(&self, text: &str) {
        let (number, total) = (self.done.count() + 1, self.args.targets.servers.len());
        Results::print(&format!("[{number}/{total}] {}: {text}\n", self.server));
    }
}
