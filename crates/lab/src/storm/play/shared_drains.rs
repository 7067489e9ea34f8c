//! Plays drains and evacuations with `--share-drains`, and tells the client which servers it must never reach.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::Drained;

use super::director::DirectorHost;
use super::{Cluster, control};
use crate::storm::check::Outcome;
use crate::storm::plan::{Director, DrainMode, Instance, Node, Program, Server};
use crate::{SECONDS, pause};

/// Longer than a confirmation takes in a healthy cluster.
const CONFIRMATION_TIME: Duration = Duration::from_millis(100);

/// The evacuations, by the names of their servers. The client's thread has a clone.
#[derive(Clone, Default)]
pub(super) struct Evacuations(Arc<Mutex<BTreeMap<String, Progress>>>);

enum Progress {
    Running,
    /// Every director has confirmed. These have rebooted since, and have not been seen to know of it again.
    Confirmed(BTreeSet<Director>),
}

impl Evacuations {
    /// Returns true if the client should close its connections to a server, as that server's application would.
    pub(super) fn is_leaving(&self, server: &str) -> bool {
        self.lock().contains_key(server)
    }

    /// Returns the servers that no director may give a new client.
    pub(super) fn forbidden(&self) -> BTreeSet<String> {
        let is_certain =
            |progress: &Progress| matches!(progress, Progress::Confirmed(unsure) if unsure.is_empty());
        self.lock()
            .iter()
            .filter(|(_, progress)| is_certain(progress))
            .map(|(name, _)| name.clone())
            .collect()
    }

    pub(super) fn end(&self, server: Node) {
        self.lock().remove(&server.to_string());
    }

    /// Records a reboot. Behind a fault, that director can become master before it has learned any drain.
    pub(super) fn reboot(&self, director: Director) {
        for progress in self.lock().values_mut() {
            if let Progress::Confirmed(unsure) = progress {
                unsure.insert(director);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Progress>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// Records the result of a drain or a resume that was sent to `director`.
    pub(super) fn record_shared_drain(
        &mut self,
        director: Director,
        server: Server,
        mode: Option<DrainMode>,
        outcome: Outcome,
    ) {
        if outcome != Outcome::Refused {
            pause(CONFIRMATION_TIME);
            let is_confirmed = outcome == Outcome::Accepted && self.is_confirmed(director, server);
            self.expected.share_drain(server, mode, is_confirmed);
        }
    }

    /// Evacuates a server on a director that has the VIP, if there is one.
    pub(super) fn evacuate(&mut self, server: Server) {
        let vip = Instance::A.vip().to_string();
        let Some((&master, host)) = self.directors.iter().find(|(_, director)| director.host.holds(&vip))
        else {
            return;
        };

        let name = Node::Server(server).to_string();
        self.evacuations.lock().insert(name.clone(), Progress::Running);
        let has_succeeded = host.run(&format!("tcpcheck drain {} --evacuate --wait 10s", address(server)));
        let is_confirmed = has_succeeded && self.is_confirmed(master, server);
        self.expected.evacuate(server, is_confirmed);

        if is_confirmed {
            self.journal.note(format!("every director has confirmed the evacuation of {server}"));
            self.evacuations.lock().insert(name, Progress::Confirmed(BTreeSet::new()));
        } else {
            self.evacuations.end(Node::Server(server));
        }
    }

    /// Asks the rebooted directors whether they know of the evacuations again.
    pub(super) fn review_evacuations(&self) {
        for &server in self.expected.settings.servers() {
            let name = Node::Server(server).to_string();
            let mut unsure = match self.evacuations.lock().get(&name) {
                Some(Progress::Confirmed(unsure)) => unsure.clone(),
                _ => continue,
            };

            unsure.retain(|id| {
                let director = &self.directors[id];
                let status =
                    control::request(&director.host, Program::Tcpcheck, "status", None, SECONDS).text;
                let status: serde_json::Value =
                    serde_json::from_str(status.trim_start_matches("ok\n")).unwrap_or_default();
                let mut evacuated = status["evacuated"].as_array().into_iter().flatten();
                director.is_run_full() || !evacuated.any(|known| *known == address(server).to_string())
            });
            self.evacuations.lock().insert(name, Progress::Confirmed(unsure));
        }
    }

    /// Returns true if all other directors have repeated the server's entry on `director`, and could save it.
    fn is_confirmed(&self, director: Director, server: Server) -> bool {
        let reply = control::request(
            &self.hosts[&Node::Director(director)],
            Program::Tcpcheck,
            "confirmations",
            None,
            SECONDS,
        );
        let state: Confirmations =
            serde_json::from_str(reply.text.trim_start_matches("ok\n")).unwrap_or_default();

        let lists = state.directors.iter().filter_map(|other| other.missing.as_ref());
        let confirmed = lists.filter(|missing| !missing.contains(&Drained::Host(address(server)))).count();
        confirmed + 1 == self.directors.len() && !self.directors.values().any(DirectorHost::is_run_full)
    }
}

fn address(server: Server) -> IpAddr {
    Node::Server(server).address(Family::Inet)
}
