//! Sends gratuitous ARP, unsolicited neighbor advertisements and ARP requests, paced by `garp_interval` and `gna_interval`.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::ethernet;
use lvs_core::sys::ethernet::sender::FrameSender;
use lvs_core::sys::sysctl::{self, Key};
use lvs_core::time::Time;

use crate::config::{GarpIntervals, Spec, Vip};
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::arp_rate_limit::{Request, RequestQueue};
use crate::host::vmac::is_macvlan;
use crate::instance::Instance;

/// Announcements beyond this backlog are dropped.
const MAX_QUEUED_ANNOUNCEMENTS: usize = 20_000;

/// Sends address announcements and ARP requests, either at once or paced by the configured intervals.
pub struct GarpSender {
    pub(super) frames: FrameSender,
    queues: Vec<PacedQueue>,
    intervals: GarpIntervals,
    /// The IPv6 `forwarding` sysctl by interface index, cached for one burst.
    forwarding: Vec<(u32, bool)>,
    last_announcement: Option<Time>,
}

/// The interfaces that share a pacing interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PacingScope {
    /// One interface, by its index.
    Link(u32),
    /// A `garp_group`, by its index in the configuration.
    Group(usize),
}

/// The paced frames of one address family in one scope.
struct PacedQueue {
    scope: PacingScope,
    family: Family,
    interval: Duration,
    /// The earliest time of the next frame.
    next_send: Time,
    /// The addresses to announce, each with its interface.
    waiting: VecDeque<(u32, IpAddr)>,
    /// Requests share the interval with announcements and are sent only when no announcement is waiting.
    requests: RequestQueue,
}

impl PacedQueue {
    fn next(&mut self, now: Time) -> Option<(u32, IpAddr)> {
        if self.next_send <= now { self.waiting.pop_front() } else { None }
    }

    fn next_request(&mut self, now: Time) -> Option<Request> {
        if self.next_send <= now { self.requests.pop(now) } else { None }
    }

    fn deadline(&self) -> Option<Time> {
        if self.waiting.is_empty() {
            self.requests.deadline().map(|due| due.max(self.next_send))
        } else {
            Some(self.next_send)
        }
    }
}

