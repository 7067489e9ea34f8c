//! tcpcheck reloads: notifications compared with keepalived, restarts with another configuration, and slow or
//! oversized files.

use std::collections::BTreeSet;

use lab::fixtures::checker_pair::{Pair, clear_script_calls, recorded_calls};
use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK, two_servers};
use lab::{Lab, SECONDS, Signal, wait};

/// Returns real server 10.0.0.`n` with notify scripts and, if `check` is set, a TCP check of port 1001.
fn server(of: &str, n: u8, port: u16, check: bool) -> String {
    let check = "TCP_CHECK {\nconnect_port 1001\nconnect_timeout 1\nwarmup 0\n}\n".repeat(check.into());
    format!(
        "real_server 10.0.0.{n} {port} {{\nnotify_up \"/run/note {of} {n} up\"\n\
         notify_down \"/run/note {of} {n} down\"\n{check}}}\n"
    )
}

fn service(port: u16, servers: &[String]) -> String {
    format!(
        "virtual_server 10.0.0.100 {port} {{\ndelay_loop 1\nlb_algo rr\nlb_kind DR\nprotocol TCP\n\
         quorum_up \"/run/note {port} quorum up\"\nquorum_down \"/run/note {port} quorum down\"\n{}}}\n",
        servers.concat()
    )
}

#[test]
fn reload_notifications_match_keepalived() {
    let full = |port| {
        service(port, &[server(&port.to_string(), 1, port, true), server(&port.to_string(), 2, port, true)])
    };
    let checked = service(80, &[server("80", 1, 80, true), server("80", 2, 80, true)]);
    let unchecked = service(80, &[server("80", 1, 80, true), server("80", 2, 80, false)]);
    let without = service(80, &[server("80", 2, 80, false)]);
    // Each configuration with the notifications that loading it causes.
    let steps: [(String, &[&str]); 5] = [
        (checked.clone() + &full(81), &["80 quorum up", "80 2 down", "81 quorum up", "81 2 down"]),
        (checked.clone(), &["81 1 down", "81 quorum down"]),
        // The checks already have results, but the servers are new in this service.
        (checked + &full(82), &["82 quorum up", "82 2 down"]),
        // A server without a check counts as up.
        (unchecked + &full(82), &["80 2 up"]),
        (without + &full(82), &["80 1 down"]),
    ];
    let pair = Pair::new(&steps[0].0);
    let _live = pair.backends.serve("lab server one 10.0.0.1:1001");
    let (ours, peer) = pair.start();
    for (step, (file, wanted)) in steps.iter().enumerate() {
        let wanted: BTreeSet<_> = wanted.iter().map(|w| (*w).to_owned()).collect();
        if step > 0 {
            pair.each().iter().for_each(|(_, host)| clear_script_calls(host));
            pair.write(file);
            [&ours, &peer].iter().for_each(|daemon| daemon.signal(Signal::SIGHUP));
        }
        for (program, host) in pair.each() {
            let notified = || recorded_calls(host).into_iter().collect::<BTreeSet<_>>() == wanted;
            wait(10 * SECONDS, &format!("notifications of {program} at step {step}"), notified);
        }
    }
}

#[test]
fn start_with_other_config_keeps_earlier_services() {
    let lab = Lab::new();
    let director = lab.host("d100", &["10.0.0.101/24"]);
    let plain = |port| service(port, &[server("x", 1, port, false)]);
    let run = |name: &str, text: &str| {
        director.write(name, text);
        let watch = director.spawn(&format!("tcpcheck watch --ipvs --config {name}"));
        watch.wait_for_line("watching", 5 * SECONDS);
        watch
    };
    let services = || director.ok("ipvsadm -Sn").lines().filter(|l| l.starts_with("-A")).count();
    let first = run("/run/first.conf", &(plain(80) + &plain(81)));
    wait(5 * SECONDS, "both services are in the table", || services() == 2);
    first.stop(5 * SECONDS);

    let second = run("/run/second.conf", &plain(82));
    wait(5 * SECONDS, "the second file's service is added to the first two", || services() == 3);
    let log = second.log();
    assert!(
        log.contains(
            "10.0.0.100:80: stays in the table: it belongs to the previous configuration /run/first.conf"
        ),
        "{log}"
    );
    second.stop(5 * SECONDS);

    // A service that was removed from the same configuration file is deleted.
    let third = run("/run/second.conf", &plain(83));
    wait(5 * SECONDS, "the service removed from the file is deleted", || {
        services() == 3 && !director.ok("ipvsadm -Sn").contains("10.0.0.100:82")
    });
    third.stop(5 * SECONDS);
}

#[test]
fn blocked_config_read_stalls_nothing() {
    let director = Director::new(&two_servers(""));
    let (_first, second) = (director.serve(1001), director.serve(1002));
    let watch = director.watch("");
    director.expect(&[1, 2]);
    director.host.ok("mkfifo /run/pipe");
    director.host.write(FILE, &(two_servers("") + "include /run/pipe\n"));
    watch.signal(Signal::SIGHUP);
    second.kill();
    director.expect(&[1]);
    assert_eq!(director.host.run("tcpcheck status").status, 1);
    director.host.ok("tcpcheck drain 10.0.0.2");
    director.host.sh("echo >/run/pipe");
    watch.wait_for_line("reloaded", 5 * SECONDS);
    watch.signal(Signal::SIGHUP);
    assert_eq!(watch.stop(5 * SECONDS), 0);
}

/// Under any memory limit the daemon either applies the new configuration or keeps the old one.
#[test]
fn oversized_config_does_not_abort_daemon() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    let service = |port: u16| {
        format!(
            "virtual_server 10.0.0.100 {port} {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\n\
             real_server 10.0.0.1 {port} {{\nTCP_CHECK {{\n}}\n}}\n}}\n"
        )
    };
    let services = |count: u16| (1..=count).map(service).collect::<String>();
    let program = host.sh("size $(command -v tcpcheck) | awk 'NR == 2 { print $4 }'").stdout;
    let program = program.trim().parse::<u64>().expect("the size of tcpcheck in memory") / 1024;
    // Limits in kilobytes: too little for the new configuration, then plenty.
    let applied = [program + 12_700, 400_000].map(|limit| {
        host.write(FILE, &services(1));
        let watch = host.spawn(&["sh", "-c", &format!("ulimit -v {limit}; exec {TCPCHECK}")]);
        watch.wait_for_line("watching 1 service", 20 * SECONDS);
        host.write(FILE, &services(3000));
        let output = host.run("tcpcheck reload");
        let is_applied = output.status == 0;
        assert!(
            is_applied || output.stderr.contains("there is not enough memory for the new configuration"),
            "{output}"
        );
        assert!(watch.running(), "{limit} KB: {}", watch.log());
        let kept = host.ok("ipvsctl -Ln").matches("TCP ").count();
        assert_eq!(kept, if is_applied { 3000 } else { 1 }, "{limit} KB");
        drop(watch);
        host.ok("ipvsctl -C");
        is_applied
    });
    assert_eq!(applied, [false, true]);
}
