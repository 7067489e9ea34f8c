//! Non-blocking connection handling for servers whose clients send one request and receive one response.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::{UnixListener, UnixStream};

use crate::sys::poll::{Event, Interest, Poll};

/// Limit on the input that is discarded while waiting for a client to close.
const MAX_DISCARD_BYTES: usize = 1 << 20;
/// The listener's poll token. Clients use their numbers as tokens.
const LISTENER: u64 = u64::MAX - 1;
/// A listening stream socket.
pub(super) trait Listener: AsFd {
    type Stream: Read + Write + AsFd;

    fn make_nonblocking(&self) -> io::Result<()>;

    /// Accepts a connection and makes it non-blocking.
    fn next(&self) -> io::Result<Self::Stream>;

    /// Ends the response. Returns true if the client must close first: closing a TCP connection with unread input can
    /// destroy the response (RFC 9112, 9.6).
    fn finish(stream: &Self::Stream) -> bool;
}

impl Listener for UnixListener {
    type Stream = UnixStream;

    fn make_nonblocking(&self) -> io::Result<()> {
        self.set_nonblocking(true)
    }

    fn next(&self) -> io::Result<UnixStream> {
        let (stream, _) = self.accept()?;
        stream.set_nonblocking(true).map(|()| stream)
    }

    fn finish(_: &UnixStream) -> bool {
        false
    }
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    fn make_nonblocking(&self) -> io::Result<()> {
        self.set_nonblocking(true)
    }

    fn next(&self) -> io::Result<TcpStream> {
        let (stream, _) = self.accept()?;
        stream.set_nonblocking(true).map(|()| stream)
    }

    fn finish(stream: &TcpStream) -> bool {
        stream.shutdown(Shutdown::Write).is_ok()
    }
}

/// A listener and its clients.
pub(super) struct Clients<L: Listener> {
    poll: Poll,
    events: Vec<Event>,
    listener: L,
    all: BTreeMap<u64, Client<L::Stream>>,
    max_clients: usize,
    next: u64,
    framing: Framing,
}

/// How the end of a request is detected.
#[derive(Clone, Copy)]
pub(super) struct Framing {
    /// Returns the length of the request at the start of the bytes, once it is complete.
    pub complete: fn(&[u8]) -> Option<usize>,
    /// A client that sends more than this without completing a request is dropped.
    pub max_request_bytes: usize,
}

struct Client<S> {
    stream: S,
    state: State,
}

enum State {
    /// Holds the part of the request received so far.
    Receiving(Vec<u8>),
    /// The daemon is processing the request.
    Waiting,
    /// Holds the response and the number of bytes sent.
    Sending(Vec<u8>, usize),
    /// Waits for the client to close. Holds the number of bytes that may still be discarded.
    Closing(usize),
}

impl<L: Listener> Clients<L> {
    /// Serves at most `max_clients` clients at a time. A new client evicts the oldest one that is not waiting for the daemon.
    pub(super) fn new(listener: L, max_clients: usize, framing: Framing) -> io::Result<Self> {
        listener.make_nonblocking()?;
        let poll = Poll::new()?;
        poll.add(&listener, LISTENER, Interest::Read)?;
        Ok(Self { poll, events: Vec::new(), listener, all: BTreeMap::new(), max_clients, next: 0, framing })
    }

    /// Serves all ready connections and returns the newly completed requests, each with its client number.
    pub(super) fn requests(&mut self) -> impl Iterator<Item = (u64, Vec<u8>, &L::Stream)> {
        let (mut events, mut requests) = (std::mem::take(&mut self.events), Vec::new());
        // This fails only if the epoll set is broken. The next call tries again.
        let _ = self.poll.ready(&mut events);
        for event in &events {
            match event.token {
                LISTENER => self.accept(),
                // The client has given up and reported a failure, so its request must not run later.
                number if event.closed => drop(self.all.remove(&number)),
                number => requests.extend(self.serve(number).map(|request| (number, request))),
            }
        }
        self.events = events;
        let all = &self.all;
        requests
            .into_iter()
            .filter_map(|(number, request)| Some((number, request, &all.get(&number)?.stream)))
    }

    /// Sends a response. Does nothing if the client has disconnected.
    pub(super) fn answer(&mut self, number: u64, text: Vec<u8>) {
        if let Some(it) = self.all.get_mut(&number) {
            it.state = State::Sending(text, 0);
            let keep_open = it.write() && self.poll.add(&it.stream, number, Interest::Write).is_ok();
            if !keep_open {
                self.finish(number);
            }
        }
    }

