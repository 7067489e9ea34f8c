//! Sends invalid VRRP packets at a high rate, as a broken or hostile neighbor would.

use std::io::Write;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::Family;
use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::sys::socket::raw::{RawIp, Route};

use crate::machine::wait::pause;

const VRRP: u8 = 112;
const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
/// Packets are sent in bursts because a sleep takes at least about 50 microseconds.
const BURSTS_PER_SECOND: u32 = 500;

/// Returns a VRRPv3 advertisement with priority 254 and no checksum.
fn advertisement(vrid: u8) -> [u8; 12] {
    [0x31, vrid, 254, 1, 0, 100, 0, 0, 10, 9, 9, vrid]
}

/// Returns a TTL and an invalid packet. The defect rotates through checksum, TTL, version, type and length.
fn invalid_packet(vrid: u8, index: u32) -> (u8, Vec<u8>) {
    let mut packet = advertisement(vrid).to_vec();
    let kind = index % 5;
    let ttl = if kind == 1 { 64 } else { 255 };
    match kind {
        2 => packet[0] = 0x51,
        3 => packet[0] = 0x37,
        4 => packet.truncate(5),
        // The other variants have a wrong checksum as well.
        _ => packet[6] = index.to_le_bytes()[0],
    }
    (ttl, packet)
}

/// Returns the number of packets that should have been sent after `bursts` bursts.
fn packets_due(rate: u32, bursts: u32) -> u32 {
    u32::try_from(u64::from(rate) * u64::from(bursts) / u64::from(BURSTS_PER_SECOND)).unwrap_or(u32::MAX)
}

/// Sends `rate` invalid packets per second for `vrid` on an interface, then prints how many were sent.
///
/// # Errors
/// Fails if the interface cannot be used.
pub fn run(device: &str, vrid: u8, rate: u32, length: Duration) -> Result<()> {
    let mut rtnl = Rtnl::open()?;
    let link = rtnl.link(device)?.context("no such interface")?;
    let own = |a: &&lvs_core::sys::rtnl::Address| a.link == link.index && a.prefix.addr.is_ipv4();
    let src = rtnl.addresses()?.iter().find(own).context("the interface has no IPv4 address")?.prefix.addr;
    let socket = RawIp::open(Family::Inet, VRRP, device, link.index)?;
    let (start, mut scratch, mut sent) = (clock::now(), Vec::new(), 0u32);
    for burst in 0.. {
        let due = start + Duration::from_secs(1) / BURSTS_PER_SECOND * burst;
        if due.since(start) >= length {
            break;
        }
        pause(due.since(clock::now()));
        // Below 500 packets per second, some bursts are empty and the remainder carries over.
        while sent < packets_due(rate, burst + 1) {
            let (ttl, packet) = invalid_packet(vrid, sent);
            let route = Route { src, dst: IpAddr::V4(GROUP), ttl, id: 1 };
            socket.send(route, &packet, &mut scratch)?;
            sent += 1;
        }
    }
    Ok(writeln!(std::io::stdout().lock(), "{sent} bad packets in {:.1} s", length.as_secs_f64())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rate_is_kept() {
        for rate in [0, 1, 20, 499, 500, 501, 2000] {
            assert_eq!(
                packets_due(rate, 3 * BURSTS_PER_SECOND),
                3 * rate,
                "{rate} a second for three seconds"
            );
        }
        assert_eq!((packets_due(20, 24), packets_due(20, 25)), (0, 1));
    }
}
