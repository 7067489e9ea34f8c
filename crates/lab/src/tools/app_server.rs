//! A test server that replaces a real application. It passes health checks and sends its name to clients.

use std::io::{BufRead, BufReader, IoSlice, IoSliceMut, Read, Write};
use std::net::{Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::str::FromStr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use nix::libc;
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, SockaddrIn6, recvmsg, sendmsg, setsockopt, sockopt,
};
use rustls::ServerConfig;

use crate::tools::http_server::{self, Behavior};
use crate::tools::tcp_server::listen;

/// The request to which the server responds with its name.
pub const NAME_REQUEST: &[u8] = b"who\n";
/// A client that sends this keeps its connection, and everything it sends is echoed.
pub const HOLD: &[u8] = b"hold";

const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The first byte of a TLS handshake record.
const HANDSHAKE: u8 = 22;

/// A port and the protocol served on it, written as `80`, `80=404`, `25=mail`, `53=udp` or `53=udp:0a1b`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Port {
    /// A TCP port that serves HTTP and HTTPS, and passes connect-only checks. Holds the port number and status code.
    Tcp(u16, u16),
    /// An SMTP port.
    Mail(u16),
    /// A UDP port that replies with these bytes, except to [`NAME_REQUEST`]. If they are empty, it acts as a DNS server
    /// without records.
    Udp(u16, Vec<u8>),
}

impl Port {
    /// Returns the port number and whether it is UDP. Two ports with the same key conflict.
    pub fn key(&self) -> (u16, bool) {
        match self {
            Self::Tcp(port, _) | Self::Mail(port) => (*port, false),
            Self::Udp(port, _) => (*port, true),
        }
    }
}

impl std::fmt::Display for Port {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Tcp(port, 200) => write!(f, "{port}"),
            Self::Tcp(port, status) => write!(f, "{port}={status}"),
            Self::Mail(port) => write!(f, "{port}=mail"),
            Self::Udp(port, answer) => {
                write!(f, "{port}=udp:")?;
                answer.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
        }
    }
}

impl FromStr for Port {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (port, what) = text.split_once('=').unwrap_or((text, "200"));
        let port = port.parse().with_context(|| format!("{text}: a port"))?;
        Ok(match what {
            "mail" => Self::Mail(port),
            _ => match what.strip_prefix("udp") {
                Some(answer) => Self::Udp(port, bytes(answer.trim_start_matches(':'))?),
                None => Self::Tcp(port, what.parse().with_context(|| format!("{text}: a status"))?),
            },
        })
    }
}

fn bytes(hex: &str) -> Result<Vec<u8>> {
    let pairs = hex.as_bytes().chunks(2);
    pairs.map(|pair| Ok(u8::from_str_radix(std::str::from_utf8(pair)?, 16)?)).collect()
}

/// Serves these ports on all addresses until the process is killed.
///
/// # Errors
/// Fails if a port cannot be bound.
pub fn run(name: &str, ports: &[Port]) -> Result<()> {
    // Generate the key lazily, because that is slow and TLS is rarely used.
    let tls = OnceLock::new();
    let (mut streams, mut statuses) = (Vec::new(), Vec::new());
    for port in ports {
        match port {
            Port::Tcp(number, status) => {
                streams.push(SocketAddr::from((Ipv6Addr::UNSPECIFIED, *number)));
                statuses.push((*number, Some(*status)));
            }
            Port::Mail(number) => {
                streams.push(SocketAddr::from((Ipv6Addr::UNSPECIFIED, *number)));
                statuses.push((*number, None));
            }
            Port::Udp(number, answer) => {
                let socket = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, *number))?;
                let (name, answer) = (name.to_owned(), answer.clone());
                std::thread::spawn(move || serve_udp(&socket, &name, &answer));
            }
        }
    }
    listen(&streams, &format!("{name} is listening"), |client| {
        let port = client.local_addr()?.port();
        match statuses.iter().find(|(number, _)| *number == port) {
            Some((_, Some(status))) => stream(client, name, *status, &tls),
            _ => serve_smtp(&client, name),
        }
    })?;
    loop {
        std::thread::park();
    }
}

