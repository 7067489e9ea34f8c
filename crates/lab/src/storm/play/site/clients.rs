//! What a site's clients experience.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::Result;

use crate::storm::compare::{Key, Topic};
use crate::storm::plan::topology::{IDENTITY_PORT, MAIN_PORT};
use crate::storm::plan::{Instance, Layout, Node, Settings};
use crate::storm::play::client::{source, tcp_request};
use crate::tools::traffic::connect;

/// A client that waits longer hangs. The time allows for one retransmission.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The kernel synchronizes a connection only after its first packets.
const REQUESTS_PER_CONNECTION: usize = 3;

/// The connections that stay open from one step to the next, each with the name of the host that answers it.
#[derive(Default)]
pub(super) struct Clients(BTreeMap<SocketAddr, (TcpStream, String)>);

impl Clients {
    /// Uses the open connections and replaces them. The calling thread must be in the client's network namespace.
    pub(super) fn observe(&mut self, settings: &Settings) -> BTreeMap<Key, String> {
        let mut targets: BTreeSet<_> = settings
            .instances()
            .iter()
            .map(|instance| SocketAddr::new(instance.vip(), IDENTITY_PORT))
            .collect();
        targets.extend(
            (settings.layout() != Layout::Vrrp).then(|| SocketAddr::new(Instance::A.vip(), MAIN_PORT)),
        );
        let mut previous = std::mem::take(&mut self.0);
        let mut state = BTreeMap::new();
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
                let answer = match &new {
                    Err(error) => failure(error),
                    // Which real server the scheduler picks depends on the order in which they were added.
                    Ok((_, name)) if target.port() == MAIN_PORT && name != "sorry" => "a real server",
                    Ok((_, name)) => name,
                };
                state.insert(Topic::Client.key(Node::Client, target), answer.to_owned());
                self.0.extend(new.map(|new| (target, new)));
            }
        });
        state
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
