//! Counts the half-open connections of each real server in the kernel's connection table.

use std::collections::HashMap;
use std::io::BufReader;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection;
use lvs_core::sys::{clock, file};

/// The size of the largest IPVS connection table that is read. On most kernels, the time to list the table grows with
/// the square of its size.
const MAX_CONNECTIONS: u64 = 8192;
/// The time limit for reading the connection table. Reading blocks the health checks, and connections of other services
/// and namespaces make it slower.
const READ_TIMEOUT: Duration = Duration::from_millis(50);
const LINES_PER_CLOCK_READ: usize = 128;
/// The kernel keeps a half-open connection for 60 s after its last SYN. Entries with less time left are from an earlier failure.
const MIN_SECONDS_LEFT: u64 = 58;

/// The half-open connections in the kernel's table.
#[derive(Default)]
pub(super) struct HalfOpen {
    recent: HashMap<IpAddr, u32>,
    all: HashMap<Endpoint, u32>,
}

impl HalfOpen {
    /// Returns how many of a host's connections have had a SYN in the last two seconds.
    pub(super) fn recent(&self, host: IpAddr) -> u32 {
        self.recent.get(&host).copied().unwrap_or(0)
    }

    pub(super) fn all(&self, server: Endpoint) -> u32 {
        self.all.get(&server).copied().unwrap_or(0)
    }

    /// Counts a line of the connection table.
    fn add(&mut self, line: &str) {
        let Some(entry) = line.contains("SYN_RECV").then(|| connection::parse(line)).flatten() else {
            return;
        };
        *self.all.entry(entry.server).or_default() += 1;
        *self.recent.entry(entry.server.addr).or_default() += u32::from(entry.expires >= MIN_SECONDS_LEFT);
    }
}

/// Returns the half-open connections, or `None` if reading the table costs too much or fails.
/// `connections` is the expected size of the table.
pub(super) fn read(connections: u64) -> Option<HalfOpen> {
    if connections > MAX_CONNECTIONS {
        return None;
    }
    let deadline = clock::now() + READ_TIMEOUT;
    let mut table = BufReader::new(file::open(connection::PATH).ok()?);
    let (mut counts, mut buffer) = (HalfOpen::default(), Vec::new());
    loop {
        for _ in 0..LINES_PER_CLOCK_READ {
            let Some(line) = connection::next_line(&mut table, &mut buffer).ok()? else {
                return Some(counts);
            };
            counts.add(&line);
        }
        if clock::now() > deadline {
            return None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_open_connections_are_counted_by_age() {
        let mut counts = HalfOpen::default();
        for state in ["SYN_RECV 59", "SYN_RECV 40", "ESTABLISHED 899"] {
            counts.add(&format!("TCP C6336401 9C40 0A000064 0050 0A000001 0050 {state}"));
        }
        let server: Endpoint = "10.0.0.1:80".parse().unwrap();
        assert_eq!((counts.recent(server.addr), counts.all(server)), (1, 2));
    }
}
