//! The sites on which an admin's jobs are played: two directors with direct routing, and several services on the same servers.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, ServiceKey};

use super::settings::{EVEN, FIXED, Knob, RARELY, knob};
use super::topology::{MAIN_PORT, OTHER_PORT, SECOND_PORT, UDP_PORT};
use super::{Director, Instance, Layout, Server, Settings, keywords};

const MOSTLY: &[&str] = &["0", "1", "1", "1", "1"];
const SELDOM: &[&str] = &["0", "0", "0", "0", "0", "1"];

/// The settings that only these sites have. They also use `layout`, `has.s3`, `udp`, `hash`, `sync`, `nopreempt` and
/// `keepalived`.
pub(super) const JOB_KNOBS: &[Knob] = &[
    // The schedule consists of jobs.
    knob("jobs", EVEN, FIXED),
    // There is a persistent service beside the plain one.
    knob("sticky", MOSTLY, FIXED),
    // Another program manages a persistent service on the same servers.
    knob("other-service", SELDOM, FIXED),
    // A second VIP has a service, and either no instance, or one whose master is d2.
    knob("second-vip", &["none", "none", "none", "none", "none", "none", "unused", "crossed"], FIXED),
    knob("interval", &["6", "1", "default", "default"], FIXED),
    knob("health-page", MOSTLY, FIXED),
    knob("via-vip", MOSTLY, FIXED),
    knob("reset-after", &["none", "30", "30", "30", "30", "30", "0"], FIXED),
    knob("share-drains", MOSTLY, FIXED),
    knob("follow-checks", MOSTLY, FIXED),
    // The daemons run as another user, with capabilities.
    knob("no-root", SELDOM, FIXED),
];

/// The settings that change only the timing of the checks.
pub(super) const TIMING_KNOBS: &[Knob] = &[
    // This service has settings of its own. With a keepalived.conf, that is only its reset time.
    knob("own-service", &["none", "plain", "plain", "sticky", "udp"], FIXED),
    knob("own-checks", &["same", "fast", "slow"], FIXED),
    knob("own-reset", &["same", "0", "0", "30"], FIXED),
    // The services that have `--suspect-after`.
    knob("suspect-after", &["none", "none", "all", "all", "plain"], FIXED),
];

/// The settings that change which options a site with a rules file has.
pub(super) const OPTION_KNOBS: &[Knob] = &[
    // The options also name the safeguards that are on by default, as in the README of release 0.9.0.
    knob("explicit", RARELY, FIXED),
    // The UDP service has no `--check`, so tcpcheck only looks for the hosts of its servers.
    knob("udp-unchecked", SELDOM, FIXED),
];

/// The timing of one service's checks. All times are in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timing {
    pub(crate) interval: u32,
    pub(crate) timeout: u32,
    pub(crate) retries: u32,
    pub(crate) reset_after: Option<u32>,
}

impl Timing {
    /// The time in which a server that has returned passes a check, even if an earlier attempt must time out first.
    pub(crate) fn check_time(self) -> f64 {
        f64::from(self.interval + self.timeout)
    }

    /// The time in which every change must take effect. The slowest is a lost host, whose timeouts are a second apart.
    pub(crate) fn settling_time(self) -> f64 {
        const MARGIN: u32 = 3;
        f64::from(self.interval + (self.retries + 1) * self.timeout + self.retries + MARGIN)
    }
}

/// The weight of each server in a table.
pub(crate) type Weights = BTreeMap<Server, u32>;

keywords! {
    /// A virtual service of such a site.
    Service {
        /// TCP without persistence.
        Plain = "plain",
        /// TCP with persistence.
        Sticky = "sticky",
        /// UDP without persistence.
        Udp = "udp",
        /// TCP on the second VIP.
        Second = "second",
        /// The persistent service of another program.
        Other = "other",
    }
}

impl Service {
    pub(crate) fn address(self) -> SocketAddr {
        let (instance, port) = match self {
            Self::Plain => (Instance::A, MAIN_PORT),
            Self::Sticky => (Instance::A, SECOND_PORT),
            Self::Udp => (Instance::A, UDP_PORT),
            Self::Second => (Instance::B, MAIN_PORT),
            Self::Other => (Instance::A, OTHER_PORT),
        };
        SocketAddr::new(instance.vip(), port)
    }

    pub(crate) fn key(self) -> ServiceKey {
        let protocol = if self == Self::Udp { Protocol::Udp } else { Protocol::Tcp };
        ServiceKey::Addr { protocol, vip: Endpoint::new(self.address().ip(), self.address().port()) }
    }

    /// The options of ipvsadm that select the service.
    pub(crate) fn selector(self) -> String {
        format!("{} {}", if self == Self::Udp { "-u" } else { "-t" }, self.address())
    }

    pub(crate) fn is_persistent(self) -> bool {
        matches!(self, Self::Sticky | Self::Other)
    }
}

/// The settings of such a site, without those that the others rule out.
#[derive(Clone, Debug)]
pub(crate) struct JobSite(pub(crate) Settings);

