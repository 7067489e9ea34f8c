//! Notifications about deleted routes and rules.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use neli::consts::rtnl::Rtm;
use nix::errno::Errno;
use socket2::{SockFilter, SockRef};

use super::Route;
use crate::addr::Prefix;
use crate::sys::netlink::{Netlink, NetlinkError};

/// RTNLGRP_* of routes and rules, IPv4 and IPv6.
const GROUPS: [u32; 4] = [7, 8, 11, 19];

/// A non-blocking monitor for deleted routes and rules. A socket filter discards all other changes, so a busy router
/// does not wake the daemon.
pub struct DeletionMonitor {
    netlink: Netlink,
}

impl DeletionMonitor {
    /// Watches all rules, and the routes whose protocol is `mark` (`ip route ... protocol N`). `None` watches all
    /// routes.
    ///
    /// # Errors
    /// The netlink socket cannot be opened.
    pub fn open(mark: Option<u8>) -> io::Result<Self> {
        let netlink = Netlink::monitor(&GROUPS)?;
        SockRef::from(&netlink.as_fd()).attach_filter(&filter(mark))?;
        Ok(Self { netlink })
    }

    /// Returns true if a route or rule was deleted since the last call, or if notifications were lost.
    /// Calls `each` with the destination of every deleted route.
    ///
    /// # Errors
    /// Reading from the netlink socket fails.
    pub fn read(&mut self, mut each: impl FnMut(Prefix)) -> Result<bool, NetlinkError> {
        let mut any = false;
        loop {
            let read = self.netlink.notifications(|m| {
                any = true;
                if let Some(route) = Route::decode(m.body).filter(|_| m.kind == u16::from(Rtm::Delroute)) {
                    each(route.to);
                }
            });
            match read {
                Ok(true) => {}
                Ok(false) => return Ok(any),
                Err(e) if e.errno == Errno::ENOBUFS => any = true,
                Err(e) => return Err(e),
            }
        }
    }
}

impl AsFd for DeletionMonitor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.netlink.as_fd()
    }
}

/// Builds a BPF filter that accepts deletions of rules, and of routes with the protocol `mark`.
fn filter(mark: Option<u8>) -> [SockFilter; 7] {
    // The opcodes are from linux/filter.h, and 25 and 33 are RTM_DELROUTE and RTM_DELRULE. The message type is a
    // native-endian u16 at offset 4. struct rtmsg starts at 16 and has its protocol at offset 5.
    let [byte, eq, ret] = [0x30, 0x15, 0x06];
    let [route, rule] = [25, 33];
    let kind = if cfg!(target_endian = "little") { 4 } else { 5 };
    let op = |code, k: u32, jt, jf| SockFilter::new(code, jt, jf, k);
    [
        op(byte, kind, 0, 0),
        op(eq, rule, 4, 0),
        op(eq, route, 0, 2),
        op(byte, 16 + 5, 0, 0),
        // Without a mark, both branches accept.
        mark.map_or_else(|| op(eq, 0, 1, 1), |mark| op(eq, u32::from(mark), 1, 0)),
        op(ret, 0, 0, 0),
        op(ret, u32::MAX, 0, 0),
    ]
}
