//! Reads the sync records that lvs-core or the kernel has encoded (`struct ip_vs_sync_v4` and `ip_vs_sync_v6`).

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
/// IP_VS_CONN_F_FWD_MASK, and two of its values.
const METHOD: u32 = 0x7;
const NAT: u32 = 0;
const TUNNEL: u32 = 2;
/// IP_VS_CONN_F_TEMPLATE.
const TEMPLATE: u32 = 0x1000;

/// The fields of a sync record that decide where it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::peers) struct Record {
    protocol: u8,
    flags: u32,
    /// The firewall mark of the service, or 0.
    pub(in crate::peers) mark: u32,
    /// The destination of the client's packets. In the template of a firewall mark, the address is the mark.
    pub(in crate::peers) vip: Endpoint,
    pub(in crate::peers) server: IpAddr,
}

impl Record {
    /// Returns `None` if the record is truncated.
    pub(in crate::peers) fn parse(bytes: &[u8]) -> Option<Self> {
        let address = |n: usize| match *bytes.first()? {
            TYPE_INET6 => field::<16>(bytes, ADDRESSES + 16 * n).map(IpAddr::from),
            _ => field::<4>(bytes, ADDRESSES + 4 * n).map(IpAddr::from),
        };
        let port = u16::from_be_bytes(field(bytes, 12)?);
        Some(Self {
            protocol: bytes[1],
            flags: u32::from_be_bytes(field(bytes, 4)?),
            mark: u32::from_be_bytes(field(bytes, MARK.start)?),
            vip: Endpoint { addr: address(1)?, port },
            server: address(2)?,
        })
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
        assert!((0..36).all(|length| Record::parse(&record[..length]).is_none()));
    }
}
