//! Finds the clients that stay with a failed or removed real server, and says how to free them.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::sysctl_advice::EXPIRE_NODEST_CONN_RULE;
use lvs_core::shell::word;
use lvs_protocol::ipvs_sysctl::{IpvsSysctl, Layout};
use lvs_protocol::options_file::Daemon;
use lvs_protocol::sysctl_command::set_permanently;

use super::VirtualService;
use crate::diagnose::fixes;
use crate::evidence::{Evidence, TableServer};
use crate::observe::connections::Entry;
use crate::observe::requests::Answer;
use crate::report::Severity::{self, Critical, Note, Warning};
use crate::report::{Code, Problems};

/// A connection that has lost its server is a problem for this many seconds after its last packet.
const MAX_ABANDONED_AGE: u64 = 30;
/// The fix for stranded clients if `expire_nodest_conn` must stay off.
const REPAIR_SERVER: &str = "tcpcheck status  # bring the server back; expire_nodest_conn would make packets loop between the directors";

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
                Code::ExpireNodestConn => (format!("net.ipv4.vs.{code} is 0"), self.connection_reset(entry)),
                _ => (format!("net.ipv4.vs.{code} is 0"), set_permanently(&format!("net.ipv4.vs.{code}"), 1)),
            };
            let mut cause =
                format!("{who} of {} stay with the lost server {server}, because {why}", self.name);
            if code == Code::ExpireNodestConn {
                cause += &format!(
                    "; 1 would reset them, also after a short network outage, so {EXPIRE_NODEST_CONN_RULE}"
                );
            }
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
            let Evidence { config, ipvs, .. } = self.evidence;
            let will_move = ipvs.has_reset_after && !config.inhibits(entry.server);
            let is_kept = is_down && !will_move && ipvs.setting(&code) == Some(0);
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
        let will_expire = evidence.ipvs.has_reset_after || evidence.ipvs.setting(&code).unwrap_or(0) != 0;
        if !is_down && !is_abandoned || entry.client.port == 0 || will_expire {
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

    /// Returns true if `expire_nodest_conn` would make packets loop between this director and its peer.
    fn may_loop(&self) -> bool {
        let Evidence { daemons, ipvs, network, .. } = self.evidence;
        let compared = daemons.checks.get().and_then(|status| status.compared.as_ref());
        let layout = Layout {
            has_by_vip: compared
                .is_some_and(|state| state.check_options.iter().any(|word| word == "--by-vip")),
            is_real_server: self.table.servers.iter().any(|server| network.has(server.address)),
            has_sync_daemon: ipvs.table.get().is_some_and(|table| !table.daemons.is_empty()),
            is_backup_only: network.is_backup_only,
        };
        !IpvsSysctl::ExpireNodestConn.is_safe_in(layout)
    }

    /// Returns the fix for a connection that hangs. The sysctl alone would also reset TCP connections in a short outage.
    fn connection_reset(&self, entry: &Entry) -> String {
        if self.may_loop() {
            return REPAIR_SERVER.to_owned();
        }

        let expire = set_permanently(IpvsSysctl::ExpireNodestConn.name(), 1);
        if entry.state == "UDP" {
            return expire;
        }
        if self.evidence.config.has_rules {
            return fixes::edit_options(self.evidence, Daemon::Tcpcheck, "set --reset-after 30s");
        }
        format!("{expire}  # only with inhibit_on_failure or --quiescent")
    }

    /// Returns the fix that takes a server of weight 0 out of a UDP service.
    fn removal(&self, server: Endpoint, found: &Problems) -> String {
        if found.has(&Code::ServerDown, server) && !self.evidence.config.is_table {
            return fixes::edit(self.evidence, "remove inhibit_on_failure from this service");
        }
        if self.may_loop() {
            return REPAIR_SERVER.to_owned();
        }

        let removal = self.removal_command(server);
        if self.evidence.ipvs.has_reset_after {
            return removal;
        }
        format!("{} && {removal}", set_permanently(IpvsSysctl::ExpireNodestConn.name(), 1))
    }

    fn removal_command(&self, server: Endpoint) -> String {
        // A deletion would also remove the server from the running table, so that it never returns.
        if self.evidence.config.has_rules {
            return format!("tcpcheck drain --now {}  # resume it later", word(&server.to_string()));
        }
        let family = if self.table.is_ipv6() { " -6" } else { "" };
        let service = match self.table.endpoint() {
            Some(to) => format!("-u {}", word(&to.to_string())),
            None => format!("-f {}{family}", self.table.mark.unwrap_or(0)),
        };
        let server = server.to_string();
        format!("ipvsctl -d {service} -r {}", word(&server))
    }
}
