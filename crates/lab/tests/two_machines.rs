//! Two hosts that are both director and real server: the impact of each fault on 60 busy connections and 50 new ones
//! per second.

use std::sync::{Mutex, MutexGuard, PoisonError};

use lab::fixtures::example_cluster::{FILE, Side};
use lab::fixtures::two_machine_faults::FAULTS;
use lab::fixtures::two_machines::{TwoMachines, config, split_config};
use lab::fixtures::{manual, units};
use lab::tools::failover_clients::{ClientImpact, ClientLoad};
use lab::tools::keep_alive_clients::{Clients, Load, Usage};
use lab::{SECONDS, wait};
use lvs_core::sys::clock;

const VIPS: [&str; 2] = ["192.168.15.111", "192.168.15.112"];

/// Serializes the tests, because the lab's single CPU cannot drive the clients of two clusters.
static SERIAL: Mutex<()> = Mutex::new(());

fn start_cluster(file: &str, sides: [Side; 2]) -> (MutexGuard<'static, ()>, TwoMachines) {
    let serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut machines = TwoMachines::new(file, sides);
    machines.start();
    (serial, machines)
}

/// Waits until the clients have completed `count` more requests.
#[track_caller]
fn wait_for_requests(load: &ClientLoad, count: usize) {
    let first = load.completed_requests().0.len();
    wait(20 * SECONDS, "more completed requests", || load.completed_requests().0.len() >= first + count);
}

/// Injects the named faults in order. After each, both hosts must serve and no packets may loop.
#[track_caller]
fn inject_faults(machines: &mut TwoMachines, names: &[&str]) {
    for name in ["nothing happens"].iter().chain(names) {
        let fault = FAULTS.iter().find(|f| f.name == *name).expect("a fault of this name");
        let impact = fault.run(machines);
        let text = impact.as_ref().map_or_else(ToString::to_string, ToString::to_string);
        let serve = |impact: ClientImpact| impact.new.by_server().len() == 2;
        assert!(impact.is_ok_and(serve), "{name}: {text}\n{}", machines.log());
    }
}

#[test]
fn documented_config_forms_cluster() {
    let (_serial, mut machines) = start_cluster(&config(), [Side::Ours, Side::Ours]);
    let [a, b] = machines.run_status_commands();
    assert!(a.contains("MASTER") && b.contains("BACKUP"), "{a}\n{b}");
    for answer in [a, b] {
        assert!(answer.contains("\nready: 192.168.15.111\n"), "{answer}");
        assert_eq!(answer.matches(" Route ").count(), 2, "{answer}");
    }
}

#[test]
fn maintenance_has_no_client_impact() {
    let (_serial, mut machines) = start_cluster(&config(), [Side::Ours, Side::Ours]);
    let names = ["vrrpd release, vrrpd resume", "vrrpd is stopped, and started", "both daemons reload"];
    inject_faults(&mut machines, &names);
}

#[test]
fn killed_daemon_has_no_client_impact() {
    let (_serial, mut machines) = start_cluster(&config(), [Side::Ours, Side::Ours]);
    inject_faults(&mut machines, &["vrrpd is killed", "tcpcheck is killed"]);
}

#[test]
fn lost_master_costs_one_election() {
    let (_serial, mut machines) = start_cluster(&config(), [Side::Ours, Side::Ours]);
    inject_faults(&mut machines, &["the master's link is lost for 4 s", "the master loses its power"]);
}

