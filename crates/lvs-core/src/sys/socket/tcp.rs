//! Non-blocking TCP connections for health checks.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::IpBindAddressNoPort;
use socket2::{Domain, Protocol, Socket, Type};

use crate::addr::Endpoint;
use crate::sys::clock;
use crate::sys::ethernet::channel::PORTS;
use crate::sys::poll::{Interest, Poll};

/// The destination and options of an outgoing connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Dial {
    /// The destination address and port.
    pub to: Endpoint,
    /// The source settings, if any. Boxed because few of thousands of checks have them.
    pub source: Option<Box<Source>>,
    /// Ends the connection with RST instead of FIN: nothing stays behind in TIME_WAIT, but many servers log it.
    pub reset: bool,
}

/// The source settings of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Source {
    /// The source address, or `None` to let the kernel choose.
    pub addr: Option<IpAddr>,
    /// The source port, or 0 for any free port.
    pub port: u16,
    /// The interface that the packets leave by (SO_BINDTODEVICE).
    pub device: Option<String>,
    /// The firewall mark of the packets, or 0 for none. Setting it needs CAP_NET_ADMIN.
    pub mark: u32,
}

impl Dial {
    /// Describes a connection to `to` with the default source, closed with FIN.
    pub fn to(to: Endpoint) -> Self {
        Self { to, source: None, reset: false }
    }

    /// Sets the source of the connection.
    #[must_use]
    pub fn from(self, source: Source) -> Self {
        let source = (source != Source::default()).then(|| Box::new(source));
        Self { source, ..self }
    }

    /// Returns the configured source address, if any.
    pub fn from_addr(&self) -> Option<IpAddr> {
        self.source.as_ref()?.addr
    }

    /// Returns true if the connection is closed with RST: on request, or because it has a fixed source port, which
    /// TIME_WAIT would block for a minute.
    fn ends_with_reset(&self) -> bool {
        self.reset || self.source.as_ref().is_some_and(|s| s.port != 0)
    }
}

/// A TCP connection that is being established. Dropping it closes the connection.
#[derive(Debug)]
pub struct Connecting(Socket);

/// The immediate result of a non-blocking `connect`.
#[derive(Debug)]
pub enum ConnectProgress {
    /// The connection is already established.
    Done(Connecting),
    /// The descriptor becomes writable when the outcome is known.
    Pending(Connecting),
}

impl Connecting {
    /// Starts connecting without blocking.
    ///
    /// # Errors
    /// An immediate failure: no descriptor, an unknown source address or interface, no route, or a refused connection.
    pub fn start(dial: &Dial) -> io::Result<ConnectProgress> {
        Self::connect(new_socket(dial)?, dial.to)
    }

    /// Starts a connection that will be closed as soon as it is established. The final ACK of the handshake is delayed
    /// and sent with the FIN, which saves a packet and wakes the server once instead of twice. If the connection is
    /// kept, the kernel sends the ACK after 200 ms.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_with_delayed_ack(dial: &Dial) -> io::Result<ConnectProgress> {
        let socket = new_socket(dial)?;
        // An RST instead of the ACK would abort the connection before the server accepts it.
        if !dial.ends_with_reset() {
            // If this fails, the ACK is simply sent separately.
            let _ = socket.set_tcp_quickack(false);
        }
        Self::connect(socket, dial.to)
    }

    fn connect(socket: Socket, to: Endpoint) -> io::Result<ConnectProgress> {
        match socket.connect(&SocketAddr::from(to).into()) {
            Ok(()) => Ok(ConnectProgress::Done(Self(socket))),
            Err(e) if e.raw_os_error() == Some(Errno::EINPROGRESS as i32) => {
                Ok(ConnectProgress::Pending(Self(socket)))
            }
            Err(e) => Err(e),
        }
    }

    /// Returns the result of connecting. Call this once the descriptor is writable.
    ///
    /// # Errors
    /// The connection was refused or reset, or the host is unreachable.
    pub fn outcome(&self) -> io::Result<()> {
        self.0.take_error()?.map_or(Ok(()), Err)
    }

    /// Converts the connection into a non-blocking stream, for checks that exchange data.
    pub fn into_stream(self) -> TcpStream {
        self.0.into()
    }
}

