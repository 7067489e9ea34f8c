//! Finds the side effects of adding a server, deleting one, or giving one the weight 0.

use std::net::SocketAddr;

use lvs_core::ipvs::scheduler::Scheduler;
use lvs_core::shell::word;
use lvs_core::text::pluralize;
use lvs_protocol::plan::{Server, Service};

use super::{Code, Level, Verdict, enumerate};
use crate::director::{Director, by_address, serves};

pub(crate) fn evaluate(director: &Director) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for (old, new) in director.service_pairs() {
        verdicts.extend(refused_share(old, new));
        verdicts.extend(old_drains(old, new));
        if let Some(old) = old {
            verdicts.extend(open_connections(old, new));
        }
    }
    verdicts
}

/// Finds the servers of weight 0 whose clients a hashing scheduler would begin to refuse.
fn refused_share(old: Option<&Service>, new: &Service) -> Option<Verdict> {
    if !new.servers.iter().any(Server::is_wanted) {
        return None;
    }

    let running = by_address(old.map_or(&[], |old| &old.servers));
    let mut idle = Vec::new();
    for server in &new.servers {
        let before = running.get(&server.address).copied();
        let is_old = old.zip(before).is_some_and(|(old, before)| refuses_clients(old, before, false));
        if refuses_clients(new, server, before.is_some_and(serves)) && !is_old {
            idle.push(server.address);
        }
    }
    if idle.is_empty() {
        return None;
    }

    let message =
        format!("{} would refuse the clients that hash to {} at weight 0", new.name, enumerate(idle));
    let [flag, ..] = Scheduler::flags_of(&new.scheduler);
    let help = format!("add -b {flag} to its -A line, or {flag} to its virtual_server block");
    Some(Code::Checks.at(Level::StrictFailure, message).with_help(help))
}

fn refuses_clients(service: &Service, server: &Server, had_weight: bool) -> bool {
    // tcpcheck sets the fallback flag during a drain.
    let lacks_fallback = service.lacks_fallback && !server.is_drained;
    server.weight == 0 && lacks_fallback && Scheduler::needs_fallback(&service.scheduler, had_weight)
}

/// Names the added servers that are drained. A drain outlasts the deletion of its server.
fn old_drains(old: Option<&Service>, new: &Service) -> Vec<Verdict> {
    let running = by_address(old.map_or(&[], |old| &old.servers));
    let mut verdicts = Vec::new();
    for &Server { address, is_drained, .. } in &new.servers {
        if is_drained && !running.contains_key(&address) {
            let message = format!("{}: {address} is still drained, so it would get no clients", new.name);
            // The plan does not say whether the port or its whole host was drained.
            let (port, host) = (drain_argument(address), address.ip());
            let help = format!("to end the drain, run: tcpcheck resume {port} || tcpcheck resume {host}");
            verdicts.push(Code::ServerState.note(message).with_help(help));
        }
    }
    verdicts
}

/// Names the deleted servers that have open connections.
fn open_connections(old: &Service, new: &Service) -> Option<Verdict> {
    let planned = by_address(&new.servers);
    let mut busy = Vec::new();
    let mut connections = 0;
    for server in &old.servers {
        if server.connections > 0 && !planned.contains_key(&server.address) {
            busy.push(server.address);
            connections += server.connections as usize;
        }
    }
    if busy.is_empty() {
        return None;
    }

    let connections = pluralize(connections, "open connection");
    let message = format!("{}: deleting {} breaks {connections}", new.name, enumerate(&busy));
    let servers = Vec::from_iter(busy.into_iter().map(drain_argument)).join(" ");
    let help = format!(
        "before you delete a server on the master, run there: tcpcheck drain {servers} --evacuate --wait 10m"
    );
    Some(Code::Removal.note(message).with_help(help))
}

fn drain_argument(server: SocketAddr) -> String {
    if server.port() == 0 { server.ip().to_string() } else { word(&server.to_string()).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{server, service};

    /// Returns a service without the fallback flag, whose third server has `weight` or does not exist.
    fn with_third_server((scheduler, weight): (&str, Option<u32>)) -> Service {
        let mut service = Service { scheduler: scheduler.to_owned(), lacks_fallback: true, ..service(111) };
        service.servers.extend(weight.map(|weight| Server { weight, ..server(3) }));
        service
    }

    #[test]
    fn weight_0_is_refused_only_if_the_change_costs_clients() {
        for (old, scheduler, is_refused) in [
            (("sh", None), "sh", true),
            (("sh", Some(1)), "sh", true),
            (("sh", Some(0)), "sh", false),
            (("rr", Some(0)), "sh", true),
            (("mh", None), "mh", false),
            (("mh", Some(1)), "mh", true),
        ] {
            let verdict =
                refused_share(Some(&with_third_server(old)), &with_third_server((scheduler, Some(0))));
            assert_eq!(verdict.is_some(), is_refused, "{old:?} to {scheduler}");
        }
    }
}
