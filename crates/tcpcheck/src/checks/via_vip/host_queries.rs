//! Checks that a host on the LAN has power, by ARP or neighbor discovery. Unlike a ping, that passes any firewall.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;

use lvs_core::addr::Mac;
use lvs_core::sys::ethernet;

use super::lan::Lan;

/// One attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HostQuery {
    pub(super) check: u32,
    pub(super) host: IpAddr,
    pub(super) link: u32,
    pub(super) source: IpAddr,
}

/// The attempts in flight.
#[derive(Default)]
pub(super) struct HostQueries {
    waiting: HashMap<IpAddr, Vec<u32>>,
    /// Where each host has last answered. The first query goes there, which spares the other hosts a broadcast.
    macs: HashMap<IpAddr, Mac>,
}

impl HostQueries {
    pub(super) fn start(&mut self, query: HostQuery, lan: &Lan) -> io::Result<()> {
        query.send(lan, self.macs.remove(&query.host))?;
        self.waiting.entry(query.host).or_default().push(query.check);
        Ok(())
    }

    pub(super) fn end(&mut self, query: HostQuery) {
        if let Some(checks) = self.waiting.get_mut(&query.host) {
            checks.retain(|check| *check != query.check);
        }
    }

    /// Returns the checks that a reply passes.
    pub(super) fn answered(&mut self, host: IpAddr, mac: Mac) -> Vec<u32> {
        let Some(checks) = self.waiting.remove(&host) else { return Vec::new() };
        self.macs.insert(host, mac);
        checks
    }
}

impl HostQuery {
    /// Sends the query to `mac`, or else to all hosts.
    pub(super) fn send(self, lan: &Lan, mac: Option<Mac>) -> io::Result<()> {
        let channel = lan.channel(self.link)?;
        let frame = ethernet::cache_update_request(channel.mac, self.source, self.host);
        channel.send(&match mac {
            Some(mac) => ethernet::readdressed(frame, mac),
            None => frame,
        })
    }
}
