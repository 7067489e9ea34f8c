//! The runtime state of a VRRP instance.

use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use lvs_core::addr::Family;
use lvs_core::time::{Time, earliest};

use crate::config::{Spec, Vip};
use crate::instance::stats::Stats;
use crate::instance::step_queue::HostWork;
use crate::protocol::auth_hmac::Authenticator;
use crate::protocol::foreign_routers::RecentPeers;
use crate::protocol::router::Router;
use crate::track::{Kind, TrackedPriority};

/// Identifies an instance, or the static configuration, as the owner of host state. It survives a rename and is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnerId(u64);

impl OwnerId {
    /// The owner of the static addresses, routes and rules.
    pub const STATIC: Self = Self(0);

    pub(crate) fn next() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

/// A running VRRP instance: its configuration, state machine, trackers and pending work on the host.
pub struct Instance {
    /// The instance's unique ID. Instances created later have larger IDs.
    pub id: OwnerId,
    /// The instance's name at creation, which `--record` keeps using after a rename.
    pub first_name: String,
    /// The instance's configuration.
    pub spec: Spec,
    /// The VRRP state machine.
    pub router: Router,
    /// The trackers, and the priority and faults that result from them.
    pub tracking: TrackedPriority,
    /// The highest effective priority since the start or the last reload.
    pub highest_priority: u8,
    /// True while a running tcpcheck reports a healthy server behind the VIPs.
    pub is_serving: bool,
    /// The index of the configured interface, if it exists.
    pub link: Option<u32>,
    /// The index of the interface that receives advertisements: the configured one or its VMAC.
    pub rx_link: Option<u32>,
    /// The source address of advertisements, if one is available.
    pub source: Option<IpAddr>,
    /// The source address of the last advertisement.
    pub last_source: Option<IpAddr>,
    /// True if the last accepted advertisement had the checksum of keepalived before 1.3.7.
    pub old_checksum: bool,
    /// The ID field of the last IPv4 header sent. It increments, as in keepalived.
    pub ip_id: u16,
    /// The highest AH sequence number sent or accepted.
    pub ah_sequence: u32,
    /// Senders whose advertised VIPs recently matched ours. For a grace period their advertisements are accepted even if the VIPs differ.
    pub(super) recent_peers: RecentPeers,
    /// True if the interface has had an address that is neither a VIP nor static since the last start or reload.
    pub(crate) has_had_own_address: bool,
    /// The `unicast_src_ip` that has been usable at least once.
    pub(crate) usable_source: Option<IpAddr>,
    /// The signing and anti-replay state of `auth_hmac`.
    pub auth: Authenticator,
    /// Counters, known peers and recent state changes.
    pub stats: Stats,
    /// The queued work on the host after a state change, such as adding VIPs and sending gratuitous ARP.
    pub work: HostWork,
    /// True if a takeover is near. The VIPs are then written to the state file early, so that the takeover does not wait.
    pub is_prepared: bool,
    /// The addresses that could not be set, with the reasons.
    pub unset_vips: Vec<(Vip, String)>,
    /// Descriptions of the routes and rules that could not be set.
    pub unset_ip_lines: Vec<String>,
    /// True once the router has received [`Input::Start`](crate::protocol::event::Input::Start).
    pub started: bool,
    /// True if a reload has removed the instance. It is dropped once it has stopped.
    pub retired: bool,
}

/// The times at which an instance next needs the event loop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deadlines {
    /// The next state machine timer, deferred advertisement or takeover preparation.
    pub router: Option<Time>,
    /// When the next queued host change may run. Host changes run only when no `router` deadline of any instance is
    /// due.
    pub host: Option<Time>,
}

impl Instance {
    /// Creates an instance in the INIT state.
    pub fn new(spec: Spec) -> Self {
        Self {
            id: OwnerId::next(),
            first_name: spec.name.clone(),
            router: Router::new(spec.params.clone()),
            tracking: tracking(&spec),
            is_serving: false,
            highest_priority: 0,
            link: None,
            rx_link: None,
            source: None,
            last_source: None,
            old_checksum: false,
            ip_id: 0,
            ah_sequence: 0,
            recent_peers: RecentPeers::default(),
            has_had_own_address: false,
            usable_source: None,
            auth: Authenticator::default(),
            stats: Stats::default(),
            work: HostWork::default(),
            is_prepared: false,
            unset_vips: Vec::new(),
            unset_ip_lines: Vec::new(),
            started: false,
            retired: false,
            spec,
        }
    }

    /// Returns the instance's next deadlines.
    pub fn deadlines(&self) -> Deadlines {
        let prepares = self.router.prepare_takeover_at().filter(|_| !self.is_prepared);
        Deadlines {
            router: earliest([self.router.deadline(), self.work.advert_deadline(), prepares]),
            host: self.work.deadline(),
        }
    }

    /// Returns true if this address could not be set.
    pub fn is_unset(&self, vip: &Vip) -> bool {
        self.unset_vips.iter().any(|(unset, _)| unset == vip)
    }

