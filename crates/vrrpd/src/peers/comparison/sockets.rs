//! The multicast and unicast sockets of the comparison, behind one kind of address.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};

use lvs_core::sys::poll::Poll;
use lvs_core::time::Time;

use super::unicast::{Binding, UnicastSockets};
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::peers::control::Channels;
use crate::peers::datagram::Datagram;
use crate::peers::sync_target::SyncTarget;

/// A way to other directors, and from them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Path {
    Group(SyncTarget),
    Peer(Binding, IpAddr),
}

impl Path {
    /// Returns the paths to an instance's unicast peers at this UDP port.
    pub(super) fn to_peers(instance: &Instance, port: u16) -> Vec<Self> {
        let (Some(link), Some(source)) = (instance.link, instance.source) else { return Vec::new() };
        let from = Binding {
            interface: instance.spec.interface.clone(),
            link,
            address: SocketAddr::new(source, port),
        };
        unicast_peers(instance).map(|peer| Self::Peer(from.clone(), peer)).collect()
    }
}

/// Returns an instance's unicast peers. A configuration that the directors share also lists this host, which is omitted.
pub(super) fn unicast_peers(instance: &Instance) -> impl Iterator<Item = IpAddr> {
    let peers = instance.spec.advert_filter.peers.iter().map(|peer| peer.addr);
    peers.filter(|peer| Some(*peer) != instance.source)
}

#[derive(Default)]
pub(super) struct Sockets {
    channels: Channels,
    unicast: UnicastSockets,
}

impl Sockets {
    /// Opens the sockets of these paths, and closes all others. New sockets are added to `poll`.
    pub(super) fn reconcile(&mut self, paths: &BTreeSet<&Path>, host: &HostSnapshot, poll: &Poll, now: Time) {
        // An old socket may still hold the address of a new one.
        self.unicast.close_unless(|binding| {
            paths.iter().any(|path| matches!(path, Path::Peer(from, _) if from == binding))
        });

        for path in paths {
            let opened = match path {
                Path::Group(target) => self.channels.open(target, host, poll, now).map(drop),
                Path::Peer(from, _) => self.unicast.open(from, poll),
            };
            if let Err(e) = opened {
                log::debug!("cannot open a socket to the other directors: {e}");
            }
        }
        self.channels.close_unused(now);
    }

    pub(super) fn send(&self, path: &Path, datagram: &[u8]) -> io::Result<()> {
        match path {
            Path::Group(target) => self.channels.send(target, datagram),
            Path::Peer(from, peer) => self.unicast.send(from, *peer, datagram),
        }
    }

    /// Sends a datagram with the TTL of an advertisement: 255 to a group, and `unicast_ttl` to a peer.
    pub(super) fn send_like_advert(
        &mut self,
        path: &Path,
        unicast_ttl: u8,
        datagram: &[u8],
    ) -> io::Result<()> {
        match path {
            Path::Group(target) => self.channels.send_with_max_ttl(target, datagram),
            Path::Peer(from, peer) => {
                self.unicast.set_ttl(from, unicast_ttl)?;
                self.unicast.send(from, *peer, datagram)
            }
        }
    }

    /// Passes a batch of received datagrams to `handle`, each with a function that returns true for its path.
    pub(super) fn receive(&self, mut handle: impl FnMut(Datagram<'_>, &dyn Fn(&Path) -> bool)) {
        self.channels.receive_datagrams(|channel, datagram| {
            handle(datagram, &|path| matches!(path, Path::Group(target) if target == channel));
        });
        self.unicast.receive(|binding, datagram| {
            handle(
                datagram,
                &|path| matches!(path, Path::Peer(at, peer) if at == binding && *peer == datagram.source),
            );
        });
    }
}
