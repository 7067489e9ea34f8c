//! Reads the connections of a floating IP. Anyone can leave one unfinished, so those are only a note.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;

use super::FloatingIp;
use crate::observe::sockets::Progress;
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

/// A port scan does not explain this many unfinished connections from one address.
const MIN_ATTEMPTS: usize = 3;

impl FloatingIp<'_> {
    /// Counts the connections that other hosts have, or have just had, to a port.
    pub(super) fn clients(&self, to: Endpoint, progress: Progress) -> BTreeMap<IpAddr, usize> {
        let mut counts = BTreeMap::new();
        for found in &self.sockets.connections {
            if found.local == to && found.progress == progress && !self.evidence.network.has(found.peer) {
                *counts.entry(found.peer).or_default() += 1;
            }
        }
        counts
    }

    pub(super) fn note_unfinished_connections(&self, to: Endpoint, found: &mut Problems) {
        let (served, network) = (self.clients(to, Progress::Connected), &self.evidence.network);
        for (client, count) in self.clients(to, Progress::HalfOpen) {
            let is_on_link = network.is_on_link(client);
            if count >= MIN_ATTEMPTS && served.keys().all(|other| network.is_on_link(*other) != is_on_link) {
                let cause = format!("{count} connections from {client} to {to} have not completed");
                let fix = format!("ip route get {client} from {}  # if it is a real client", self.vip);
                return found.add(Note, Code::NoReplies, self.vip, &cause, &fix);
            }
        }
        for (client, count) in self.clients(to, Progress::Stalled) {
            // Behind a proxy or SNAT, one address stands for many clients, of which a few are always unreachable.
            if count >= MIN_ATTEMPTS && count >= served.get(&client).copied().unwrap_or(0) {
                let cause = format!("{count} connections from {client} to {to} keep losing large packets");
                let fix = format!("tracepath {client}  # the path may have a smaller MTU");
                return found.add(Note, Code::Mtu, self.vip, &cause, &fix);
            }
        }
    }
}
