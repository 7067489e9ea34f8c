//! Sends ARP requests or neighbor solicitations at a high rate and prints each reply, to catch brief ARP leaks.

use std::io::Write;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::rtnl::Rtnl;
use rs_prep::probe::packet_socket::PacketSocket;

/// The minimum time to listen between two bursts of requests.
const LISTEN_TIME: Duration = Duration::from_millis(5);
/// Limits a burst to the requests that are due in this time, so that the sender catches up gradually after a stall.
const MAX_BURST_TIME: Duration = Duration::from_millis(50);
/// The number of bursts between two progress lines.
const BURSTS_PER_REPORT: u32 = 20;

/// The parameters of `lab arp-flood`.
#[derive(Clone, Copy, Debug)]
pub struct ArpFlood<'a> {
    /// The address to resolve.
    pub target: IpAddr,
    /// The interface to send on.
    pub device: &'a str,
    /// Requests per second.
    pub rate: u32,
    /// If set, SYNs for the target are also sent to this MAC from this source address. The target must then resolve the
    /// source address, which reveals the sender address of its ARP requests.
    pub syn: Option<(Mac, IpAddr)>,
}

/// Sends requests until the process is killed.
///
/// Prints `answer MAC` for each reply, and `sender MAC` for each ARP request or announcement with the target as sender.
/// Periodically prints `sent N SECONDS` with the number of requests and the elapsed time.
///
/// # Errors
/// Fails if the interface cannot be used or stdout is closed.
pub fn run(probe: &ArpFlood<'_>) -> Result<()> {
    let link = Rtnl::open()?.link(probe.device)?.context("no such interface")?;
    let mut socket = PacketSocket::open(&link)?;
    let own = socket.mac;
    let request = ethernet::address_probe(own, probe.target);
    let (start, mut sent) = (clock::now(), 0);
    for burst in 0.. {
        let due = due(probe.rate, clock::now().since(start)).min(sent + due(probe.rate, MAX_BURST_TIME));
        while sent < due {
            socket.send(&request)?;
            sent += 1;
        }
        if let Some((mac, from)) = probe.syn.filter(|_| burst % 4 == 0) {
            let port = 20_000 + u16::try_from(burst / 4 % 40_000)?;
            let path = Path { own, mac, from: Endpoint::new(from, port), to: Endpoint::new(probe.target, 9) };
            socket.send(&ethernet::syn(&path, 1))?;
        }
        socket.listen(clock::now() + LISTEN_TIME, |_, frame| {
            print_claim(own, probe.target, frame)?;
            Ok(false)
        })?;
        if burst % BURSTS_PER_REPORT == BURSTS_PER_REPORT - 1 {
            print_line(&format!("sent {sent} {:.3}", clock::now().since(start).as_secs_f64()))?;
        }
    }
    Ok(())
}

/// Returns the number of requests that should have been sent after `elapsed`.
fn due(rate: u32, elapsed: Duration) -> u64 {
    elapsed.as_micros() as u64 * u64::from(rate) / 1_000_000
}

fn print_claim(own: Mac, target: IpAddr, frame: ParsedFrame) -> Result<()> {
    match frame {
        ParsedFrame::Claim { addr, mac, answer } if addr == target && mac != own => {
            print_line(&format!("{} {mac}", if answer { "answer" } else { "sender" }))
        }
        _ => Ok(()),
    }
}

fn print_line(line: &str) -> Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}")?;
    Ok(out.flush()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rate_is_kept() {
        for rate in [0, 1, 20, 999, 2000] {
            assert_eq!(
                due(rate, Duration::from_secs(3)),
                u64::from(3 * rate),
                "{rate} a second for three seconds"
            );
        }
        assert_eq!(due(2000, Duration::from_micros(499)), 0);
    }
}
