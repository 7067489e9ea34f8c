//! Responds to the requests on the control socket.

mod drain;
mod safeguards;

use anyhow::bail;
use lvs_core::runtime::daemon::control_socket;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use lvs_protocol::options_file::Scope;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{DrainMode, Request, RequestError, Status, encode_response};

use super::Daemon;
use crate::compat::snmp_tables::{self, Counters};
use crate::control::drain_request::DrainRequest;
use crate::control::entries::format_entries;
use crate::control::roll_state::roll_state;
use crate::control::services_json::running_services;
use crate::control::status_json::{mask_options, show_in_service, snapshot};
use crate::control::{metrics, readiness};
use crate::monitor::check::changed_checks;
use crate::passive::connection_counts::Counts;

/// A client's request for the status.
#[derive(Clone, Copy)]
pub(super) struct StatusRequest {
    client: u64,
    is_trusted: bool,
    has_connections: bool,
}

impl Daemon {
    /// Responds to a control request.
    pub(super) fn serve(&mut self, request: &control_socket::Request) {
        if let Some(result) = self.execute_request(request).transpose() {
            self.runtime.respond(request.client, encode_response(result));
        }
    }

    /// Executes a request and returns the body of the response, or `None` if the response is sent separately.
    fn execute_request(&mut self, request: &control_socket::Request) -> anyhow::Result<Option<String>> {
        let control_socket::Request { client, ref line, trusted } = *request;
        let request = Request::parse(line, trusted)?;
        if !matches!(request, Request::SyncRules | Request::Deleting | Request::Typed(_)) {
            self.apply_stored_edits(clock::now());
        }

        let (monitor, now) = (&self.monitor, clock::now());
        Ok(Some(match request {
            Request::Status | Request::StatusWithConnections => {
                let has_connections = request == Request::StatusWithConnections;
                self.request_status(StatusRequest { client, is_trusted: trusted, has_connections }, now);
                return Ok(None);
            }
            Request::Metrics => self.metrics(),
            Request::Snmp => self.snmp_objects(),
            Request::Entries(server) => format_entries(monitor, server),
            Request::Resets => serde_json::to_string(&monitor.options().resets_connections())?,
            Request::Reload | Request::ReloadAll | Request::ForcedReload | Request::ForcedReloadAll => {
                self.request_reload(client, &request);
                return Ok(None);
            }
            Request::Unproven => serde_json::to_string(&changed_checks::unproven_services(
                monitor.services(),
                &monitor.checks,
            ))?,
            Request::Invocation => serde_json::to_string(&self.source.invocation(monitor.config()))?,
            Request::Services => serde_json::to_string(&running_services(monitor, now))?,
            Request::SkipWarmup => {
                for (check, due) in changed_checks::skip_warmup(&mut self.monitor.checks, now) {
                    self.checks.engine.schedule(check, due);
                }
                String::new()
            }
            Request::Attend(servers) => return self.attend(client, servers, now).map(|()| None),
            Request::CanMove(servers) => self.can_move(&servers, now).map(|()| String::new())?,
            Request::BeginEvacuation(_) | Request::RollState(_) if self.kernel.is_none() => {
                bail!(RequestError::NoTable)
            }
            Request::Confirmations => serde_json::to_string(&self.confirmations(now))?,
            Request::Checked(server, age) => readiness::respond(monitor, server, Some(now - age)),
            Request::Recheck(servers, since) => self.recheck(&servers, since, now),
            Request::Serving(server) => readiness::respond(monitor, server, None),
            Request::RollState(_) if self.announcement.is_some() => bail!(RequestError::ActiveActive),
            Request::RollState(server) => serde_json::to_string(&roll_state(monitor, server)?)?,
            Request::AddressDrain(server) => serde_json::to_string(&self.address_drain(server.address()))?,
            Request::SyncRules => {
                self.adopt_outside_edits_now(now);
                String::new()
            }
            Request::Deleting => {
                self.kernel.iter_mut().for_each(|kernel| kernel.expect_deletion(now));
                String::new()
            }
            Request::Typed(op) => self.handle_reported_edit(&op, now) + "\n",
            // A job that an update command has started may outlast the roll.
            Request::JoinRoll { servers, guard } if !self.rolls.is_running() => {
                let drain = Request::Drain { servers, mode: DrainMode::Graceful, guard };
                self.change_drains(line, &DrainRequest::of(monitor, drain)?, now)?
            }
            drain => self.change_drains(line, &DrainRequest::of(monitor, drain)?, now)?,
        }))
    }

