//! The variable parts of a cluster and of its configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey, Tunnel};

use super::job_site::{JOB_KNOBS, OPTION_KNOBS, TIMING_KNOBS};
use super::site::SITE_KNOBS;
use super::topology::{MAIN_PORT, MOVING_VIP, SECOND_PORT, UDP_PORT};
use super::{Director, Instance, Node, ParseError, Program, Server, keywords};

keywords! {
    /// The kind of cluster.
    Layout {
        /// vrrpd alone. This is the only layout that needs no IPVS.
        Vrrp = "vrrp",
        /// Direct routing.
        Direct = "dr",
        /// NAT for IPv4, with the VIP as the real servers' gateway.
        Nat = "nat",
        /// Two directors that are also the real servers.
        Local = "local",
        /// Active directors with `tcpcheck watch --announce` and no VRRP.
        Announce = "announce",
        /// Direct routing with `tcpcheck watch --rules`, and vrrpd configured by options.
        Rules = "rules",
    }
}

keywords! {
    /// The effect of the tracked script on all instances.
    Tracking { Off = "off", Weight = "weight", Fault = "fault", }
}

/// The programs that a director runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Software {
    /// vrrpd and tcpcheck as separate daemons.
    Daemons,
    /// Our `keepalived` command.
    DropIn,
    /// keepalived in place of vrrpd, beside directors that run lvs-tools.
    Peer,
    /// keepalived on a compared site.
    Original,
}

/// The amount by which a failing script lowers the priority with [`Tracking::Weight`].
pub(crate) const SCRIPT_WEIGHT: u8 = 30;

/// vrrpd's priority without `--priority`.
const DEFAULT_PRIORITY: u8 = 100;

/// The definition of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Knob {
    pub(super) name: &'static str,
    /// The possible values. The first is the default, and the generator picks repeated values more often.
    pub(super) values: &'static [&'static str],
    /// The daemons that need a reload after a change. Empty if the setting is fixed for a whole schedule.
    pub(super) readers: &'static [Program],
    /// True if a change can legitimately interrupt clients.
    pub(super) disruptive: bool,
}

pub(super) const fn knob(
    name: &'static str,
    values: &'static [&'static str],
    readers: &'static [Program],
) -> Knob {
    Knob { name, values, readers, disruptive: false }
}

const fn disruptive(knob: Knob) -> Knob {
    Knob { disruptive: true, ..knob }
}

pub(super) const FIXED: &[Program] = &[];
pub(super) const VRRPD: &[Program] = &[Program::Vrrpd];
pub(super) const TCPCHECK: &[Program] = &[Program::Tcpcheck];
pub(super) const EVEN: &[&str] = &["0", "1"];
pub(super) const RARELY: &[&str] = &["0", "0", "0", "1"];
const PRIORITIES: &[&str] = &["100", "120", "140"];
const WEIGHTS: &[&str] = &["1", "2", "3"];

pub(super) const KNOBS: &[Knob] = &[
    knob("layout", &["vrrp", "dr", "nat", "local", "announce", "rules"], FIXED),
    knob("directors", &["2", "2", "3"], FIXED),
    // d2 runs keepalived instead of vrrpd.
    knob("keepalived", RARELY, FIXED),
    // The schedule has no faults, so no request may fail.
    knob("planned", RARELY, FIXED),
    // As in the README, the directors rely on the defaults and have no priorities.
    knob("twins", &["0", "1", "1"], FIXED),
    knob("priority.d1", PRIORITIES, VRRPD),
    knob("priority.d2", PRIORITIES, VRRPD),
    knob("priority.d3", PRIORITIES, VRRPD),
    // Instance B has the priorities in reverse order.
    knob("crossed", EVEN, VRRPD),
    knob("has.B", &["0", "1", "1"], VRRPD),
    knob("has.C", EVEN, VRRPD),
    knob("renamed.A", RARELY, VRRPD),
    knob("renamed.B", RARELY, VRRPD),
    knob("vmac.A", EVEN, VRRPD),
    knob("vmac.B", EVEN, VRRPD),
    knob("vmac.C", EVEN, VRRPD),
    knob("vrid.B", &["52", "62"], VRRPD),
    knob("moving-vip", &["none", "A", "B"], VRRPD),
    knob("prefix", &["32", "24"], VRRPD),
    knob("group", EVEN, VRRPD),
    knob("nopreempt", RARELY, VRRPD),
    knob("routes", &["0", "1", "2"], VRRPD),
    disruptive(knob("unicast", &["0", "0", "1"], VRRPD)),
    disruptive(knob("version", &["2", "3"], VRRPD)),
    disruptive(knob("track", &["off", "off", "weight", "fault"], VRRPD)),
    knob("weight.s1", WEIGHTS, TCPCHECK),
    knob("weight.s2", WEIGHTS, TCPCHECK),
    knob("weight.s3", WEIGHTS, TCPCHECK),
    disruptive(knob("has.s2", &["1", "1", "1", "0"], TCPCHECK)),
    disruptive(knob("has.s3", &["1", "1", "0"], TCPCHECK)),
    knob("second-port", EVEN, TCPCHECK),
    knob("udp", EVEN, TCPCHECK),
    knob("ipv6", EVEN, TCPCHECK),
    knob("scheduler", &["rr", "wrr", "wlc"], TCPCHECK),
    knob("persistence", &["0", "0", "1"], TCPCHECK),
    knob("inhibit", EVEN, TCPCHECK),
    knob("sorry", EVEN, TCPCHECK),
    disruptive(knob("quorum", &["1", "3", "5"], TCPCHECK)),
    knob("sync", &["0", "0", "1"], Program::ALL),
    // The director runs our `keepalived` command instead of the separate daemons.
    knob("drop-in.d1", EVEN, FIXED),
    knob("drop-in.d2", EVEN, FIXED),
    knob("drop-in.d3", EVEN, FIXED),
    // The number of closed connections in the master's table when the steps begin.
    knob("closed", &["0", "0", "0", "0", "2000", "2000", "20000", "100000"], FIXED),
    // The directors follow the manual's fast recipe.
    knob("fast-failover", &["0", "0", "1"], FIXED),
    // tcpcheck has `--timeout 1s --fail-open`, and neither resets connections nor shares its drains.
    knob("fail-open", EVEN, FIXED),
];

