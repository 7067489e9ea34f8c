//! Checks that the backup's kernel can use the connections that reach this host.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;

use crate::handover::IPVS;

/// How long after the start a backup checks for newly added real servers. The periodic refresh covers later ones.
const STARTUP_PERIOD: Duration = Duration::from_secs(30);

/// A reason why received connections may be missing or unusable.
pub(super) enum Problem {
    NoReceiver,
    /// The receive queue overflowed.
    Drops,
    /// Real servers were added. The kernel discards a persistence template whose real server was unknown when it
    /// arrived. At boot, tcpcheck may add the servers late.
    NewServers,
}

/// The kernel's counters at the previous check.
pub(super) struct ReceiverProbe {
    port: u16,
    drops: u64,
    table_lines: usize,
    startup_end: Time,
}

impl ReceiverProbe {
    pub(super) fn new(port: u16, now: Time) -> Self {
        let table_lines = lines(IPVS).count();
        Self { port, drops: udp_drops(port), table_lines, startup_end: now + STARTUP_PERIOD }
    }

    /// Returns the problem that has occurred since the previous check, if any.
    pub(super) fn check(&mut self, now: Time) -> Option<Problem> {
        let previous = (self.drops, self.table_lines);
        self.drops = udp_drops(self.port);
        if now < self.startup_end {
            self.table_lines = lines(IPVS).count();
        }
        let daemons = Client::open().ok().and_then(|mut client| client.daemons().ok());
        if !daemons.iter().flatten().any(|daemon| daemon.role == DaemonRole::Backup) {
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
    lines("/proc/net/udp").chain(lines("/proc/net/udp6")).filter_map(|line| socket_drops(&line, port)).sum()
}

fn socket_drops(line: &str, port: u16) -> Option<u64> {
    let mut fields = line.split_ascii_whitespace();
    let (_, local_port) = fields.nth(1)?.split_once(':')?;
    fields.last().filter(|_| u16::from_str_radix(local_port, 16) == Ok(port))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drops_are_read_for_the_sync_port_only() {
        let line =
            " 12: 510000E0:2290 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 9 2 0000 17";
        assert_eq!((socket_drops(line, 8848), socket_drops(line, 53)), (Some(17), None));
        assert_eq!(socket_drops("sl local_address rem_address drops", 8848), None);
    }
}
