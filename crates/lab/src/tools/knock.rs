//! The least that health checks can cost: a loop that makes their system calls and nothing else.

use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::daemon::clock;
use lvs_core::sys::daemon::poll::{self, Interest, Poll};
use lvs_core::sys::socket::echo::EchoSocket;
use lvs_core::sys::socket::tcp::{Begun, Connecting, Dial};
use lvs_core::sys::socket::udp::DatagramSocket;

/// Connections begin together so many times a second, as on the grid of checks that come once a second.
const BURSTS: u32 = 100;
/// So many are looked at in one call.
const TOGETHER: usize = 32;

/// How the checks ask.
pub enum Way {
    /// A connection for each, closed as soon as it is made.
    Connection,
    /// This datagram; whatever comes back is read.
    Datagram(Vec<u8>),
    /// An echo request.
    Ping,
}

/// Asks each of so many addresses once a second until it is killed: 250 in each network of 256 addresses from `first` on.
///
/// # Errors
/// The system refuses a call at once.
pub fn run(way: &Way, first: Ipv4Addr, port: u16, count: u32) -> Result<()> {
    let address = |n: u32| Ipv4Addr::from(u32::from(first) + n / 250 * 256 + n % 250 + 1);
    let all: Vec<Dial> = (0..count).map(|n| Dial::to(Endpoint::new(address(n), port))).collect();
    let bursts: Vec<&[Dial]> = all.chunks(all.len().div_ceil(BURSTS as usize).max(1)).collect();
    let datagrams = DatagramSocket::open(first.into(), None)?;
    let pings = EchoSocket::open(Family::Inet, None, 0)?;
    let (mut set, mut events) = (Poll::new()?, Vec::new());
    set.add(&datagrams, 0, Interest::Read)?;
    set.add(&pings, 1, Interest::Read)?;
    let mut next = clock::now();
    for burst in bursts.iter().cycle() {
        match way {
            Way::Connection => burst.chunks(TOGETHER).try_for_each(connect)?,
            Way::Datagram(text) => burst.iter().try_for_each(|dial| datagrams.send(dial.to, text))?,
            Way::Ping => (0..).zip(*burst).try_for_each(|(n, dial)| pings.ask(dial.to.addr, n))?,
        }
        next = next + Duration::from_secs(1) / BURSTS;
        // Answers are read when they come: a check says how long they took.
        while clock::now() < next {
            set.wait(Some(next), &mut events)?;
            for event in &events {
                match event.token {
                    0 => while datagrams.answer(&mut [0; 1024]).is_some() {},
                    _ => while pings.reply().is_some() {},
                }
            }
        }
    }
    Ok(())
}

fn connect(together: &[Dial]) -> Result<()> {
    let begun: Vec<Connecting> = together
        .iter()
        .map(|dial| Connecting::knock(dial).map(|(Begun::Done(c) | Begun::Pending(c))| c))
        .collect::<std::io::Result<_>>()?;
    poll::glance(begun.iter().map(AsFd::as_fd), Interest::Write)?;
    Ok(())
}
