//! What a site observes after one step.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::storm::plan::topology::ALL_VIPS;
use crate::storm::plan::{Node, keywords};

keywords! {
    /// A kind of observation. The kinds that matter most to a site come first.
    Topic {
        /// Who answers a new connection.
        Client = "client",
        /// Whether connections that were open before the step still work, are reset or hang.
        Connection = "connection",
        /// The real server that a hashing scheduler picks for one of some fixed clients.
        Choice = "choice",
        /// An address of a host.
        Address = "address",
        /// A service of the IPVS table, with its real servers, or a sync daemon.
        Table = "table",
        /// The kernel's order of a service's real servers.
        Sequence = "sequence",
        /// The routes to one destination.
        Route = "route",
        /// The policy rules of one priority.
        Rule = "rule",
        /// A network interface.
        Interface = "interface",
        /// The exit status of keepalived or of its configuration test.
        Exit = "exit",
        /// The additions and removals of an address.
        Move = "move",
        /// The starts and ends of a script with the same arguments.
        Script = "script",
        /// The lines in the notification FIFO about one subject.
        Fifo = "fifo",
        /// Two events in the opposite order.
        Order = "order",
        /// An event that comes much later than under keepalived.
        Delay = "delay",
        /// The credentials and the environment of a script, or the output of the original's configuration test.
        Context = "context",
        /// The running processes of one kind.
        Process = "process",
        /// A sysctl.
        Sysctl = "sysctl",
        /// The type, owner and mode of a file.
        File = "file",
        /// keepalived's log lines for the state changes of one subject.
        Log = "log",
    }
}

/// Names one thing that is observed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) topic: Topic,
    pub(crate) host: Node,
    pub(crate) subject: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    /// The time since the start of the step.
    pub(crate) at: Duration,
    pub(crate) key: Key,
    pub(crate) text: String,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Observation {
    /// What happened until the site was quiet again, in chronological order.
    pub(crate) events: Vec<Event>,
    /// The state after that.
    pub(crate) state: BTreeMap<Key, String>,
}

impl Observation {
    /// Returns the texts of the events with this key.
    pub(super) fn history(&self, key: &Key) -> Vec<&str> {
        self.events.iter().filter(|event| event.key == *key).map(|event| event.text.as_str()).collect()
    }

    /// Returns the hosts that have an address, other than on the loopback interface of a real server.
    pub(super) fn holders<'a>(&'a self, address: &'a str) -> impl Iterator<Item = Node> + 'a {
        let holds = move |(key, copies): &(&Key, &String)| {
            key.topic == Topic::Address
                && key.subject == address
                && copies.split(", ").any(|copy| !copy.contains(" on lo "))
        };
        self.state.iter().filter(holds).map(|(key, _)| key.host)
    }

    pub(super) fn has_no_duplicate_vip(&self) -> bool {
        ALL_VIPS.iter().all(|vip| self.holders(&vip.to_string()).count() < 2)
    }

    /// Returns the number of VRRP state changes.
    pub(super) fn transitions(&self) -> usize {
        self.events.iter().filter(|event| event.key.topic == Topic::Log).count()
    }
}

pub(super) fn is_vip(address: &str) -> bool {
    address.parse().is_ok_and(|address| ALL_VIPS.contains(&address))
}

/// Returns true if a client's request has failed.
pub(super) fn is_failure(answer: &str) -> bool {
    matches!(answer, "reset" | "no answer")
}

impl Topic {
    /// Returns true if the topic is about what happens during a step, and not about the state after it.
    pub(super) fn is_event(self) -> bool {
        matches!(self, Self::Move | Self::Script | Self::Fifo | Self::Log | Self::Order | Self::Delay)
    }

    pub(crate) fn key(self, host: Node, subject: impl fmt::Display) -> Key {
        Key { topic: self, host, subject: subject.to_string() }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} on {}", self.topic, self.subject, self.host)
    }
}
