//! Executes control socket commands, including `release` and `resume`, and serves metrics scrapes.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::runtime::daemon::control_socket::Request;
use lvs_core::runtime::daemon::events::DaemonEvent;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::options_file::{self, Invocation, Scope};
use lvs_protocol::vrrpd::Report;
use lvs_protocol::vrrpd::control_protocol::{self, Command, Response};

use super::Daemon;
use crate::config::ConfigSource;
use crate::host::state_file::SaveError;
use crate::instance::{Instance, configured_specs, select};
use crate::maintenance::Maintenance;
use crate::peers::Departure;
use crate::protocol::event::{Input, State};
use crate::report::{self, Moment, metrics};

impl<S: ConfigSource> Daemon<S> {
    /// Handles all pending signals and requests.
    pub(super) fn handle_runtime_events(&mut self) {
        while let Some(event) = self.runtime.next(clock::now()) {
            match event {
                DaemonEvent::Signal(signal) => self.handle_signal(signal),
                DaemonEvent::Request(request) => self.serve(&request),
                DaemonEvent::Metrics => {
                    let text = metrics::render(&self.report());
                    self.runtime.send_metrics(clock::now(), text);
                }
                DaemonEvent::Read => self.start_reload(),
                DaemonEvent::Config(read) => {
                    self.recording.cause(&"the configuration was read");
                    self.process.reload_result = Some(self.reload(read.map_err(anyhow::Error::msg)));
                }
                DaemonEvent::Deleted => self.reconciler.restore_files(),
            }
        }
    }

    /// Responds to a control socket request. The response to a reload is sent when the reload has finished.
    fn serve(&mut self, request: &Request) {
        let response = control_protocol::parse(request).map_or_else(
            |e| Some(Response::Refused(e.to_string())),
            |command| self.execute_command(command, request.trusted),
        );
        match response {
            Some(Response::Status(mut report)) => {
                report.config = self.loaded_config.as_ref().map(|config| config.for_client(request.trusted));
                report.removed_vips.clone_from(&self.process.removed_vips);
                if let Some(options) = self.source.running_options().filter(|_| request.trusted) {
                    report.options_checksum = Some(options.checksum());
                    report.restart_checksum = options.restart_checksum();
                }
                self.runtime.respond(request.client, Response::Status(report).line());
            }
            Some(response) => self.runtime.respond(request.client, response.line()),
            None => self.runtime.request_reload(Some(request.client)),
        }
    }

    /// Executes a command. Returns `None` for a reload, whose response is deferred.
    fn execute_command(&mut self, command: Command, trusted: bool) -> Option<Response> {
        if !matches!(command, Command::Status | Command::Invocation) {
            self.recording.cause(&command);
        }
        Some(match command {
            Command::Status => Response::Status(Box::new(self.report_for(trusted))),
            Command::Release(name) => self.release(name, None),
            Command::TimedRelease { instance, copy_timeout } => self.release(instance, Some(copy_timeout)),
            Command::Resume(name) => {
                self.apply_to_instances(name, &Input::Resume, "has rejoined the election")
            }
            Command::Garp(name) => {
                self.apply_to_instances(name, &Input::Garp, "sends gratuitous ARP for the VIPs that it holds")
            }
            Command::Invocation => {
                let (options, config) = (self.source.running_options(), self.loaded_config.as_ref());
                let invocation = Invocation::of_this_process(
                    options_file::Daemon::Vrrpd,
                    options,
                    config,
                    self.settings.clone(),
                );
                serde_json::to_string(&invocation)
                    .map_or_else(|e| Response::Refused(e.to_string()), Response::Done)
            }
            Command::Reload => return None,
            Command::ReloadAll => {
                self.process.reload_scope = Scope::All;
                return None;
            }
        })
    }

    /// Returns the report for the metrics and the dump files.
    pub(super) fn report(&self) -> Report {
        self.report_for(false)
    }

    /// Only a `trusted` client sees the scripts' standard error, which may contain secrets.
    fn report_for(&self, trusted: bool) -> Report {
        let moment = Moment { now: clock::now(), unix: clock::unix().as_secs_f64() };
        let instances = self.instances.iter().map(|i| (i, self.split_brain.state(i)));
        let report = report::build(instances, |script| self.watch.runs(script, trusted), moment);
        Report {
            connection_sync: self.handover.connection_sync(self.reconciler.is_sync_daemon_displaced()),
            handover: self.handover.status(&self.instances, &self.network.host, moment.now),
            directors: self.handover.other_directors(&self.instances, &self.network.host, moment.now),
            shared_drains: self.handover.shared_drains(moment.now),
            safeguards: self.safeguards(),
            host_released: self.maintenance.is_host_released(),
            notify: self.notify_queue.notifier.status().for_client(trusted),
            ..report
        }
    }

