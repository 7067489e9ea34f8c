//! Services that listen on the wrong address or are shadowed by a local IPVS table.

use lab::fixtures::rs_prep_hosts::{PROBE, Pair, codes, counter, director_pair, report, set};
use lab::{Host, SECONDS, wait};

#[test]
fn service_bound_to_rip_only() {
    let pair = Pair::serving("192.168.15.102:7885");
    pair.wait_for_probe_codes(&["rip-only"]);
    let printed = pair.director.run(PROBE).stdout;
    assert!(printed.contains("RIP open, VIP closed: the service is bound to the RIP only"), "{printed}");
    let check = pair.server.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["rip-only"])), "{check}");
    assert!(check.stdout.contains("let the service listen on 0.0.0.0:7885"), "{check}");
    let guessed = pair.server.run("rs-prep check --json");
    assert_eq!(
        (guessed.status, codes(&guessed)),
        (0, set(&["rip-only"])),
        "without -p the finding is only a warning: {guessed}"
    );
    drop(pair);

    // Follow the advice.
    let fixed = Pair::serving("0.0.0.0:7885");
    fixed.wait_for_probe_codes(&[]);
    assert_eq!(fixed.server.run("rs-prep check 192.168.15.111 -p 7885").status, 0);
}

#[test]
fn service_bound_to_vip_only_or_not_listening() {
    let pair = Pair::serving("192.168.15.111:7885");
    pair.wait_for_probe_codes(&["vip-only"]);
    let check = pair.server.run("rs-prep check 192.168.15.111 -p 7885 -p 80 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["vip-only", "no-listener"])), "{check}");
    let other = pair.director.run(&format!("{} --json", PROBE.replace("7885", "80")));
    assert_eq!(codes(&other), set(&["no-service"]), "{other}");
}

/// Two directors are each other's real servers and have the same table. The backup's IPVS reschedules what the master
/// forwards.
#[test]
fn packets_loop_between_colocated_directors() {
    let [master, backup, client] = director_pair();
    let mut services = Vec::new();
    for host in [&master, &backup] {
        let service = host.serve(&format!("lab server {} 7885", host.name()));
        services.push(service);
        host.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
        host.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.100:7885 -g");
        host.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.101:7885 -g");
    }
    let sent = || counter(&client, "Tcp", "OutSegs") + counter(&client, "Tcp", "RetransSegs");
    // The master forwards two of four connections to the backup, which sends one of them back.
    let count_responses = || (0..4).filter(|_| client.run("lab get 192.168.15.111:7885").status == 0).count();
    assert_eq!(count_responses(), 3, "one of four connections is lost");
    for host in [&master, &backup] {
        let what = format!("{} receives more packets than the {} that the client sent", host.name(), sent());
        wait(5 * SECONDS, &what, || ipvs_packets_in(host) > sent() + 5);
    }

    let check = backup.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["own-table"])), "{check}");
    backup.ok(report(&check)["findings"][0]["commands"][0].as_str().unwrap());
    assert_eq!(backup.run("rs-prep check 192.168.15.111 -p 7885").status, 0);
    let received = || counter(&master, "Ip", "InReceives");
    let (before, sent_before) = (received(), sent());
    assert_eq!(count_responses(), 4);
    let new_packets = received() - before;
    assert!(
        new_packets <= sent() - sent_before,
        "no packets loop back to the master: {new_packets} received"
    );
}

/// An IPVS service without a usable real server intercepts connections before the local listener.
#[test]
fn local_service_without_servers_refuses_clients() {
    let [_master, backup, client] = director_pair();
    let _service = backup.serve("lab server d101 7885");
    // Emulate direct routing: send to the VIP with the real server's MAC address.
    client.ok("ip neighbour replace 192.168.15.111 lladdr 02:00:c0:a8:0f:65 dev ens192");
    let request_status = || client.run("lab get 192.168.15.111:7885").status;
    assert_eq!(request_status(), 0);
    backup.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
    assert_ne!(request_status(), 0, "a service without real servers refuses clients");
    backup.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.101:7885 -g -w 0");
    assert_ne!(request_status(), 0, "a service whose only server has weight 0 refuses clients");
    let check = backup.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["own-table"])), "{check}");
    backup.ok("ipvsctl -e -t 192.168.15.111:7885 -r 192.168.15.101:7885 -g -w 1");
    assert_eq!((request_status(), backup.run("rs-prep check 192.168.15.111 -p 7885").status), (0, 0));
    backup.ok("ipvsctl -e -t 192.168.15.111:7885 -r 192.168.15.101:7885 -g -w 0");
    backup.ok(report(&check)["findings"][0]["commands"][0].as_str().unwrap());
    assert_eq!((request_status(), backup.run("rs-prep check 192.168.15.111 -p 7885").status), (0, 0));
}

/// Returns InPkts of the host's only IPVS service. The kernel updates it every two seconds.
fn ipvs_packets_in(host: &Host) -> u64 {
    let list = host.ok("ipvsadm -Ln --stats --exact");
    let line = list.lines().find(|line| line.starts_with("TCP")).unwrap_or_else(|| panic!("{list}"));
    line.split_whitespace().nth(3).and_then(|n| n.parse().ok()).unwrap()
}