    /// Unless the admin expects a peer, a director that has never had one waits for none.
    fn confirmations(&mut self, now: Time) -> Option<Confirmations> {
        let is_expected = self.source.args.share_drains;
        let sharing = self.sharing.as_mut().filter(|sharing| is_expected || !sharing.is_alone(now))?;
        Some(sharing.confirmations(self.monitor.drains(), now))
    }

    fn request_status(&mut self, request: StatusRequest, now: Time) {
        match &self.rules {
            Some(rules) => self.rules_file.queue(request, rules, &self.checks.engine, now),
            None => self.respond_with_status(request, None),
        }
    }

    /// Uses the comparison of the rules file with the running table, and responds to the requests that have waited for it.
    pub(super) fn finish_file_comparison(&mut self, now: Time) {
        let Some(rules) = &mut self.rules else { return };
        let Some((comparison, requests)) = self.rules_file.finish(rules, &self.checks.engine, now) else {
            return;
        };
        if let Some(save) = comparison.save {
            rules.record_save(save, now);
        }
        if comparison.loaded.is_some() {
            self.source.loaded = comparison.loaded;
        }
        for request in requests {
            self.respond_with_status(request, Some(comparison.unsaved_changes));
        }
    }

    fn request_reload(&mut self, client: u64, request: &Request) {
        if matches!(request, Request::ReloadAll | Request::ForcedReloadAll) {
            self.source.reload_scope = Scope::All;
        }
        self.source.is_reload_forced |= matches!(request, Request::ForcedReload | Request::ForcedReloadAll);
        self.runtime.request_reload(Some(client));
    }

    fn snmp_objects(&self) -> String {
        let read = |_| Counters::read(&mut Client::open().ok()?, &self.monitor).ok();
        snmp_tables::objects(&self.monitor, &self.kernel.as_ref().and_then(read).unwrap_or_default())
    }

    fn respond_with_status(&mut self, request: StatusRequest, unsaved_changes: Option<usize>) {
        let config = self.source.loaded.as_ref().map(|config| config.for_client(request.is_trusted));
        let compare = |rules| self.checksums.compared_state(rules, &self.monitor, self.rolls.is_running());
        let compared = self.rules.as_ref().map(compare);
        let mut status = Status { config, unsaved_changes, compared, ..self.status(request.is_trusted) };
        status.unused_checks = self.source.args.unused(&Vec::from_iter(self.monitor.services.all_keys()));
        let store = self.state_file.stored_drains.as_ref();
        status.safeguards = safeguards::describe(&self.source.args, self.monitor.options(), store);
        if !request.is_trusted {
            mask_options(&mut status);
        }
        if let Some(options) = self.source.options.as_ref().filter(|_| request.is_trusted) {
            status.options_checksum = Some(options.checksum());
            status.restart_checksum = options.restart_checksum();
        }
        if request.has_connections {
            if let Some(counts) = Counts::read(self.monitor.config(), self.monitor.services()) {
                status.set_connections(&counts.seen);
            }
        }
        let json = serde_json::to_string(&status).unwrap_or_default() + "\n";
        self.runtime.respond(request.client, encode_response(anyhow::Ok(json)));
    }

    fn status(&self, trusted: bool) -> Status {
        let engine = &self.checks.engine;
        let mut status = snapshot(&self.monitor, engine.in_flight(), engine.limit(), trusted, clock::now());
        for id in self.planner.spared() {
            show_in_service(&mut status, &self.monitor, id);
        }

        let disabled_checks = self.checks.programs().disabled_checks.iter().cloned().collect();
        let evacuated = self.monitor.evacuated().map(ToString::to_string).collect();
        Status { evacuated, disabled_checks, notify: self.notify.status().for_client(trusted), ..status }
    }

    /// Returns the daemon's metrics in Prometheus text format.
    pub(super) fn metrics(&self) -> String {
        let is_unsaved = self.rules.as_ref().map(|rules| rules.running().has_unsaved_edits());
        metrics::metrics(&self.monitor, &self.status(false), is_unsaved)
    }
}
