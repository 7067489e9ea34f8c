//! Runs `startup_script` before a daemon changes anything, and `shutdown_script` after it has cleaned up.

use std::io;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::compatibility::Compatibility;
use crate::conf::Config;
use crate::conf::model::{Command, Global};
use crate::conf::schema::Tool;
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::job::{Job, ScriptPolicy};
use crate::runtime::scripts::runner::{Children, RunResult};
use crate::sys::clock;
use crate::sys::poll::{Interest, Poll};
use crate::sys::signals::{SignalCommand, Signals};

/// The time between SIGTERM and SIGKILL for a script that must end, as in keepalived.
const KILL_DELAY: Duration = Duration::from_secs(2);

/// The startup and shutdown scripts that this daemon is responsible for.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LifecycleScripts {
    global: Option<Box<Global>>,
    policy: ScriptPolicy,
    /// `shutdown_script` as it was when the configuration was loaded. It runs if the path no longer leads to a script.
    /// As in keepalived, a script that was unusable then stays disabled.
    loaded_shutdown: Option<Result<Job, String>>,
}

impl LifecycleScripts {
    /// Selects the scripts for `tool`. Both daemons read the same file, but each script must run once: vrrpd runs them
    /// if it has instances or static entries, and tcpcheck otherwise.
    pub fn new(config: &Config, tool: Tool) -> Self {
        let has_static = !config.static_addresses.is_empty()
            || !config.static_routes.is_empty()
            || !config.static_rules.is_empty();
        let runner = if has_static || !config.instances.is_empty() { Tool::Vrrpd } else { Tool::Tcpcheck };
        if runner == tool {
            Self::with_policy(config, ScriptPolicy::new(&config.global))
        } else {
            Self::default()
        }
    }

    /// Selects both scripts, for the `keepalived` command. It runs them before and after both daemons.
    pub fn all(config: &Config) -> Self {
        let policy = ScriptPolicy::new(&config.global).with_compatibility(Compatibility::Keepalived);
        Self::with_policy(config, policy)
    }

    fn with_policy(config: &Config, policy: ScriptPolicy) -> Self {
        let global = &config.global;
        let has_any = global.startup_script.is_some() || global.shutdown_script.is_some();
        let prepare = |command| {
            policy
                .prepare(command, &mut Accounts::default())
                .map(|(job, _)| job)
                .map_err(|why| why.to_string())
        };
        let loaded_shutdown = global.shutdown_script.as_ref().map(prepare);
        Self { global: has_any.then(|| Box::new(global.clone())), policy, loaded_shutdown }
    }

    /// Runs `startup_script` and waits for it, up to its configured timeout.
    pub fn run_startup(&self) {
        self.startup(None);
    }

    /// Like [`Self::run_startup`], but a stop signal terminates the script, and stays pending. Other signals are discarded.
    pub fn run_startup_until_stop(&self, signals: &Signals) {
        self.startup(Some(signals));
    }

    fn startup(&self, signals: Option<&Signals>) {
        if let Some(global) = &self.global {
            run(
                "startup_script",
                &self.policy,
                global.startup_script.as_ref(),
                None,
                *global.startup_timeout,
                signals,
            );
        }
    }

    /// Runs `shutdown_script` and waits for it, up to its configured timeout.
    pub fn run_shutdown(&self) {
        let (Some(global), Some(loaded)) = (&self.global, &self.loaded_shutdown) else { return };
        let (command, limit) = (global.shutdown_script.as_ref(), *global.shutdown_timeout);
        match loaded {
            // This policy does not follow an unsafe link, which may have changed since.
            Ok(job) => run("shutdown_script", &ScriptPolicy::new(global), command, Some(job), limit, None),
            Err(why) => log::error!("shutdown_script is not run: at the last start or reload, {why}"),
        }
    }
}

