//! Finds the side effects of adding a server, deleting one, or giving one the weight 0.

use std::net::SocketAddr;

use lvs_core::ipvs::scheduler::Scheduler;
use lvs_core::shell::word;
use lvs_core::text::pluralize;
use lvs_protocol::plan::{Server, Service};

use super::{Code, Level, Verdict, enumerate};
use crate::director::{Director, by_address, serves};
use crate::mode::Origin;

pub(crate) fn evaluate(director: &Director, origin: Origin) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for (old, new) in director.service_pairs() {
        verdicts.extend(refused_share(old, new));
        verdicts.extend(old_drains(old, new));
        if let Some(old) = old {
            verdicts.extend(open_connections(old, new, origin));
            verdicts.extend(undrained_servers(old, new).filter(|_| origin == Origin::Stream));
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
    Some(Code::Checks.at(Level::Failure, message).with_help(help))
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

/// Names the deleted servers that have open connections. For a file that is not installed yet, that needs confirmation.
fn open_connections(old: &Service, new: &Service, origin: Origin) -> Option<Verdict> {
    let planned = by_address(&new.servers);
    let mut busy = Vec::new();
    let (mut connections, mut level) = (0, Level::Note);
    for server in &old.servers {
        if server.connections > 0 && !planned.contains_key(&server.address) {
            busy.push(server.address);
            connections += server.connections as usize;
            // An evacuation leaves only connections that have long been idle.
            if origin != Origin::Installed && !server.is_evacuated {
                level = Level::Unconfirmed;
            }
        }
    }
    if busy.is_empty() {
        return None;
    }

    let connections = pluralize(connections, "open connection");
    let message = format!("{}: deleting {} breaks {connections}", new.name, enumerate(&busy));
    Some(Code::Removal.at(level, message).with_help(advise_evacuation(busy)))
}

/// Names the deleted servers that are in service but idle. Their lines may have been cut off.
fn undrained_servers(old: &Service, new: &Service) -> Option<Verdict> {
    let planned = by_address(&new.servers);
    let mut deleted = Vec::new();
    for server in &old.servers {
        if !server.is_drained && server.connections == 0 && !planned.contains_key(&server.address) {
            deleted.push(server.address);
        }
    }
    if deleted.is_empty() {
        return None;
    }

    let message =
        format!("{}: the input lacks {}, without a drain; is it complete?", new.name, enumerate(&deleted));
    Some(Code::Removal.unconfirmed(message).with_help(advise_evacuation(deleted)))
}

fn advise_evacuation(servers: Vec<SocketAddr>) -> String {
    let servers = Vec::from_iter(servers.into_iter().map(drain_argument)).join(" ");
    format!("before you delete a server, run on the master: tcpcheck drain {servers} --evacuate")
}

/// Asks for confirmation of a stream whose last line has no end. A cut within a line can leave a valid line.
pub(crate) fn unterminated(name: &str) -> Verdict {
    let message = format!("the input of --{name} does not end with a newline; is it complete?");
    Code::Removal.unconfirmed(message)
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
    fn deletion_needs_confirmation_only_for_files_that_are_not_installed() {
        let busy = Server { connections: 2, ..server(3) };
        let drained = |server: &Server| Server { is_drained: true, ..server.clone() };
        let (note, confirm) = (Some(Level::Note), Some(Level::Unconfirmed));
        for (deleted, expected) in [
            (server(3), [None, None, confirm]),
            (drained(&server(3)), [None, None, None]),
            (drained(&busy), [note, confirm, confirm]),
            (Server { is_evacuated: true, ..drained(&busy) }, [note, note, note]),
            (busy, [note, confirm, confirm]),
        ] {
            let mut director = Director::default();
            (director.services.running, director.services.planned) = (vec![service(111)], vec![service(111)]);
            director.services.running[0].servers.push(deleted.clone());

            let levels = [Origin::Installed, Origin::Copy, Origin::Stream]
                .map(|origin| evaluate(&director, origin).iter().map(|verdict| verdict.level).max());
            assert_eq!(levels, expected, "{deleted:?}");
        }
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