    /// Gives up a client that waits for its response, and returns its connection.
    pub(super) fn detach(&mut self, number: u64) -> Option<L::Stream> {
        self.all.remove(&number).map(|client| client.stream)
    }

    /// Closes a connection whose response is complete or cannot be sent.
    fn finish(&mut self, number: u64) {
        let Some(client) = self.all.get_mut(&number) else { return };
        // The stream is already registered if the response needed several writes.
        let _ = self.poll.remove(&client.stream);
        client.state = State::Closing(MAX_DISCARD_BYTES);
        let stays =
            L::finish(&client.stream) && self.poll.add(&client.stream, number, Interest::Read).is_ok();
        if !stays {
            self.all.remove(&number);
        }
    }

    /// Replaces the listener and keeps the connected clients.
    pub(super) fn set_listener(&mut self, listener: L) -> io::Result<()> {
        listener.make_nonblocking()?;
        self.poll.add(&listener, LISTENER, Interest::Read)?;
        // Closing the old listener also unregisters it.
        self.listener = listener;
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    #[cfg(test)]
    pub(super) fn listener(&self) -> &L {
        &self.listener
    }

    /// Returns the number of clients accepted so far.
    #[cfg(test)]
    pub(super) fn count(&self) -> u64 {
        self.next
    }

    fn accept(&mut self) {
        while let Ok(stream) = self.listener.next() {
            if self.all.len() >= self.max_clients {
                // Clients that wait for the daemon's response are never evicted.
                let idle = |c: &Client<L::Stream>| !matches!(c.state, State::Waiting);
                let Some(first) = self.all.iter().find(|(_, c)| idle(c)).map(|(n, _)| *n) else {
                    continue;
                };
                self.all.remove(&first);
            }
            let number = self.next;
            if self.poll.add(&stream, number, Interest::Read).is_ok() {
                self.all.insert(number, Client { stream, state: State::Receiving(Vec::new()) });
                self.next += 1;
            }
        }
    }

    fn serve(&mut self, number: u64) -> Option<Vec<u8>> {
        let client = self.all.get_mut(&number)?;
        let keep_open = match client.state {
            State::Receiving(_) => match client.read(self.framing) {
                Ok(Some(request)) => {
                    client.state = State::Waiting;
                    // Events on the connection are irrelevant until the response is ready.
                    let _ = self.poll.remove(&client.stream);
                    return Some(request);
                }
                read => read.is_ok(),
            },
            State::Waiting => true,
            State::Sending(..) => {
                if !client.write() {
                    self.finish(number);
                }
                return None;
            }
            State::Closing(_) => client.discard_input(),
        };
        if !keep_open {
            self.all.remove(&number);
        }
        None
    }
}

/// Readable when [`Clients::requests`] has something to do.
impl<L: Listener> AsFd for Clients<L> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

impl<S: Read + Write> Client<S> {
    /// Reads available input and returns the request once it is complete.
    fn read(&mut self, framing: Framing) -> io::Result<Option<Vec<u8>>> {
        let State::Receiving(request) = &mut self.state else { return Ok(None) };
        let mut buffer = [0; 1024];
        loop {
            let read = match self.stream.read(&mut buffer) {
                Err(e) if e.kind() == ErrorKind::WouldBlock => return Ok(None),
                read => read?,
            };
            request.extend_from_slice(&buffer[..read]);
            if let Some(length) = (framing.complete)(request) {
                return Ok(Some(request[..length].to_vec()));
            }
            if read == 0 || request.len() > framing.max_request_bytes {
                return Err(ErrorKind::InvalidData.into());
            }
        }
    }

    /// Discards some input. Returns false when the connection can be closed.
    fn discard_input(&mut self) -> bool {
        let State::Closing(left) = &mut self.state else { return true };
        match self.stream.read(&mut [0; 4096]) {
            Ok(read) => {
                *left = left.saturating_sub(read);
                read > 0 && *left > 0
            }
            Err(e) => e.kind() == ErrorKind::WouldBlock,
        }
    }

    /// Writes more of the response. Returns false when it is complete or the write fails.
    fn write(&mut self) -> bool {
        let State::Sending(answer, sent) = &mut self.state else { return true };
        while *sent < answer.len() {
            match self.stream.write(&answer[*sent..]) {
                Ok(written) => *sent += written,
                Err(e) => return e.kind() == ErrorKind::WouldBlock,
            }
        }
        false
    }
}