pub(super) fn all_knobs() -> impl Iterator<Item = &'static Knob> {
    KNOBS.iter().chain(SITE_KNOBS).chain(JOB_KNOBS).chain(TIMING_KNOBS).chain(OPTION_KNOBS)
}

/// One setting with a valid value, written as `name=value`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    pub(super) knob: &'static Knob,
    pub(super) value: &'static str,
}

impl Setting {
    pub(crate) fn name(self) -> &'static str {
        self.knob.name
    }

    pub(crate) fn readers(self) -> &'static [Program] {
        self.knob.readers
    }

    pub(super) fn to_default(self) -> Self {
        Self { value: self.knob.values[0], ..self }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.knob.name, self.value)
    }
}

impl FromStr for Setting {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let find = |(name, value)| {
            let knob = all_knobs().find(|knob| knob.name == name)?;
            Some(Self { knob, value: knob.values.iter().find(|known| **known == value)? })
        };
        text.split_once('=').and_then(find).ok_or_else(|| ParseError::new(text, "setting"))
    }
}

/// A value for every setting. The text form lists those that differ from the default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings(BTreeMap<&'static str, Setting>);

impl Default for Settings {
    fn default() -> Self {
        Self(all_knobs().map(|knob| (knob.name, Setting { knob, value: knob.values[0] })).collect())
    }
}

impl Settings {
    /// Replaces the value of one setting.
    pub fn set(&mut self, setting: Setting) {
        self.0.insert(setting.name(), setting);
    }

    /// Returns the settings whose values differ from those in `other`.
    pub(crate) fn changes_from(&self, other: &Self) -> Vec<Setting> {
        self.0.values().filter(|setting| other.0[setting.name()] != **setting).copied().collect()
    }

