//! A non-blocking connection to a web server, with or without TLS.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};

use lvs_core::sys::poll::Interest;
use lvs_core::sys::socket::tcp::{self, Connecting, Dial};
use lvs_core::sys::tls::{Negotiated, Stream};

use super::tls::Tls;

/// A connection that may still be in progress. A failure to connect shows at the first write.
pub(crate) enum Connection {
    /// A plain connection for HTTP_GET.
    Plain(TcpStream),
    /// A TLS connection for SSL_GET. The first write starts the handshake.
    Tls(Stream),
}

impl Connection {
    /// Starts connecting, with `name` as the TLS server name (SNI). Fails on an immediate socket error or if TLS is unavailable.
    pub(crate) fn begin(dial: &Dial, tls: Option<&Tls>, name: Option<&str>) -> io::Result<Self> {
        let (tcp::ConnectProgress::Done(c) | tcp::ConnectProgress::Pending(c)) = Connecting::start(dial)?;
        let stream = c.into_stream();
        Ok(match tls {
            None => Self::Plain(stream),
            Some(tls) => Self::Tls(tls.begin(stream, name)?),
        })
    }

    /// Writes as many bytes as possible. Fails with `WouldBlock` if none can be written.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.write(bytes),
            Self::Tls(stream) => stream.write(bytes),
        }
    }

    /// Returns the socket readiness to wait for.
    pub(crate) fn interest(&self, is_request_sent: bool) -> Interest {
        match self {
            Self::Plain(_) if is_request_sent => Interest::Read,
            Self::Plain(_) => Interest::Write,
            Self::Tls(stream) => stream.interest(),
        }
    }

    /// Returns the local address once the connection is established.
    pub(crate) fn connected_from(&self) -> Option<SocketAddr> {
        let stream = match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.tcp(),
        };
        stream.peer_addr().and_then(|_| stream.local_addr()).ok()
    }

    /// Returns the negotiated TLS parameters once the handshake is complete.
    pub(crate) fn negotiated(&self) -> Option<Negotiated> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => stream.negotiated(),
        }
    }

    /// Sends close_notify: servers log a TLS connection that ends without it.
    pub(crate) fn close(&mut self) {
        if let Self::Tls(stream) = self {
            stream.close();
        }
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.read(buffer),
            Self::Tls(stream) => stream.read(buffer),
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Plain(stream) => stream.as_fd(),
            Self::Tls(stream) => stream.as_fd(),
        }
    }
}
