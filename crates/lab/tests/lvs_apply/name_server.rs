//! A name server on a director's loopback interface.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use lab::{Host, SECONDS};

const HEADER_BYTES: usize = 12;
const TYPE_A: [u8; 2] = [0, 1];

#[derive(Default)]
pub(crate) struct Zone {
    /// The questions for other names get no response.
    pub addresses: BTreeMap<String, Vec<Ipv4Addr>>,
    /// The time that each response takes.
    pub delay: Duration,
    /// The number of questions for anything but IPv4 addresses.
    pub other_questions: usize,
}

/// Dropping it ends the server.
pub(crate) struct NameServer(Arc<Mutex<Zone>>);

impl NameServer {
    /// Makes this the host's only name server, with these resolver `options`.
    pub(crate) fn start(host: &Host, options: &str) -> Self {
        host.write("/etc/nsswitch.conf", "hosts: files dns\n");
        host.write("/etc/resolv.conf", &format!("nameserver 127.0.0.1\nsearch .\noptions {options}\n"));
        let socket = host.on_net(|| UdpSocket::bind("127.0.0.1:53")).expect("port 53");
        socket.set_read_timeout(Some(SECONDS)).expect("a timeout");

        let zone = Arc::<Mutex<Zone>>::default();
        let served = Arc::downgrade(&zone);
        thread::spawn(move || {
            let mut query = [0; 512];
            while let Some(zone) = served.upgrade() {
                let Ok((length, client)) = socket.recv_from(&mut query) else { continue };
                let mut zone = zone.lock().expect("the zone");
                let Some(response) = zone.respond(&query[..length]) else { continue };
                let (socket, delay) = (socket.try_clone().expect("a socket"), zone.delay);
                thread::spawn(move || {
                    lab::pause(delay);
                    socket.send_to(&response, client).expect("a response");
                });
            }
        });
        Self(zone)
    }

    pub(crate) fn zone(&self) -> MutexGuard<'_, Zone> {
        self.0.lock().expect("the zone")
    }
}

impl Zone {
    fn respond(&mut self, query: &[u8]) -> Option<Vec<u8>> {
        let (mut labels, mut end) = (Vec::new(), HEADER_BYTES);
        while query[end] != 0 {
            let next = end + 1 + usize::from(query[end]);
            labels.push(String::from_utf8_lossy(&query[end + 1..next]));
            end = next;
        }
        if query[end + 1..end + 3] != TYPE_A {
            self.other_questions += 1;
            return None;
        }

        let addresses = self.addresses.get(&labels.join("."))?;
        let header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, addresses.len() as u8, 0, 0, 0, 0];
        let mut response = [&header, &query[HEADER_BYTES..end + 5]].concat();
        for address in addresses {
            // The name of the question, type A, class IN, a lifetime of 5 seconds, and the length.
            response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4]);
            response.extend(address.octets());
        }
        Some(response)
    }
}