    pub(crate) fn text(&self, name: &str) -> &'static str {
        self.0[name].value
    }

    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.text(name) == "1"
    }

    pub(crate) fn get<T: FromStr<Err: fmt::Debug>>(&self, name: &str) -> T {
        self.text(name).parse().expect("all values of a setting have its type")
    }

    /// The kind of cluster.
    pub fn layout(&self) -> Layout {
        self.get("layout")
    }

    pub(crate) fn tracking(&self) -> Tracking {
        self.get("track")
    }

    /// Returns true if the instances follow a tracker of this kind.
    pub(crate) fn tracks(&self, kind: &str) -> bool {
        self.tracking() != Tracking::Off && self.text("tracker") == kind && !self.instances().is_empty()
    }

    /// Returns true if the schedule is played on both keepalived and lvs-tools.
    pub fn is_compared(&self) -> bool {
        self.is_on("compare")
    }

    /// Returns true if the schedule consists of an admin's jobs.
    pub fn has_jobs(&self) -> bool {
        self.is_on("jobs")
    }

    pub(crate) fn directors(&self) -> &'static [Director] {
        &Director::ALL[..if self.layout() == Layout::Local { 2 } else { self.get("directors") }]
    }

    pub(crate) fn programs(&self) -> &'static [Program] {
        match self.layout() {
            Layout::Vrrp => VRRPD,
            Layout::Announce => TCPCHECK,
            Layout::Direct | Layout::Nat | Layout::Local | Layout::Rules => Program::ALL,
        }
    }

    pub(crate) fn software(&self, director: Director) -> Software {
        match (self.is_compared(), self.is_on("keepalived")) {
            (true, true) => Software::Original,
            (true, false) if self.text("original").parse() == Ok(director) => Software::Original,
            (true, false) => Software::DropIn,
            (false, true) if director == Director::D2 => Software::Peer,
            _ if self.is_on(&format!("drop-in.{director}")) && self.layout() != Layout::Announce => {
                Software::DropIn
            }
            _ => Software::Daemons,
        }
    }

    pub(crate) fn runs_keepalived(&self, director: Director) -> bool {
        matches!(self.software(director), Software::Peer | Software::Original)
    }

    pub(crate) fn instances(&self) -> Vec<Instance> {
        let is_configured = |i: &Instance| *i == Instance::A || self.is_on(&format!("has.{i}"));
        let has_vrrp = self.layout() != Layout::Announce && !self.is_on("standalone");
        Instance::ALL.iter().copied().filter(|i| has_vrrp && is_configured(i)).collect()
    }

    pub(crate) fn instance_name(&self, instance: Instance) -> String {
        if self.layout() == Layout::Rules {
            return format!("vrid-{}", self.vrid(instance));
        }
        let is_renamed = instance != Instance::C && self.is_on(&format!("renamed.{instance}"));
        format!("{instance}{}", if is_renamed { "2" } else { "" })
    }

    pub(crate) fn vrid(&self, instance: Instance) -> u8 {
        match instance {
            Instance::A => 51,
            Instance::B => self.get("vrid.B"),
            Instance::C => 53,
        }
    }

    pub(crate) fn uses_vmac(&self, instance: Instance) -> bool {
        self.is_on(&format!("vmac.{instance}"))
    }

    pub(crate) fn preempts(&self) -> bool {
        !self.is_on("nopreempt") && !self.is_on("twins")
    }

    /// The configured priority. Members of a sync group have equal priorities, because they would flap otherwise.
    pub(crate) fn priority(&self, director: Director, instance: Instance) -> u8 {
        if self.is_on("twins") {
            return DEFAULT_PRIORITY;
        }
        // On a compared site, no election may be a race.
        let is_preferred = self.is_compared() && director == Director::D1;
        if self.is_compared() && instance == Instance::A && self.text("start") == "owner" {
            // With a larger gap, the phase of the advertisements would decide whether a short outage causes a failover.
            return if is_preferred { 255 } else { 235 };
        }
        let priority: u8 = if is_preferred { 120 } else { self.get(&format!("priority.{director}")) };
        let is_reversed = instance == Instance::B && self.is_on("crossed") && !self.is_on("group");
        if is_reversed { 240 - priority } else { priority }
    }

    pub(crate) fn vips(&self, instance: Instance) -> Vec<Prefix> {
        let has_moving_vip = self.text("moving-vip").parse() == Ok(instance);
        let prefix =
            |addr: IpAddr| Prefix { addr, len: if addr.is_ipv4() { self.get("prefix") } else { 64 } };
        [instance.vip()].into_iter().chain(has_moving_vip.then_some(MOVING_VIP)).map(prefix).collect()
    }

    /// The destination of instance A's virtual route and the source of its virtual rule.
    pub(crate) fn route_and_rule(&self) -> Option<(Prefix, Prefix)> {
        let variant: u8 = self.get("routes");
        let network = |second| Prefix { addr: [10, second, variant, 0].into(), len: 24 };
        (variant != 0).then(|| (network(9), network(8)))
    }

    pub(crate) fn has_sync(&self) -> bool {
        let is_needed =
            self.layout() == Layout::Rules || self.layout() == Layout::Local && !self.has_own_server();
        !self.is_on("standalone") && (is_needed || (self.layout() != Layout::Vrrp && self.is_on("sync")))
    }

    /// Returns true if the directors synchronize their connections without `--sync-connections`.
    pub(crate) fn syncs_by_default(&self) -> bool {
        self.layout() == Layout::Rules && self.is_on("twins")
    }

    /// Returns true if each director's only real server is itself.
    pub(crate) fn has_own_server(&self) -> bool {
        self.layout() == Layout::Local && self.is_on("own-server")
    }

    pub(crate) fn scheduler(&self) -> &'static str {
        if self.is_on("fast-failover") { "mh" } else { self.text("scheduler") }
    }

    /// Returns true if a failed server first gets weight 0, and is removed later, which is the default with a rules file.
    pub(crate) fn has_reset_after(&self) -> bool {
        self.layout() == Layout::Rules && !self.is_on("fail-open")
    }

    /// Returns true if the directors share their drains, which needs resets.
    pub(crate) fn shares_drains(&self) -> bool {
        self.has_reset_after()
    }

    /// Returns true if a failed server stays in the table with weight 0. `--quiescent` skips persistent services.
    pub(crate) fn keeps_failed_servers(&self) -> bool {
        let is_quiescent = self.is_on("fast-failover") && !self.is_on("persistence");
        self.is_on("inhibit") || (is_quiescent && !self.has_reset_after())
    }

    pub(crate) fn has_sorry_server(&self) -> bool {
        self.layout() != Layout::Local && self.is_on("sorry")
    }

    /// The real servers that exist, whether the configuration has them or not.
    pub(crate) fn servers(&self) -> &'static [Server] {
        match self.layout() {
            Layout::Vrrp => &[],
            Layout::Local => &Server::ALL[..2],
            Layout::Direct | Layout::Nat | Layout::Announce | Layout::Rules => Server::ALL,
        }
    }

    pub(crate) fn configured_servers(&self) -> Vec<Server> {
        let is_fixed = |server: &Server| *server == Server::S1 || self.layout() == Layout::Local;
        let mut servers = self.servers().to_vec();
        servers.retain(|s| is_fixed(s) || self.is_on(&format!("has.{s}")));
        servers.sort_by_key(|server| self.text("order").find(&server.to_string()));
        servers
    }

    pub(crate) fn weight(&self, server: Server) -> u32 {
        self.get(&format!("weight.{server}"))
    }

    /// The host on which a real server runs.
    pub(crate) fn host_of(&self, server: Server) -> Node {
        match self.layout() {
            Layout::Local => Node::Director(Director::ALL[server as usize]),
            _ => Node::Server(server),
        }
    }

    pub(crate) fn services(&self) -> Vec<VirtualService> {
        let ipv4 = match self.layout() {
            Layout::Nat => Forward::Masq,
            Layout::Direct if self.is_on("tunnel") => Forward::Tunnel(Tunnel::Ipip),
            _ => Forward::Route,
        };
        let service = |protocol, instance: Instance, port, forward| VirtualService {
            protocol,
            vip: Endpoint::new(instance.vip(), port),
            forward,
        };
        let has_ipv6 = self.is_on("ipv6") && self.layout() != Layout::Local;
        let all = [
            (true, service(Protocol::Tcp, Instance::A, MAIN_PORT, ipv4)),
            (self.is_on("second-port"), service(Protocol::Tcp, Instance::A, SECOND_PORT, ipv4)),
            (self.is_on("udp"), service(Protocol::Udp, Instance::A, UDP_PORT, ipv4)),
            (has_ipv6, service(Protocol::Tcp, Instance::C, MAIN_PORT, Forward::Route)),
        ];
        let has_ipvs = self.layout() != Layout::Vrrp;
        all.into_iter().filter_map(|(is_on, service)| (has_ipvs && is_on).then_some(service)).collect()
    }
}

