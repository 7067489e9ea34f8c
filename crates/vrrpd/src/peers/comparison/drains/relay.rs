//! Forwards entries between the local tcpcheck and the other directors, without keeping any.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use lvs_protocol::shared_drains::{DrainEntry, DrainPeer, FromTcpcheck, FromVrrpd, Link, Review};

use super::authentication::{check_ttl, open, seal};
use super::message::DrainMessage;
use crate::host::snapshot::HostSnapshot;
use crate::instance::{Instance, OwnerId};
use crate::peers::comparison::directors::SILENCE_TIMEOUT;
use crate::peers::comparison::sockets::{Path, Sockets};
use crate::peers::datagram::Datagram;
use crate::peers::sync_target::SyncTarget;
use crate::protocol::auth_hmac::{Authenticator, Clocks};

/// How the messages of one instance travel.
#[derive(Default)]
struct Route {
    paths: Vec<Path>,
    /// The paths on which a send has failed since the last review. Each further attempt could block for a moment.
    failed: Vec<Path>,
    /// The messages have sequence numbers of their own, so that they cannot make an advertisement look replayed.
    auth: Authenticator,
}

/// The connection to a tcpcheck that shares its drains.
pub(in crate::peers::comparison) struct Relay {
    tcpcheck: Link,
    routes: BTreeMap<OwnerId, Route>,
    /// tcpcheck's latest view of the other directors, with its time of arrival.
    peers: Option<(Vec<DrainPeer>, Time)>,
    /// What tcpcheck was told last.
    review: Review,
    reject_log: RateLimiter,
}

impl Relay {
    /// Connects to tcpcheck and adds the connection to `poll`. Returns `None` if no tcpcheck shares its drains.
    pub(in crate::peers::comparison) fn connect(poll: &Poll) -> Option<Self> {
        let tcpcheck = Link::connect()?;
        poll.add(&tcpcheck, 0, Interest::Read).ok()?;
        Some(Self {
            tcpcheck,
            routes: BTreeMap::new(),
            peers: None,
            review: Review::default(),
            reject_log: RateLimiter::default(),
        })
    }

    /// Updates the routes, and asks tcpcheck for its entries. `directors` are those whose checksums arrive.
    pub(in crate::peers::comparison) fn review(
        &mut self,
        instances: &[Instance],
        directors: Vec<IpAddr>,
        sync_daemon: Option<&SyncDaemon>,
        host: &HostSnapshot,
    ) {
        let mut old_routes = std::mem::take(&mut self.routes);
        for instance in instances.iter().filter(|instance| !instance.retired) {
            let spec = &instance.spec;
            let target = SyncTarget::beside_adverts(spec, spec.sync_daemon.as_ref().or(sync_daemon), host);
            let paths = if spec.advert_filter.peers.is_empty() {
                vec![Path::Group(target.channel())]
            } else {
                Path::to_peers(instance, target.group.port())
            };

            let auth = old_routes.remove(&instance.id).unwrap_or_default().auth;
            self.routes.insert(instance.id, Route { paths, failed: Vec::new(), auth });
        }

        self.review = Review { directors, is_backup: is_backup(instances) };
        self.tcpcheck.send(&FromVrrpd::Review(self.review.clone()));
    }

    /// Tells tcpcheck of a new role before the next review, because the role decides whether it may evacuate.
    pub(in crate::peers::comparison) fn update_role(&mut self, instances: &[Instance]) {
        if self.review.is_backup != is_backup(instances) {
            self.review.is_backup = !self.review.is_backup;
            self.tcpcheck.send(&FromVrrpd::Review(self.review.clone()));
        }
    }

    /// Iterates over the paths that need a socket.
    pub(in crate::peers::comparison) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.routes.values().flat_map(|route| &route.paths)
    }

    /// Returns tcpcheck's view of the other directors, unless that daemon hangs.
    pub(in crate::peers::comparison) fn peers(&self, now: Time) -> Option<Vec<DrainPeer>> {
        let (peers, received) = self.peers.as_ref()?;
        (now.since(*received) < SILENCE_TIMEOUT).then(|| peers.clone())
    }

    /// Forwards a datagram if it has the drains of another director, and is as trustworthy as an advertisement.
    pub(in crate::peers::comparison) fn forward_to_tcpcheck(
        &mut self,
        datagram: Datagram<'_>,
        is_its_path: &dyn Fn(&Path) -> bool,
        instances: &[Instance],
        own_address: Option<IpAddr>,
        now: Time,
    ) {
        let Some((message, length)) = DrainMessage::decode(datagram.bytes) else { return };
        let director = message.director;
        if Some(director) == own_address {
            return;
        }

        for Instance { id, spec, .. } in instances.iter().filter(|instance| message.is_for(&instance.spec)) {
            let Some(route) = self.routes.get_mut(id) else { continue };
            let Some(path) = route.paths.iter().find(|path| is_its_path(path)) else { continue };
            let verdict = check_ttl(spec, path, datagram.ttl).and_then(|()| {
                open(datagram.bytes, (director, length), spec, &mut route.auth, Clocks::now())
            });

            match verdict {
                Ok(()) => return self.tcpcheck.send(&FromVrrpd::Entries(director, message.entries.clone())),
                Err(why) if self.reject_log.pass(now).is_some() => {
                    log::warn!(
                        "{}: ignoring a message with drains from {}: {why}",
                        spec.name,
                        datagram.source
                    );
                }
                Err(_) => {}
            }
        }
    }

    /// Handles a batch of tcpcheck's messages. Returns false once it has closed the connection.
    pub(in crate::peers::comparison) fn forward_to_directors(
        &mut self,
        sockets: &mut Sockets,
        instances: &[Instance],
        own_address: Option<IpAddr>,
        now: Time,
    ) -> bool {
        let Some(messages) = self.tcpcheck.receive() else { return false };
        for message in messages {
            match (message, own_address) {
                (FromTcpcheck::Peers(peers), _) => self.peers = Some((peers, now)),
                (FromTcpcheck::Entries(entries), Some(address)) => {
                    self.send(&entries, address, sockets, instances);
                }
                (FromTcpcheck::Entries(_), None) => {}
            }
        }
        true
    }

    fn send(
        &mut self,
        entries: &[DrainEntry],
        address: IpAddr,
        sockets: &mut Sockets,
        instances: &[Instance],
    ) {
        for Instance { id, spec, .. } in instances {
            let Some(route) = self.routes.get_mut(id) else { continue };
            let datagram =
                seal(&DrainMessage::new(address, spec, entries), spec, &mut route.auth, Clocks::now());

            for path in &route.paths {
                if route.failed.contains(path) {
                    continue;
                }
                if let Err(e) = sockets.send_like_advert(path, spec.unicast_ttl, &datagram) {
                    log::debug!("{}: cannot send the drains to the other directors: {e}", spec.name);
                    route.failed.push(path.clone());
                }
            }
        }
    }
}

fn is_backup(instances: &[Instance]) -> bool {
    instances.iter().any(|instance| !instance.retired && !instance.router.holds_vips())
}
