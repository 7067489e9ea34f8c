//! Formats events for the notification FIFOs (`lvs_notify_fifo`, `notify_fifo`).

use lvs_core::conf::Config;

use crate::config::service_names;
use crate::monitor::event::{Event, EventKind};

/// Returns the FIFO line for an event, or `None` if keepalived writes no line for it.
pub(super) fn line(config: &Config, event: &Event) -> Option<String> {
    let vs = config.virtual_servers.get(event.vs as usize)?;
    let (server, state) = match &event.kind {
        EventKind::Up(_, endpoint) | EventKind::Found(_, endpoint) => (Some(endpoint), "UP"),
        EventKind::Down(_, endpoint, _) | EventKind::Left(_, endpoint) => (Some(endpoint), "DOWN"),
        EventKind::QuorumGained => (None, "UP"),
        EventKind::QuorumLost(_) | EventKind::QuorumLeft => (None, "DOWN"),
        _ => return None,
    };
    let service = service_names::service(vs);
    Some(match server {
        Some(endpoint) => format!("RS {} {service} {state}\n", service_names::server(config, vs, endpoint)),
        None => format!("VS {service} {state}\n"),
    })
}
