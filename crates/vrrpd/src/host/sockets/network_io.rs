//! Owns the daemon's network sockets, and keeps the snapshot of the host current from netlink notifications.

use std::io;

use lvs_core::sys::rtnl::{Change, Monitor, Rtnl};
use lvs_core::time::{Time, earliest};

use crate::config::{GarpIntervals, Vmac};
use crate::host::error::HostError;
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::garp_sender::GarpSender;
use crate::host::sockets::vrrp_sockets::VrrpSocket;
use crate::host::up_down_delays::LinkDelays;
use crate::host::vmac;

/// The daemon's VRRP, packet and netlink sockets, and its snapshot of the host.
pub struct NetworkIo {
    /// The snapshot of the host's links and addresses.
    pub host: HostSnapshot,
    /// The netlink socket for requests.
    pub rtnl: Rtnl,
    /// The VRRP sockets, one per interface, family and protocol in use.
    pub sockets: Vec<VrrpSocket>,
    /// The sender of gratuitous ARP and neighbor advertisements.
    pub garp: GarpSender,
    /// Buffers that are reused for each advertisement: the VRRP message and the IP packet.
    pub(super) packet: Vec<u8>,
    pub(super) scratch: Vec<u8>,
    /// Readable when [`NetworkIo::read_changes`] has something to read.
    pub monitor: Monitor,
    /// The link changes that are being debounced.
    pub link_delays: LinkDelays,
    /// True if vrrpd has added or removed addresses since the instances last resolved their source addresses.
    pub has_changed_addresses: bool,
}

impl NetworkIo {
    /// Opens the sockets that do not depend on an interface.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub fn open(garp_intervals: GarpIntervals) -> io::Result<Self> {
        // Subscribe before reading, or a change in between would be missed.
        let monitor = Monitor::open()?;
        // The dump uses a temporary socket, so that its large buffers are freed.
        let host = HostSnapshot::read(&mut Rtnl::open()?).map_err(io::Error::other)?;
        Ok(Self {
            host,
            rtnl: Rtnl::open()?,
            sockets: Vec::new(),
            garp: GarpSender::open(garp_intervals)?,
            packet: Vec::new(),
            scratch: Vec::new(),
            monitor,
            link_delays: LinkDelays::default(),
            has_changed_addresses: false,
        })
    }

    /// Returns when a paced announcement or a debounced link change is due.
    pub fn deadline(&self) -> Option<Time> {
        earliest([self.garp.deadline(), self.link_delays.deadline()])
    }

    /// Reads the pending notifications and closes the sockets of deleted links. The caller applies the changes to the snapshot,
    /// unless notifications were lost: then the snapshot has been read again.
    pub fn read_changes(&mut self, now: Time) -> Vec<Change> {
        let mut changes = self.monitor.changes().unwrap_or_else(|e| {
            log::warn!("cannot read link changes: {e}: reading all links again");
            vec![Change::Lost]
        });
        for change in &changes {
            if let Change::LinkGone(link) = change {
                self.sockets.retain(|socket| socket.link != link.index);
            }
        }
        if changes.contains(&Change::Lost) {
            match HostSnapshot::read(&mut self.rtnl) {
                Ok(host) => {
                    self.host.renew(host, &mut changes);
                    self.link_delays.forget_all();
                }
                Err(e) => log::error!("cannot read links and addresses: {e}"),
            }
        }
        changes.into_iter().map(|change| self.delay(change, now)).collect()
    }

    /// Applies the debounce delays to a change.
    fn delay(&mut self, change: Change, now: Time) -> Change {
        match change {
            Change::Link(new) => {
                let known = self.host.link_at(new.index);
                let parent = new.parent.filter(|_| vmac::is_macvlan(&new)).and_then(|p| self.host.link_at(p));
                let base = parent.map(|l| l.name.as_str());
                Change::Link(self.link_delays.debounce(new, known, base, now))
            }
            Change::LinkGone(link) => {
                self.link_delays.forget(link.index);
                Change::LinkGone(link)
            }
            other => other,
        }
    }

    /// Creates the missing VMACs and brings them up. Returns true if anything changed.
    ///
    /// # Errors
    /// A netlink request fails.
    pub fn create_vmacs(&mut self, vmacs: &[Vmac]) -> Result<bool, HostError> {
        let mut done = false;
        for vmac in vmacs {
            if vmac.create(&self.host, &mut self.rtnl)? {
                self.host = HostSnapshot::read(&mut self.rtnl)?;
                done = true;
            }
        }
        Ok(done)
    }
}
