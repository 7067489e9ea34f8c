//! Forwards entries between the local tcpcheck and the other directors, without storing any.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use lvs_protocol::shared_drains::{DrainEntry, DrainPeer, FromTcpcheck, FromVrrpd, Link, Review};

use super::authentication::{check_ttl, open, seal};
use super::carriers::{self, Candidate};
use super::message::DrainMessage;
use super::outbox::Outbox;
use crate::host::snapshot::HostSnapshot;
use crate::instance::{Instance, OwnerId};
use crate::peers::comparison::directors::{MAX_DIRECTORS, SILENCE_TIMEOUT};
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
    /// The instance and the time of each director's latest message.
    senders: BTreeMap<IpAddr, (OwnerId, Time)>,
    outbox: Outbox,
    /// How many introductions have been sent, and whether the next one is due.
    introductions: usize,
    must_introduce: bool,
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
            senders: BTreeMap::new(),
            outbox: Outbox::default(),
            introductions: 0,
            must_introduce: false,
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
        now: Time,
    ) {
        self.senders.retain(|_, (_, received)| now.since(*received) < SILENCE_TIMEOUT);
        self.must_introduce = true;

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

        self.review = review_of(instances, directors);
        self.tcpcheck.send(&FromVrrpd::Review(self.review.clone()));
    }

    /// Tells tcpcheck of a new role before the next review, because the role decides what an evacuation shares.
    pub(in crate::peers::comparison) fn update_role(&mut self, instances: &[Instance]) {
        if (self.review.is_backup, self.review.is_master) != roles(instances) {
            self.review = review_of(instances, std::mem::take(&mut self.review.directors));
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
                Ok(()) => {
                    if self.senders.len() < MAX_DIRECTORS || self.senders.contains_key(&director) {
                        self.senders.insert(director, (*id, now));
                    }
                    return self.tcpcheck.send(&FromVrrpd::Entries(director, message.entries.clone()));
                }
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
    pub(in crate::peers::comparison) fn receive_from_tcpcheck(&mut self, now: Time) -> bool {
        let Some(messages) = self.tcpcheck.receive() else { return false };
        for message in messages {
            match message {
                FromTcpcheck::Peers(peers) => self.peers = Some((peers, now)),
                FromTcpcheck::Entries(entries) => self.outbox.push(entries),
            }
        }
        true
    }

    /// Returns when [`Self::forward_to_directors`] has something to send.
    pub(in crate::peers::comparison) fn deadline(&self) -> Option<Time> {
        self.outbox.deadline()
    }

    /// Sends those of tcpcheck's messages that are due. Without an address, it drops them.
    pub(in crate::peers::comparison) fn forward_to_directors(
        &mut self,
        sockets: &mut Sockets,
        instances: &[Instance],
        own_address: Option<IpAddr>,
        now: Time,
    ) {
        let messages = self.outbox.take_due(now);
        let Some(address) = own_address.filter(|_| !messages.is_empty()) else { return };
        let usable: Vec<&Instance> = instances
            .iter()
            .filter(|instance| instance.source.is_some() && self.routes.contains_key(&instance.id))
            .collect();

        let chosen = self.choose_carriers(&usable);
        for entries in &messages {
            for (index, path) in &chosen {
                self.send(entries, address, usable[*index], path, sockets);
            }
        }

        // Two backups may have only some instances in common. An empty message on each in turn lets them find one.
        if std::mem::take(&mut self.must_introduce) && !usable.is_empty() {
            self.introductions += 1;
            let index = self.introductions % usable.len();
            for path in self.routes[&usable[index].id].paths.clone() {
                if !chosen.contains(&(index, path.clone())) {
                    self.send(&[], address, usable[index], &path, sockets);
                }
            }
        }
    }

    fn choose_carriers(&self, instances: &[&Instance]) -> Vec<(usize, Path)> {
        let mut candidates = Vec::new();
        for instance in instances {
            let senders = self.senders.iter().filter(|(_, (id, _))| *id == instance.id);
            candidates.push(Candidate {
                paths: &self.routes[&instance.id].paths,
                master: instance.router.master(),
                senders: senders.map(|(address, _)| *address).collect(),
            });
        }
        carriers::choose(&candidates).into_iter().map(|(index, path)| (index, path.clone())).collect()
    }

    fn send(
        &mut self,
        entries: &[DrainEntry],
        address: IpAddr,
        Instance { id, spec, .. }: &Instance,
        path: &Path,
        sockets: &mut Sockets,
    ) {
        let Some(route) = self.routes.get_mut(id).filter(|route| !route.failed.contains(path)) else {
            return;
        };
        let datagram = seal(&DrainMessage::new(address, spec, entries), spec, &mut route.auth, Clocks::now());

        if let Err(e) = sockets.send_like_advert(path, spec.unicast_ttl, &datagram) {
            log::debug!("{}: cannot send the drains to the other directors: {e}", spec.name);
            route.failed.push(path.clone());
        }
    }
}

fn review_of(instances: &[Instance], directors: Vec<IpAddr>) -> Review {
    let (is_backup, is_master) = roles(instances);
    let active = instances.iter().filter(|instance| !instance.retired);
    let masters = active.filter_map(|instance| instance.router.master()).collect();
    Review { directors, is_backup, is_master, masters }
}

/// Returns whether any instance lacks its VIPs, and whether any holds them.
fn roles(instances: &[Instance]) -> (bool, bool) {
    let any =
        |holds| instances.iter().any(|instance| !instance.retired && instance.router.holds_vips() == holds);
    (any(false), any(true))
}
