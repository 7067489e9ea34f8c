//! `lvs-doctor` finds no problem on any host of the working clusters that the demo builds from a configuration.

use std::collections::BTreeSet;
use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

use lab::cluster::build::Cluster;
use lab::cluster::edit_user_config::{Source, adopt};
use lab::cluster::{Machine, MarkRule, Plan, Server, downtime_limits, plan};
use lab::fixtures::corpus::{Copies, examples, name, outside};
use lab::fixtures::doctor_cluster::report;
use lab::fixtures::example_cluster::{FILE, Side};
use lab::tools::traffic::Traffic;
use lab::{Host, SECONDS, pause};
use lvs_core::addr::Family;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Env, parse};
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, ServiceEntry, ServiceKey};
use lvs_core::runtime::config::Disk;
use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;

/// Returns `None` if the daemons would refuse the file, or the lab cannot build its cluster.
fn planned(file: &Path) -> Option<Plan> {
    let (name, text) = (file.to_str()?, fs::read(file).ok()?);
    let (config, findings) = parse(name, &text, &mut Disk::default(), &Env { seed: 1, ..Env::default() });
    let source = Source::new(name, &text, "", &config, &mut Disk::default());
    let is_valid = !findings.iter().any(|finding| finding.stops(Tool::Vrrpd, true));
    let mut plan = plan(vec![(String::new(), config)]).ok().filter(|_| is_valid)?;
    adopt(&mut plan, &[source]);
    plan.services
        .iter()
        .all(|service| downtime_limits::vip_drop_reason(&plan, service).is_none())
        .then_some(plan)
}

/// Calls `check` every second until it returns nothing, for a limited time. Returns its last result.
fn eventually(mut check: impl FnMut() -> Option<String>) -> Option<String> {
    let deadline = clock::now() + 30 * SECONDS;
    loop {
        let is_last_attempt = clock::now() >= deadline;
        let complaint = check()?;
        if is_last_attempt {
            return Some(complaint);
        }
        pause(SECONDS);
    }
}

/// Prepares the directors that are also real servers of a firewall mark with direct routing, which the configuration
/// cannot express. Each needs the VIP as a backup too, and must not schedule what another director has forwarded.
fn prepare_serving_directors(cluster: &Cluster) {
    for (director, planned) in cluster.directors.iter().zip(&cluster.plan.directors) {
        let table = desired::with_all_alive(&planned.config);
        for MarkRule { mark, vip, .. } in &planned.marks {
            let key = ServiceKey::Mark { mark: *mark, family: Family::of(vip.addr) };
            let is_direct = routes_directly_to(&table.services[&key], &planned.machine);
            if !is_direct || planned.config.instances.is_empty() {
                continue;
            }
            director.host.ok(&format!("rs-prep up {}", vip.addr));
            let tables = if vip.addr.is_ipv4() { "iptables-legacy" } else { "ip6tables-legacy" };
            let links = cluster.directors.iter().flat_map(|other| {
                other.host.on_net(|| Rtnl::open().expect("netlink").links().expect("links"))
            });
            for mac in links.filter(|link| link.arp).filter_map(|link| link.mac) {
                director
                    .host
                    .ok(&format!("{tables} -t mangle -I PREROUTING -m mac --mac-source {mac} -j ACCEPT"));
            }
        }
    }
}

/// The plan gives no VIP to the servers of a mark that no client uses. They get the floating address of their network.
fn prepare_servers_of_unused_marks(cluster: &Cluster) {
    let config = &cluster.plan.directors[0].config;
    let table = desired::with_all_alive(config);
    for ((host, _), Server { machine, vips }) in cluster.servers.iter().zip(&cluster.plan.servers) {
        let is_member = table.services.values().any(|service| routes_directly_to(service, machine));
        let mut floating = config.instances.iter().flat_map(|i| &i.addresses).map(|vip| vip.prefix.addr);
        let vip = floating.find(|vip| machine.interfaces.values().flatten().any(|own| own.contains(*vip)));
        if let Some(vip) = vip.filter(|_| is_member && vips.is_empty()) {
            host.ok(&format!("rs-prep up {vip}"));
        }
    }
}

fn routes_directly_to(service: &ServiceEntry, machine: &Machine) -> bool {
    let is_own = |addr| machine.interfaces.values().flatten().any(|own| own.addr == addr);
    service.servers.iter().any(|(at, server)| server.forward == Forward::Route && is_own(at.addr))
}

/// Starts the cluster. Returns `None` unless every service answers a client, and its directors can elect one master.
fn working(plan: Plan) -> Option<Cluster> {
    let mut cluster = Cluster::new(plan, Side::Ours);
    let config = cluster.directors[0].host.read(FILE);
    for (number, (host, _)) in cluster.servers.iter().enumerate() {
        host.ok("mkdir -p /etc/keepalived");
        host.write(FILE, &config);
        cluster.vip_setup_commands(number).iter().for_each(|line| drop(host.ok(line)));
    }
    // The plan has rules only for the marks that its clients use.
    for (director, planned) in cluster.directors.iter().zip(&cluster.plan.directors) {
        for key in desired::keys(&planned.config).into_iter().flatten() {
            let ServiceKey::Mark { mark, .. } = key else { continue };
            if planned.marks.iter().all(|rule| rule.mark != mark) {
                director.host.ok(&format!(
                    "iptables-legacy -t mangle -A PREROUTING -s 203.0.113.9 -j MARK --set-mark {mark}"
                ));
            }
        }
    }
    prepare_serving_directors(&cluster);
    prepare_servers_of_unused_marks(&cluster);
    (0..cluster.directors.len()).for_each(|number| cluster.start(number));
    let is_served = cluster.plan.services.iter().all(|service| {
        let from = if service.address.is_ipv4() { "198.18.0.1" } else { "2001:2::1" };
        let client = cluster.start_client(service, from, 4, 1000);
        eventually(|| (Traffic::read(&client.lines_after(0)).ok() < 4).then(String::new)).is_none()
    });
    (is_served && !has_unreachable_peer(&cluster.plan)).then_some(cluster)
}

