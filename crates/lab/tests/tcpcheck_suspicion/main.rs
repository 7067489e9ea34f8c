//! Passive failure detection: new clients avoid a failed real server long before its regular check fails, and healthy
//! servers are not affected.

mod keep_alive;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use lab::fixtures::checker_pair_with_clients::{Server, Site, VIP, service};
use lab::harm_scenarios::{Comparison, catalog, play};
use lab::tools::traffic::{Traffic, connect};
use lab::{Daemon, SECONDS, pause, wait};
use lvs_core::sys::clock;

/// Regular checks run once a minute, so any earlier detection comes from a fast probe.
const RR: &str = "delay_loop 60\nlb_algo rr\nprotocol TCP";
const CHECK: &str = "TCP_CHECK {\nconnect_timeout 3\nnb_get_retry 1\ndelay_before_retry 3\nwarmup 0\n}";
/// Returns `CHECK` with a retry delay so long that no server is removed during a test.
fn slow_retry_check() -> String {
    CHECK.replace("delay_before_retry 3", "delay_before_retry 50")
}

/// Creates a site with two real servers that listen on `ports`.
fn site(ports: &str) -> Site {
    let mut site = Site::new(2);
    site.servers.iter_mut().for_each(|s| s.serve_name(ports));
    site
}

/// Starts the daemon and waits until each check has passed once, because a first attempt has no retries.
#[track_caller]
fn watch(site: &Site, file: &str, flags: &str) -> Daemon {
    let watch = site.ours.start(file, flags);
    let all_checked = || {
        let status = site.ours.director.run("tcpcheck status");
        status.status == 0 && !status.stdout.contains("not tried")
    };
    wait(20 * SECONDS, "every check has run once", all_checked);
    watch
}

/// Returns the requests of the next two seconds.
fn recent_traffic(clients: &Daemon) -> Traffic {
    let begin = clock::now();
    pause(3 * SECONDS);
    Traffic::read(&clients.lines()).between(begin, begin + 2 * SECONDS)
}

#[track_caller]
fn expect_service(clients: &Daemon) {
    let recent_traffic = recent_traffic(clients);
    assert!(recent_traffic.failed() == 0 && recent_traffic.ok() > 10, "{recent_traffic}");
}

#[test]
fn refusing_server_gets_no_new_clients_until_recovery() {
    let mut site = site("80");
    let file = service(80, RR, 2, &slow_retry_check());
    let daemon = watch(&site, &file, "--events json");
    let _peer = site.peer.start(&file, "");
    let clients = site.setups().map(|setup| setup.start_clients(80, 20));
    for (setup, clients) in site.setups().into_iter().zip(&clients) {
        wait(20 * SECONDS, setup.program, || setup.all_clients_served(clients, 2));
    }
    site.servers[0].kill_service();
    wait(15 * SECONDS, "server 1 is suspected", || site.ours.servers(80) == "1=0 2");
    expect_service(&clients[0]);
    assert_eq!(
        (site.peer.servers(80).as_str(), recent_traffic(&clients[1]).failed() > 10),
        ("1 2", true),
        "keepalived keeps the failed server until its next check"
    );
    let status = site.ours.director.run("tcpcheck status").stdout;
    assert!(status.contains("SUSPECT") && status.contains("suspected: connection refused"), "{status}");
    let metrics = site.ours.director.ok("tcpcheck metrics");
    let suspected_metrics =
        metrics.lines().filter(|l| l.starts_with("tcpcheck_server_suspected{") && l.ends_with(" 1"));
    assert_eq!(suspected_metrics.count(), 1, "{metrics}");

    site.servers[0].serve_name("80");
    wait(15 * SECONDS, "the weight to be restored", || site.ours.servers(80) == "1 2");
    for expected in [
        "10.0.0.1:80 is suspected: connection refused",
        "10.0.0.1:80 is no longer suspected",
        "\"event\":\"suspected\",\"service\":\"10.0.0.100:80\",\"server\":\"10.0.0.1:80\",\"reason\":\"refused\"",
        "\"event\":\"cleared\"",
    ] {
        daemon.wait_for_line(expected, 5 * SECONDS);
    }

    daemon.stop(10 * SECONDS);
    let _daemon = watch(&site, &file, "--no-suspicion");
    site.servers[0].kill_service();
    assert!(recent_traffic(&clients[0]).failed() > 10, "{}", site.ours.servers(80));
    assert_eq!(site.ours.servers(80), "1 2");
}

