//! Responds to the requests on the control socket.

use anyhow::bail;
use lvs_core::runtime::daemon::control_socket;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::options_file::{DaemonOptions, Invocation, Scope};
use lvs_protocol::plan::Settings;
use lvs_protocol::tcpcheck::{Request, RequestError, Status, encode_response};

use super::Daemon;
use super::args::WatchArgs;
use crate::compat::snmp_tables::{self, Counters};
use crate::control::drain_request::DrainRequest;
use crate::control::drain_request::SharedEffect::{Keep, Replace};
use crate::control::entries::format_entries;
use crate::control::roll_state::roll_state;
use crate::control::services_json::running_services;
use crate::control::settings_json::summarize;
use crate::control::status_json::{mask_options, snapshot};
use crate::control::{metrics, readiness};
use crate::drain::drain_list::DrainList;
use crate::passive::connection_counts::Counts;
use crate::sysctls::roll;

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
        // A roll or an evacuation sends a request after it has taken its lock, and before it turns a sysctl on.
        if self.monitor.has_overdue_server() {
            self.monitor.set_has_roll(roll::may_be_running());
            self.apply_changes(clock::now());
        }

        if let Some(result) = self.execute_request(request).transpose() {
            self.runtime.respond(request.client, encode_response(result));
        }
    }

    /// Executes a request and returns the body of the response, or `None` if the response is sent separately.
    fn execute_request(&mut self, request: &control_socket::Request) -> anyhow::Result<Option<String>> {
        let control_socket::Request { client, ref line, trusted } = *request;
        let request = Request::parse(line, trusted)?;
        if !matches!(request, Request::SyncRules | Request::Typed(_)) {
            self.apply_stored_edits(clock::now());
        }

        let monitor = &self.monitor;
        let (finish, leave) = (DrainList::finish_evacuation, DrainList::leave_marks);
        Ok(Some(match request {
            Request::Status | Request::StatusWithConnections => {
                let has_connections = request == Request::StatusWithConnections;
                self.request_status(StatusRequest { client, is_trusted: trusted, has_connections });
                return Ok(None);
            }
            Request::Metrics => self.metrics(),
            Request::Snmp => self.snmp_objects(),
            Request::Entries(server) => format_entries(monitor, server),
            Request::Reload | Request::ReloadAll => {
                self.request_reload(client, request == Request::ReloadAll);
                return Ok(None);
            }
            Request::Unproven => serde_json::to_string(&monitor.unproven_services())?,
            Request::Invocation => serde_json::to_string(&self.invocation())?,
            Request::Services => serde_json::to_string(&running_services(monitor, clock::now()))?,
            Request::SkipWarmup => {
                self.skip_warmup();
                String::new()
            }
            Request::Drain { servers, mode, require_quorum } => {
                self.drain(line, servers, mode, require_quorum)?
            }
            Request::BeginEvacuation(servers) => self.begin_evacuation(line, servers)?,
            Request::FinishEvacuation(servers) => self.advance_evacuation(line, servers, finish, Replace)?,
            Request::FinishOwnEvacuation(servers) => self.advance_evacuation(line, servers, finish, Keep)?,
            Request::LeaveMarks(servers) => self.advance_evacuation(line, servers, leave, Replace)?,
            Request::LeaveOwnMarks(servers) => self.advance_evacuation(line, servers, leave, Keep)?,
            Request::Resume(servers) => {
                self.change_drains(line, &DrainRequest::new(monitor, servers, None, false)?)?
            }
            Request::Confirmations => serde_json::to_string(&self.confirmations(clock::now()))?,
            Request::Checked(server, age) => readiness::respond(monitor, server, Some(clock::now() - age)),
            Request::Serving(server) => readiness::respond(monitor, server, None),
            Request::SyncRules => {
                self.sync_rules(clock::now());
                String::new()
            }
            Request::RollState(_) if self.announcer.is_some() => bail!(RequestError::ActiveActive),
            Request::RollState(_) if self.table.is_none() => bail!(RequestError::NoTable),
            Request::RollState(server) => serde_json::to_string(&roll_state(monitor, server)?)?,
            Request::RollDrain(server) => {
                self.change_drains(line, &DrainRequest::for_roll(monitor, server)?)?
            }
            Request::RollEnded => {
                self.rewrite_table(clock::now());
                String::new()
            }
            Request::Typed(op) => self.handle_reported_edit(&op) + "\n",
        }))
    }

    fn request_status(&mut self, request: StatusRequest) {
        match self.rules {
            Some(_) => self.respond_after_file_comparison(request, clock::now()),
            None => self.respond_with_status(request, None),
        }
    }

    fn request_reload(&mut self, client: u64, includes_options: bool) {
        if includes_options {
            self.reload_scope = Scope::All;
        }
        self.runtime.request_reload(Some(client));
    }

    fn snmp_objects(&self) -> String {
        let read = |_| Counters::read(&mut Client::open().ok()?, &self.monitor).ok();
        snmp_tables::objects(&self.monitor, &self.table.as_ref().and_then(read).unwrap_or_default())
    }

    fn invocation(&self) -> Invocation {
        Invocation::of_this_process(
            WatchArgs::DAEMON,
            self.running_options.as_ref(),
            self.loaded_config.as_ref(),
            Settings { findings: self.known_findings.clone(), ..summarize(self.monitor.config()) },
        )
    }

    fn skip_warmup(&mut self) {
        for (check, due) in self.monitor.skip_warmup(clock::now()) {
            self.engine.schedule(check, due);
        }
    }

    pub(super) fn respond_with_status(&mut self, request: StatusRequest, unsaved_changes: Option<usize>) {
        let config = self.loaded_config.as_ref().map(|config| config.for_client(request.is_trusted));
        let compared = self.compared_state();
        let mut status = Status { config, unsaved_changes, compared, ..self.status(request.is_trusted) };
        status.unused_checks = self.args.unused(&Vec::from_iter(self.monitor.all_keys()));
        if !request.is_trusted {
            mask_options(&mut status);
        }
        if let Some(options) = self.running_options.as_ref().filter(|_| request.is_trusted) {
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
        let status =
            snapshot(&self.monitor, self.engine.in_flight(), self.engine.limit(), trusted, clock::now());
        let disabled_checks = self.programs.disabled_checks.iter().cloned().collect();
        let evacuated = self.monitor.evacuated().map(ToString::to_string).collect();
        Status { evacuated, disabled_checks, notify: self.notify.status().for_client(trusted), ..status }
    }

    /// Returns the daemon's metrics in Prometheus text format.
    pub(super) fn metrics(&self) -> String {
        let is_unsaved = self.rules.as_ref().map(|rules| rules.running().has_unsaved_edits());
        metrics::metrics(&self.monitor, &self.status(false), is_unsaved)
    }
}