/// Each host is master of one VIP. Both VIPs are load-balanced, even when one host has both.
#[test]
fn split_vips_are_balanced() {
    let serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut machines = TwoMachines::new(&split_config(), [Side::Ours, Side::Ours]);
    machines.machines.iter_mut().for_each(|director| director.options = "--by-vip");
    machines.start();
    let servers = |machines: &TwoMachines, which: usize, vip: &str| {
        machines.machines[which].host.ok("ipvsctl -Sn").matches(&format!("-a -t {vip}:80 ")).count()
    };
    let expect_servers = |machines: &TwoMachines, want: [usize; 4]| {
        wait(20 * SECONDS, &format!("{want:?} real servers"), || {
            let servers_on = |which| VIPS.map(|vip| servers(machines, which, vip));
            [servers_on(0), servers_on(1)].concat() == want
        });
    };
    expect_servers(&machines, [2, 1, 1, 2]);
    let both_serve = |machines: &TwoMachines, during: &dyn Fn()| {
        for vip in VIPS {
            let load = machines.start_clients(vip);
            during();
            wait(20 * SECONDS, "150 completed requests", || load.completed_requests().0.len() > 150);
            let impact = load.finish();
            let log = machines.log();
            assert_eq!((impact.broken.len(), impact.new.failed()), (0, 0), "{vip}: {impact}\n{log}");
            let served = impact.new.by_server();
            assert!(served.values().all(|n| *n > 50) && served.len() == 2, "{vip}: {impact}\n{log}");
        }
    };
    both_serve(&machines, &|| ());
    assert_eq!(machines.looped_packets(), 0);

    machines.machines[0].host.ok("vrrpd release");
    expect_servers(&machines, [1, 1, 2, 2]);
    both_serve(&machines, &|| ());
    machines.machines[0].host.ok("vrrpd resume");
    expect_servers(&machines, [2, 1, 1, 2]);

    // A stopped tcpcheck leaves a table that schedules new clients only locally, because the VIP may move meanwhile.
    machines.machines[0].daemon("tcpcheck").stop(10 * SECONDS);
    let left = machines.machines[0].host.ok("ipvsctl -Sn");
    assert!(left.contains("-t 192.168.15.111:80 -r 192.168.15.102:80 -g -w 0"), "{left}");
    drop((machines, serial));
}

#[test]
fn documented_second_vip_has_no_client_impact() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let machines = TwoMachines::new(&config(), [Side::Ours, Side::Ours]);
    let page = |name: &str| manual::block(&format!("two-machines#{name}"));
    let [a, b] = machines.machines.each_ref().map(|machine| &machine.host);
    let [mut on_a, mut on_b] = [a, b].map(|host| manual::follow(host, &page("start-the-cluster:1")));
    machines.wait_for_master(0);

    let clients = machines.start_clients(VIPS[0]);
    for (host, daemons) in [(b, &mut on_b), (a, &mut on_a)] {
        host.write(units::OPTIONS_FILE, &page("restart-tcpcheck-with-the-new-option:1"));
        let line = page("restart-tcpcheck-with-the-new-option:2");
        host.ok(line.strip_suffix(" && systemctl restart tcpcheck\n").expect("a restart"));
        let tcpcheck = &mut daemons[0];
        tcpcheck.stop(10 * SECONDS);
        *tcpcheck = units::start(host, "tcpcheck");
        wait_for_requests(&clients, 100);
    }
    for host in [b, a] {
        host.write(FILE, &split_config());
        manual::follow(host, &page("prepare-the-second-vip:2"));
        wait_for_requests(&clients, 100);
    }
    // An admin may repeat the last step.
    for host in [b, a, b, a] {
        manual::follow(host, &page("apply-the-second-vip:1"));
        wait_for_requests(&clients, 100);
    }
    a.ok("vrrpd is-master VI_1");
    b.ok("vrrpd is-master VI_2");
    let old_vip = clients.finish();

    let clients = machines.start_clients(VIPS[1]);
    wait_for_requests(&clients, 100);
    for impact in [old_vip, clients.finish()] {
        assert_eq!((impact.broken.len(), impact.new.failed()), (0, 0), "{impact}");
        assert_eq!(impact.new.by_server().len(), 2, "{impact}");
    }
    assert_eq!(machines.looped_packets(), 0);
}

#[test]
fn moving_split_vip_has_no_client_impact() {
    let serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut machines = TwoMachines::new(&split_config(), [Side::Ours, Side::Ours]);
    machines.machines.iter_mut().for_each(|director| director.options = "--by-vip");
    machines.start();
    let names = ["vrrpd release, vrrpd resume", "vrrpd is stopped, and started", "tcpcheck is killed"];
    inject_faults(&mut machines, &names);
    drop((machines, serial));
}