/// Without the fallback flag, sh and mh refuse the clients of a server with weight 0.
#[test]
fn suspicion_works_with_sh_and_mh() {
    let mut site = site("80 81");
    // The retry spans the delay_loop, so the fast probe starts it early.
    let check = CHECK.replace("delay_before_retry 3", "delay_before_retry 15");
    let lines = |scheduler| RR.replace("rr", scheduler).replace("delay_loop 60", "delay_loop 15");
    let file = service(80, &lines("sh"), 2, &check) + &service(81, &lines("mh"), 2, &check);
    let watch = watch(&site, &file, "");
    let clients = [80, 81].map(|port| site.ours.start_clients(port, 20));
    clients.iter().for_each(|c| {
        wait(20 * SECONDS, "both servers serve clients", || site.ours.all_clients_served(c, 2));
    });
    let both = || [80, 81].map(|port| site.ours.servers(port));
    let flags = || {
        let table = site.ours.director.ok("ipvsadm -Sn");
        ["sh-fallback", "mh-fallback"].map(|flag| table.contains(flag))
    };
    assert_eq!(flags(), [false; 2]);
    let failed_at = clock::now();
    site.servers[0].kill_service();
    for server in ["10.0.0.1:80", "10.0.0.1:81"] {
        watch.wait_for_line(&format!("{server} is suspected"), 12 * SECONDS);
    }
    assert_eq!(both(), ["1=0 2"; 2]);
    assert_eq!(flags(), [true; 2]);
    clients.iter().for_each(expect_service);
    wait(30 * SECONDS, "the failed server is removed", || both() == ["2"; 2]);
    assert!(clock::now() > failed_at + 15 * SECONDS, "the server is not removed earlier than configured");
    assert_eq!(flags(), [false; 2]);
}

#[test]
fn suspicion_spares_last_server_and_respects_drains() {
    let mut site = site("80 81 82 83 84");
    let slow_retry_check = slow_retry_check();
    let file = [
        service(80, RR, 2, &slow_retry_check),
        service(81, RR, 1, &slow_retry_check),
        service(82, RR, 2, &slow_retry_check),
        service(83, RR, 2, &slow_retry_check),
        service(
            84,
            &RR.replace("delay_loop 60", "delay_loop 3"),
            2,
            &(CHECK.to_owned() + "\ninhibit_on_failure"),
        ),
    ];
    let watch = watch(&site, &file.concat(), "");
    let director = &site.ours.director;
    director.ok("tcpcheck drain 10.0.0.2:82");
    director.ok("tcpcheck drain 10.0.0.1:83");
    let tables = || [80, 81, 82, 83, 84].map(|port| site.ours.servers(port));
    let before = ["1 2", "1", "1 2=0", "1=0 2", "1 2"];
    assert_eq!(tables(), before);
    let clients = [80, 81, 82, 83, 84].map(|port| site.ours.start_clients(port, 10));
    clients.iter().for_each(|c| {
        wait(20 * SECONDS, "all clients are served", || {
            site.ours.all_clients_served(c, 1) || site.ours.all_clients_served(c, 2)
        });
    });

    site.servers[0].kill_service();
    let suspected = ["1=0 2", "1", "1 2=0", "1=0 2", "1=0 2"];
    wait(15 * SECONDS, "server 1 is suspected in two services", || tables() == suspected);
    watch.wait_for_line("10.0.0.100:84: real server 10.0.0.1:84 is down", 10 * SECONDS);
    site.servers[1].kill_service();
    pause(4 * SECONDS);
    assert_eq!(tables()[..4], suspected[..4], "the last server is never suspected");
    assert!(site.ours.servers(84).starts_with("1=0 "), "an inhibited server keeps weight 0");
    let status = director.run("tcpcheck status").stdout;
    assert_eq!(status.matches("SUSPECT").count(), 1, "{status}");
    site.servers.iter_mut().for_each(|s| s.serve_name("80 81 82 83 84"));
    wait(20 * SECONDS, "the original weights are restored", || tables() == before);
}

