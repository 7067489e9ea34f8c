//! What holds for every server, and for every pair of servers, on every host.

use super::*;
use crate::plan::tests::fixture::FLUSH_TIME;

const CONTROLS: [Control; 3] = [Control::Ours, Control::On, Control::Off];

/// Replaces each item with its variants.
fn vary<T: Copy, V: Copy>(items: Vec<T>, values: &[V], with: impl Fn(T, V) -> T) -> Vec<T> {
    let with = &with;
    items.into_iter().flat_map(|item| values.iter().map(move |value| with(item, *value))).collect()
}

/// Returns a server of this kind in every state, with all, only idle and no clients, before and after its time.
fn all_states(kind: Kind) -> Vec<Server> {
    let mut servers = vec![server(kind, Suspect, None)];
    for health in [Up, Replaced, Down] {
        let drains = [None, Some(Keep), Some(Rolling), Some(Evacuating), Some(Stopped), Some(Out)];
        servers.extend(drains.map(|drain| server(kind, health, drain)));
        servers.push(without_weight(server(kind, health, None)));
        servers.extend((!kind.is_persistent).then(|| server(kind, health, Some(Evacuated))));
    }

    let has_timer = |server: &&Server| server.state.health == Down || server.state.drain == Some(Stopped);
    servers.extend(Vec::from_iter(servers.iter().filter(has_timer).map(|server| aged(*server, TIME))));

    let variants = |server: Server| {
        let idle = Clients { has_open_connections: false, ..server.clients };
        [server, with_clients(server, idle), without_clients(server)]
    };
    servers.into_iter().flat_map(variants).collect()
}

fn is_moved(server: &Server) -> bool {
    matches!(server.state.drain, Some(Rolling | Evacuating | Stopped))
}

/// Checks the promises about the entry of one server.
fn check_entry(server: &Server, entry: Entry, host: Host, sysctls: SysctlPlan) -> Result<(), &'static str> {
    let State { health, drain, has_weight } = server.state;
    let require = |holds: bool, promise| if holds { Ok(()) } else { Err(promise) };
    let is_sticky = server.service.is_persistent();

    let may_serve = drain.is_none() && has_weight && matches!(health, Up | Suspect);
    require(entry != Entry::Serving || may_serve, "a failed or drained server gets no clients")?;
    require(!may_serve || health != Up || entry == Entry::Serving, "a working server has its weight")?;
    require(drain != Some(Out) || entry == Entry::Absent, "drain --now removes a server")?;

    if entry == Entry::Absent && matches!(health, Up | Suspect) && drain != Some(Out) {
        require(is_moved(server) && is_sticky, "only a roll removes a working server")?;
        require(!server.clients.has_open_connections, "a roll cuts no open connection")?;
    }

    if entry == Entry::Closed && is_sticky && server.clients.has_sticky_clients {
        let must_stay = !is_moved(server) && (health != Down || server.inhibits);
        require(!must_stay || !sysctls.template, "sticky clients that must stay are not moved")?;

        // A server that is listed for the original ipvsadm has lost its clients at the end of its time. Any that it has
        // later are those of a master, which a removal on its backup cannot end.
        let is_freed =
            server.awaits_script() && server.age(now()) > server.policy.reset_after.unwrap_or_default();
        let are_moved = sysctls.template || host.template == Control::On;
        let may_stay = health != Down || server.inhibits || is_freed;
        require(may_stay || are_moved, "no sticky client is left with a failed server")?;
    }

    if health == Down && entry == Entry::Closed && has_weight {
        let has_timer = server.policy.reset_after.is_some();
        require(server.is_listed || !has_timer, "a failed server that has been removed stays out")?;
        let is_overdue = server.policy.reset_after.is_some_and(|time| now().since(server.since) >= time);
        require(!is_overdue || drain.is_some(), "a failed server is removed after its time")?;
    }
    Ok(())
}

