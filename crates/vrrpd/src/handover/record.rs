//! Reads the sync records that lvs-core or the kernel has encoded (`struct ip_vs_sync_v4` and `ip_vs_sync_v6`).

use std::net::IpAddr;
use std::ops::Range;

use lvs_core::addr::Endpoint;

use crate::handover::tcp_packet::TCP;

const MARK: Range<usize> = 16..20;
/// The position of the client's address, which the virtual address and the server's address follow.
const ADDRESSES: usize = 24;
const TYPE_INET6: u8 = 1;
/// IP_VS_CONN_F_FWD_MASK, and two of its values.
const METHOD: u32 = 0x7;
const NAT: u32 = 0;
const TUNNEL: u32 = 2;
/// IP_VS_CONN_F_TEMPLATE.
const TEMPLATE: u32 = 0x1000;

/// The fields of a sync record that decide where it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record {
    protocol: u8,
    flags: u32,
    /// The firewall mark of the service, or 0.
    pub(super) mark: u32,
    /// The destination of the client's packets. In the template of a firewall mark, the address is the mark.
    pub(super) vip: Endpoint,
    pub(super) server: IpAddr,
}

impl Record {
    /// Returns `None` if the record is truncated.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let word = |at: usize| bytes.get(at..)?.first_chunk().map(|b| u32::from_be_bytes(*b));
        let address = |n: usize| match *bytes.first()? {
            TYPE_INET6 => bytes.get(ADDRESSES + 16 * n..)?.first_chunk::<16>().map(|b| IpAddr::from(*b)),
            _ => bytes.get(ADDRESSES + 4 * n..)?.first_chunk::<4>().map(|b| IpAddr::from(*b)),
        };
        let port = bytes.get(12..)?.first_chunk().map(|b| u16::from_be_bytes(*b))?;
        Some(Self {
            protocol: bytes[1],
            flags: word(4)?,
            mark: word(MARK.start)?,
            vip: Endpoint { addr: address(1)?, port },
            server: address(2)?,
        })
    }

    pub(super) fn is_tcp(self) -> bool {
        self.protocol == TCP
    }

    pub(super) fn is_template(self) -> bool {
        self.flags & TEMPLATE != 0
    }

    pub(super) fn is_nat(self) -> bool {
        self.flags & METHOD == NAT
    }

    pub(super) fn is_tunneled(self) -> bool {
        self.flags & METHOD == TUNNEL
    }
}

/// Removes the firewall mark from a record. The receiver then forwards the connection without binding it to a service.
pub(super) fn clear_mark(bytes: &mut [u8]) {
    bytes.get_mut(MARK).into_iter().for_each(|mark| mark.fill(0));
}
