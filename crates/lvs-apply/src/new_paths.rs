//! Finds the paths that clients would take for the first time, and the controls for each. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::paths::{Mark, MarkRules, Method, Path, Target};
use lvs_protocol::plan::{Server, Service, Vip};

use crate::director::{Director, addresses};

/// The firewall's rules for the marks of all services.
pub(crate) type Marks = BTreeMap<Mark, MarkRules>;

/// A path of the running or the planned configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConfiguredPath<'a> {
    pub path: Path,
    /// `None` for a sorry server.
    pub server: Option<&'a Server>,
    /// True if the target comes from a firewall rule.
    pub is_marked: bool,
    /// True if clients reach the VIP on this director, and the server gets some of them.
    pub has_clients: bool,
}

impl ConfiguredPath<'_> {
    /// Returns the server's address with the port that the configuration gives it, which may be 0.
    pub(crate) fn configured_address(&self) -> SocketAddr {
        self.server.map_or(self.path.server, |server| server.address)
    }
}

/// The paths on which clients are served today.
#[derive(Default)]
pub(crate) struct Today {
    targets: BTreeSet<Target>,
    /// The VIP and the server of each path with direct routing.
    direct: BTreeSet<(IpAddr, IpAddr)>,
    by_target: BTreeMap<(Method, Target), Path>,
    by_server: BTreeMap<(Method, IpAddr), Path>,
    by_vip: BTreeMap<(Method, IpAddr), Path>,
    by_method: BTreeMap<Method, Path>,
}

impl Today {
    fn add(&mut self, path: Path, director: &Director) {
        let (vip, server) = (path.target.address.ip(), path.server.ip());
        self.targets.insert(path.target);
        if path.method == Method::Direct {
            self.direct.insert((vip, server));
        }
        // This host cannot probe itself.
        if !director.own_addresses.contains(&server) {
            self.by_target.insert((path.method, path.target), path);
            self.by_server.insert((path.method, server), path);
            self.by_vip.insert((path.method, vip), path);
            self.by_method.insert(path.method, path);
        }
    }

    pub(crate) fn serves_target(&self, path: &Path) -> bool {
        self.targets.contains(&path.target)
    }

    /// Returns true if the server of `path` gets clients of its VIP by direct routing, on any port.
    pub(crate) fn routes_directly(&self, path: &Path) -> bool {
        self.direct.contains(&(path.target.address.ip(), path.server.ip()))
    }

    /// Returns the paths with which to compare a failed probe of `path`, the most significant first.
    ///
    /// Firewalls and listeners differ by port, so that is a path to the same target if there is one. A path to
    /// another target adds evidence only about a server or a method that the first one lacks.
    pub(crate) fn controls_of(&self, path: &Path) -> Vec<Path> {
        let by_target = |method| self.by_target.get(&(method, path.target)).copied();
        let Some(first) = by_target(path.method).or(by_target(Method::Direct)) else {
            return Vec::from_iter(self.similar_to(path));
        };

        match self.similar_to(path) {
            Some(other) if other.server.ip() == path.server.ip() || other.method != first.method => {
                vec![first, other]
            }
            _ => vec![first],
        }
    }

    /// Returns a path to any port. A new server probably has the firewall of the others, above all of the same VIP.
    fn similar_to(&self, path: &Path) -> Option<Path> {
        for method in [path.method, Method::Direct] {
            let same_server = self.by_server.get(&(method, path.server.ip()));
            let same_vip = self.by_vip.get(&(method, path.target.address.ip()));
            if let Some(control) = same_server.or(same_vip).or(self.by_method.get(&method)) {
                return Some(*control);
            }
        }
        None
    }
}

/// Returns the planned paths that do not run, or that would get their first clients.
pub(crate) fn find<'a>(director: &'a Director, marks: &Marks) -> (Vec<ConfiguredPath<'a>>, Today) {
    let running = paths(director, &director.services.running, &director.vips.running, marks);
    let mut today = Today::default();
    for old in running.values().filter(|old| old.has_clients) {
        today.add(old.path, director);
    }
    let mut planned = paths(director, &director.services.planned, &director.vips.planned, marks);
    planned.retain(|path, new| running.get(path).is_none_or(|old| new.has_clients && !old.has_clients));
    (planned.into_values().collect(), today)
}

fn paths<'a>(
    director: &Director,
    services: &'a [Service],
    vips: &[Vip],
    marks: &Marks,
) -> BTreeMap<Path, ConfiguredPath<'a>> {
    let has_vrrpd = !director.vips.running.is_empty() || !director.vips.planned.is_empty();
    let vips = addresses(vips);
    let mut found = BTreeMap::new();
    for service in services {
        for (target, is_marked) in targets(service, marks) {
            let vip = target.address.ip();
            let is_reached = !has_vrrpd || vips.contains(&vip) || director.own_addresses.contains(&vip);
            for server in &service.servers {
                let path = path(target, server.address, server.method);
                let is_in_table = server.is_kept || server.health.error().is_none();
                let has_clients = is_reached && is_in_table && server.is_wanted();
                found.insert(path, ConfiguredPath { path, server: Some(server), is_marked, has_clients });
            }
            if let Some((address, method)) = service.sorry_server {
                let path = path(target, address, method);
                found.entry(path).or_insert(ConfiguredPath {
                    path,
                    server: None,
                    is_marked,
                    has_clients: false,
                });
            }
        }
    }
    found
}

/// Returns the targets of a service, each with true if it comes from a firewall rule.
fn targets(service: &Service, marks: &Marks) -> Vec<(Target, bool)> {
    let mut targets = Vec::new();
    for &address in &service.addresses {
        targets.push((Target { address, protocol: service.protocol }, false));
    }
    for mark in &service.marks {
        if let Some(MarkRules::Set(marked)) = marks.get(mark) {
            targets.extend(marked.iter().map(|target| (*target, true)));
        }
    }
    targets
}

fn path(target: Target, mut server: SocketAddr, method: Method) -> Path {
    // Only NAT can change the port.
    if method != Method::Nat || server.port() == 0 {
        server.set_port(target.address.port());
    }
    Path { target, server, method }
}
