//! Injects faults into the cluster and measures their impact on each service's clients.

use std::collections::BTreeSet;
use std::time::Duration;

use lab::cluster::downtime_limits::{Fault, Limit, limit, no_preempt_reason};
use lab::cluster::{Backend, Holder, Service};
use lab::tools::traffic::Traffic;
use lab::{SECONDS, Signal};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::connection_survival::OpenConnections;
use crate::console::{Paint, Verbosity};
use crate::proxy::Proxy;
use crate::readme_cluster;
use crate::report::Span;
use crate::simulation::{Clients, Setup, Simulation};
use crate::timeline::Second;

/// The longest wait for a recovery. A configuration may allow hours.
const MAX_WAIT: Duration = Duration::from_secs(40);

/// How long to observe a failure from which the cluster does not recover by itself.
const OBSERVATION_TIME: Duration = Duration::from_secs(8);

/// The impact of one fault on one service.
pub(crate) struct Row {
    pub(crate) service: usize,
    pub(crate) fault: Fault,
    pub(crate) limit: Limit,
    /// The measured time, or `None` if the cluster did not recover.
    pub(crate) span: Option<Span>,
    /// The numbers of successful and failed requests during the fault.
    pub(crate) requests: (usize, usize),
    /// The same requests, by second.
    pub(crate) seconds: Vec<Second>,
}

/// A real server that is selected to fail.
struct Victim {
    /// An index into the plan's services.
    service: usize,
    /// The indices of the virtual server and the real server in the configuration.
    server: (usize, usize),
    /// The index of the real server's machine.
    machine_index: usize,
}

/// Runs all faults that apply to the cluster.
pub(crate) fn all(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    let mut rows = crash_servers(sim, alive);
    rows.extend(crash_application(sim, alive));
    rows.extend(disconnect_servers(sim, alive));
    reconnect_servers(sim, alive);
    let selected = failover_services(sim, alive);
    if !selected.is_empty() {
        let connections = OpenConnections::open(sim, &selected);
        rows.extend(master_lost(sim, &selected));
        sim.survivals = connections.count_survivors();
        rows.extend(master_returns(sim, &selected));
        rows.extend(master_stops(sim, &selected));
    }
    rows
}

/// Runs one fault: the loss of the master if there is a backup, otherwise the loss of a real server.
pub(crate) fn one(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    match failover_services(sim, alive) {
        selected if selected.is_empty() => disconnect_servers(sim, alive),
        selected => master_lost(sim, &selected),
    }
}

/// The start and end of a fault injection, which can take a while on a busy machine.
type InjectionTime = (Time, Time);

/// Selects one real server per service. A service with several servers always keeps at least one.
fn victims(services: &[Service], alive: &[bool], offset: usize) -> Vec<Victim> {
    let servers_of = |service: &Service| match &service.backend {
        Backend::Servers(number, servers) => {
            servers.iter().filter_map(|(n, machine_index)| Some(((*number, *n), (*machine_index)?))).collect()
        }
        Backend::Program => Vec::new(),
    };
    let all: Vec<BTreeSet<usize>> = services
        .iter()
        .map(|s| servers_of(s).into_iter().map(|(_, machine_index)| machine_index).collect())
        .collect();
    let mut dead = BTreeSet::new();
    let mut victims = Vec::new();
    for (service, _) in alive.iter().enumerate().filter(|(_, alive)| **alive) {
        let count = all[service].len();
        let leaves_a_server = |machine_index: &usize| {
            count == 1
                || all
                    .iter()
                    .all(|a| a.len() < 2 || a.iter().any(|h| h != machine_index && !dead.contains(h)))
        };
        let known = all[service].iter().copied().find(|h| dead.contains(h));
        let machine_index = known
            .or_else(|| all[service].iter().copied().cycle().skip(offset).take(count).find(leaves_a_server));
        let Some(machine_index) = machine_index else { continue };
        dead.insert(machine_index);
        let here = servers_of(&services[service]).into_iter().find(|(_, h)| *h == machine_index);
        victims.extend(here.map(|(server, _)| Victim { service, server, machine_index }));
    }
    victims
}

