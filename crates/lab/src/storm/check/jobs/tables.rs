//! The promises `intent` and `history`, which concern the kernel's table as `ipvsadm -Ln` shows it.

use std::collections::BTreeMap;

use super::{Ledger, Seconds, State};
use crate::storm::check::{Invariant, Violation};
use crate::storm::plan::{Director, Server, Service, Weights};

pub(crate) type KernelTable = BTreeMap<Service, Weights>;

/// Checks that the admin's last command holds for each server that has not changed lately.
pub(crate) fn check_intent(ledger: &Ledger, director: Director, table: &KernelTable) -> Vec<Violation> {
    let mut found = Vec::new();
    for &server in ledger.site.servers() {
        // Whether a declined drain is adopted depends on the jobs of the other servers.
        let is_declined = ledger.declined.is_some_and(|(declined, _)| declined == server);
        if ledger.held_lately(&[State::Job, State::Lapsed, State::Unknown], (!is_declined).then_some(server))
        {
            continue;
        }
        for service in ledger.site.services() {
            let weight = table.get(&service).and_then(|weights| weights.get(&server)).copied();
            if let Some(subject) = disobedience(ledger, director, server, weight) {
                let detail =
                    format!("{subject}: {director} has {} in the {service} service", entry(server, weight));
                found.push(Invariant::Intent.violated(detail));
            }
        }
    }

    // tcpcheck(8), "Limits of the original ipvsadm": new services are left alone.
    let other = table.get(&Service::Other);
    if ledger.site.is_on("other-service") && other != Some(&ledger.other_table) {
        found.push(
            Invariant::Intent
                .violated(format!("another program's service changed: {director} has {other:?}")),
        );
    }
    found
}

fn disobedience(
    ledger: &Ledger,
    director: Director,
    server: Server,
    weight: Option<u32>,
) -> Option<&'static str> {
    let Some(&ordered) = ledger.table().get(&server) else {
        return weight.is_some().then_some("a deleted server is back");
    };
    let serves = weight.is_some_and(|weight| weight > 0);
    if ordered == 0 {
        return serves.then_some("weight 0 is undone");
    }
    if ledger.holds(&[State::Drained], Some(server)) || ledger.declined == Some((server, director)) {
        return serves.then_some("a drained server gets clients");
    }

    if ledger.held_lately(&[State::Down], Some(server)) {
        return None;
    }
    if !serves && ledger.declined.is_some() {
        return Some("a drain of the last server is adopted");
    }
    if !serves {
        return Some("a healthy server gets no clients");
    }
    // tcpcheck(8), "Hash schedulers": with `sh`, the neighbors of a drained server take over its weight.
    (weight != Some(ordered) && !ledger.site.is_hashed()).then_some("a weight is undone")
}

/// Returns the time after a change in which the directors' timers can make their tables differ.
pub(crate) fn history_time(ledger: &Ledger) -> Seconds {
    let has_fault = ledger.holds(&[State::Down], None);
    ledger.site.longest(|timing| {
        timing.settling_time() + f64::from(timing.reset_after.filter(|_| has_fault).unwrap_or(0))
    })
}

/// Checks that two directors with the same orders have the same table, whenever each of them has started.
pub(crate) fn check_history(ledger: &Ledger, tables: [&KernelTable; 2]) -> Vec<Violation> {
    // tcpcheck(8), "The running table": which server stays as the last one depends on the order of the failures.
    let may_differ = ledger.holds(&[State::Job, State::NoServer], None) || ledger.declined.is_some();
    if may_differ || ledger.now - ledger.last_change() < history_time(ledger) {
        return Vec::new();
    }

    let mut found = Vec::new();
    for &server in ledger.site.servers() {
        if ledger.holds(&[State::Lapsed, State::Unknown], Some(server)) {
            continue;
        }
        for service in ledger.site.services() {
            let [first, second] = tables.map(|table| table.get(&service)?.get(&server).copied());
            let has_no_weight = first.unwrap_or(0) == 0 && second.unwrap_or(0) == 0;
            if has_no_weight && is_evacuated_on_one_director(ledger, server, service) {
                continue;
            }

            let subject = if ledger.holds(&[State::Drained], Some(server)) {
                "a drained server"
            } else if ledger.holds(&[State::Zero], Some(server)) {
                "a server with weight 0"
            } else {
                "another server"
            };
            found.extend(Invariant::History.require(first == second, || {
                let (first, second) = (entry(server, first), entry(server, second));
                format!("{subject}: d1 has {first} in the {service} service, but d2 has {second}")
            }));
        }
    }
    found
}

/// tcpcheck(8), "Failed or killed rolls": a server that has left its persistent services counts as evacuated, but
/// elsewhere only with shared drains. An evacuation removes it from the services with persistence or UDP.
fn is_evacuated_on_one_director(ledger: &Ledger, server: Server, service: Service) -> bool {
    ledger.site.is_on("sticky")
        && !ledger.site.shares_drains()
        && ledger.holds(&[State::LeftByRoll], Some(server))
        && matches!(service, Service::Sticky | Service::Udp)
}

fn entry(server: Server, weight: Option<u32>) -> String {
    weight.map_or_else(|| format!("no {server}"), |weight| format!("{server} with weight {weight}"))
}
