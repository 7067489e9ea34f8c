//! Responds to the requests on the control socket, and decides who may send each.
//!
//! Any user may send `status`, `metrics`, `snmp` for `vrrpd snmp`, and `places ADDRESS[:PORT]` for `drain --wait`. Only root and the daemon's
//! user may send `drain`, `resume`, `reload`, the [`readiness`] requests, and `typed RULE`, with which `ipvsctl` reports a manual edit.

use lvs_core::runtime::daemon::control_socket::Request;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;

use super::Daemon;
use crate::compat::snmp_tables::{self, Counters};
use crate::control::drain_request::DrainRequest;
use crate::control::drain_wait::format_entries;
use crate::control::status_json::{STATUS_WITH_CONNECTIONS, Status};
use crate::control::{metrics, readiness};
use crate::passive::connection_counts::Counts;

impl Daemon {
    /// Responds to a control request. The response to a reload is sent when the reload has finished.
    pub(super) fn serve(&mut self, request: &Request) {
        if request.line == "reload" && request.trusted {
            return self.runtime.request_reload(Some(request.client));
        }
        let response = self.execute_request(request);
        self.runtime.respond(request.client, response);
    }

    /// Executes a control request and returns the response. A drain is saved first, so that it survives a restart, and is
    /// applied to the table before the client gets the response.
    fn execute_request(&mut self, Request { line, trusted, .. }: &Request) -> String {
        if let Some(body) = self.query(line, *trusted) {
            return format!("ok\n{body}");
        }
        if !trusted {
            return "only root and the daemon's user may run this command\n".to_owned();
        }
        if let Some(body) = readiness::respond(&self.monitor, line, clock::now()) {
            return format!("ok\n{body}");
        }
        if let Some(rule) = line.strip_prefix("typed ") {
            return self
                .handle_reported_edit(rule)
                .map_or_else(|why| format!("{why}\n"), |output| format!("ok\n{output}\n"));
        }
        let request = match DrainRequest::parse(&self.monitor, line) {
            Ok(request) => request,
            Err(why) => return format!("{why}\n"),
        };
        if let Err(why) = self.write_state(&request.drains) {
            log::error!("'{line}' is not done: {why}");
            return format!("'{line}' is not done: {why}\n");
        }
        let now = clock::now();
        for server in &request.servers {
            self.monitor.replace_manual_edits(*server);
        }
        self.monitor.set_drains(request.drains.clone(), now);
        self.apply_changes(now);
        format!("ok\n{}", request.response(&self.monitor))
    }

    /// Returns the body of the response to a read-only request, or `None` for any other request.
    fn query(&self, line: &str, trusted: bool) -> Option<String> {
        match line {
            "status" | STATUS_WITH_CONNECTIONS => {
                let config = self.loaded_config.as_ref().map(|config| config.for_client(trusted));
                let mut status = Status { config, ..self.status(trusted) };
                let read_counts = || Counts::read(self.monitor.config(), self.monitor.services());
                if let Some(counts) = (line == STATUS_WITH_CONNECTIONS).then(read_counts).flatten() {
                    status.set_connections(&counts.seen);
                }
                Some(serde_json::to_string(&status).unwrap_or_default() + "\n")
            }
            "metrics" => Some(self.metrics()),
            "snmp" => {
                let read = |_| Counters::read(&mut Client::open().ok()?, &self.monitor).ok();
                Some(snmp_tables::objects(
                    &self.monitor,
                    &self.table.as_ref().and_then(read).unwrap_or_default(),
                ))
            }
            _ => Some(format_entries(&self.monitor, line.strip_prefix("places ")?.parse().ok()?)),
        }
    }

    fn status(&self, trusted: bool) -> Status {
        let status =
            Status::of(&self.monitor, self.engine.in_flight(), self.engine.limit(), trusted, clock::now());
        let disabled_checks = self.programs.disabled_checks.iter().cloned().collect();
        Status { disabled_checks, notify: self.notify.status().for_client(trusted), ..status }
    }

    /// Returns the daemon's metrics in Prometheus text format.
    pub(super) fn metrics(&self) -> String {
        metrics::metrics(&self.monitor, &self.status(false))
    }
}
