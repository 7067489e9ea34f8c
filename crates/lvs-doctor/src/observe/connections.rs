//! Takes a sample of the IPVS connection table.

use std::fs::File;
use std::io::BufReader;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection;
use lvs_core::sys::ethernet::channel::PORTS;

/// Before Linux 6.14, the time to read the table grows with the square of the number of entries read. The entries are in
/// hash order, so the first ones are a random sample.
const MAX_ENTRIES: usize = 4000;

/// A connection or a persistence template.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    /// `tcp`, `udp`, `sctp` or `ip`.
    pub protocol: String,
    pub client: Endpoint,
    pub vip: Endpoint,
    pub server: Endpoint,
    /// The kernel's name of the state, such as `SYN_RECV`.
    pub state: String,
    /// Seconds until the entry expires.
    pub expires: u64,
}

/// Returns some entries of real clients, or `None` if the table cannot be read.
pub(crate) fn sample() -> Option<Vec<Entry>> {
    let file = File::open("/proc/net/ip_vs_conn").ok()?;
    let (mut table, mut line, mut entries) = (BufReader::new(file), Vec::new(), Vec::new());
    for _ in 0..MAX_ENTRIES {
        let Ok(Some(text)) = connection::next_line(&mut table, &mut line) else { break };
        let Some(found) = connection::parse(&text) else { continue };
        // The probes of lvs-tools use these ports, and never complete a handshake.
        if PORTS.contains(&found.client.port) {
            continue;
        }
        entries.push(Entry {
            protocol: found.protocol.to_lowercase(),
            client: found.client,
            vip: found.virtual_service,
            server: found.server,
            state: found.state.to_owned(),
            expires: found.expires,
        });
    }
    Some(entries)
}
