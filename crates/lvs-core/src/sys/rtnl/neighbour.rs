//! Neighbour table entries and proxy entries (`ip neighbour add proxy`).

use std::net::IpAddr;

use neli::consts::rtnl::{Nda, Ntf, Nud, Rtn};
use neli::rtnl::{Ndmsg, NdmsgBuilder};

use super::header;
use crate::addr::{Family, Mac};
use crate::nlattr::{parse, payload, rtattr};
use crate::sys::rtnl::address::{ip, octets};

fn neighbour_header(family: Family, link: u32, flags: Ntf) -> NdmsgBuilder {
    NdmsgBuilder::default()
        .ndm_family(header::encode_family(family))
        .ndm_index(link as i32)
        .ndm_state(Nud::empty())
        .ndm_flags(flags)
        .ndm_type(Rtn::Unspec)
}

/// A proxy ARP or proxy NDP entry: an address that the kernel answers for on behalf of another host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proxy {
    /// The index of the interface on which the kernel answers.
    pub link: u32,
    /// The proxied address.
    pub addr: IpAddr,
}

impl Proxy {
    /// Encodes an RTM_GETNEIGH that lists the proxy entries.
    pub(super) fn query(family: Family) -> Vec<u8> {
        header::encode(neighbour_header(family, 0, Ntf::PROXY).build())
    }

    /// Encodes the body of RTM_DELNEIGH.
    pub(super) fn encode(&self) -> Vec<u8> {
        let message = neighbour_header(Family::of(self.addr), self.link, Ntf::PROXY);
        let attrs = [rtattr(Nda::Dst, octets(self.addr))];
        header::encode(message.rtattrs(attrs.into_iter().collect()).build())
    }

    /// Parses the body of RTM_NEWNEIGH. Returns `None` unless it is a proxy entry with an address.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let message: Ndmsg = parse(body)?;
        let link = *message.ndm_index() as u32;
        let addr = ip(payload(message.rtattrs().get_attr_handle().get_attribute(Nda::Dst)?))?;
        message.ndm_flags().contains(Ntf::PROXY).then_some(Self { link, addr })
    }
}

/// A neighbour table entry with a known MAC address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Neighbour {
    /// The index of the interface.
    pub link: u32,
    /// The neighbour's IP address.
    pub addr: IpAddr,
    /// The neighbour's MAC address.
    pub mac: Mac,
}

impl Neighbour {
    /// Encodes an RTM_GETNEIGH that lists the neighbours.
    pub(super) fn query(family: Family) -> Vec<u8> {
        header::encode(neighbour_header(family, 0, Ntf::empty()).build())
    }

    /// Parses the body of RTM_NEWNEIGH. Returns `None` if the MAC address is unknown.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let message: Ndmsg = parse(body)?;
        let link = *message.ndm_index() as u32;
        let attrs = message.rtattrs().get_attr_handle();
        let addr = ip(payload(attrs.get_attribute(Nda::Dst)?))?;
        let mac = Mac(payload(attrs.get_attribute(Nda::Lladdr)?).try_into().ok()?);
        Some(Self { link, addr, mac })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_round_trips() {
        for addr in ["192.168.15.111", "2001:db8::111"] {
            let proxy = Proxy { link: 7, addr: addr.parse().unwrap() };
            assert_eq!(Proxy::decode(&proxy.encode()), Some(proxy));
        }
        assert_eq!(Proxy::decode(&Proxy::query(Family::Inet)), None);
    }
}