/// The check uses another port than the clients. It fails while the service works, and a flood triggers the fast probe.
#[test]
fn false_alarm_breaks_no_connection() {
    let mut site = Site::new(2);
    for server in &mut site.servers {
        server.start(&format!("lab echo {} 80", server.host.name()));
        server.serve_name("9000");
    }
    let check = slow_retry_check().replace("warmup", "connect_port 9000\nwarmup");
    let watch = watch(&site, &service(80, &format!("{RR}\npersistence_timeout 300"), 2, &check), "");
    // Opens a long-lived connection from client `n`.
    let join = |n: u8| {
        let service = format!("{VIP}:80").parse().expect("an address");
        let from = Some([198, 18, 1, n].into());
        site.ours.clients.on_net(|| connect(service, from, 5 * SECONDS).expect("a connection"))
    };
    let mut clients = [join(1), join(2)];
    let bound = 1 + u8::from(responder(&mut clients[0]) != "s1");
    assert_eq!(responder(&mut clients[usize::from(bound) - 1]), "s1");

    drop(site.servers[0].services.pop());
    let flood = flood(&site, 20);
    wait(15 * SECONDS, "server 1 is suspected", || site.ours.servers(80) == "1=0 2");
    drop(flood);
    let new = [join(100), join(101), join(102)].map(|mut client| responder(&mut client));
    assert_eq!(new, ["s2"; 3]);
    assert_eq!(responder(&mut join(bound)), "s1", "a persistent client keeps its server");
    watch.wait_for_line("those that persistence binds to it stay", SECONDS);
    clients.iter_mut().for_each(|client| assert!(responder(client).starts_with('s')));
    site.servers[0].serve_name("9000");
    wait(15 * SECONDS, "the weight to be restored", || site.ours.servers(80) == "1 2");
    clients.iter_mut().for_each(|client| assert!(responder(client).starts_with('s')));
}

/// Sends a request and returns the responding server's name.
#[track_caller]
fn responder(client: &mut TcpStream) -> String {
    client.write_all(b"?\n").expect("the connection is open");
    let mut line = String::new();
    BufReader::new(client).read_line(&mut line).expect("a response");
    line.trim_end_matches(" ?\n").to_owned()
}

#[test]
fn brake_limits_suspected_servers() {
    let mut site = Site::new(4);
    site.servers.iter_mut().for_each(|s| s.serve_name("80"));
    let _watch = watch(&site, &service(80, RR, 4, &slow_retry_check()), "--brake 25");
    let clients = site.ours.start_clients(80, 30);
    wait(20 * SECONDS, "all clients are served", || site.ours.all_clients_served(&clients, 4));
    site.servers[0].kill_service();
    wait(15 * SECONDS, "server 1 is suspected", || site.ours.servers(80) == "1=0 2 3 4");
    site.servers[1].kill_service();
    // Allow time for three fast probes.
    pause(3 * SECONDS);
    assert_eq!(site.ours.servers(80), "1=0 2 3 4");
}

/// Sends SYNs at this rate from addresses to which the real servers have no route.
fn flood(site: &Site, rate: u32) -> Daemon {
    site.ours.clients.ok("ip route add local 198.19.0.0/16 dev lo");
    site.ours.clients.spawn(&format!("lab client {VIP}:80 --from 198.19.0.0/16 --rate {rate} --timeout 20"))
}

/// Half-open connections make all servers look failed.
#[test]
fn syn_flood_causes_one_probe_and_no_suspicion() {
    let site = site("80");
    let watch = watch(&site, &service(80, RR, 2, CHECK), "");
    // Returns the number of connections that a real server has accepted.
    let accepted = |server: &Server| {
        let counters = server.host.ok("cat /proc/net/snmp");
        let numbers = counters.lines().rfind(|l| l.starts_with("Tcp:")).and_then(|l| l.split(' ').nth(6));
        numbers.and_then(|n| n.parse::<u32>().ok()).expect("PassiveOpens")
    };
    let before: Vec<_> = site.servers.iter().map(accepted).collect();
    let flood = flood(&site, 200);
    pause(8 * SECONDS);
    assert!(flood.running() && Traffic::read(&flood.lines()).failed() > 400, "{}", flood.log());
    for (server, before) in site.servers.iter().zip(before) {
        let checks = accepted(server) - before;
        assert_eq!(checks, 1, "each server is checked once in 8 s");
    }
    assert!(!watch.log().contains("suspected"), "{}", watch.log());
    assert_eq!(site.ours.servers(80), "1 2");
}