impl GarpSender {
    /// Opens a packet socket for announcements with these pacing intervals.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub fn open(intervals: GarpIntervals) -> io::Result<Self> {
        Ok(Self {
            frames: FrameSender::open()?,
            queues: Vec::new(),
            intervals,
            forwarding: Vec::new(),
            last_announcement: None,
        })
    }

    /// Changes the pacing intervals. Frames that are already queued keep the old ones.
    pub fn set_intervals(&mut self, intervals: GarpIntervals) {
        self.intervals = intervals;
    }

    /// Announces all VIPs of an instance. Returns the number of frames sent at once.
    pub fn announce(&mut self, host: &HostSnapshot, spec: &Spec, now: Time) -> u64 {
        let sent: u64 = spec.vips.iter().map(|v| self.announce_vip(host, spec, v, now)).sum();
        sent + self.announce_due(host, now)
    }

    /// Announces the addresses for `garp_extra_if`. Returns the number of frames sent at once.
    pub fn announce_extra(&mut self, host: &HostSnapshot, spec: &Spec, now: Time) -> u64 {
        let sent: u64 =
            spec.extra_garp_vips().into_iter().map(|v| self.announce_vip(host, spec, v, now)).sum();
        sent + self.announce_due(host, now)
    }

    /// Sends or queues one announcement. Returns the number of frames sent at once.
    fn announce_vip(&mut self, host: &HostSnapshot, spec: &Spec, vip: &Vip, now: Time) -> u64 {
        let Some(link) = spec.vip_link(vip, host).map(|l| l.index) else { return 0 };
        let addr = vip.prefix.addr;
        let (scope, interval) = self.scope(host, link, Family::of(addr));
        if interval.is_zero() {
            return u64::from(self.announce_one(host, link, addr, now));
        }
        let waiting: usize = self.queues.iter().map(|queue| queue.waiting.len()).sum();
        if waiting < MAX_QUEUED_ANNOUNCEMENTS {
            self.queue(scope, Family::of(addr), interval, now).waiting.push_back((link, addr));
        }
        0
    }

    /// Returns an interface's pacing scope and interval. A VMAC shares its parent's switch port, and so its interval.
    fn scope(&self, host: &HostSnapshot, link: u32, family: Family) -> (PacingScope, Duration) {
        let own = host.link_at(link);
        let parent = own.and_then(|own| host.link_at(own.parent?));
        let is_in = |names: &[String]| own.into_iter().chain(parent).any(|l| names.contains(&l.name));
        let group = self.intervals.groups.iter().position(|(names, _)| is_in(names));
        let intervals = group.map_or(&self.intervals.default, |group| &self.intervals.groups[group].1);
        let port = parent.filter(|_| own.is_some_and(is_macvlan)).map_or(link, |parent| parent.index);
        (
            group.map_or(PacingScope::Link(port), PacingScope::Group),
            intervals[usize::from(family == Family::Inet6)],
        )
    }

    fn queue(
        &mut self,
        scope: PacingScope,
        family: Family,
        interval: Duration,
        now: Time,
    ) -> &mut PacedQueue {
        let known = self.queues.iter().position(|queue| queue.scope == scope && queue.family == family);
        let at = known.unwrap_or_else(|| {
            self.queues.push(PacedQueue {
                scope,
                family,
                interval,
                next_send: now,
                waiting: VecDeque::new(),
                requests: RequestQueue::default(),
            });
            self.queues.len() - 1
        });
        self.queues[at].interval = interval;
        &mut self.queues[at]
    }

    /// Sends an ARP request or neighbor solicitation for every unicast peer. The reply is not needed: the request makes
    /// the peer or a router on the path learn our MAC address (RFC 826; RFC 4861 7.2.3).
    pub fn seek_peers(&mut self, host: &HostSnapshot, instance: &Instance, now: Time) {
        // A source address of another host would redirect that host's traffic.
        let (Some(link), Some(source)) = (instance.link, instance.source.filter(|s| host.owns(*s))) else {
            return;
        };
        let Some(mac) = host.mac(link) else { return };
        for peer in &instance.spec.advert_filter.peers {
            let frame = ethernet::cache_update_request(mac, source, peer.addr);
            self.request(host, Request { link, target: peer.addr, frame, is_urgent: true }, now);
        }
    }

    /// Queues an ARP request or neighbor solicitation. It observes both the configured interval and the [rate
    /// limit](super::arp_rate_limit).
    pub fn request(&mut self, host: &HostSnapshot, request: Request, now: Time) {
        let family = Family::of(request.target);
        let (scope, interval) = self.scope(host, request.link, family);
        self.queue(scope, family, interval, now).requests.push(request);
    }

    /// Returns true if an ARP request or neighbor solicitation for `target` is still queued.
    pub fn is_requesting(&self, link: u32, target: IpAddr) -> bool {
        self.queues.iter().any(|queue| queue.requests.contains(link, target))
    }

    /// Returns the time of the last announcement of any address.
    pub fn last_announcement(&self) -> Option<Time> {
        self.last_announcement
    }

    /// Returns when the next queued frame is due.
    pub fn deadline(&self) -> Option<Time> {
        self.queues.iter().filter_map(PacedQueue::deadline).min()
    }

    /// Sends the queued frames that are due. Returns the number of announcements sent.
    pub fn announce_due(&mut self, host: &HostSnapshot, now: Time) -> u64 {
        let mut queues = std::mem::take(&mut self.queues);
        // Idle queues are dropped, because their interface may be gone.
        queues.retain(|queue| {
            queue.next_send > now || !queue.waiting.is_empty() || !queue.requests.is_idle(now)
        });
        let mut sent = 0;
        for queue in &mut queues {
            while let Some((link, addr)) = queue.next(now) {
                sent += u64::from(self.announce_one(host, link, addr, now));
                // Measured from now, so that overdue frames are not sent in a burst.
                queue.next_send = now + queue.interval;
            }
            while let Some(request) = queue.next_request(now) {
                // Requests are repeated, so a failure needs no handling.
                let _ = self.frames.send(request.link, &request.frame);
                queue.next_send = now + queue.interval;
            }
        }
        self.queues = queues;
        self.forwarding.clear();
        sent
    }

    /// Cancels the queued announcements of a removed address.
    pub fn forget(&mut self, gone: IpAddr) {
        self.queues.iter_mut().for_each(|queue| queue.waiting.retain(|(_, addr)| *addr != gone));
    }

    fn announce_one(&mut self, host: &HostSnapshot, link: u32, addr: IpAddr, now: Time) -> bool {
        self.last_announcement = Some(now);
        let Some(mac) = host.mac(link) else { return false };
        let frame = match addr {
            IpAddr::V6(six) if self.forwards(host, link) => ethernet::router_announcement(mac, six),
            _ => ethernet::announcement(mac, addr),
        };
        self.frames.send(link, &frame).is_ok()
    }

    fn forwards(&mut self, host: &HostSnapshot, link: u32) -> bool {
        if let Some((_, known)) = self.forwarding.iter().find(|(l, _)| *l == link) {
            return *known;
        }
        let name = host.link_at(link).map_or("", |l| l.name.as_str());
        let found =
            matches!(sysctl::read(&Key::conf(Family::Inet6, name, "forwarding")), Ok(Some(n)) if n != 0);
        self.forwarding.push((link, found));
        found
    }
}