impl AsFd for Connecting {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl From<Connecting> for OwnedFd {
    fn from(c: Connecting) -> Self {
        c.0.into()
    }
}

/// Checks that this host can open connections with these source settings.
///
/// # Errors
/// The address or interface does not exist, or using it is not permitted.
pub fn check_source(source: &Source) -> io::Result<()> {
    let any = std::net::Ipv4Addr::UNSPECIFIED.into();
    new_socket(&Dial::to(Endpoint::new(source.addr.unwrap_or(any), 0)).from(source.clone())).map(drop)
}

/// Tests whether `to` answers a SYN with a SYN-ACK, and aborts the handshake with an RST.
///
/// The server's application does not see the connection, so it neither logs it nor counts it as an error, as MySQL
/// would. The source port is one of [`PORTS`], by which a probe can be told from a client.
///
/// # Errors
/// The connection was refused, the host is unreachable, or there was no response within `timeout`.
pub fn probe(to: Endpoint, timeout: Duration) -> io::Result<()> {
    let start = clock::now();
    let port = PORTS.start() + (start.as_nanos() / 1000 % PORTS.len() as u64) as u16;
    let socket = new_socket(&Dial::to(to).from(Source { port, ..Source::default() }))?;
    socket.set_tcp_quickack(false)?;
    let ConnectProgress::Pending(connecting) = Connecting::connect(socket, to)? else { return Ok(()) };
    let (mut poll, mut events) = (Poll::new()?, Vec::new());
    poll.add(&connecting, 0, Interest::Write)?;
    poll.wait(Some(start + timeout), &mut events)?;
    if events.is_empty() { Err(io::ErrorKind::TimedOut.into()) } else { connecting.outcome() }
}

fn new_socket(dial: &Dial) -> io::Result<Socket> {
    let domain = Domain::for_address(dial.to.into());
    let socket = Socket::new(domain, Type::STREAM.nonblocking(), Some(Protocol::TCP))?;
    if dial.ends_with_reset() {
        socket.set_linger(Some(Duration::ZERO))?;
    }
    if let Some(source) = &dial.source {
        apply_source(&socket, dial.to.addr, source)?;
    }
    Ok(socket)
}

/// Applies the source address, port, interface and mark to a socket.
pub(super) fn apply_source(socket: &Socket, to: IpAddr, source: &Source) -> io::Result<()> {
    set_device_and_mark(socket, source)?;
    if source.addr.is_some() || source.port != 0 {
        bind(socket, to, source)?;
    }
    Ok(())
}

/// Sets the interface and the firewall mark of the packets.
pub(super) fn set_device_and_mark(socket: &Socket, source: &Source) -> io::Result<()> {
    if let Some(device) = &source.device {
        socket.bind_device(Some(device.as_bytes()))?;
    }
    if source.mark != 0 {
        socket.set_mark(source.mark)?;
    }
    Ok(())
}

fn bind(socket: &Socket, to: IpAddr, source: &Source) -> io::Result<()> {
    let any: IpAddr = match to {
        IpAddr::V4(_) => std::net::Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => std::net::Ipv6Addr::UNSPECIFIED.into(),
    };
    if source.port == 0 {
        // Defer choosing the port until `connect`, so that connections to different servers can share it.
        setsockopt(socket, IpBindAddressNoPort, &true)?;
    } else {
        socket.set_reuse_address(true)?;
    }
    let from = SocketAddr::new(source.addr.unwrap_or(any), source.port);
    socket.bind(&from.into())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};

    use super::*;

