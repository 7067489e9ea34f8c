//! Size and limits of the kernel's neighbour tables, which all network namespaces share.

use neli::consts::rtnl::Rtm;
use neli::types::{Buffer, RtBuffer};

use super::Rtnl;
use crate::addr::Family;
use crate::nlattr::{parse, payload};
use crate::sys::netlink::NetlinkError;

/// The length of struct ndtmsg.
const HEADER_BYTES: usize = 4;
const NDTA_THRESH2: u16 = 3;
const NDTA_THRESH3: u16 = 4;
const NDTA_CONFIG: u16 = 5;
/// The offset of `ndtc_entries` in struct ndt_config.
const ENTRIES_OFFSET: usize = 4;

/// Usage of the ARP table or of the IPv6 neighbour table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeighbourTable {
    /// Entries in all network namespaces.
    pub entries: u32,
    /// `gc_thresh2`: above this size the kernel evicts entries that are older than 5 seconds.
    pub soft_limit: u32,
    /// `gc_thresh3`: above this size the kernel creates no entries.
    pub hard_limit: u32,
}

impl NeighbourTable {
    /// Returns `None` for the per-interface messages that follow the table's own.
    fn decode(body: &[u8]) -> Option<Self> {
        let attrs: RtBuffer<u16, Buffer> = parse(body.get(HEADER_BYTES..)?)?;
        let attrs = attrs.get_attr_handle();
        let entries = payload(attrs.get_attribute(NDTA_CONFIG)?).get(ENTRIES_OFFSET..)?.first_chunk()?;
        Some(Self {
            entries: u32::from_ne_bytes(*entries),
            soft_limit: attrs.get_attr_payload_as(NDTA_THRESH2).ok()?,
            hard_limit: attrs.get_attr_payload_as(NDTA_THRESH3).ok()?,
        })
    }
}

impl Rtnl {
    /// Reads the neighbour table's usage. Unlike the sysctls, this works in every network namespace.
    ///
    /// # Errors
    /// The kernel rejected the request.
    pub fn neighbour_table(&mut self, family: Family) -> Result<Option<NeighbourTable>, NetlinkError> {
        let request = [family.number().to_le_bytes()[0], 0, 0, 0];
        let tables = self.list(Rtm::Getneightbl, &request, |message| NeighbourTable::decode(message.body))?;
        Ok(tables.first().copied())
    }
}
