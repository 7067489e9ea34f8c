//! Reads and writes single sync records (`struct ip_vs_sync_v4` and `ip_vs_sync_v6`).

use std::net::IpAddr;
use std::ops::Range;

use lvs_core::addr::Endpoint;

use crate::peers::handover::tcp_packet::TCP;

const MARK: Range<usize> = 16..20;
/// The position of the client's address, which the virtual address and the server's address follow.
const ADDRESSES: usize = 24;
/// The bits of the second 16-bit field that hold the size of a record.
const SIZE: u16 = 0x0fff;
const TYPE_INET6: u8 = 1;
/// IP_VS_CONN_F_FWD_MASK, and three of its values.
const METHOD: u32 = 0x7;
const NAT: u32 = 0;
const TUNNEL: u32 = 2;
const ROUTE: u32 = 3;
/// IP_VS_TCP_S_ESTABLISHED.
const ESTABLISHED: u16 = 1;
/// IP_VS_CONN_F_INACTIVE.
const INACTIVE: u32 = 0x0100;
/// IP_VS_CONN_F_TEMPLATE.
const TEMPLATE: u32 = 0x1000;

/// A sync record without its optional parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::peers) struct Record {
    protocol: u8,
    flags: u32,
    pub(in crate::peers) state: u16,
    /// The entry's lifetime in seconds.
    pub(in crate::peers) timeout: u32,
    pub(in crate::peers) client: Endpoint,
    /// The firewall mark of the service, or 0.
    pub(in crate::peers) mark: u32,
    /// The destination of the client's packets. In the template of a firewall mark, the address is the mark.
    pub(in crate::peers) vip: Endpoint,
    pub(in crate::peers) server: IpAddr,
    pub(in crate::peers) server_port: u16,
}

impl Record {
    /// Returns the record of a TCP connection with direct routing, or of a template if the client's port is 0.
    pub(in crate::peers) fn routed_tcp(
        client: Endpoint,
        vip: Endpoint,
        server: Endpoint,
        state: u16,
        timeout: u32,
    ) -> Self {
        let flags = match (client.port, state) {
            (0, _) => ROUTE | TEMPLATE,
            (_, ESTABLISHED) => ROUTE,
            _ => ROUTE | INACTIVE,
        };
        let Endpoint { addr: server, port: server_port } = server;
        Self { protocol: TCP, flags, state, timeout, client, mark: 0, vip, server, server_port }
    }

    /// Returns `None` if the record is truncated.
    pub(in crate::peers) fn parse(bytes: &[u8]) -> Option<Self> {
        let address = |n: usize| match *bytes.first()? {
            TYPE_INET6 => field::<16>(bytes, ADDRESSES + 16 * n).map(IpAddr::from),
            _ => field::<4>(bytes, ADDRESSES + 4 * n).map(IpAddr::from),
        };
        let short = |at| field(bytes, at).map(u16::from_be_bytes);
        Some(Self {
            protocol: *bytes.get(1)?,
            flags: u32::from_be_bytes(field(bytes, 4)?),
            state: short(8)?,
            timeout: u32::from_be_bytes(field(bytes, MARK.end)?),
            client: Endpoint { addr: address(0)?, port: short(10)? },
            mark: u32::from_be_bytes(field(bytes, MARK.start)?),
            vip: Endpoint { addr: address(1)?, port: short(12)? },
            server: address(2)?,
            server_port: short(14)?,
        })
    }

    pub(in crate::peers) fn encode(self) -> Vec<u8> {
        let mut bytes = vec![if self.server.is_ipv6() { TYPE_INET6 } else { 0 }, self.protocol, 0, 0];
        bytes.extend(self.flags.to_be_bytes());
        for short in [self.state, self.client.port, self.vip.port, self.server_port] {
            bytes.extend(short.to_be_bytes());
        }
        bytes.extend(self.mark.to_be_bytes());
        bytes.extend(self.timeout.to_be_bytes());
        for address in [self.client.addr, self.vip.addr, self.server] {
            match address {
                IpAddr::V4(address) => bytes.extend(address.octets()),
                IpAddr::V6(address) => bytes.extend(address.octets()),
            }
        }
        // The size is at most 72 bytes.
        bytes[3] = bytes.len() as u8;
        bytes
    }

    pub(in crate::peers) fn with_timeout(self, timeout: u32) -> Self {
        Self { timeout, ..self }
    }

    pub(in crate::peers) fn is_tcp(self) -> bool {
        self.protocol == TCP
    }

    pub(in crate::peers) fn is_template(self) -> bool {
        self.flags & TEMPLATE != 0
    }

    pub(in crate::peers) fn is_nat(self) -> bool {
        self.flags & METHOD == NAT
    }

    pub(in crate::peers) fn is_tunneled(self) -> bool {
        self.flags & METHOD == TUNNEL
    }
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Returns the records of a sync message of version 1, each with its padding.
pub(in crate::peers) fn split(message: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = if let [0, _, _, _, _, 1, _, _, records @ ..] = message { records } else { &[] };
    std::iter::from_fn(move || {
        let size = u16::from_be_bytes(field(rest, 2)?) & SIZE;
        let (record, next) = rest.split_at_checked(usize::from(size).next_multiple_of(4).max(ADDRESSES))?;
        rest = next;
        Some(record)
    })
}

/// Removes the firewall mark from a record. The receiver then forwards the connection without binding it to a service.
pub(in crate::peers) fn clear_mark(bytes: &mut [u8]) {
    if let Some(mark) = bytes.get_mut(MARK) {
        mark.fill(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_split_into_whole_records() {
        let mut record =
            vec![0, TCP, 0, 36, 0, 0, 0, 3, 0, 1, 15, 160, 0, 80, 0, 80, 0, 0, 0, 7, 0, 0, 3, 132];
        record.extend([192, 0, 2, 1, 10, 0, 0, 10, 10, 0, 0, 4]);
        let message = [&[0, 0, 0, 80, 2, 1, 0, 0], &record[..], &record[..]].concat();
        for length in 0..=message.len() {
            assert_eq!(split(&message[..length]).count(), length.saturating_sub(8) / 36);
        }
        let parsed = Record::parse(&record).unwrap();
        assert_eq!((parsed.mark, parsed.vip), (7, Endpoint::new([10, 0, 0, 10], 80)));
        assert_eq!(parsed.encode(), record);
        assert!((0..36).all(|length| Record::parse(&record[..length]).is_none()));
    }
}