fn crash_servers(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    let victims = victims(&sim.cluster.plan.services, alive, 0);
    if victims.is_empty() {
        return Vec::new();
    }
    sim.console.step("The application on a real server crashes and is restarted");
    let proxy = Proxy::start(sim, victims[0].service);
    let mut clients = start_new_clients(sim, &victims);
    let begin = apply_to_victims(
        sim,
        &victims,
        false,
        "application killed, ports refuse connections",
        |sim, machine_index| {
            sim.cluster.servers[machine_index].1 = None;
        },
    );
    let mut removed_at = vec![None; victims.len()];
    let is_never_removed =
        victims.iter().all(|v| victim_limit(sim, v, Fault::ServerRemoved).max_time.is_none());
    let mut rows = measure_new_clients(sim, &victims, &mut clients, Fault::ServerCrashes, begin, |sim| {
        record_table_changes(sim, &victims, &mut removed_at, false) || is_never_removed
    });
    rows.extend(persistent_client_rows(sim, &victims, begin));
    if let Some(proxy) = proxy {
        rows.push(proxy_row(sim, &proxy, &victims[0], begin));
    }
    rows.extend(table_update_rows(sim, &victims, Fault::ServerRemoved, begin.0, &removed_at));
    sim.show_table(Verbosity::Details);
    sim.show_diagnosis();
    let begin = apply_to_victims(sim, &victims, true, "application restarted", |sim, machine_index| {
        sim.cluster.serve(machine_index);
    });
    let mut restored_at = vec![None; victims.len()];
    sim.watch(MAX_WAIT, |sim| record_table_changes(sim, &victims, &mut restored_at, true));
    // A server that was never removed has no recovery time.
    rows.extend(
        table_update_rows(sim, &victims, Fault::ServerReturns, begin.0, &restored_at).into_iter().filter(
            |row| {
                victims
                    .iter()
                    .zip(&removed_at)
                    .any(|(v, removed_at)| v.service == row.service && removed_at.is_some())
            },
        ),
    );
    rows
}

fn proxy_row(
    sim: &mut Simulation<'_>,
    proxy: &Proxy,
    victim: &Victim,
    (begin, failed_at): InjectionTime,
) -> Row {
    sim.watch(OBSERVATION_TIME, |_| proxy.outage_since(failed_at).1.is_some());

    let (traffic, time) = proxy.outage_since(failed_at);
    let span = time.map(|time| sim.span(begin, failed_at + time));
    row(victim.service, Fault::ProxyFails, victim_limit(sim, victim, Fault::ProxyFails), span, &traffic)
}

/// Measures the outage of clients that persistence binds to a dead real server. It lasts until the server is removed.
fn persistent_client_rows(
    sim: &mut Simulation<'_>,
    victims: &[Victim],
    (begin, failed_at): InjectionTime,
) -> Vec<Row> {
    let mut rows = Vec::new();
    for victim in victims {
        if sim.cluster.plan.directors[0].config.virtual_servers[victim.server.0].persistence.is_none() {
            continue;
        }
        let limit = victim_limit(sim, victim, Fault::PersistentClientsFail);
        if limit.max_time.is_some() {
            sim.watch(OBSERVATION_TIME, |sim| {
                outage_since(&mut sim.clients[victim.service], failed_at).1.is_some()
            });
        }
        let (traffic, time) = outage_since(&mut sim.clients[victim.service], failed_at);
        // Without a failure, none of the steady clients was bound to this server.
        if traffic.failed() > 0
            && (time.is_some() || limit.max_time.is_none_or(|max_time| max_time < MAX_WAIT))
        {
            let span = time.map(|time| sim.span(begin, failed_at + time));
            rows.push(row(victim.service, Fault::PersistentClientsFail, limit, span, &traffic));
        }
    }
    rows
}

fn disconnect_servers(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    let victims = victims(&sim.cluster.plan.services, alive, 1);
    if victims.is_empty() {
        return Vec::new();
    }
    sim.console.step("A real server's host goes down and comes back");
    let mut clients = start_new_clients(sim, &victims);
    let begin = apply_to_victims(sim, &victims, false, "link down", |sim, machine_index| {
        sim.cluster.connect(machine_index, false);
    });
    measure_new_clients(sim, &victims, &mut clients, Fault::ServerHostDown, begin, |_| true)
}

/// Reconnects the real servers that [`disconnect_servers`] disconnected.
fn reconnect_servers(sim: &mut Simulation<'_>, alive: &[bool]) {
    let victims = victims(&sim.cluster.plan.services, alive, 1);
    if victims.is_empty() {
        return;
    }
    apply_to_victims(sim, &victims, true, "link up", |sim, machine_index| {
        sim.cluster.connect(machine_index, true);
    });
    let mut restored_at = vec![None; victims.len()];
    sim.watch(MAX_WAIT, |sim| record_table_changes(sim, &victims, &mut restored_at, true));
    settle(sim, alive);
}