fn stream(mut client: TcpStream, name: &str, status: u16, tls: &OnceLock<Arc<ServerConfig>>) -> Result<()> {
    client.set_read_timeout(Some(READ_TIMEOUT))?;
    // keepalived rejects a status line that ends after the code.
    let status = format!("{status} Test");
    let mut first = [0; NAME_REQUEST.len()];
    match client.peek(&mut first)? {
        // A check that only connects.
        0 => Ok(()),
        _ if first[0] == HANDSHAKE => {
            if tls.get().is_none() {
                // Another thread may have been faster.
                let _ = tls.set(http_server::config()?);
            }
            http_server::serve(client, &status, Behavior::Tls, tls.get())
        }
        _ if first == *HOLD => {
            client.set_read_timeout(None)?;
            Ok(std::io::copy(&mut &client, &mut &client).map(drop)?)
        }
        _ if first == *NAME_REQUEST => {
            // Unread data would turn the close into a reset.
            client.read_exact(&mut first)?;
            Ok(client.write_all(name.as_bytes())?)
        }
        _ => http_server::serve(client, &status, Behavior::Plain, None),
    }
}

fn serve_smtp(client: &TcpStream, name: &str) -> Result<()> {
    client.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut out = client.try_clone()?;
    write!(out, "220 {name}\r\n")?;
    for line in BufReader::new(client).lines() {
        match line?.as_str() {
            "who" => break,
            "QUIT" => return Ok(write!(out, "221 bye\r\n")?),
            _ => write!(out, "250 good\r\n")?,
        }
    }
    Ok(())
}

/// Replies from the request's destination address. With direct routing that is the VIP, not the primary address.
fn serve_udp(socket: &UdpSocket, name: &str, answer: &[u8]) -> Result<()> {
    setsockopt(socket, sockopt::Ipv6RecvPacketInfo, &true)?;
    let mut control = nix::cmsg_space!(libc::in6_pktinfo);
    let mut request = [0; 2048];
    loop {
        let mut into = [IoSliceMut::new(&mut request)];
        let got =
            recvmsg::<SockaddrIn6>(socket.as_raw_fd(), &mut into, Some(&mut control), MsgFlags::empty());
        // An ICMP error for an earlier reply is reported here and can be ignored.
        let Ok(got) = got else { continue };
        let (length, client) = (got.bytes, got.address);
        let destination = got.cmsgs()?.find_map(|message| match message {
            ControlMessageOwned::Ipv6PacketInfo(info) => Some(libc::in6_pktinfo { ipi6_ifindex: 0, ..info }),
            _ => None,
        });
        let reply = match &mut request[..length] {
            query if query == NAME_REQUEST => name.as_bytes(),
            // Setting the QR bit turns a DNS query into a response without records.
            query if answer.is_empty() && query.len() > 12 => {
                query[2] |= 0x80;
                query
            }
            _ => answer,
        };
        let from: Vec<_> = destination.iter().map(ControlMessage::Ipv6PacketInfo).collect();
        let _ =
            sendmsg(socket.as_raw_fd(), &[IoSlice::new(reply)], &from, MsgFlags::empty(), client.as_ref());
    }
}

/// Extracts the server name from a response, removing an SMTP greeting code.
///
/// # Errors
/// Fails if the response is empty.
pub fn name(answer: &str) -> Result<String> {
    match answer.strip_prefix("220 ").unwrap_or(answer).trim_end() {
        "" => bail!("empty answer"),
        name => Ok(name.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_round_trips() {
        for text in ["80", "80=404", "25=mail", "53=udp:", "53=udp:0a1b"] {
            assert_eq!(text.parse::<Port>().unwrap().to_string(), text);
        }
        assert!("http".parse::<Port>().is_err());
    }
}