/// Runs the startup or shutdown script and waits for it. A failure is only logged, as in keepalived.
fn run(
    name: &str,
    policy: &ScriptPolicy,
    command: Option<&Command>,
    fallback: Option<&Job>,
    limit: Duration,
    signals: Option<&Signals>,
) {
    let Some(command) = command else { return };
    match policy
        .prepare(command, &mut Accounts::default())
        .or_else(|why| fallback.map(|job| (job.clone(), None)).ok_or(why))
    {
        Ok((job, warning)) => {
            if let Some(warning) = warning {
                log::warn!("{name}: {warning}");
            }
            match run_to_completion(&job, limit, signals) {
                Ok(None) => {}
                Ok(Some(why)) => log::error!("{name}: {}: {why}", job.name()),
                Err(e) => log::error!("{name}: {}: {e}", job.name()),
            }
        }
        Err(why) => log::error!("{name} is not run: {why}"),
    }
}

/// Runs a script to its end, or terminates it after `limit` or at a stop signal. Returns a description if it failed.
fn run_to_completion(job: &Job, limit: Duration, signals: Option<&Signals>) -> io::Result<Option<String>> {
    let (mut children, mut poll) = (Children::new()?, Poll::new()?);
    poll.add(&children, 0, Interest::Read)?;
    signals.iter().try_for_each(|signals| poll.add(signals, 1, Interest::Read))?;
    let (mut deadline, mut is_terminated) = (Some(clock::now() + limit), false);
    let number = children.start_captured(job.clone())?;
    let exit = loop {
        poll.wait(deadline, &mut Vec::new())?;
        if let Some(exit) = children.exits().pop() {
            break exit;
        }
        if let Some(stop) = signals.and_then(Signals::next).filter(|s| s.command() == SignalCommand::Stop) {
            children.signal(number, Signal::SIGTERM);
            stop.forward_to(std::process::id());
            return Ok(Some("terminated by a stop request".to_owned()));
        }
        if deadline.take_if(|deadline| *deadline <= clock::now()).is_some() {
            children.signal(number, if is_terminated { Signal::SIGKILL } else { Signal::SIGTERM });
            deadline = (!is_terminated).then(|| clock::now() + KILL_DELAY);
            is_terminated = true;
        }
    };
    let result = match exit.end {
        _ if is_terminated => format!("not done within {limit:?}, and killed"),
        RunResult::Status(0) => return Ok(None),
        end => end.to_string(),
    };
    Ok(Some(exit.stderr.map_or_else(|| result.clone(), |line| format!("{result}: {line}"))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conf::{Env, NoFiles, parse};

    fn read(text: &str) -> Config {
        parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0
    }

    fn scripts_for(text: &str, tool: Tool) -> LifecycleScripts {
        LifecycleScripts::new(&read(text), tool)
    }

    #[test]
    fn only_one_daemon_runs_the_scripts() {
        let script = "global_defs {\nstartup_script /bin/true\n}\n";
        let router = "vrrp_instance V {\ninterface eth0\nvirtual_router_id 5\n}\n";
        for (extra_config, runs_in_vrrpd) in
            [("", false), (router, true), ("static_rules {\nfrom 10.0.0.1 table 5\n}\n", true)]
        {
            let text = format!("{script}{extra_config}");
            assert_eq!(scripts_for(&text, Tool::Vrrpd).global.is_some(), runs_in_vrrpd, "{extra_config}");
            assert_eq!(scripts_for(&text, Tool::Tcpcheck).global.is_some(), !runs_in_vrrpd, "{extra_config}");
        }
        assert_eq!(scripts_for(router, Tool::Vrrpd), LifecycleScripts::default());
    }

    #[test]
    fn failure_describes_how_the_script_ended() {
        let ended = |command: &str, millis| {
            let global = read(&format!("global_defs {{\nstartup_script \"{command}\"\n}}\n")).global;
            let job = ScriptPolicy::default()
                .prepare(global.startup_script.as_ref().unwrap(), &mut Accounts::default())
                .unwrap()
                .0;
            run_to_completion(&job, Duration::from_millis(millis), None).unwrap()
        };
        assert_eq!(ended("/bin/true", 60_000), None);
        assert_eq!(ended("/bin/false", 60_000).as_deref(), Some("exit status 1"));
        assert_eq!(ended("/bin/sh -c 'echo why >&2; exit 2'", 60_000).as_deref(), Some("exit status 2: why"));
        assert_eq!(ended("/bin/sleep 1000", 50).as_deref(), Some("not done within 50ms, and killed"));
    }
}
