//! A baseline for the CPU cost of health checks: a loop that makes only their system calls.

use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{self, Interest};
use lvs_core::sys::socket::tcp::{ConnectProgress, Connecting, Dial};

/// Matches how tcpcheck groups checks that have a one-second interval.
const BURSTS_PER_SECOND: u32 = 100;
/// The number of sockets per `poll` call.
const POLL_BATCH_SIZE: usize = 32;

/// Checks `count` addresses once per second until the process is killed. Uses 250 addresses per /24, from `first` up.
///
/// # Errors
/// Fails if a system call fails immediately.
pub fn run(first: Ipv4Addr, port: u16, count: u32) -> Result<()> {
    let address = |n: u32| Ipv4Addr::from(u32::from(first) + n / 250 * 256 + n % 250 + 1);
    let all: Vec<Dial> = (0..count).map(|n| Dial::to(Endpoint::new(address(n), port))).collect();
    let bursts: Vec<&[Dial]> = all.chunks(all.len().div_ceil(BURSTS_PER_SECOND as usize).max(1)).collect();
    let mut next = clock::now();
    for burst in bursts.iter().cycle() {
        burst.chunks(POLL_BATCH_SIZE).try_for_each(connect)?;
        next = next + Duration::from_secs(1) / BURSTS_PER_SECOND;
        crate::pause(next.since(clock::now()));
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
