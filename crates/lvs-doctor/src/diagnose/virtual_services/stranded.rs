//! Finds the clients that IPVS keeps with a real server that is gone, or forgets too early.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::shell::word;

use super::VirtualService;
use crate::diagnose::fixes;
use crate::evidence::TableServer;
use crate::floating::DATABASE_PORTS;
use crate::observe::connections::Entry;
use crate::observe::requests::Answer;
use crate::report::Severity::{self, Critical, Note, Warning};
use crate::report::{Code, Problems};

/// A connection that has lost its server is a problem for this many seconds after its last packet.
const MAX_ABANDONED_AGE: u64 = 30;
/// Linux sends the first TCP keepalive after this time.
const TCP_KEEPALIVE_SECS: u64 = 7200;
const DEFAULT_TCP_TIMEOUT_SECS: u64 = 900;
/// A shorter timeout also breaks slow responses. Sites with short requests choose 30 s on purpose.
const MIN_TCP_TIMEOUT_SECS: u64 = 15;

impl VirtualService<'_> {
    /// Reports each reason why clients stay with a failed or removed real server. Returns one of the causes.
    pub(super) fn stranded_clients(&self, found: &mut Problems) -> Option<String> {
        let (mut reported, mut last_cause) = (BTreeSet::new(), None);
        for entry in &self.clients.entries {
            let server = entry.server;
            let finding = match self.table.server_of(entry) {
                Some(listed) if listed.weight > 0 => continue,
                Some(listed) => self.at_weight_zero(entry, listed, found.has(&Code::ServerDown, server)),
                None => self.after_removal(entry, found.has(&Code::ServerDown, server)),
            };
            let Some((severity, code, who)) = finding else { continue };
            if !reported.insert((severity, code.clone())) {
                continue;
            }
            let (why, fix) = match code {
                Code::UdpInhibit => {
                    ("it remains in the table at weight 0".to_owned(), self.removal(server, found))
                }
                _ => (format!("net.ipv4.vs.{code} is 0"), format!("sysctl -w net.ipv4.vs.{code}=1")),
            };
            let cause = format!("{who} of {} stay with the lost server {server}, because {why}", self.name);
            found.add(severity, code, &self.name, &cause, &fix);
            last_cause = Some(cause);
        }
        last_cause
    }

    /// Returns the severity, the code and the kind of client for a connection whose server has weight 0.
    fn at_weight_zero(
        &self,
        entry: &Entry,
        server: &TableServer,
        is_down: bool,
    ) -> Option<(Severity, Code, &str)> {
        let (network, addr) = (&self.evidence.network, server.address);
        if entry.client.port == 0 {
            let code = Code::ExpireQuiescentTemplate;
            let is_kept = is_down && self.evidence.ipvs.setting(&code) == Some(0);
            return is_kept.then_some((Critical, code, "persistent clients"));
        }
        let is_gone = !self.is_local(server)
            && network.links_to(addr).next().is_some()
            && !network.neighbours.contains(&addr)
            && server.stats.packets_in > server.stats.packets_out;
        match entry.state.as_str() {
            "UDP" if is_down || is_gone && self.is_recent(entry) => {
                Some((Warning, Code::UdpInhibit, "UDP clients"))
            }
            "SYN_RECV" | "CLOSE" if is_down && network.keeps_server_on_port_reuse => {
                Some((Critical, Code::ConnReuseMode, "clients that reuse a port"))
            }
            _ => None,
        }
    }

    /// Returns the finding for a connection whose server is no longer in the table.
    fn after_removal(&self, entry: &Entry, is_down: bool) -> Option<(Severity, Code, &str)> {
        let (evidence, code) = (self.evidence, Code::ExpireNodestConn);
        let mut checked = evidence.daemons.checked_servers().filter_map(|server| server.address.parse().ok());
        let is_abandoned = self.is_recent(entry) && !checked.any(|at: Endpoint| at.addr == entry.server.addr);
        if !is_down && !is_abandoned || entry.client.port == 0 || evidence.ipvs.setting(&code) == Some(1) {
            return None;
        }
        // A server that still works was probably taken out on purpose, and only the hanging clients are a surprise.
        let works = !is_down || evidence.probes.answers.get(&entry.server) == Some(&Answer::Accepted);
        match entry.state.as_str() {
            "UDP" => Some((Warning, code, "UDP clients")),
            "ESTABLISHED" => Some((if works { Warning } else { Note }, code, "open connections")),
            _ => None,
        }
    }

    fn is_recent(&self, entry: &Entry) -> bool {
        let timeouts = self.evidence.ipvs.timeouts();
        entry.expires + MAX_ABANDONED_AGE >= if entry.state == "UDP" { timeouts.udp } else { timeouts.tcp }
    }

    /// Returns the fix that takes a server of weight 0 out of a UDP service.
    fn removal(&self, server: Endpoint, found: &Problems) -> String {
        if found.has(&Code::ServerDown, server) && !self.evidence.config.has_rules {
            return fixes::edit(self.evidence, "remove inhibit_on_failure from this service");
        }
        let family = if self.table.is_ipv6() { " -6" } else { "" };
        let service = match self.table.endpoint() {
            Some(to) => format!("-u {}", word(&to.to_string())),
            None => format!("-f {}{family}", self.table.mark.unwrap_or(0)),
        };
        let server = server.to_string();
        format!("sysctl -w net.ipv4.vs.expire_nodest_conn=1 && ipvsctl -d {service} -r {}", word(&server))
    }

    /// Points out the idle timeout if it is short, or the clients seem to keep idle connections. An expired one leaves no trace.
    pub(super) fn idle_connections(&self, found: &mut Problems) {
        let (name, timeout) = (&self.name, self.evidence.ipvs.timeouts().tcp);
        let has_idle =
            self.clients.entries.iter().any(|e| e.state == "ESTABLISHED" && e.expires < timeout / 2);
        let is_database = DATABASE_PORTS.contains(&self.table.port.unwrap_or(0));
        let needed = if has_idle || is_database { TCP_KEEPALIVE_SECS } else { DEFAULT_TCP_TIMEOUT_SECS };
        if self.table.protocol() == Protocol::Tcp && timeout < needed {
            let cause = format!("IPVS forgets a connection to {name} that is idle for {timeout} s");
            let fix = if self.evidence.config.has_rules {
                "ipvsctl --set 7500 0 0  # at each boot, unless clients send keepalives".to_owned()
            } else {
                fixes::edit(self.evidence, "add lvs_timeouts tcp 7500, unless clients send keepalives")
            };
            let resets_clients = timeout < MIN_TCP_TIMEOUT_SECS && self.table.stats.connections > 0;
            found.add(if resets_clients { Warning } else { Note }, Code::IdleTimeout, name, &cause, &fix);
        }
    }
}
