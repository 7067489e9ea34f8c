//! Notes the handshakes of a virtual service that do not complete. Anyone can cause those, so they are never a problem.

use super::VirtualService;
use crate::diagnose::fixes;
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

impl VirtualService<'_> {
    pub(super) fn stalled_handshakes(&self, found: &mut Problems) {
        let (name, network) = (&self.name, &self.evidence.network);
        // The clients on one side of the router, or those of one server, may fail while the others are served.
        let distant = self.clients.only(|entry| !network.is_on_link(entry.client.addr));
        let nearby = self.clients.only(|entry| network.is_on_link(entry.client.addr));
        let mut stalled = distant.stalled().or(nearby.stalled());
        for server in &self.servers {
            stalled = stalled.or(self.clients.only(|entry| server.has(entry)).stalled());
        }
        let Some(entry) = stalled else { return };
        let (client, server) = (entry.client.addr, entry.server.addr);
        let cause = format!("connections to {name} have not completed, such as that of {client} on {server}");
        if self.has_nat() && network.fixed.iter().any(|(net, _)| net.contains(client) && net.contains(server))
        {
            let cause = format!("{cause}: both are on one network, so the replies may bypass the director");
            found.add(Note, Code::NatLocalClient, name, &cause, &fixes::snat(server));
        } else {
            let fix = format!("on {server}: lvs-doctor; ip route get {client}  # if that is a real client");
            found.add(Note, Code::NoReplies, name, &cause, &fix);
        }
    }

    /// Explains connections from this director or from a real server that hang.
    pub(super) fn inside_client(&self, found: &mut Problems) -> Option<String> {
        if !self.inside.is_waiting() {
            return None;
        }
        let entry = self.inside.entries.iter().find(|entry| entry.state == "SYN_RECV")?;
        let client = entry.client.addr;
        let role = if self.evidence.network.has(client) { "director" } else { "real server" };
        let cause = format!("connections from the {role} {client} hang: their replies may bypass IPVS");
        let fix = if self.has_nat() { fixes::snat(entry.server.addr) } else { self.client_test() };
        found.add(Note, Code::InsideClient, &self.name, &cause, &fix);
        Some(cause)
    }
}
