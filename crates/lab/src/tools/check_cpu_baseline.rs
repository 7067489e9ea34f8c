//! A baseline for the CPU cost of health checks: a loop that makes only their system calls.

use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{self, Interest, Poll};
use lvs_core::sys::socket::echo::EchoSocket;
use lvs_core::sys::socket::tcp::{ConnectProgress, Connecting, Dial};
use lvs_core::sys::socket::udp::DatagramSocket;

/// Matches how tcpcheck groups checks that have a one-second interval.
const BURSTS_PER_SECOND: u32 = 100;
/// The number of sockets per `poll` call.
const POLL_BATCH_SIZE: usize = 32;

/// The type of health check to imitate.
pub enum CheckType {
    /// Opens a TCP connection and closes it immediately.
    Connection,
    /// Sends this UDP payload and reads any reply.
    Datagram(Vec<u8>),
    /// Sends an ICMP echo request.
    Ping,
}

/// Checks `count` addresses once per second until the process is killed. Uses 250 addresses per /24, from `first` up.
///
/// # Errors
/// Fails if a system call fails immediately.
pub fn run(check_type: &CheckType, first: Ipv4Addr, port: u16, count: u32) -> Result<()> {
    let address = |n: u32| Ipv4Addr::from(u32::from(first) + n / 250 * 256 + n % 250 + 1);
    let all: Vec<Dial> = (0..count).map(|n| Dial::to(Endpoint::new(address(n), port))).collect();
    let bursts: Vec<&[Dial]> = all.chunks(all.len().div_ceil(BURSTS_PER_SECOND as usize).max(1)).collect();
    let datagrams = DatagramSocket::open(first.into(), None)?;
    let pings = EchoSocket::open(Family::Inet, None, 0)?;
    let (mut set, mut events) = (Poll::new()?, Vec::new());
    set.add(&datagrams, 0, Interest::Read)?;
    set.add(&pings, 1, Interest::Read)?;
    let mut next = clock::now();
    for burst in bursts.iter().cycle() {
        match check_type {
            CheckType::Connection => burst.chunks(POLL_BATCH_SIZE).try_for_each(connect)?,
            CheckType::Datagram(text) => burst.iter().try_for_each(|dial| datagrams.send(dial.to, text))?,
            CheckType::Ping => {
                (0..).zip(*burst).try_for_each(|(n, dial)| pings.send_request(dial.to.addr, n))?;
            }
        }
        next = next + Duration::from_secs(1) / BURSTS_PER_SECOND;
        // Read replies as they arrive, because a real check measures the response time.
        while clock::now() < next {
            set.wait(Some(next), &mut events)?;
            for event in &events {
                match event.token {
                    0 => while datagrams.receive(&mut [0; 1024]).is_some() {},
                    _ => while pings.reply().is_some() {},
                }
            }
        }
    }
    Ok(())
}

fn connect(batch: &[Dial]) -> Result<()> {
    let started_at: Vec<Connecting> = batch
        .iter()
        .map(|dial| {
            Connecting::start_with_delayed_ack(dial)
                .map(|(ConnectProgress::Done(c) | ConnectProgress::Pending(c))| c)
        })
        .collect::<std::io::Result<_>>()?;
    poll::poll_now(started_at.iter().map(AsFd::as_fd), Interest::Write)?;
    Ok(())
}
