//! Sends connection state on behalf of keepalived, which has no handover of its own (`vrrpd handover`).
//!
//! keepalived's checkers clear the IPVS table before its VIPs are removed. The kernel would reset connections in
//! between, so local TCP replies are dropped during that time.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use lvs_core::sys::rtnl::Rtnl;

use crate::config::DaemonConfig;
use crate::handover::receive::ReplyMute;
use crate::handover::send::{PendingTransfers, send_connections};
use crate::handover::services::{Services, Site};
use crate::handover::sync_target::SyncTarget;
use crate::host::snapshot::HostSnapshot;

/// A connection handover on behalf of a keepalived that is about to stop.
pub struct KeepalivedHandover {
    /// A snapshot of the real servers, taken before keepalived clears the table.
    services: Services,
    pending: PendingTransfers,
    reply_mute: ReplyMute,
    rtnl: Rtnl,
}

impl KeepalivedHandover {
    /// Takes a snapshot of the IPVS table and suppresses TCP resets from `vips` until the value is dropped.
    ///
    /// # Errors
    /// Fails if the IPVS table or the network interfaces cannot be read.
    pub fn prepare(config: &DaemonConfig, vips: &BTreeSet<IpAddr>) -> io::Result<Self> {
        // Do everything that can fail before adding the first policy rule.
        let (specs, mut rtnl) = (&config.instances, Rtnl::open().map_err(io::Error::other)?);
        let host = HostSnapshot::read(&mut rtnl).map_err(io::Error::other)?;
        let services = Services::read(Site::new(&config.balanced, specs, &host))?;
        let (mut pending, mut reply_mute) = (PendingTransfers::new(), ReplyMute::default());
        let daemon = specs.iter().find_map(|spec| spec.sync_daemon.as_ref()).or(config.sync_daemon.as_ref());
        for spec in specs {
            let own: BTreeSet<_> =
                spec.vips.iter().map(|vip| vip.prefix.addr).filter(|vip| vips.contains(vip)).collect();
            if !own.is_empty() {
                reply_mute.mute(services.ports(&own), &mut rtnl);
                pending.entry(SyncTarget::of(spec, daemon, &host)).or_default().vips.extend(own);
            }
        }
        Ok(Self { services, pending, reply_mute, rtnl })
    }

    /// Sends all connections to the next master and returns their number. With `is_last`, a notice follows that this
    /// host has removed the VIPs.
    ///
    /// # Errors
    /// Fails if the connections cannot be read or sent.
    pub fn send(&mut self, is_last: bool) -> io::Result<usize> {
        for selection in self.pending.values_mut().filter(|_| is_last) {
            selection.given_up.clone_from(&selection.vips);
        }
        send_connections(&self.pending, &self.services)
    }
}

impl Drop for KeepalivedHandover {
    fn drop(&mut self) {
        self.reply_mute.end(&mut self.rtnl);
    }
}
