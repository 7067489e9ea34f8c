//! A thread that answers every TCP segment and UDP datagram with the name of its host, also as a web page.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::unix::net::UnixStream;
use std::thread::{self, JoinHandle};

use lvs_core::sys::poll::{Interest, Poll};
use socket2::{Domain, Socket, Type};

use crate::Host;

const CONTROL_TOKEN: u64 = 0;
const UDP_TOKEN: u64 = 1;
const FIRST_LISTENER_TOKEN: u64 = 2;

/// The commands on the control socket.
const STOP: u8 = b'x';
const PAUSE: u8 = b'p';
const CONTINUE: u8 = b'c';
/// This holds all connections of a pause, so that none fails to connect.
const BACKLOG: i32 = 4096;

/// A test server that runs in a thread. Dropping it closes all of its sockets.
pub(super) struct Responder {
    control: UnixStream,
    is_paused: bool,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Responder {
    /// Listens on TCP ports of all addresses. UDP needs a specific address, which becomes the source of the replies.
    pub(super) fn start(host: &Host, tcp_ports: &[u16], udp: Option<SocketAddr>) -> Self {
        let start = || -> io::Result<Self> {
            let listen = |port: &u16| {
                let socket = bind((Ipv6Addr::UNSPECIFIED, *port).into(), Type::STREAM)?;
                socket.listen(BACKLOG).map(|()| TcpListener::from(socket))
            };
            let listeners = tcp_ports.iter().map(listen).collect::<io::Result<Vec<_>>>()?;
            let udp = udp.map(|address| bind(address, Type::DGRAM).map(UdpSocket::from)).transpose()?;
            let (control, commands) = UnixStream::pair()?;
            let name = host.name().to_owned();
            let thread = thread::spawn(move || serve(&name, &listeners, udp.as_ref(), &commands));
            Ok(Self { control, is_paused: false, thread: Some(thread) })
        };
        host.on_net(start).expect("the sockets of a responder")
    }

    /// Makes the server hang or continue. Returns true if that is a change.
    pub(super) fn set_paused(&mut self, is_paused: bool) -> bool {
        if is_paused == self.is_paused {
            return false;
        }

        self.is_paused = is_paused;
        self.control.write_all(&[if is_paused { PAUSE } else { CONTINUE }]).expect("a running responder");
        true
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        // If the thread has failed, the probes report it.
        let _ = self.control.write_all(&[STOP]);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn bind(address: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    // A child that another thread is starting can briefly hold a copy of the previous socket.
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

fn serve(
    name: &str,
    listeners: &[TcpListener],
    udp: Option<&UdpSocket>,
    control: &UnixStream,
) -> io::Result<()> {
    let mut poll = Poll::new()?;
    poll.add(control, CONTROL_TOKEN, Interest::Read)?;
    udp.map(|udp| poll.add(udp, UDP_TOKEN, Interest::Read)).transpose()?;
    let listeners: BTreeMap<_, _> = (FIRST_LISTENER_TOKEN..).zip(listeners).collect();
    for (token, listener) in &listeners {
        poll.add(listener, *token, Interest::Read)?;
    }
    let mut next_token = FIRST_LISTENER_TOKEN + listeners.len() as u64;
    let (mut connections, mut events, mut buffer) = (BTreeMap::<u64, TcpStream>::new(), Vec::new(), [0; 512]);
    loop {
        poll.wait(None, &mut events)?;
        for token in events.iter().map(|event| event.token) {
            if token == CONTROL_TOKEN {
                if !wait_while_paused(control)? {
                    return Ok(());
                }
            } else if let Some(udp) = udp.filter(|_| token == UDP_TOKEN) {
                // The client reports a missing reply.
                let _ =
                    udp.recv_from(&mut buffer).and_then(|(_, client)| udp.send_to(name.as_bytes(), client));
            } else if let Some(Ok((connection, _))) = listeners.get(&token).map(|listener| listener.accept())
            {
                poll.add(&connection, next_token, Interest::Read)?;
                connections.insert(next_token, connection);
                next_token += 1;
            } else if let Some(connection) = connections.get(&token) {
                if !answer(name, connection, &mut buffer) {
                    poll.remove(connection)?;
                    connections.remove(&token);
                }
            }
        }
    }
}

/// Reads a command, and after a pause the next one. Returns false if the server must stop.
fn wait_while_paused(mut control: &UnixStream) -> io::Result<bool> {
    let mut command = [PAUSE];
    while command == [PAUSE] {
        control.read_exact(&mut command)?;
    }
    Ok(command == [CONTINUE])
}

/// Answers one request, and returns true if the connection stays open.
fn answer(name: &str, mut connection: &TcpStream, buffer: &mut [u8]) -> bool {
    let Ok(length @ 1..) = connection.read(buffer) else { return false };
    let is_http = buffer[..length].starts_with(b"GET ");
    let head = if is_http { "HTTP/1.0 200 OK\r\n\r\n" } else { "" };
    connection.write_all(format!("{head}{name}").as_bytes()).is_ok() && !is_http
}
