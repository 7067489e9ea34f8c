//! Notifications about links, addresses and reverse path filters.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use neli::consts::rtnl::Rtm;
use neli::types::{Buffer, RtBuffer};
use nix::errno::Errno;

use super::{Address, Link};
use crate::nlattr::parse;
use crate::sys::netlink::{Message, Netlink, NetlinkError};

/// The RTNLGRP_* groups for links, IPv4 and IPv6 addresses, and IPv4 interface settings.
const LINK: u32 = 1;
const IPV4_ADDRESS: u32 = 5;
const IPV6_ADDRESS: u32 = 9;
const IPV4_SETTINGS: u32 = 24;
/// The size of `struct netconfmsg`, which neli lacks.
const SETTINGS_HEADER: usize = 4;
const SETTINGS_LINK: u16 = 1;
const SETTINGS_REVERSE_PATH: u16 = 3;

/// A change of the network configuration that the kernel reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// An interface was added or changed.
    Link(Link),
    /// An interface was removed.
    LinkGone(Link),
    /// An address was added or changed.
    Address(Address),
    /// An address was removed.
    AddressGone(Address),
    /// `rp_filter` changed. Holds the interface index, or `None` if the change was to `all` or `default`.
    ReversePath(Option<u32>),
    /// Notifications were lost, so the caller must read the whole state again.
    Lost,
}

/// A non-blocking monitor for changes of interfaces, addresses and `rp_filter`.
pub struct Monitor {
    netlink: Netlink,
}

impl Monitor {
    /// Watches links, addresses and reverse path filters.
    pub fn open() -> io::Result<Self> {
        Ok(Self { netlink: Netlink::monitor(&[LINK, IPV4_ADDRESS, IPV6_ADDRESS, IPV4_SETTINGS])? })
    }

    /// Returns all pending changes in order.
    pub fn changes(&mut self) -> Result<Vec<Change>, NetlinkError> {
        let mut found = Vec::new();
        loop {
            match self.netlink.notifications(|m| found.extend(change(m))) {
                Ok(true) => {}
                Ok(false) => return Ok(found),
                Err(e) if e.errno == Errno::ENOBUFS => found.push(Change::Lost),
                Err(e) => return Err(e),
            }
        }
    }
}

fn change(m: Message<'_>) -> Option<Change> {
    match Rtm::from(m.kind) {
        Rtm::Newlink => Link::decode(m.body).map(Change::Link),
        Rtm::Dellink => Link::decode(m.body).map(Change::LinkGone),
        Rtm::Newaddr => Address::decode(m.body).map(Change::Address),
        Rtm::Deladdr => Address::decode(m.body).map(Change::AddressGone),
        Rtm::Newnetconf => reverse_path(m.body),
        _ => None,
    }
}

/// Extracts a change of `rp_filter` from RTM_NEWNETCONF, and ignores other settings.
fn reverse_path(body: &[u8]) -> Option<Change> {
    let attrs: RtBuffer<u16, Buffer> = parse(body.get(SETTINGS_HEADER..)?)?;
    let attrs = attrs.get_attr_handle();
    attrs.get_attribute(SETTINGS_REVERSE_PATH)?;
    let link: u32 = attrs.get_attr_payload_as(SETTINGS_LINK).ok()?;
    // `all` and `default` have negative numbers.
    Some(Change::ReversePath(Some(link).filter(|link| i32::try_from(*link).is_ok())))
}

impl AsFd for Monitor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.netlink.as_fd()
    }
}
