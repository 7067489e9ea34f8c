//! Counts the connection attempts of the health checkers at a real server, including those that it refuses or drops.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use super::scenario::Timeline;

/// Accepts SYNs from 10.0.0.0/8, where the directors are and the clients are not.
const DIRECTOR_SYNS: [SockFilter; 6] = [
    SockFilter::new(0x30, 0, 0, 12),  // ldb first byte of the source address
    SockFilter::new(0x15, 0, 3, 10),  // jeq #10
    SockFilter::new(0x30, 0, 0, 33),  // ldb TCP flags
    SockFilter::new(0x15, 0, 1, 0x2), // jeq #SYN
    SockFilter::new(0x06, 0, 0, 28),  // ret the IP header, the ports and the sequence number
    SockFilter::new(0x06, 0, 0, 0),   // ret drop
];

/// One connection attempt. A retransmitted SYN compares equal to the original, so it is counted once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Syn {
    director: usize,
    port: u16,
    sequence: u32,
}

pub(super) struct ProbeCounter {
    socket: Socket,
    seen: Mutex<BTreeSet<Syn>>,
}

impl ProbeCounter {
    /// Starts to capture, in the network namespace of the calling thread.
    pub(super) fn new() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::TCP))?;
        socket.attach_filter(&DIRECTOR_SYNS)?;
        socket.set_read_timeout(Some(Duration::from_millis(500)))?;
        Ok(Self { socket, seen: Mutex::default() })
    }

    /// Counts the directors' connection attempts until the run is over.
    pub(super) fn run(&self, timeline: &Timeline) {
        let mut packet = [0; 28];
        while !timeline.is_over() {
            if (&self.socket).read_exact(&mut packet).is_ok() {
                self.seen().insert(Syn {
                    director: usize::from(packet[15] == 102),
                    port: u16::from_be_bytes([packet[22], packet[23]]),
                    sequence: u32::from_be_bytes([packet[24], packet[25], packet[26], packet[27]]),
                });
            }
        }
    }

    pub(super) fn count(&self, director: usize, port: u16) -> usize {
        self.seen().iter().filter(|syn| (syn.director, syn.port) == (director, port)).count()
    }

    fn seen(&self) -> MutexGuard<'_, BTreeSet<Syn>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
