//! Checks for tables that load successfully but would fail in operation.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;

use crate::addr::{Endpoint, Family};
use crate::conf::{Diag, Place, Severity};
use crate::ipvs::plan::Timeouts;
use crate::ipvs::scheduler::{Hashing, Scheduler};
use crate::ipvs::table::{
    ENGINES, Forward, MAX_NAME_BYTES, Protocol, SCHEDULERS, Server, Service, ServiceEntry, ServiceFlags,
    ServiceKey,
};
use crate::table_findings::Located;
use crate::text::spelling::nearest;

/// The number of slots in the `sh` and `dh` lookup tables, in the kernel's default configuration.
const HASH_SLOTS: u64 = 256;
const FTP_PORT: u16 = 21;
/// The kernel's default timeouts.
const DEFAULT_TIMEOUTS: Timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };

/// How this host reaches an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The address is configured on this host.
    Local,
    /// The address is on a directly connected network.
    Link,
    /// The address is reached through this gateway.
    Router(IpAddr),
    /// There is no route to the address.
    Nowhere,
}

/// Facts about the local host. Checks whose facts are missing are skipped or assume the kernel's defaults.
#[derive(Clone, Debug, Default)]
pub struct Host {
    /// How the real servers are reached.
    pub reach: BTreeMap<IpAddr, Reach>,
    /// The host's current IPVS connection timeouts.
    pub timeouts: Option<Timeouts>,
    /// A one-line description of the kernel setting that most harms clients of this table, if any.
    pub setting: Option<String>,
}

/// Checks a table and returns all findings in file order. Findings without a location come last.
pub fn warnings(located: &Located, host: &Host) -> Vec<Diag> {
    let mut all = Warnings { located, host, found: located.findings.clone(), reported: HashSet::new() };
    for (key, entry) in &located.table.services {
        all.service(*key, entry);
        for (endpoint, server) in &entry.servers {
            all.server(*key, *endpoint, server);
        }
    }
    if let Some(text) = host.setting.clone().filter(|_| !located.table.services.is_empty()) {
        all.found.push(Diag::new(Severity::Note, "setting", None, text));
    }
    all.found
        .sort_by_key(|d| d.at.as_ref().map_or((true, 0, Place::NONE), |e| (false, e.place.file, e.place)));
    all.found
}

struct Warnings<'a> {
    located: &'a Located,
    host: &'a Host,
    found: Vec<Diag>,
    /// The codes and locations that have been reported, to avoid duplicates.
    reported: HashSet<(&'static str, Place)>,
}

