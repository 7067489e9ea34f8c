//! Decides whether the clients of each floating IP are served.
//!
//! The configuration does not say which ports should be open. A closed port is therefore a note, unless a tracker fails too.
//! So is an unfinished connection, which anyone can leave. A backup's SYNs travel the last hop of the clients' path, but their
//! failure is only a note as well: the master may run other programs, and its firewall may admit only the clients' networks.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::Instance;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_protocol::doctor::Service;
use lvs_protocol::vrrpd::Tracker;

use super::client_path::{self, FirstPacket, client_test};
use super::{gateways, ipvs_table};
use crate::config_summary::key_name;
use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::floating::{self, DATABASE_PORTS, WEB_PORTS};
use crate::observe::requests::Answer::{self, Accepted, Refused, Silent};
use crate::observe::sockets::{Listener, Progress, Sockets};
use crate::report::Severity::{Critical, Note};
use crate::report::{Code, Problems};

/// A port scan does not explain this many unfinished connections from one address.
const MIN_ATTEMPTS: usize = 3;

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) -> Vec<Service> {
    let (listeners, mut services) = (floating::services(evidence), Vec::new());
    for (vip, instance) in floating::vips(evidence) {
        let held_here = client_path::holds(evidence, vip);
        let verdicts = if let Some(cause) = client_path::vip_problem(evidence, vip, found) {
            vec![Service::failing(&vip, cause)]
        } else if let Some(sockets) = evidence.sockets.get() {
            let ip = FloatingIp { evidence, sockets, instance, vip, services: &listeners };
            if held_here { ip.on_master(found) } else { vec![ip.on_backup(found)] }
        } else {
            vec![Service::not_tested(&vip, "the sockets could not be read in time", "lvs-doctor")]
        };
        for verdict in verdicts {
            services.push(Service { held_here, is_floating: true, ..verdict });
        }
    }
    services
}

struct FloatingIp<'a> {
    evidence: &'a Evidence,
    sockets: &'a Sockets,
    instance: &'a Instance,
    vip: IpAddr,
    /// The listeners that may be its service, whichever address they are bound to.
    services: &'a [&'a Listener],
}

impl FloatingIp<'_> {
    fn at(&self, listener: &Listener) -> Endpoint {
        Endpoint::new(self.vip, listener.at.port)
    }

    fn name(&self, listener: &Listener) -> String {
        key_name(&ServiceKey::Addr { protocol: listener.protocol, vip: self.at(listener) })
    }

    /// Returns the answer of `addr` to a SYN for the port of `listener`, if one was sent.
    fn answer(&self, addr: IpAddr, listener: &Listener) -> Option<Answer> {
        if listener.protocol != Protocol::Tcp {
            return None;
        }
        self.evidence.probes.answers.get(&Endpoint::new(addr, listener.at.port)).copied()
    }
}

/// Why no client can use a port.
struct Obstacle {
    code: Code,
    cause: String,
    fix: String,
}