impl JobSite {
    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.0.is_on(name)
    }

    /// Returns true for a rules file, and false for a keepalived.conf.
    pub(crate) fn has_rules(&self) -> bool {
        self.0.layout() == Layout::Rules
    }

    pub(crate) fn servers(&self) -> &'static [Server] {
        &Server::ALL[..if self.is_on("has.s3") { 3 } else { 2 }]
    }

    pub(crate) fn initial_weights(&self) -> Weights {
        self.servers().iter().map(|server| (*server, 1)).collect()
    }

    /// The services of the admin's configuration.
    pub(crate) fn services(&self) -> Vec<Service> {
        let mut services = vec![Service::Plain];
        services.extend(self.is_on("sticky").then_some(Service::Sticky));
        services.extend(self.is_on("udp").then_some(Service::Udp));
        services.extend(self.has_second_vip().then_some(Service::Second));
        services
    }

    pub(crate) fn has_second_vip(&self) -> bool {
        self.0.text("second-vip") != "none"
    }

    /// Only a keepalived.conf can have a second instance.
    pub(crate) fn has_two_masters(&self) -> bool {
        self.0.text("second-vip") == "crossed" && !self.has_rules()
    }

    pub(crate) fn preempts(&self) -> bool {
        !self.is_on("nopreempt") || self.has_two_masters()
    }

    pub(crate) fn is_hashed(&self) -> bool {
        self.0.text("hash") == "sh"
    }

    /// Returns true if the director runs keepalived in place of vrrpd.
    pub(crate) fn runs_keepalived(&self, director: Director) -> bool {
        self.has_rules() && self.0.runs_keepalived(director)
    }

    /// Returns true if an option must name a safeguard that is on.
    pub(crate) fn is_explicit(&self) -> bool {
        self.is_on("explicit") || !self.has_rules()
    }

    /// The check interval that the admin gives to all services.
    pub(crate) fn interval(&self) -> Option<u32> {
        self.0.text("interval").parse().ok().or(self.is_explicit().then_some(1))
    }

    /// The reset time of the services that have none of their own.
    pub(crate) fn reset_after(&self) -> Option<u32> {
        self.0.text("reset-after").parse().ok()
    }

    /// The timing that a service has without settings of its own. The interval is that of its slowest check.
    pub(crate) fn common_timing(&self, service: Service) -> Timing {
        Timing {
            interval: self.interval().unwrap_or(if self.detects_hangs(service) { 1 } else { 6 }),
            timeout: if self.has_rules() && service.is_persistent() { 5 } else { 3 },
            retries: 2,
            reset_after: self.reset_after(),
        }
    }

    pub(crate) fn timing(&self, service: Service) -> Timing {
        let common = self.common_timing(service);
        if self.0.text("own-service").parse() != Ok(service) {
            return common;
        }

        // A service's `--reset-after` needs the common one.
        let reset_after =
            common.reset_after.map(|seconds| self.0.text("own-reset").parse().unwrap_or(seconds));
        match self.0.text("own-checks") {
            "fast" if self.has_rules() => Timing { interval: 1, timeout: 1, retries: 2, reset_after },
            "slow" if self.has_rules() => Timing { interval: 8, timeout: 4, retries: 3, reset_after },
            _ => Timing { reset_after, ..common },
        }
    }

    /// Returns the longest of these times among the services.
    pub(crate) fn longest(&self, time: impl Fn(Timing) -> f64) -> f64 {
        self.services().into_iter().map(|service| time(self.timing(service))).fold(0.0, f64::max)
    }

    /// The [`Timing::check_time`] of the slowest service.
    pub(crate) fn check_time(&self) -> f64 {
        self.longest(Timing::check_time)
    }

    pub(crate) fn has_reset_after(&self) -> bool {
        self.reset_after().is_some()
    }

    /// Returns true if the service's check sends a request. One that only connects passes while the application hangs.
    pub(crate) fn detects_hangs(&self, service: Service) -> bool {
        match service {
            Service::Plain => self.is_on("health-page"),
            Service::Udp if self.has_rules() => self.detects_crashes(service),
            Service::Udp => self.is_on("health-page"),
            Service::Second => self.is_on("health-page") && !self.has_rules(),
            Service::Sticky | Service::Other => false,
        }
    }

    /// Returns true if the service's check reaches the application, and not only its host.
    pub(crate) fn detects_crashes(&self, service: Service) -> bool {
        service != Service::Udp || !self.has_rules() || !self.is_on("udp-unchecked")
    }

    /// Returns true if `--suspect-after` covers the plain service.
    pub(crate) fn suspects_hangs(&self) -> bool {
        self.0.text("suspect-after") != "none"
    }

    /// Returns true if a drain reaches the other director. keepalived does not pass it on.
    pub(crate) fn shares_drains(&self) -> bool {
        self.is_on("share-drains") && self.has_reset_after() && !self.runs_keepalived(Director::D2)
    }

    /// The [`Timing::settling_time`] of the slowest service.
    pub(crate) fn settling_time(&self) -> f64 {
        self.longest(Timing::settling_time)
    }
}