/// A `virtual_server` of the configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VirtualService {
    pub(crate) protocol: Protocol,
    pub(crate) vip: Endpoint,
    pub(crate) forward: Forward,
}

impl VirtualService {
    pub(crate) fn key(self) -> ServiceKey {
        ServiceKey::Addr { protocol: self.protocol, vip: self.vip }
    }

    pub(crate) fn is_main(self) -> bool {
        self.vip == Endpoint::new(Instance::A.vip(), MAIN_PORT)
    }

    /// The forwarding method, as the value of `lb_kind` and as an option of ipvsadm.
    pub(crate) fn method(self) -> (&'static str, &'static str) {
        match self.forward {
            Forward::Masq => ("NAT", "-m"),
            Forward::Tunnel(_) => ("TUN", "-i"),
            _ => ("DR", "-g"),
        }
    }

    /// The address and port that a host has as a real server of this service.
    pub(crate) fn endpoint(self, host: Node) -> Endpoint {
        Endpoint::new(host.address(Family::of(self.vip.addr)), self.vip.port)
    }
}

impl fmt::Display for VirtualService {
    /// Writes the name that `tcpcheck status` uses.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.vip, if self.protocol == Protocol::Udp { "/udp" } else { "" })
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changes: Vec<_> = self.changes_from(&Self::default()).iter().map(Setting::to_string).collect();
        f.write_str(&changes.join(" "))
    }
}

impl FromStr for Settings {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut settings = Self::default();
        for word in text.split_whitespace() {
            settings.set(word.parse()?);
        }
        Ok(settings)
    }
}
