//! A UDP server with a fixed reply, for testing health checks.

use std::io::Write;
use std::net::{Ipv6Addr, UdpSocket};

use anyhow::Result;

/// Replies to every datagram on `port` with `answer`, or discards it if that is `None`, until the process is killed.
///
/// # Errors
/// Fails if the port cannot be bound.
pub fn run(port: u16, answer: Option<&str>) -> Result<()> {
    let socket = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, port))?;
    writeln!(std::io::stdout().lock(), "listening on {port}")?;
    let mut question = [0; 2048];
    loop {
        // An ICMP error for an earlier reply is reported here and can be ignored.
        if let (Ok((_, client)), Some(answer)) = (socket.recv_from(&mut question), answer) {
            let _ = socket.send_to(answer.as_bytes(), client);
        }
    }
}
