//! Sends and receives Ethernet frames on one interface.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lvs_core::addr::Mac;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::channel::{self, Arp};
use lvs_core::sys::ethernet::{self, ParsedFrame};
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::rtnl::{Link, Rtnl};
use lvs_core::time::Time;

use crate::probe::query_sender::QuerySender;

/// How long after a deadline to go on reading queued frames. The limit keeps a flood from blocking the caller.
const DRAIN_TIME: Duration = Duration::from_millis(20);

/// A packet socket on one Ethernet interface. Requires CAP_NET_RAW.
pub struct PacketSocket {
    channel: channel::ProbeChannel,
    poll: Poll,
    sender: QuerySender,
    /// The interface's name.
    pub(crate) device: String,
    /// The interface's MAC address.
    pub mac: Mac,
}

impl PacketSocket {
    /// Opens a socket on the interface named `device`.
    pub(crate) fn on(device: &str) -> Result<Self> {
        let link = Rtnl::open()?.link(device)?;
        Self::open(&link.with_context(|| format!("there is no interface {device}"))?)
    }

    /// Opens a socket on `link`.
    ///
    /// # Errors
    /// Fails if the interface is down or not Ethernet, or if CAP_NET_RAW is missing.
    pub fn open(link: &Link) -> Result<Self> {
        let name = &link.name;
        // Receive ARP requests too, since gratuitous ARP is sent as a request.
        let Some(channel) = channel::ProbeChannel::open(link, Arp::All).map_err(|e| explain(e, name))? else {
            bail!("{name}: not an Ethernet interface, so it cannot be used for probing");
        };
        if !link.usable() {
            bail!("{name}: it is down or has no carrier");
        }
        let poll = Poll::new()?;
        poll.add(&channel, 0, Interest::Read)?;
        let sender = QuerySender::read(link, channel.mac)?;
        Ok(Self { device: name.clone(), mac: channel.mac, channel, poll, sender })
    }

    /// Returns the interface index.
    pub(crate) fn link(&self) -> u32 {
        self.channel.link
    }

    /// Sends one frame.
    ///
    /// # Errors
    /// Fails if the kernel rejects the frame.
    pub fn send(&self, frame: &[u8]) -> Result<()> {
        self.channel.send(frame).context("sending a frame")
    }

    /// Sends an ARP request or neighbor solicitation for `target`.
    pub(crate) fn query(&self, target: IpAddr) -> Result<()> {
        match self.sender.select(target) {
            Some(from) => self.send(&ethernet::cache_update_request(self.mac, from, target)),
            None => self.send(&ethernet::address_probe(self.mac, target)),
        }
    }

    /// Calls `each` for every received frame, until it returns true or the deadline `until` passes.
    ///
    /// # Errors
    /// Fails if the interface goes down or is removed, or if `each` fails.
    pub fn listen(
        &mut self,
        until: Time,
        mut each: impl FnMut(&Self, ParsedFrame) -> Result<bool>,
    ) -> Result<()> {
        let mut events = Vec::new();
        loop {
            self.poll.wait(Some(until), &mut events)?;
            let packets = self.channel.receive().context("the interface went down or was removed")?;
            let end = if packets.is_empty() { until } else { until + DRAIN_TIME };
            for packet in packets {
                if each(self, packet)? {
                    return Ok(());
                }
            }
            if clock::now() >= end {
                return Ok(());
            }
        }
    }
}

fn explain(error: io::Error, name: &str) -> anyhow::Error {
    if error.kind() == ErrorKind::PermissionDenied {
        return anyhow::anyhow!("probing on {name} needs CAP_NET_RAW; {}", permission_hint());
    }
    anyhow::Error::new(error).context(format!("{name}: cannot open a packet socket"))
}
