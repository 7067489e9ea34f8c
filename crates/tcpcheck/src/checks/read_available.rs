//! Reads a server's response from a non-blocking connection.

use std::io::{self, ErrorKind, Read};

/// Appends the available bytes to `received` until that has at least `limit` bytes. Returns true if the server has closed the
/// connection, or has reset it after a response.
pub(super) fn read_available(
    mut connection: impl Read,
    received: &mut Vec<u8>,
    limit: usize,
) -> io::Result<bool> {
    // This holds a whole TLS record. The rest of a partly read one would not make the socket readable.
    let mut buffer = [0; 16 * 1024];
    while received.len() < limit {
        match connection.read(&mut buffer) {
            Ok(0) => return Ok(true),
            Ok(n) => received.extend_from_slice(&buffer[..n]),
            Err(e) if e.kind() == ErrorKind::WouldBlock => break,
            Err(_) if !received.is_empty() => return Ok(true),
            Err(e) => return Err(e),
        }
    }
    Ok(false)
}