    /// Rebuilds the trackers after a reload. Known states and faults are kept, because a faulty instance would otherwise
    /// join the election until its next check.
    pub fn renew_tracking(&mut self) {
        let old = std::mem::replace(&mut self.tracking, tracking(&self.spec));
        self.tracking.inherit(&old);
        for kind in old.failed() {
            // Without a group nothing would ever clear a fault of the group.
            self.tracking.fail(kind, kind != Kind::Group || self.spec.sync_group.is_some());
        }
        self.highest_priority = self.tracking.tracked().priority;
    }

    /// Returns true if a tracked object has failed, lowers the priority, or raises it less than it once did.
    pub fn is_degraded(&self) -> bool {
        self.tracking.is_degraded() || self.tracking.tracked().priority < self.highest_priority
    }

    /// Describes the faults that keep the instance out of the election.
    pub fn failures(&self) -> String {
        let mut text = self.tracking.failures();
        if let Some(why) = self.no_source() {
            text = text.replacen(Kind::Source.name(), &format!("{}: {why}", Kind::Source.name()), 1);
        }
        match self.link {
            None => format!("there is no interface {} ({text})", self.spec.interface),
            Some(_) if text == Kind::Link.name() => {
                format!("failed on {}: link: it is down or has no carrier", self.spec.interface)
            }
            Some(_) => format!("failed on {}: {text}", self.spec.interface),
        }
    }

    /// Explains a source address fault, if there is one.
    fn no_source(&self) -> Option<String> {
        self.tracking.failed().find(|k| *k == Kind::Source)?;
        Some(match (self.spec.source, self.spec.family) {
            (Some(source), _) => format!("{source} is not set there"),
            (None, Family::Inet) => "it has no IPv4 address".to_owned(),
            (None, Family::Inet6) => "it has no link-local IPv6 address".to_owned(),
        })
    }

    /// Returns true if the instance receives packets of this family and protocol on this interface.
    pub fn is_on(&self, link: u32, family: Family, protocol: u8) -> bool {
        let is_there = self.link.is_some() && self.rx_link == Some(link);
        is_there && self.spec.family == family && self.spec.protocol() == protocol
    }
}

/// Returns the indices of the instances with this name, or of all for `None`. Retired instances are skipped.
pub fn select(instances: &[Instance], name: Option<&str>) -> Vec<usize> {
    let matches = |i: &Instance| !i.retired && name.is_none_or(|n| n == i.spec.name);
    instances.iter().enumerate().filter(|(_, i)| matches(i)).map(|(at, _)| at).collect()
}

/// Returns the configurations of all instances that a reload has not removed.
pub fn configured_specs(instances: &[Instance]) -> Vec<&Spec> {
    instances.iter().filter(|instance| !instance.retired).map(|instance| &instance.spec).collect()
}

fn tracking(spec: &Spec) -> TrackedPriority {
    let mut tracking =
        TrackedPriority::new(spec.params.priority, &spec.track, &spec.sync_group_track, &spec.other_links);
    if spec.follows_checks {
        tracking.follow_checks(&spec.name);
    }
    tracking
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::packet::{Auth, Version};
    use crate::protocol::params::Params;
    use crate::protocol::validate::AdvertFilter;

    fn instance(name: &str, vrid: u8) -> Instance {
        let interval = std::time::Duration::from_secs(1);
        let (auth, vips, peers) = (Auth::None, Vec::new(), Vec::new());
        let advert_filter = AdvertFilter {
            version: Version::V3,
            advert_interval: interval,
            auth,
            vips,
            peers,
            check_source: false,
            old_checksum_group: None,
        };
        let group = [224, 0, 0, 18].into();
        Instance::new(Spec::new(name, "ens192", vrid, group, Params::default(), advert_filter, Vec::new()))
    }

    #[test]
    fn reload_keeps_faults_except_that_of_a_former_group() {
        let mut member = instance("A", 51);
        member.spec.sync_group = Some("G".to_owned());
        for kind in [Kind::Link, Kind::Group] {
            member.tracking.fail(kind, true);
        }
        member.renew_tracking();
        assert_eq!(member.tracking.failures(), "link, group");
        member.spec.sync_group = None;
        member.renew_tracking();
        assert_eq!(member.tracking.failures(), "link");
    }

    #[test]
    fn source_fault_names_the_missing_address() {
        let mut instance = instance("A", 51);
        instance.link = Some(2);
        instance.tracking.fail(Kind::Source, true);
        assert_eq!(instance.failures(), "failed on ens192: source: it has no IPv4 address");
        instance.spec.source = Some([192, 168, 15, 7].into());
        assert_eq!(instance.failures(), "failed on ens192: source: 192.168.15.7 is not set there");
    }

    #[test]
    fn commands_skip_retired_instances() {
        let mut all = [instance("A", 51), instance("B", 52), instance("A", 53)];
        all[0].retired = true;
        assert_eq!(select(&all, Some("A")), [2]);
        assert_eq!(select(&all, None), [1, 2]);
        all[1].retired = true;
        assert_eq!(select(&all, Some("B")), [0; 0]);
    }

    #[test]
    fn a_lost_bonus_counts_as_degraded_until_a_reload() {
        let mut instance = instance("A", 1);
        assert!(!instance.is_degraded());
        instance.highest_priority = instance.spec.params.priority + 20;
        assert!(instance.is_degraded());
        instance.renew_tracking();
        assert!(!instance.is_degraded());
    }
}