impl FloatingIp<'_> {
    fn on_master(&self, found: &mut Problems) -> Vec<Service> {
        let (evidence, vip) = (self.evidence, self.vip);
        if let Some(cause) = gateways::diagnose(evidence, vip, found) {
            return vec![Service::failing(&vip, &cause)];
        }
        let undelivered = client_path::undelivered(evidence, vip, found);
        let limit = client_path::distant_clients(&evidence.network, vip, true, found).or(undelivered);
        // Any port counts as a service once it has clients, for example SSH for SFTP.
        let mut listeners: Vec<_> = self.sockets.listeners.iter().filter(|l| self.is_on_vip(l)).collect();
        listeners.retain(|listener| self.services.contains(listener) || self.has_clients(listener));
        listeners.dedup_by_key(|listener| (listener.protocol, listener.at.port));
        if listeners.is_empty() {
            return Vec::from_iter(self.without_listener(found));
        }
        let mut services = Vec::new();
        for listener in &listeners {
            let name = self.name(listener);
            let Some(Obstacle { code, cause, fix }) = self.obstacle(listener) else {
                self.note_unfinished_connections(self.at(listener), found);
                services.push(self.open_port(listener, limit.clone()));
                continue;
            };
            if code == Code::NotAccepting || self.is_outage(listener, &listeners) {
                found.add(Critical, code, &name, &cause, &fix);
                services.push(Service::failing(&name, &cause));
            } else {
                found.add(Note, code, &name, &cause, &fix);
                services.push(self.not_tested(listener, &cause));
            }
        }
        services
    }

    /// A socket for `::` that refuses an IPv4 SYN is restricted to IPv6, unless the firewall has refused it.
    fn is_on_vip(&self, listener: &Listener) -> bool {
        let is_other_family = listener.at.addr.is_ipv6() && self.vip.is_ipv4();
        if is_other_family && self.answer(self.vip, listener) == Some(Refused) {
            return listener.covers(self.vip) && self.obstacle(listener).is_some();
        }
        listener.covers(self.vip)
    }

    fn has_clients(&self, listener: &Listener) -> bool {
        listener.protocol == Protocol::Tcp && !self.clients(self.at(listener), Progress::Connected).is_empty()
    }

    fn forwards(&self) -> bool {
        self.evidence.network.vips.get(&self.vip).is_some_and(|held| held.forwards)
    }

    fn has_failed_tracker(&self) -> bool {
        let Some(router) = self.evidence.router_of(self.vip) else { return false };
        router.failed_trackers().any(Tracker::watches_service)
    }

    fn obstacle(&self, listener: &Listener) -> Option<Obstacle> {
        let (name, program) = (self.name(listener), listener.program());
        let answer = self.answer(self.vip, listener);
        if !*self.instance.accept && answer != Some(Accepted) {
            let keyword = if *self.instance.strict { "vrrp_strict" } else { "no_accept" };
            let cause = format!("with {keyword}, the master drops the packets for {name}");
            let fix = fixes::edit_vrrp(self.evidence, &format!("remove {keyword}"));
            return Some(Obstacle { code: Code::StrictNoAccept, cause, fix });
        }
        let packet = FirstPacket::to_vip(self.evidence, listener.protocol, self.at(listener));
        if let Some(blocked) = packet.and_then(FirstPacket::blocked) {
            let cause = format!("the firewall drops new connections to {name} ({})", blocked.rule);
            return Some(Obstacle { code: Code::Firewall, cause, fix: blocked.fix });
        }
        let (why, fix) = match &listener.owner {
            Some(owner) if owner.is_stopped => {
                ("a signal has stopped it", format!("kill -CONT {}", owner.pid))
            }
            _ if answer == Some(Silent) && listener.backlog > 0 => (
                "its queue of connections is full",
                fixes::release(&self.instance.name, "repair the service"),
            ),
            _ => return None,
        };
        let cause = format!("{program} listens on {name}, but {why}");
        Some(Obstacle { code: Code::NotAccepting, cause, fix })
    }

    /// Returns true if the VIP has no use without the port of `blocked`. Sites close statistics ports on purpose, and a
    /// gateway needs no port at all.
    fn is_outage(&self, blocked: &Listener, services: &[&Listener]) -> bool {
        let port = blocked.at.port;
        let is_open = |l: &Listener| l.at.port != port && self.is_on_vip(l) && self.obstacle(l).is_none();
        if services.iter().copied().any(is_open) {
            return false;
        }

        blocked.at.addr == self.vip && blocked.protocol == Protocol::Tcp
            || !self.forwards() && (is_well_known(port) || !self.sockets.listeners.iter().any(is_open))
    }

    fn not_tested(&self, listener: &Listener, reason: &str) -> Service {
        Service::not_tested(&self.name(listener), reason, &client_test(listener.protocol, self.at(listener)))
    }

    /// A SYN from this host does not show that the network delivers the VIP's packets, so being served takes a client.
    /// `limit` describes the clients that cannot be served.
    fn open_port(&self, listener: &Listener, limit: Option<String>) -> Service {
        let (to, program) = (self.at(listener), listener.program());
        let clients = self.clients(to, Progress::Connected);
        let is_distant = clients.keys().any(|client| !self.evidence.network.is_on_link(*client));
        let Some(packet) = FirstPacket::to_vip(self.evidence, listener.protocol, to) else {
            return self.not_tested(listener, "the firewall rules cannot be listed");
        };
        if let Some(limit) = limit.or(if is_distant { None } else { packet.source_limit() }) {
            return self.not_tested(listener, &limit);
        }
        let doubt = match self.answer(self.vip, listener) {
            _ if self.has_failed_tracker() => "a tracker fails",
            _ if listener.backlog > 0 => "connections wait to be accepted",
            Some(Refused | Silent) => "a SYN from this host fails",
            _ if self.has_clients(listener) => {
                return Service::served_client(&self.name(listener), is_distant, "has connected lately");
            }
            _ if listener.protocol == Protocol::Tcp => "no client has connected lately",
            _ if listener.at.addr.is_unspecified() => "on all addresses, so it may reply from the wrong one",
            _ => "only a client can test UDP",
        };
        self.not_tested(listener, &format!("{program} listens, but {doubt}"))
    }

    /// Returns `None` for a VIP that is only the gateway of NAT real servers.
    fn without_listener(&self, found: &mut Problems) -> Option<Service> {
        let (vip, is_balancer) = (self.vip, !self.evidence.config.virtual_servers().is_empty());
        let empty_table = ipvs_table::empty_table(self.evidence, vip, found);
        if let Some(cause) = empty_table.or_else(|| ipvs_table::deleted_services(vip, found)) {
            return Some(Service::failing(&vip, &cause));
        }
        if is_balancer && self.forwards() {
            return None;
        }
        let mut cause = format!("no known service listens on {vip}");
        let elsewhere = self.services.iter().find(|l| !l.at.addr.is_loopback() || is_well_known(l.at.port));
        let has_other_vip =
            self.services.iter().any(|l| self.evidence.config.instance_of(l.at.addr).is_some());
        let test = client_test(Protocol::Tcp, Endpoint::new(vip, 0));
        if is_balancer || has_other_vip {
            return Some(Service::not_tested(&vip, &cause, &test));
        }
        if self.has_failed_tracker() {
            found.add(
                Critical,
                Code::NoListener,
                vip,
                &cause,
                &fixes::release(&self.instance.name, "repair the service"),
            );
            return Some(Service::failing(&vip, &cause));
        }
        if let Some(listener) = elsewhere {
            cause += &format!(", and {} listens on {} only", listener.program(), listener.at);
            let fix = format!("if it is to serve the VIP, let it listen on {}", self.at(listener));
            found.add(Note, Code::RipOnly, vip, &cause, &fix);
        } else if !self.forwards() && !self.sockets.listeners.iter().any(|listener| listener.covers(vip)) {
            found.add(Note, Code::NoListener, vip, &cause, "if it has a service, start it and track it");
        }
        Some(Service::not_tested(&vip, &cause, &test))
    }

    /// Counts the connections that other hosts have, or have just had, to a port.
    fn clients(&self, to: Endpoint, progress: Progress) -> BTreeMap<IpAddr, usize> {
        let mut counts = BTreeMap::new();
        for found in &self.sockets.connections {
            if found.local == to && found.progress == progress && !self.evidence.network.has(found.peer) {
                *counts.entry(found.peer).or_default() += 1;
            }
        }
        counts
    }

    fn note_unfinished_connections(&self, to: Endpoint, found: &mut Problems) {
        let (served, network) = (self.clients(to, Progress::Connected), &self.evidence.network);
        for (client, count) in self.clients(to, Progress::HalfOpen) {
            let is_on_link = network.is_on_link(client);
            if count >= MIN_ATTEMPTS && served.keys().all(|other| network.is_on_link(*other) != is_on_link) {
                let cause = format!("{count} connections from {client} to {to} have not completed");
                let fix = format!("ip route get {client} from {}  # if it is a real client", self.vip);
                return found.add(Note, Code::NoReplies, self.vip, &cause, &fix);
            }
        }
        for (client, count) in self.clients(to, Progress::Stalled) {
            // Behind a proxy or SNAT, one address stands for many clients, of which a few are always unreachable.
            if count >= MIN_ATTEMPTS && count >= served.get(&client).copied().unwrap_or(0) {
                let cause = format!("{count} connections from {client} to {to} keep losing large packets");
                let fix = format!("tracepath {client}  # the path may have a smaller MTU");
                return found.add(Note, Code::Mtu, self.vip, &cause, &fix);
            }
        }
    }

    fn on_backup(&self, found: &mut Problems) -> Service {
        if let Some(master) = self.evidence.daemons.master_of(&self.instance.name) {
            for listener in self.services {
                let (code, what) = match (self.answer(self.vip, listener), self.answer(master, listener)) {
                    (Some(Refused), Some(Accepted)) => {
                        (Code::RipOnly, "accepts that port at its own address only")
                    }
                    (Some(Refused), _) => (Code::NoListener, "refuses that port"),
                    (Some(Silent), Some(Accepted)) => {
                        (Code::VipUnreachable, "answers at its own address only")
                    }
                    _ => continue,
                };
                let (to, program) = (self.at(listener), listener.program());
                let cause = format!("{program} would serve {to} here, but the master {master} {what}");
                found.add(Note, code, to, &cause, &format!("on {master}: lvs-doctor"));
            }
        }
        match self.services.iter().find(|listener| self.answer(self.vip, listener) == Some(Accepted)) {
            Some(open) => Service::served(&self.at(open), "the master accepted a SYN from this host"),
            None => Service::on_standby(&self.vip),
        }
    }
}

fn is_well_known(port: u16) -> bool {
    WEB_PORTS.contains(&port) || DATABASE_PORTS.contains(&port)
}
