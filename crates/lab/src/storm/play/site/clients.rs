//! What a site's clients experience.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::Prefix;
use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::rtnl::Address;

use crate::storm::compare::{Key, Topic};
use crate::storm::plan::topology::{IDENTITY_PORT, MAIN_PORT, NIC};
use crate::storm::plan::{Instance, Layout, Node, Settings};
use crate::storm::play::Cluster;
use crate::storm::play::client::{source, tcp_request, udp_request};
use crate::storm::play::network::{route_via, with_link};
use crate::tools::traffic::connect;

/// A client that waits longer hangs. The time allows for one retransmission.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The kernel synchronizes a connection only after its first packets.
const REQUESTS_PER_CONNECTION: usize = 3;

pub(super) struct Clients {
    /// The connections that stay open from one step to the next, each with the name of the host that answers it.
    open: BTreeMap<SocketAddr, (TcpStream, String)>,
    /// The server that has last answered each fixed client.
    last_servers: BTreeMap<IpAddr, String>,
}

impl Clients {
    /// Gives the client host the addresses of the fixed clients.
    pub(super) fn new(cluster: &Cluster) -> Self {
        for client in fixed_clients(cluster.layout()) {
            for (node, host) in &cluster.hosts {
                match node {
                    Node::Client => with_link(host, NIC, |rtnl, link| {
                        Ok(rtnl.add_address(&Address::new(link, Prefix::host(client)))?)
                    }),
                    Node::Server(_) | Node::Sorry if cluster.layout() == Layout::Nat => {
                        route_via(host, client, Instance::A.vip());
                    }
                    _ => {}
                }
            }
        }
        Self { open: BTreeMap::new(), last_servers: BTreeMap::new() }
    }

    /// Uses the open connections and replaces them. The calling thread must be in the client's network namespace.
    pub(super) fn observe(&mut self, settings: &Settings) -> BTreeMap<Key, String> {
        let mut targets: BTreeSet<_> = settings
            .instances()
            .iter()
            .map(|instance| SocketAddr::new(instance.vip(), IDENTITY_PORT))
            .collect();
        let mut state = BTreeMap::new();
        for service in settings.services() {
            let target = SocketAddr::from(service.vip);
            if service.protocol == Protocol::Udp {
                let answer = udp_request(source(settings.layout(), target.ip()), target);
                state.insert(Topic::Client.key(Node::Client, target), describe(target, answer.as_ref()));
            } else {
                targets.insert(target);
            }
        }
        let mut previous = std::mem::take(&mut self.open);
        thread::scope(|scope| {
            let start = |target| {
                let old = previous.remove(&target);
                scope.spawn(move || {
                    (
                        target,
                        old.map(|(stream, name)| (tcp_request(&stream), name)),
                        open(settings.layout(), target),
                    )
                })
            };
            for thread in targets.into_iter().map(start).collect::<Vec<_>>() {
                let (target, old, new) = thread.join().expect("a client thread");
                if let Some((old, name)) = old {
                    let fate = old.map_or_else(|error| failure(&error), |_| "kept");
                    state.insert(
                        Topic::Connection.key(Node::Client, format!("{target} to {name}")),
                        fate.to_owned(),
                    );
                }
                let answer = describe(target, new.as_ref().map(|(_, name)| name));
                state.insert(Topic::Client.key(Node::Client, target), answer);
                self.open.extend(new.map(|new| (target, new)));
            }
        });
        let main = SocketAddr::new(Instance::A.vip(), MAIN_PORT);
        if settings.text("hash") != "none" && self.open.contains_key(&main) {
            for client in fixed_clients(settings.layout()) {
                let answer = connect(main, Some(client), TIMEOUT).and_then(|stream| tcp_request(&stream));
                let last =
                    answer.as_ref().ok().and_then(|name| self.last_servers.insert(client, name.clone()));
                if let Some(last) = last.filter(|_| settings.is_on("persistence")) {
                    state.insert(
                        Topic::Choice.key(Node::Client, format!("{main} from {client} earlier")),
                        last,
                    );
                }
                let answer = answer.unwrap_or_else(|error| failure(&error).to_owned());
                state.insert(Topic::Choice.key(Node::Client, format!("{main} from {client}")), answer);
            }
        }
        state
    }
}

fn fixed_clients(layout: Layout) -> impl Iterator<Item = IpAddr> {
    (41..=46).map(move |last| [10, u8::from(layout == Layout::Nat), 0, last].into())
}

/// Describes who responded. The choice of real server is compared only for the fixed clients.
fn describe(target: SocketAddr, answer: Result<&String, &anyhow::Error>) -> String {
    match answer {
        Err(error) => failure(error).to_owned(),
        Ok(name) if target.port() != IDENTITY_PORT && name != "sorry" => "a real server".to_owned(),
        Ok(name) => name.clone(),
    }
}

/// Returns a new connection and the name of the host that answers it.
fn open(layout: Layout, target: SocketAddr) -> Result<(TcpStream, String)> {
    let stream = connect(target, Some(source(layout, target.ip())), TIMEOUT)?;
    let answers = (0..REQUESTS_PER_CONNECTION).map(|_| tcp_request(&stream)).collect::<Result<Vec<_>>>();
    Ok((stream, answers?.swap_remove(0)))
}

fn failure(error: &anyhow::Error) -> &'static str {
    match error.downcast_ref().map(io::Error::kind) {
        Some(ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::HostUnreachable) => "no answer",
        _ => "reset",
    }
}