/// After a VIP has moved, the peer's entries for a proxy's ports still lead to the new master.
#[test]
fn proxy_survives_evacuation_of_a_new_master() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut machines = TwoMachines::new(&split_config(), [Side::Ours, Side::Ours]);
    machines.machines.iter_mut().for_each(|director| director.options = "--by-vip");
    machines.start();
    let [a, b] = machines.machines.each_ref().map(|machine| &machine.host);
    let run_proxy = || {
        let service = format!("{}:80", VIPS[0]).parse().unwrap();
        let sources = vec!["192.168.15.9".parse().unwrap()];
        let load = Load { service, sources, rate: 10, usage: Usage::Proxy, seed: 1 };
        let (start, proxy) = (clock::now(), Clients::start(&machines.client, load));
        wait(20 * SECONDS, "three uses of each port", || proxy.requests_since(start).0.len() >= 60);
        proxy.finish().total()
    };
    assert_eq!(run_proxy(), 0);

    a.ok("vrrpd release");
    let moved_server = format!("-t {}:80 -r 192.168.15.102", VIPS[0]);
    wait(20 * SECONDS, "the end of the move", || !a.ok("ipvsctl -Sn").contains(&moved_server));
    let evacuation = b.spawn("tcpcheck drain 192.168.15.102 --evacuate --wait 10m");
    wait(20 * SECONDS, "the drain", || evacuation.log().contains("drained in"));

    assert_eq!(run_proxy(), 0, "{}", b.ok("ipvsctl -Lnc"));
    assert_eq!(machines.looped_packets(), 0);
    wait(180 * SECONDS, "the evacuation", || evacuation.log().contains("is evacuated"));
}

#[test]
fn roll_leaves_expire_nodest_conn_off_for_the_own_server() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut machines = TwoMachines::new(&split_config(), [Side::Ours, Side::Ours]);
    machines.machines.iter_mut().for_each(|director| director.options = "--by-vip");
    machines.start();
    let [a, b] = machines.machines.each_ref().map(|machine| &machine.host);
    b.ok("vrrpd release");
    wait(20 * SECONDS, "all servers on a", || a.ok("ipvsctl -Sn").matches("-w 1").count() == 4);
    a.script("/etc/update", "echo \"$1 has $(sysctl -n net.ipv4.vs.expire_nodest_conn)\"");

    let output = a.ok("tcpcheck roll --settle 0 192.168.15.102 192.168.15.101 -- /etc/update");

    assert!(output.contains("192.168.15.102 has 2") && output.contains("192.168.15.101 has 0"), "{output}");
}

/// Only `expire_nodest_conn` can move a UDP flow, and the peer's entry would send that flow back.
#[test]
fn evacuation_of_the_own_server_refuses_udp_services() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let file = split_config().replace("protocol TCP", "protocol UDP");
    let mut machines = TwoMachines::new(&file, [Side::Ours, Side::Ours]);
    machines.machines.iter_mut().for_each(|director| director.options = "--by-vip");
    machines.start();
    let a = &machines.machines[0].host;
    let own_server = format!("-u {}:80 -r 192.168.15.101:80 -g -w 1", VIPS[0]);
    wait(20 * SECONDS, "the own server", || a.ok("ipvsctl -Sn").contains(&own_server));

    let output = a.run("tcpcheck drain 192.168.15.101 --evacuate --wait 10s");

    assert!(output.status == 1 && output.stderr.contains("drain without --evacuate"), "{output}");
    assert!(a.ok("ipvsctl -Sn").contains(&own_server));
    assert_eq!(a.ok("sysctl -n net.ipv4.vs.expire_nodest_conn").trim(), "0");

    a.ok("tcpcheck drain 192.168.15.101");
    assert!(!a.ok("ipvsctl -Sn").contains(&own_server));
}

/// keepalived does not protect a handover, so half of the new connections may loop for 0.3 s. No established
/// connection breaks.
#[test]
fn interoperates_with_keepalived_peer() {
    let (_serial, machines) = start_cluster(&config(), [Side::Ours, Side::Peer]);
    let load = machines.start_clients(VIPS[0]);
    wait_for_requests(&load, 50);
    machines.machines[0].host.ok("vrrpd release");
    machines.wait_for_master(1);
    wait_for_requests(&load, 200);
    let impact = load.finish();
    assert!(impact.broken.is_empty() && impact.new.failed() < 20, "{impact}\n{}", machines.log());
    let served = impact.new.by_server();
    assert!(served["a"] > 80 && served["b"] > 80, "{impact}");
}
