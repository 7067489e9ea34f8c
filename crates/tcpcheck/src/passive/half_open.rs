//! Counts the half-open connections of each real server in the kernel's connection table.

use std::collections::HashMap;
use std::io::BufReader;
use std::net::IpAddr;
use std::time::Duration;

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

/// Returns the number of recent half-open connections by server address, or `None` if reading the table costs too much or fails.
/// `connections` is the expected size of the table.
pub(super) fn read(connections: u64) -> Option<HashMap<IpAddr, u32>> {
    if connections > MAX_CONNECTIONS {
        return None;
    }
    let deadline = clock::now() + READ_TIMEOUT;
    let mut table = BufReader::new(file::open(connection::PATH).ok()?);
    let (mut counts, mut buffer) = (HashMap::new(), Vec::new());
    loop {
        for _ in 0..LINES_PER_CLOCK_READ {
            let Some(line) = connection::next_line(&mut table, &mut buffer).ok()? else {
                return Some(counts);
            };
            if let Some(server) = pending_at(&line) {
                *counts.entry(server).or_default() += 1;
            }
        }
        if clock::now() > deadline {
            return None;
        }
    }
}

/// Returns the real server's address if a line of the connection table shows a recent half-open connection.
fn pending_at(line: &str) -> Option<IpAddr> {
    let entry = line.contains("SYN_RECV").then(|| connection::parse(line))??;
    (entry.expires >= MIN_SECONDS_LEFT).then_some(entry.server.addr)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_half_open_connections_count() {
        let server = |state| pending_at(&format!("TCP C6336401 9C40 0A000064 0050 0A000001 0050 {state}"));
        assert_eq!(server("SYN_RECV 59"), Some([10, 0, 0, 1].into()));
        assert_eq!(server("SYN_RECV 40"), None);
        assert_eq!(server("ESTABLISHED 899"), None);
    }
}