    /// Releases the named instance, or the whole host. A `copy_timeout` can shorten an earlier one, but not extend it.
    fn release(&mut self, name: Option<String>, copy_timeout: Option<Duration>) -> Response {
        let selected = select(&self.instances, name.as_deref());
        let what = "is released and stays out of the election until 'vrrpd resume'";
        let response = self.apply_to_instances(name, &Input::Release, what);
        if let (Some(timeout), Response::Done(_)) = (copy_timeout, &response) {
            for at in selected {
                let shortest = self.process.copy_timeouts.entry(self.instances[at].id).or_insert(timeout);
                *shortest = timeout.min(*shortest);
            }
            self.apply_maintenance(None, clock::now());
        }
        response
    }

    /// Returns how the `released` masters depart. Drops the timeouts of instances that have moved or were resumed.
    fn release_departure(&mut self, released: &BTreeSet<String>) -> Departure {
        let is_waiting = |i: &Instance| i.router.state() == State::Master && released.contains(&i.spec.name);
        let timeouts = &mut self.process.copy_timeouts;
        timeouts.retain(|id, _| self.instances.iter().any(|i| i.id == *id && is_waiting(i)));
        timeouts.values().min().copied().map_or(Departure::Release, Departure::TimedRelease)
    }

    fn apply_to_instances(&mut self, name: Option<String>, input: &Input, what: &str) -> Response {
        let now = clock::now();
        let selected = select(&self.instances, name.as_deref());
        if selected.is_empty() && (name.is_some() || *input == Input::Garp) {
            let all = select(&self.instances, None);
            let names: Vec<&str> = all.iter().map(|at| self.instances[*at].spec.name.as_str()).collect();
            let (name, names) = (name.unwrap_or_default(), names.join(" "));
            return Response::Refused(format!("there is no instance {name}; there are: {names}"));
        }
        if *input == Input::Garp {
            selected.into_iter().for_each(|at| self.handle_input(at, Input::Garp, now));
        } else if let Err(why) = self.set_released(name.as_deref(), *input == Input::Release, now) {
            return Response::Refused(format!(
                "nothing is changed, because the maintenance state cannot be saved: {why}"
            ));
        }
        Response::Done(format!("{} {what}", name.as_deref().unwrap_or("every instance")))
    }

    /// Releases the named instance, or the whole host, for maintenance, or resumes it. The state file is written first,
    /// so a successful command survives a restart.
    fn set_released(&mut self, name: Option<&str>, released: bool, now: Time) -> Result<(), SaveError> {
        let specs = configured_specs(&self.instances);
        let mut maintenance = self.maintenance.clone();
        match specs.iter().find(|spec| Some(spec.name.as_str()) == name) {
            Some(target) => maintenance.set(target, released, &specs),
            None => maintenance = Maintenance::whole_host(released),
        }
        self.reconciler.save_maintenance(&maintenance, &specs, &self.network.host)?;
        self.maintenance = maintenance;
        self.apply_maintenance(None, now);
        Ok(())
    }

    /// Recomputes which instances are released for maintenance after `event`, which is "start" or "reload".
    pub(super) fn restore_maintenance(&mut self, event: &str, now: Time) {
        let specs = configured_specs(&self.instances);
        self.maintenance.follow_config(&specs);
        self.reconciler.update_maintenance(&self.maintenance, &specs);
        self.apply_maintenance(Some(event), now);
    }

    pub(super) fn apply_maintenance(&mut self, event: Option<&str>, now: Time) {
        let released = self.maintenance.released(&configured_specs(&self.instances));
        let departure = self.release_departure(&released);
        let is_delayed = self.waits_for_copy(departure, |spec| released.contains(&spec.name), now);
        for at in select(&self.instances, None) {
            let (name, router) = (&self.instances[at].spec.name, &self.instances[at].router);
            let release = released.contains(name);
            let waits = release && is_delayed && router.state() == State::Master;
            if waits || release == router.is_released() || router.state() == State::Stopped {
                continue;
            }
            if let Some(event) = event.filter(|_| release) {
                log::warn!(
                    "{name} was released before this {event}: it takes no part until 'vrrpd resume {}'",
                    lvs_core::shell::word(name)
                );
            }
            self.handle_one(at, if release { Input::Release } else { Input::Resume }, now);
        }
        // Only now, so that no sync group reacts to a half-applied intent.
        self.propagate_groups(now);
    }
}
