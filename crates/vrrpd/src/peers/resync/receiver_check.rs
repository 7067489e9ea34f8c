//! Checks that the backup's kernel can use the connections that reach this host.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::proc_net::sockets;
use lvs_core::time::Time;

use crate::peers::IPVS;
use crate::peers::sync_target::SyncTarget;

/// How long after the start a backup checks for newly added real servers. The periodic refresh covers later ones.
const STARTUP_PERIOD: Duration = Duration::from_secs(30);

/// A reason why received connections may be missing or unusable.
pub(super) enum Problem {
    /// No receiver runs, or it discards what the master sends.
    NoReceiver,
    /// The receive queue overflowed.
    Drops,
    /// Real servers were added. The kernel discards a persistence template whose real server was unknown when it
    /// arrived. At boot, tcpcheck may add the servers late.
    NewServers,
}

/// The kernel's counters at the previous check.
pub(super) struct ReceiverProbe {
    target: SyncTarget,
    drops: u64,
    table_lines: usize,
    startup_end: Time,
}

impl ReceiverProbe {
    pub(super) fn new(target: SyncTarget, now: Time) -> Self {
        let table_lines = lines(IPVS).count();
        Self { drops: udp_drops(target.group.port()), target, table_lines, startup_end: now + STARTUP_PERIOD }
    }

    /// Returns the problem that has occurred since the previous check, if any.
    pub(super) fn check(&mut self, now: Time) -> Option<Problem> {
        let previous = (self.drops, self.table_lines);
        self.drops = udp_drops(self.target.group.port());
        if now < self.startup_end {
            self.table_lines = lines(IPVS).count();
        }
        let daemons = Client::open().ok().and_then(|mut client| client.daemons().ok());
        let mut receivers = daemons.iter().flatten().filter(|daemon| daemon.role == DaemonRole::Backup);
        if !receivers.any(|receiver| self.target.reaches(receiver)) {
            Some(Problem::NoReceiver)
        } else if self.drops > previous.0 {
            Some(Problem::Drops)
        } else {
            (self.table_lines > previous.1).then_some(Problem::NewServers)
        }
    }
}

fn lines(path: &str) -> impl Iterator<Item = String> {
    file::open(path).into_iter().flat_map(|file| BufReader::new(file).lines().map_while(Result::ok))
}

/// Sums the drop counters of all UDP sockets on a port.
fn udp_drops(port: u16) -> u64 {
    let all = sockets(Protocol::Udp, Family::Inet).chain(sockets(Protocol::Udp, Family::Inet6));
    all.filter(|socket| socket.local.port == port).map(|socket| socket.drops).sum()
}