impl Warnings<'_> {
    fn add(
        &mut self,
        severity: Severity,
        code: &'static str,
        key: ServiceKey,
        server: Option<Endpoint>,
        text: &str,
        help: &str,
    ) {
        let at = self.located.excerpt((key, server));
        // A virtual server group has one service per VIP, but they share each real server's line. Report it once.
        if at.as_ref().is_some_and(|at| !self.reported.insert((code, at.place))) {
            return;
        }
        let message = match server {
            // A service by firewall mark has no port.
            Some(Endpoint { addr, port: 0 }) => format!("real server {addr} of {key}: {text}"),
            Some(endpoint) => format!("real server {endpoint} of {key}: {text}"),
            None => format!("{key}: {text}"),
        };
        let help = (!help.is_empty()).then(|| help.to_owned());
        self.found.push(Diag { help, ..Diag::new(severity, code, at, message) });
    }

    fn service(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        self.usable_servers(key, entry);
        self.unknown_modules(key, &entry.service);
        self.persistence(key, entry);
        self.passive_ftp(key, entry);
        self.hashing(key, entry);
        self.hash_slots(key, entry);
    }

    /// Warns if no real server can accept new clients.
    fn usable_servers(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let warn = Severity::Warning;
        if entry.servers.is_empty() {
            let text = "it has no real server: every client is refused".to_owned();
            self.add(warn, "no-server", key, None, &text, "");
        } else if entry.servers.values().all(|s| s.weight == 0) {
            let text = "every real server has weight 0: new clients are refused".to_owned();
            self.add(warn, "all-weights-zero", key, None, &text, "");
        }
    }

    fn server(&mut self, key: ServiceKey, endpoint: Endpoint, server: &Server) {
        let reach = self.host.reach.get(&endpoint.addr).copied();
        if self.address(key, endpoint, server, reach) {
            return;
        }
        let mut warn = |code, text: &str, help: &str| {
            self.add(Severity::Warning, code, key, Some(endpoint), text, help);
        };
        if server.lower > server.upper {
            let text = format!("lower threshold {} is above the upper one ({})", server.lower, server.upper);
            return self.add(Severity::Error, "thresholds", key, Some(endpoint), &text, "");
        }
        if let Some(vip) = key.vip().filter(|vip| vip.addr == endpoint.addr) {
            // NAT to another port of the VIP reaches a local listener and does not match this service again.
            if server.forward == Forward::Masq && vip.port != 0 && ![0, vip.port].contains(&endpoint.port) {
                return;
            }
            let text = "it is the virtual address itself: packets would go round in the director".to_owned();
            return warn("server-is-vip", &text, "write the real server's own address");
        }
        let direct = matches!(server.forward, Forward::Route);
        match reach {
            Some(Reach::Local) => warn(
                "own-address",
                "it is this director's own address: the kernel delivers locally, whatever the method says",
                "",
            ),
            Some(Reach::Router(router)) if direct => warn(
                "not-connected",
                &format!("direct routing cannot reach it behind the router {router}"),
                "connect the director to the real server's network, or use a tunnel (TUN) or NAT",
            ),
            Some(Reach::Nowhere) => warn("no-route", "this host has no route to it", ""),
            _ => {}
        }
    }

    /// Checks a real server's address. Returns true if it reported a finding, in which case route checks are pointless.
    fn address(
        &mut self,
        key: ServiceKey,
        endpoint: Endpoint,
        server: &Server,
        reach: Option<Reach>,
    ) -> bool {
        let addr = endpoint.addr;
        if let Some(what) = rejection_reason(addr, reach) {
            let text = format!("{addr} is {what}: the kernel refuses it");
            self.add(
                Severity::Error,
                "bad-server",
                key,
                Some(endpoint),
                &text,
                "write the address of a host",
            );
            return true;
        }
        let (own, service) = (Family::of(addr), key.family());
        if own != service && !matches!(server.forward, Forward::Tunnel(_)) {
            let text = format!(
                "an {} real server of an {} service needs a tunnel: the kernel refuses it",
                own.name(),
                service.name()
            );
            let help = "use a tunnel (TUN, -i), or a real server of the service's family";
            self.add(Severity::Error, "other-family", key, Some(endpoint), &text, help);
            return true;
        }
        // If the host's routes are known, the route check reports this instead.
        if addr.is_loopback() && reach.is_none() {
            let text = "it is a loopback address: each director delivers to itself";
            self.add(Severity::Warning, "own-address", key, Some(endpoint), text, "");
            return true;
        }
        false
    }

    fn hash_slots(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        // `sh` gives each server as many consecutive slots as its weight, and `dh` gives each one slot.
        let (weighted, help) = match entry.service.scheduler.as_str() {
            "sh" => (true, "scale the weights down until their sum is well below 256, or use scheduler mh"),
            "dh" => (false, "use at most 256 real servers"),
            _ => return,
        };
        let demands =
            entry.servers.values().map(|server| if weighted { u64::from(server.weight.max(1)) } else { 1 });
        // The order depends on when each server was added. Unless the smallest can come last and still get a slot, one may starve.
        let (total, smallest) = (demands.clone().sum::<u64>(), demands.min().unwrap_or(0));
        if total - smallest >= HASH_SLOTS {
            let text = format!(
                "scheduler {} has {HASH_SLOTS} slots, but the real servers need {total}: a server whose turn comes after the last slot gets no clients",
                entry.service.scheduler
            );
            self.add(Severity::Warning, "hash-slots", key, None, &text, help);
        }
    }

    /// Checks `sh` and `mh` services. Without the fallback flag, clients that hash to a server with weight 0 are
    /// refused. With `sh`, adding or removing a server also moves most clients.
    fn hashing(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let s = &entry.service;
        let Some(hashing) = s.hashing() else { return };
        let watched = self.located.watched.contains(&key);
        let inhibited = self.located.inhibited.get(&key).into_iter().flatten().copied();
        let zero = entry.servers.iter().filter(|(_, s)| s.weight == 0).map(|(e, _)| *e);
        // A file does not show the earlier weights of a server.
        let had_weight = true;
        let lacks_fallback =
            Scheduler::needs_fallback(&s.scheduler, had_weight) && !s.flags.has(ServiceFlags::SCHED_1);
        let refusing: Vec<Endpoint> =
            if lacks_fallback { zero.chain(inhibited).collect() } else { Vec::new() };
        for endpoint in refusing {
            let text = format!(
                "at weight 0 its clients are refused: scheduler {0} goes on sending them there",
                s.scheduler
            );
            let help = format!("set the flag {0} (-b {0})", Scheduler::flags_of(&s.scheduler)[0]);
            self.add(Severity::Warning, "hash-weight-zero", key, Some(endpoint), &text, &help);
        }
        if hashing == Hashing::Plain && watched && s.persistence.is_none() {
            let text = format!(
                "scheduler {} with checks that add and remove real servers: each change sends most clients to another \
                 server, because the service has no persistence",
                s.scheduler
            );
            let help = "scheduler mh moves only the clients of the server that changed";
            self.add(Severity::Warning, "sh-weights-change", key, None, &text, help);
        }
    }

    fn persistence(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let own = self.located.timeouts.map(|t| t.tcp).filter(|tcp| *tcp != 0);
        let idle = own.unwrap_or(self.host.timeouts.unwrap_or(DEFAULT_TIMEOUTS).tcp);
        // An idle UDP client has no connection to lose.
        let tcp = matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, .. } | ServiceKey::Mark { .. });
        let Some(persistence) = entry.service.persistence.filter(|persistence| tcp && *persistence > idle)
        else {
            return;
        };
        let is_assumed = own.is_none() && self.host.timeouts.is_none();
        let premise = if is_assumed { "with the default TCP timeout, " } else { "" };
        let text = format!(
            "{premise}a connection that is idle for {idle} s hangs, although persistence lasts {persistence} s"
        );
        let help = format!(
            "raise the TCP timeout of IPVS (ipvsctl --set {persistence} 0 0; a reboot undoes this, see \
             doc/balancing.md), or send TCP keepalives more often than every {idle} s"
        );
        self.add(Severity::Warning, "persistence-timeout", key, None, &text, &help);
    }

    /// Warns if no service takes the data connections of an FTP service. With NAT, the module `ip_vs_ftp` may expect them.
    fn passive_ftp(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let ServiceKey::Addr { protocol: Protocol::Tcp, vip } = key else { return };
        let is_nat = entry.servers.values().all(|server| server.forward == Forward::Masq);
        if vip.port != FTP_PORT || entry.service.persistence.is_some() || is_nat {
            return;
        }
        let takes_other_ports =
            |other: &ServiceKey| other.vip().is_none_or(|to| to == Endpoint::new(vip.addr, 0));
        if !self.located.table.services.keys().any(takes_other_ports) {
            let text = "without persistence, the data connections of passive FTP are refused";
            let help = "add -p 600, or persistence_timeout 600 in a keepalived.conf";
            self.add(Severity::Warning, "ftp-persistence", key, None, text, help);
        }
    }

    /// Reports an unknown scheduler or persistence engine. This is only a warning: another kernel may have a module for it.
    fn unknown_modules(&mut self, key: ServiceKey, s: &Service) {
        self.name(key, ("scheduler", "unknown-scheduler", "ip_vs_"), &s.scheduler, &SCHEDULERS);
        if let Some(engine) = &s.engine {
            self.name(key, ("persistence engine", "unknown-engine", "ip_vs_pe_"), engine, &ENGINES);
        }
    }

    fn name(
        &mut self,
        key: ServiceKey,
        (kind, code, module): (&str, &'static str, &str),
        name: &str,
        known: &[&str],
    ) {
        if known.contains(&name) {
            return;
        }
        let near = nearest(name, known.iter().copied());
        let help = near
            .map_or_else(|| format!("write one of {}", known.join(", ")), |n| format!("did you mean '{n}'?"));
        if name.len() > MAX_NAME_BYTES {
            let text = format!(
                "the name of {kind} '{name}' is too long: the kernel takes {MAX_NAME_BYTES} characters"
            );
            self.add(Severity::Error, code, key, None, &text, &help);
        } else {
            let text = format!(
                "{kind} '{name}' is unknown here; the kernel refuses it unless it has a module {module}{name}"
            );
            self.add(Severity::Warning, code, key, None, &text, &help);
        }
    }
}

/// Returns why the kernel rejects an address for a real server (`ip_vs_new_dest`, `ip_vs_genl_set_cmd`). A link-local
/// IPv6 address is allowed only if it is the director's own.
fn rejection_reason(addr: IpAddr, reach: Option<Reach>) -> Option<&'static str> {
    match addr {
        _ if addr.is_multicast() => Some("a multicast address"),
        _ if addr.is_unspecified() => Some("the unspecified address"),
        IpAddr::V4(a) if a.is_broadcast() => Some("the broadcast address"),
        IpAddr::V6(a) if a.is_unicast_link_local() && reach != Some(Reach::Local) => {
            Some("a link-local address, which is ambiguous without an interface")
        }
        _ => None,
    }
}