/// Starts new clients for each service that is about to lose a server.
fn start_new_clients(sim: &mut Simulation<'_>, victims: &[Victim]) -> Vec<Clients> {
    let rate = (sim.pace.new / victims.len() as u32).max(3);
    sim.console
        .detail(Paint::Plain, &format!("starting {rate} new clients per second, each with its own address"));
    let clients = victims.iter().map(|v| sim.start_new_clients(v.service, rate)).collect();
    sim.pass(3 * SECONDS);
    clients
}

/// Logs a fault or a repair and applies it to the victims' machines.
fn apply_to_victims(
    sim: &mut Simulation<'_>,
    victims: &[Victim],
    is_repair: bool,
    what: &str,
    act: impl Fn(&mut Simulation<'_>, usize),
) -> InjectionTime {
    let (paint, word) = if is_repair { (Paint::Good, "REPAIR ") } else { (Paint::Bad, "FAULT  ") };
    let machine_indices: BTreeSet<usize> = victims.iter().map(|v| v.machine_index).collect();
    let names: Vec<_> = machine_indices
        .iter()
        .map(|machine_index| sim.cluster.servers[*machine_index].0.name().to_owned())
        .collect();
    sim.console.detail(paint, &format!("{word} {}: {what}", names.join(", ")));
    let begin = clock::now();
    machine_indices.into_iter().for_each(|machine_index| act(sim, machine_index));
    (begin, clock::now())
}

/// Records when each victim is removed from the master's table or, with `is_back`, restored. Returns true once all
/// are. With `inhibit_on_failure` or the README's `--reset-after`, weight 0 counts as removed.
fn record_table_changes(
    sim: &Simulation<'_>,
    victims: &[Victim],
    times: &mut [Option<Time>],
    is_back: bool,
) -> bool {
    let services = &sim.cluster.plan.directors[0].config.virtual_servers;
    for (victim, time) in victims.iter().zip(times.iter_mut()).filter(|(_, time)| time.is_none()) {
        let (service, server) = victim.server;
        let weight = sim.cluster.weight(sim.holder(victim.service), service, server);
        let is_inhibited =
            sim.setup == Setup::Readme || *services[service].real_servers[server].inhibit_on_failure;
        let has_left = weight.is_none() || weight == Some(0) && is_inhibited;
        *time = (if is_back { weight > Some(0) } else { has_left }).then(clock::now);
    }
    times.iter().all(Option::is_some)
}

/// Returns the maximum downtime of a victim's service for this fault.
fn victim_limit(sim: &Simulation<'_>, victim: &Victim, fault: Fault) -> Limit {
    let plan = &sim.cluster.plan;
    limit(plan, &plan.services[victim.service], Some(victim.server.1), fault)
}

/// Measures how long new clients of each service fail. Waits until `more` returns true and the failures have either
/// stopped or, if no recovery is expected, been observed for long enough.
fn measure_new_clients(
    sim: &mut Simulation<'_>,
    victims: &[Victim],
    clients: &mut [Clients],
    fault: Fault,
    (begin, failed_at): InjectionTime,
    mut more: impl FnMut(&mut Simulation<'_>) -> bool,
) -> Vec<Row> {
    let never_recovers = victims.iter().all(|v| victim_limit(sim, v, fault).max_time.is_none());
    let mut done = false;
    sim.watch(MAX_WAIT, |sim| {
        done = done || more(sim);
        let is_over = |c: &mut Clients| c.known() > failed_at && outage_since(c, failed_at).1.is_some();
        done && (never_recovers && clock::now() > failed_at + OBSERVATION_TIME
            || clients.iter_mut().all(is_over))
    });
    let mut rows = Vec::new();
    for (victim, clients) in victims.iter().zip(clients) {
        let (traffic, time) = outage_since(clients, failed_at);
        let name = &sim.cluster.plan.services[victim.service].name;
        let text = match time {
            Some(time) => format!("{name}: new clients failed for {time:.2?}"),
            None => format!("{name}: new clients still fail"),
        };
        sim.console.detail(Paint::Bad, &text);
        let since = if traffic.failed() == 0 { failed_at } else { begin };
        let span = time.map(|time| sim.span(since, failed_at + time));
        rows.push(row(victim.service, fault, victim_limit(sim, victim, fault), span, &traffic));
    }
    rows
}

/// Returns the requests since `failed_at` and the duration of the outage, which is `None` while it continues.
fn outage_since(clients: &mut Clients, failed_at: Time) -> (Traffic, Option<Duration>) {
    let end = clients.known();
    let traffic = clients.between(failed_at, end);
    let time = traffic.failed_for(failed_at, end);
    (traffic, time)
}

/// Builds the report rows for the time until each failed real server is removed from or restored to the IPVS table.
/// Omits updates that the configuration allows to take longer than the demo waits.
fn table_update_rows(
    sim: &Simulation<'_>,
    victims: &[Victim],
    fault: Fault,
    begin: Time,
    times: &[Option<Time>],
) -> Vec<Row> {
    let rows = victims.iter().zip(times).map(|(victim, time)| {
        let span = time.map(|time| sim.span(begin, time));
        row(victim.service, fault, victim_limit(sim, victim, fault), span, &Traffic::default())
    });
    rows.filter(|row| row.span.is_some() || row.limit.max_time.is_some_and(|max_time| max_time < MAX_WAIT))
        .collect()
}

fn row(service: usize, fault: Fault, limit: Limit, span: Option<Span>, traffic: &Traffic) -> Row {
    Row {
        service,
        fault,
        limit,
        span,
        requests: (traffic.ok(), traffic.failed()),
        seconds: Second::all(traffic),
    }
}

/// Waits until every service that worked at the start works again.
fn settle(sim: &mut Simulation<'_>, alive: &[bool]) {
    sim.watch(15 * SECONDS, |sim| alive.iter().enumerate().all(|(n, alive)| !alive || sim.is_served(n)));
}

/// Kills the application on the host that holds the VIP.
fn crash_application(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    let selected: Vec<usize> = (0..alive.len()).filter(|n| alive[*n] && !sim.has_servers(*n)).collect();
    let Some(first) = selected.first().copied() else { return Vec::new() };
    sim.console.step("The application on the master crashes and is restarted");
    let holder = sim.holder(first);
    let name = sim.cluster.directors[holder].host.name().to_owned();
    sim.console.detail(Paint::Bad, &format!("FAULT    {name}: application killed"));
    let begin = clock::now();
    sim.cluster.kill_program(holder);
    let selected: Vec<usize> = selected.into_iter().filter(|n| sim.holder(*n) == holder).collect();
    let plan = &sim.cluster.plan;
    let max_time = selected
        .iter()
        .map(|n| limit(plan, &plan.services[*n], None, Fault::ApplicationCrashes).max_time)
        .max()
        .flatten();
    sim.pass(SECONDS);
    sim.watch(max_time.unwrap_or_default().min(MAX_WAIT) + OBSERVATION_TIME, |s| {
        selected.iter().all(|n| s.is_served(*n))
    });
    let rows = outages(sim, &selected, Fault::ApplicationCrashes, begin);
    sim.console.detail(Paint::Good, &format!("REPAIR   {name}: application restarted"));
    sim.cluster.run_program(holder);
    restore_vip_holder(sim, first, holder);
    settle(sim, alive);
    rows
}

/// Waits until the director `to` holds the VIP again. If it does not preempt, restarts the other director's daemon.
fn restore_vip_holder(sim: &mut Simulation<'_>, service: usize, to: usize) {
    let other = sim.holder(service);
    let plan = &sim.cluster.plan;
    let needs_restart = other != to && no_preempt_reason(plan, &plan.services[service]).is_some();
    let rise_time = plan.directors[to].config.scripts.iter().map(|s| *s.interval * (*s.rise + 1)).max();
    let daemon = vrrp_daemon(sim);
    if needs_restart {
        sim.pass(rise_time.unwrap_or_default().min(MAX_WAIT));
        let name = sim.cluster.directors[other].host.name().to_owned();
        sim.console
            .detail(Paint::Good, &format!("REPAIR   {name}: {daemon} is restarted to release the VIP"));
        sim.cluster.directors[other].daemon(daemon).signal(Signal::SIGTERM);
    }
    sim.watch(MAX_WAIT, |sim| sim.holder(service) == to);
    if needs_restart {
        sim.cluster.directors[other].restart(daemon);
        sim.pass(2 * SECONDS);
    }
}

/// Returns the name of the VRRP daemon under test.
fn vrrp_daemon(sim: &Simulation<'_>) -> &'static str {
    if sim.setup == Setup::Peer { "keepalived" } else { "vrrpd" }
}

/// Returns the services whose VIP fails over when the first director is lost.
fn failover_services(sim: &Simulation<'_>, alive: &[bool]) -> Vec<usize> {
    let moves = |n: &usize| sim.cluster.plan.services[*n].holder != Holder::First && sim.holder(*n) == 0;
    let all = if sim.cluster.directors.len() > 1 { alive.len() } else { 0 };
    (0..all).filter(|n| alive[*n]).filter(moves).collect()
}

fn master_lost(sim: &mut Simulation<'_>, selected: &[usize]) -> Vec<Row> {
    let name = sim.cluster.directors[0].host.name().to_owned();
    sim.console.step("The master loses power");
    sim.console.detail(Paint::Bad, &format!("FAULT    {name}: no link, no power"));
    let begin = clock::now();
    if sim.cluster.plan.directors[0].machine.interfaces.len() > 1 {
        // Freeze all processes first. Links go down one by one, and a daemon could send priority 0 on a remaining one.
        sim.cluster.directors[0].host.sh("kill -STOP -1");
    }
    sim.cluster.directors[0].host.power_off();
    end(sim, selected, Fault::MasterLost, begin, |sim, n| sim.holder(n) != 0)
}

/// Boots the first director again. It preempts the backup unless the configuration prevents that.
fn master_returns(sim: &mut Simulation<'_>, selected: &[usize]) -> Vec<Row> {
    let name = sim.cluster.directors[0].host.name().to_owned();
    sim.console.step("The former master boots again");
    sim.console.detail(Paint::Good, &format!("REPAIR   {name}: boots and starts its daemons"));
    let begin = clock::now();
    sim.cluster.directors[0] = sim.cluster.boot_director(0);
    sim.cluster.run_program(0);
    if sim.setup == Setup::Readme {
        readme_cluster::start_after_reboot(sim);
    } else {
        sim.cluster.start(0);
    }
    end(sim, selected, Fault::MasterReturns, begin, |sim, n| {
        let plan = &sim.cluster.plan;
        sim.holder(n) == 0
            || no_preempt_reason(plan, &plan.services[n]).is_some() && clock::now() > begin + OBSERVATION_TIME
    })
}

fn master_stops(sim: &mut Simulation<'_>, selected: &[usize]) -> Vec<Row> {
    sim.console.step("The master is stopped for maintenance");
    let master = sim.holder(selected[0]);
    let daemon = vrrp_daemon(sim);
    let name = sim.cluster.directors[master].host.name().to_owned();
    sim.console.detail(Paint::Bad, &format!("FAULT    {name}: {daemon} gets SIGTERM"));
    let begin = clock::now();
    sim.cluster.directors[master].daemon(daemon).signal(Signal::SIGTERM);
    end(sim, selected, Fault::MasterStops, begin, |sim, n| {
        !sim.cluster.directors[master].daemon(daemon).running() && sim.holder(n) != master
    })
}

/// Waits until the VIPs have moved and clients are served again, then measures the outages.
fn end(
    sim: &mut Simulation<'_>,
    selected: &[usize],
    fault: Fault,
    begin: Time,
    moved: impl Fn(&mut Simulation<'_>, usize) -> bool,
) -> Vec<Row> {
    let plan = &sim.cluster.plan;
    let max_time = selected
        .iter()
        .filter_map(|n| limit(plan, &plan.services[*n], None, fault).max_time)
        .max()
        .unwrap_or_default();
    sim.watch(max_time + 20 * SECONDS, |sim| selected.iter().all(|n| moved(sim, *n)));
    sim.watch(15 * SECONDS, |sim| selected.iter().all(|n| sim.is_served(*n)));
    sim.pass(SECONDS);
    outages(sim, selected, fault, begin)
}

/// Measures the longest outage of each service's steady clients since `begin`.
fn outages(sim: &mut Simulation<'_>, selected: &[usize], fault: Fault, begin: Time) -> Vec<Row> {
    let now = clock::now();
    let mut rows = Vec::new();
    for service in selected {
        let traffic = sim.clients[*service].between(begin, now);
        let is_over = traffic.0.last().is_some_and(|last| last.answer.is_ok());
        let worst = traffic.worst().map_or(Span::default(), |(from, to)| sim.span(from, to));
        let reasons: Vec<_> = traffic.reasons().into_iter().map(|(why, n)| format!("{n} {why}")).collect();
        let name = &sim.cluster.plan.services[*service].name;
        let (paint, text) = match (is_over, worst.length.is_zero()) {
            (true, true) => (Paint::Good, format!("{name}: no request failed")),
            (true, false) => {
                (Paint::Bad, format!("{name}: down for {:.2?}: {}", worst.length, reasons.join(", ")))
            }
            (false, _) => (Paint::Bad, format!("{name}: still down: {}", reasons.join(", "))),
        };
        sim.console.detail(paint, &text);
        let plan = &sim.cluster.plan;
        let limit = limit(plan, &plan.services[*service], None, fault);
        rows.push(row(*service, fault, limit, is_over.then_some(worst), &traffic));
    }
    rows
}