/// Returns true if a service that no client tests cannot work in the lab: its checks never pass, or its tunnel connects
/// two address families.
fn has_untested_outage(cluster: &Cluster) -> bool {
    let config = &cluster.plan.directors[0].config;
    config.virtual_servers.iter().zip(desired::keys(config)).enumerate().any(|(number, (service, keys))| {
        let servers = &service.real_servers;
        let mut vips = keys.iter().filter_map(ServiceKey::vip);
        let is_mixed =
            vips.any(|vip| servers.iter().any(|real| real.endpoint.addr.is_ipv4() != vip.addr.is_ipv4()));
        let is_empty = || (0..servers.len()).all(|server| cluster.weight(0, number, server).is_none());
        !servers.is_empty() && (is_mixed || is_empty())
    })
}

/// Returns true if an instance sends from an address that the plan has put on another interface. The lab gives each
/// interface its own network, so the advertisements are lost, and keepalived also ends up with two masters.
fn has_unreachable_peer(plan: &Plan) -> bool {
    plan.directors.iter().any(|director| {
        director.config.instances.iter().any(|instance| {
            let Some((source, interface)) = instance.source.as_deref().zip(instance.interface.as_deref())
            else {
                return false;
            };
            let mut others = director.machine.interfaces.iter().filter(|(name, _)| *name != interface);
            others.any(|(_, addresses)| addresses.iter().any(|own| own.addr == *source))
        })
    })
}

/// Returns the first complaint of the doctor on any host.
fn false_alarm(cluster: &Cluster) -> Option<String> {
    let complaint = |host: &Host| {
        let report = report(host);
        (report["status"] != "healthy")
            .then(|| format!("{}: {} {}", host.name(), report["problems"], report["unknown"]))
    };
    let directors = cluster.directors.iter().map(|director| &director.host);
    // The other machines are only the targets of health checks.
    let services = cluster.plan.directors.iter().flat_map(|director| &director.config.virtual_servers);
    let members: BTreeSet<_> = services
        .flat_map(|service| {
            let sorry = service.sorry.iter().map(|sorry| sorry.endpoint.addr);
            service.real_servers.iter().map(|real| real.endpoint.addr).chain(sorry)
        })
        .collect();
    let is_member =
        |server: &Server| server.machine.interfaces.values().flatten().any(|own| members.contains(&own.addr));
    let servers = cluster.servers.iter().zip(&cluster.plan.servers).filter(|(_, planned)| is_member(planned));
    directors.chain(servers.map(|((host, _), _)| host)).find_map(|host| eventually(|| complaint(host)))
}

#[allow(clippy::print_stderr)]
fn assert_no_false_alarm(files: &[PathBuf]) {
    let (mut tested, mut alarms) = (0, Vec::new());
    for file in files {
        // The lab panics if its kernel lacks something that the file needs.
        let Some(cluster) = planned(file).and_then(|plan| catch_unwind(|| working(plan)).ok()?) else {
            continue;
        };
        let alarm = false_alarm(&cluster);
        // The checks have had time to fail by now.
        if alarm.is_some() && has_untested_outage(&cluster) {
            eprintln!("{}: a service cannot work in the lab", name(file));
            continue;
        }
        eprintln!("{}: {}", name(file), alarm.as_deref().unwrap_or("healthy"));
        alarms.extend(alarm.map(|alarm| format!("{}: {alarm}", name(file))));
        tested += 1;
    }
    assert!(alarms.is_empty(), "{}", alarms.join("\n"));
    assert!(tested * 2 > files.len(), "only {tested} of {} clusters served their clients", files.len());
}

#[test]
fn ipv6_example() {
    assert_no_false_alarm(&[lab::source("examples/ipv6.conf").into()]);
}

#[test]
#[ignore = "long: builds a cluster for each example"]
fn every_example() {
    assert_no_false_alarm(&examples());
}

/// `LVS_CORPUS_SHARE=K/N` selects every Nth file, starting with the Kth.
#[test]
#[ignore = "long: builds a cluster for each file of the corpus"]
fn corpus() {
    let share = std::env::var("LVS_CORPUS_SHARE").unwrap_or_else(|_| "1/1".to_owned());
    let [first, step] =
        <[_; 2]>::from(share.split_once('/').unwrap()).map(|number| number.parse::<usize>().unwrap());
    let Some(files) = outside(&["ok"]) else { return };
    let copies = Copies::mentioning("virtual", &files).unwrap();
    assert_no_false_alarm(&Vec::from_iter(copies.files.iter().skip(first - 1).step_by(step).cloned()));
}
