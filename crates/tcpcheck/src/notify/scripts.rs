//! Selects the script for an event (`notify_up`, `notify_down`, `quorum_up`, `quorum_down`), and sets the limits for
//! running them.

use std::collections::HashSet;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::Command;

use crate::config::build_checks::ServerId;
use crate::config::service_names::name;
use crate::monitor::MonitoredService;
use crate::monitor::event::{Event, EventKind};

/// The limit of concurrent scripts. Each holds two descriptors, and a mass failure must not overload this host.
pub(super) const MAX_CONCURRENT_SCRIPTS: usize = 32;

/// How long shutdown waits for queued scripts to start.
pub(super) const SHUTDOWN_WAIT: Duration = Duration::from_secs(3);

/// A script that an event triggers.
pub(super) struct ScriptCall<'a> {
    /// The name of the virtual server or real server that the event is about, as the log shows it.
    pub(super) subject: String,
    pub(super) keyword: &'static str,
    /// None if the configuration has no script for the event.
    pub(super) command: Option<&'a Command>,
}

/// Names a virtual server, or a real server in it, as the log does.
fn subject(service: &str, server: Option<Endpoint>) -> String {
    server.map_or_else(|| service.to_owned(), |server| format!("{service}: real server {server}"))
}

/// Returns the log names of the virtual servers that have any notify script, and of all their real servers.
pub(super) fn subjects(config: &Config) -> HashSet<String> {
    let mut subjects = HashSet::new();
    for vs in config.virtual_servers.iter().filter(|vs| vs.notifiers().next().is_some()) {
        let name = name(vs);
        subjects.extend(vs.real_servers.iter().map(|server| subject(&name, Some(*server.endpoint))));
        subjects.insert(name);
    }
    subjects
}

/// Returns the notify script call for an up, down or quorum event, or `None` for any other event.
pub(super) fn of_event<'a>(config: &'a Config, event: &Event) -> Option<ScriptCall<'a>> {
    let vs = config.virtual_servers.get(event.vs as usize)?;
    let server = |u: &ServerId| vs.real_servers.get(u.rs as usize);
    let (server, keyword, command) = match &event.kind {
        EventKind::Up(u, e) | EventKind::Found(u, e) => {
            (Some(*e), "notify_up", server(u)?.notify_up.as_deref())
        }
        EventKind::Down(u, e, _) | EventKind::Left(u, e) => {
            (Some(*e), "notify_down", server(u)?.notify_down.as_deref())
        }
        EventKind::QuorumGained => (None, "quorum_up", vs.quorum_up.as_ref()),
        EventKind::QuorumLost(_) | EventKind::QuorumLeft => (None, "quorum_down", vs.quorum_down.as_ref()),
        _ => return None,
    };
    Some(ScriptCall { subject: subject(&event.service, server), keyword, command })
}

/// Returns the events that `omega` reports at shutdown. As in keepalived, each server in service goes down, and then the
/// quorum, even if that is already lost.
pub(super) fn events_at_stop(services: &[MonitoredService]) -> Vec<Event> {
    let mut events = Vec::new();
    for service in services.iter().filter(|service| *service.config().omega) {
        let mut add = |kind| events.push(service.event(kind));
        for (id, config, server) in service.servers() {
            if server.health().up && !service.is_sorry_active() {
                add(EventKind::Left(id, *config.endpoint));
            }
        }
        add(EventKind::QuorumLeft);
    }
    events
}