#[test]
fn unreachable_host_is_suspected_with_rr() {
    let site = site("80");
    let watch = watch(&site, &service(80, RR, 2, CHECK), "");
    let clients = site.ours.start_clients(80, 20);
    wait(20 * SECONDS, "both servers serve clients", || site.ours.all_clients_served(&clients, 2));
    site.servers[0].host.unplug();
    watch.wait_for_line("10.0.0.1:80 is suspected", 12 * SECONDS);
    assert_eq!(site.ours.servers(80), "1=0 2");
}

#[test]
fn short_faults_and_slow_servers_break_no_connection() {
    let harmless = [
        catalog::RATE_LIMIT,
        catalog::SH_GAP,
        catalog::PERSISTENT_PAUSE,
        catalog::ALL_SLOW,
        catalog::LARGE_SERVER_PAUSE,
        catalog::SH_DRAIN,
    ];
    // These refuse some requests, unless a fast probe precedes the next client of that server.
    let restarts = [catalog::BRIEF_REFUSAL, catalog::SH_RESTART];
    let mut scenarios = [&harmless[..], &restarts].concat();
    scenarios.iter_mut().for_each(|scenario| scenario.duration = 10 * SECONDS);
    let results = play(&scenarios);
    for (index, result) in results.iter().enumerate() {
        let impact = &result.tcpcheck;
        assert!(impact.requests >= 10, "{result:#?}");
        assert_eq!((impact.broken, impact.moved.unwrap_or(0)), (0, 0), "{result:#?}");
        if index < harmless.len() {
            assert_eq!(impact.failed, 0, "{result:#?}");
        } else {
            assert!(result.keepalived.failed > 0, "the fault had no effect: {result:#?}");
        }
    }
    let [Comparison { tcpcheck: rate_limited, .. }, .., refusal, sh_restart] = &results[..] else {
        panic!("{results:#?}")
    };
    assert!(!refusal.is_worse(), "{refusal:#?}");
    // Weighted `sh` is not diverted, so both fail the same requests, except for one that races with the restart.
    assert!(sh_restart.tcpcheck.failed <= sh_restart.keepalived.failed + 1, "{sh_restart:#?}");
    assert!(
        rate_limited.probes <= 6,
        "each of the three servers gets at most two regular checks: {rate_limited:?}"
    );
}

#[test]
fn draining_the_last_server_warns_and_fails_the_status() {
    let site = site("80");
    let _watch = watch(&site, &service(80, RR, 2, CHECK), "");
    let director = &site.ours.director;
    assert_eq!(director.run("tcpcheck drain 10.0.0.1").stderr, "");
    assert_eq!(director.run("tcpcheck status").status, 0);
    let last = director.run("tcpcheck drain --force 10.0.0.2");
    assert!(last.stderr.contains("warning: 10.0.0.100:80: no real server is left"), "{last}");
    assert_eq!(director.run("tcpcheck status").status, 1);
    director.ok("tcpcheck resume 10.0.0.1");
    assert_eq!(director.run("tcpcheck status").status, 0);
}

#[test]
fn daemon_notes_expire_nodest_conn_only_with_inhibit_on_failure() {
    let site = site("80");
    let notes = |value: u8, server: &str| {
        site.ours.director.ok(&format!("sysctl -qw net.ipv4.vs.expire_nodest_conn={value}"));
        let watch = watch(&site, &service(80, RR, 2, server), "");
        let log = watch.log();
        let named: Vec<_> = log.lines().filter(|l| l.contains("net.ipv4.vs.")).map(str::to_owned).collect();
        named
    };
    assert_eq!(notes(0, CHECK), [""; 0]);
    let inhibited = format!("inhibit_on_failure\n{CHECK}");
    let named = notes(0, &inhibited);
    assert!(named.len() == 1 && named[0].contains("expire_nodest_conn is 0, "), "{named:?}");
    assert!(!named[0].to_lowercase().contains("warn"), "{named:?}");
    assert_eq!(notes(1, &inhibited), [""; 0]);
}
