//! Restores the neighbors' ARP entries for a VIP after a real server has announced it.

use std::net::IpAddr;

use anyhow::{Context, Result};
use lvs_core::addr::Mac;
use lvs_core::sys::ethernet;
use lvs_core::sys::ethernet::sender::FrameSender;
use lvs_core::sys::rtnl::Rtnl;

/// Sends gratuitous ARP on the network of one interface.
pub(super) struct CacheRepair {
    link: u32,
    /// Opened on first use and then kept, because closing a packet socket takes milliseconds.
    sender: Option<FrameSender>,
}

impl CacheRepair {
    pub(super) fn new(link: u32) -> Self {
        Self { link, sender: None }
    }

    /// Returns true if this host may announce `vip` on this network.
    pub(super) fn is_possible(&self, vip: IpAddr) -> Result<bool> {
        Ok(self.holder(vip)?.is_some())
    }

    /// Announces `vip` if this host still holds it.
    pub(super) fn restore(&mut self, vip: IpAddr) -> Result<()> {
        let Some((link, mac)) = self.holder(vip)? else { return Ok(()) };
        let sender = match &self.sender {
            Some(sender) => sender,
            None => self.sender.insert(FrameSender::open()?),
        };
        for frame in ethernet::announcements(mac, vip) {
            sender.send(link, &frame).with_context(|| format!("cannot announce {vip}; run rs-prep heal"))?;
        }
        Ok(())
    }

    /// Returns the index and MAC address of the interface, or of a VMAC on it, if that has `vip` at this moment.
    fn holder(&self, vip: IpAddr) -> Result<Option<(u32, Mac)>> {
        let mut rtnl = Rtnl::open()?;
        let addresses = rtnl.addresses()?;
        for link in rtnl.links()? {
            let is_vmac = link.parent == Some(self.link) && link.kind.as_deref() == Some("macvlan");
            let has_vip = addresses.iter().any(|own| own.link == link.index && own.prefix.addr == vip);
            if has_vip && link.usable() && (link.index == self.link || is_vmac) {
                return Ok(link.mac.map(|mac| (link.index, mac)));
            }
        }
        Ok(None)
    }
}