    #[test]
    fn probe_is_invisible_to_the_application() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let to = Endpoint::new(Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port());
        // A thread that is descheduled for 200 ms lets the delayed ACK through, so one clean attempt suffices.
        let is_invisible = |_| probe(to, Duration::from_secs(30)).is_ok() && listener.accept().is_err();
        assert!((0..5).any(is_invisible));
        drop(listener);
        assert_eq!(probe(to, Duration::from_secs(30)).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    }
    use crate::sys::poll::{Interest, Poll};

    fn local(port: u16) -> Endpoint {
        Endpoint::new(Ipv4Addr::LOCALHOST, port)
    }

    /// Connects and waits for the result.
    fn outcome(dial: &Dial) -> io::Result<()> {
        finish_connect(Connecting::start(dial)?).map(drop)
    }

    fn finish_connect(progress: ConnectProgress) -> io::Result<Connecting> {
        match progress {
            ConnectProgress::Done(c) => Ok(c),
            ConnectProgress::Pending(c) => {
                let mut poll = Poll::new()?;
                poll.add(&c, 1, Interest::Write)?;
                poll.wait(None, &mut Vec::new())?;
                c.outcome().map(|()| c)
            }
        }
    }

    #[test]
    fn unavailable_source_is_detected_without_connecting() {
        let foreign = Source { addr: Some(Ipv4Addr::new(192, 0, 2, 1).into()), ..Source::default() };
        assert_eq!(check_source(&foreign).unwrap_err().kind(), io::ErrorKind::AddrNotAvailable);
        let gone = Source { device: Some("no-such-dev".to_owned()), ..Source::default() };
        assert!(check_source(&gone).is_err());
        check_source(&Source::default()).unwrap();
        check_source(&Source { addr: Some(Ipv4Addr::LOCALHOST.into()), ..Source::default() }).unwrap();
    }

    #[test]
    fn a_listener_answers_and_a_closed_port_refuses() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        outcome(&Dial::to(local(port))).unwrap();
        drop(listener);
        let refused = outcome(&Dial::to(local(port))).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
    }

    #[test]
    fn configured_source_address_is_used() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = local(listener.local_addr().unwrap().port());
        let from = |addr: IpAddr| Dial::to(to).from(Source { addr: Some(addr), ..Source::default() });
        let source = Ipv4Addr::new(127, 0, 0, 9).into();
        outcome(&from(source)).unwrap();
        assert_eq!(listener.accept().unwrap().1.ip(), source);
        let error = outcome(&from(Ipv4Addr::new(192, 0, 2, 1).into())).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(Errno::EADDRNOTAVAIL as i32));
    }

    #[test]
    fn closes_with_fin_unless_reset_is_set() {
        use std::io::Read;
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = local(listener.local_addr().unwrap().port());
        let read_after_close = |reset| {
            outcome(&Dial { reset, ..Dial::to(to) }).unwrap();
            listener.accept().unwrap().0.read(&mut [0; 1]).map_err(|e| e.kind())
        };
        assert_eq!(read_after_close(false), Ok(0));
        assert_eq!(read_after_close(true), Err(io::ErrorKind::ConnectionReset));
    }

    #[test]
    fn delayed_ack_reaches_server_with_fin() {
        use std::io::Read;
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let to = local(listener.local_addr().unwrap().port());
        let probe = |dial| {
            let c = finish_connect(Connecting::start_with_delayed_ack(dial).unwrap()).unwrap();
            let early = listener.accept().ok();
            drop(c);
            let mut client =
                early.as_ref().map_or_else(|| listener.accept(), |c| Ok((c.0.try_clone()?, c.1)))?.0;
            client.set_nonblocking(false)?;
            client.read(&mut [0; 1]).map(|n| (early.is_some(), n))
        };
        // A stall of 200 ms lets the kernel send the ACK early, so try up to ten times.
        let dial = Dial::to(to);
        assert!((0..10).any(|_| matches!(probe(&dial), Ok((false, 0)))));
        // A connection that is closed with RST must be fully established first.
        let reset = probe(&Dial { reset: true, ..Dial::to(to) }).map_err(|e| e.kind());
        assert_eq!(reset, Err(io::ErrorKind::ConnectionReset));
    }
}