/// Checks all promises about a plan.
fn check(servers: &[Server], host: Host) -> Result<(), &'static str> {
    let Plan { entries, sysctls, poll } = plan(servers.iter(), host, now());
    let require = |holds: bool, promise| if holds { Ok(()) } else { Err(promise) };
    let planned = || servers.iter().zip(entries.iter().copied());
    let closed = || planned().filter(|(_, entry)| *entry == Entry::Closed).map(|(server, _)| server);
    planned().try_for_each(|(server, entry)| check_entry(server, entry, host, sysctls))?;

    let uses_nodest = sysctls.nodest || sysctls.resets_removed;
    require(!uses_nodest || host.nodest == Control::Ours, "only a sysctl of the daemon is set")?;
    require(!sysctls.template || host.template == Control::Ours, "only a sysctl of the daemon is set")?;
    require(
        !sysctls.template || !host.has_foreign_sticky_clients,
        "another program's sticky clients are not moved",
    )?;
    require(!sysctls.nodest || closed().next().is_some(), "no sysctl is on in a healthy cluster")?;

    let is_leaving = |s: &Server| s.service.is_persistent() && (s.state.health == Down || is_moved(s));
    require(
        !sysctls.template || closed().any(is_leaving),
        "sticky clients move only away from a leaving server",
    )?;
    let is_asked = host.moves_clients || servers.iter().any(is_moved);
    require(is_asked || sysctls == SysctlPlan::default(), "no sysctl is set without a time or a roll")?;
    require(poll.is_some() || !(sysctls.nodest || sysctls.template), "the end of a need is noticed")?;

    let write = |(server, entry): (&Server, Entry)| match entry {
        Entry::Absent => Server { is_listed: false, ..without_clients(*server) },
        _ => Server { is_listed: true, ..*server },
    };
    let has_removed = planned().any(|(server, entry)| server.is_listed && entry == Entry::Absent);
    let flush_end = if has_removed { now() + FLUSH_TIME } else { host.flush_end };
    let next = plan(Vec::from_iter(planned().map(write)).iter(), Host { flush_end, ..host }, now());
    require(
        (next.entries, next.sysctls) == (entries.clone(), sysctls),
        "a plan stays the same once it is written",
    )
}

#[track_caller]
fn assert_promises(servers: &[Server], host: Host) {
    if let Err(promise) = check(servers, host) {
        panic!("broken: {promise}\n{servers:#?}\n{host:?}\n{}", cell(servers, host));
    }
}

/// Returns hosts that cover each value of every fact that does not follow from the servers.
fn hosts(servers: &[Server]) -> impl Iterator<Item = Host> {
    let usual = host(servers);
    let others = [Control::On, Control::Off].into_iter().flat_map(move |control| {
        [Host { template: control, ..usual }, Host { nodest: control, can_flush: false, ..usual }]
    });
    [usual, Host { has_foreign_sticky_clients: true, ..usual }].into_iter().chain(others)
}

#[test]
fn healthy_cluster_needs_no_sysctl_and_no_polling() {
    let hosts = vary(vec![host(&[])], &CONTROLS, |host, nodest| Host { nodest, ..host });
    let hosts = vary(hosts, &CONTROLS, |host, template| Host { template, ..host });
    let hosts = vary(hosts, &[false, true], |host, on| Host { moves_clients: on, has_command: on, ..host });
    for host in hosts {
        let plan = plan([].iter(), host, now());
        assert_eq!((plan.sysctls.nodest, plan.sysctls.template, plan.poll), (false, false, None), "{host:?}");
    }
}

#[test]
fn promises_hold_for_every_server() {
    let mut servers = Vec::from_iter(KINDS.into_iter().flat_map(all_states));
    let is_idle = |server: &&Server| server.clients == Clients::default();
    servers.extend(Vec::from_iter(servers.iter().filter(is_idle).map(|s| Server { is_listed: false, ..*s })));
    let servers =
        vary(servers, &[RESET, AT_ONCE, NEVER, QUIESCENT], |server, policy| Server { policy, ..server });
    // A rules file has no `inhibit_on_failure`.
    let servers =
        vary(servers, &[(false, false), (true, false), (false, true)], |server, (inhibits, is_editable)| {
            Server { inhibits, is_editable, ..server }
        });

    for server in servers {
        hosts(&[server]).for_each(|host| assert_promises(&[server], host));
    }
}

/// Servers affect each other only through their sticky clients.
#[test]
fn promises_hold_for_every_pair_of_sticky_servers() {
    let mut servers =
        Vec::from_iter(all_states(STICKY).into_iter().map(|s| Server { is_editable: true, ..s }));
    let inhibited =
        all_states(STICKY).into_iter().filter(|s| s.state.health != Up && s.state.drain.is_none());
    servers.extend(inhibited.map(|server| Server { inhibits: true, ..server }));
    servers.extend([Suspect, Down].map(|health| server(TCP, health, None)));

    for (index, first) in servers.iter().enumerate() {
        for second in &servers[index..] {
            let pair = [*first, *second];
            hosts(&pair).for_each(|host| assert_promises(&pair, host));

            let [forward, mut backward] = [pair, [*second, *first]].map(|s| plan(s.iter(), host(&s), now()));
            backward.entries.reverse();
            assert_eq!(forward, backward, "{pair:#?}");
        }
    }
}
