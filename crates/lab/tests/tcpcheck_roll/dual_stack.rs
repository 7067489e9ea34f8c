//! Servers that have an IPv4 and an IPv6 address: a command for one includes the other.

use std::net::TcpStream;

use lab::{Daemon, Host, Lab, SECONDS, wait};

use crate::web::{get, start_nginx};
use crate::{expect_exit, finish_update, install_update};

/// The update command from the manual of 0.9.0, which drains the IPv6 address itself.
const UPDATE_BOTH: &str = r#"set -e
ipv6=2001:db8::${1##*.}
tcpcheck drain "$ipv6" --require-quorum
tcpcheck drain "$ipv6" --wait 1m --skip-inactive || true
/etc/update "$1"
tcpcheck resume "$ipv6" --wait 2m"#;
const NGINX: &str = "daemon off; user root; pid /run/nginx.pid; events {}
    http { access_log off; server { listen 80; listen [::]:80; root /run;
    location /slow { limit_rate 1000; } location / { return 200 ok; } } }";
const RULES: &str = "-A -t 10.0.0.100:80 -s rr
-a -t 10.0.0.100:80 -r 10.0.0.1 -g
-a -t 10.0.0.100:80 -r 10.0.0.2 -g
-A -t [2001:db8::100]:80 -s rr
-a -t [2001:db8::100]:80 -r [2001:db8::1]:80 -g
-a -t [2001:db8::100]:80 -r [2001:db8::2]:80 -g
";

fn boot(lab: &Lab, number: u8) -> Host {
    let host =
        lab.host(&format!("h{number}"), &[&format!("10.0.0.{number}/24"), &format!("2001:db8::{number}/64")]);
    wait(10 * SECONDS, "usable addresses", || host.ok("ip -6 address show tentative").is_empty());
    host
}

fn real_server(lab: &Lab, number: u8) -> (Daemon, Host) {
    let host = boot(lab, number);
    host.ok("rs-prep up 10.0.0.100 2001:db8::100");
    host.write("/etc/site.conf", NGINX);
    host.write("/run/slow", &"x".repeat(5_000));
    (start_nginx(&host), host)
}

/// Starts the daemon, and installs the update commands.
fn start_director(director: &Host, rules: &str) -> Daemon {
    director.ok("ip address add 10.0.0.100/32 dev ens192");
    director.ok("ip address add 2001:db8::100/128 dev ens192 nodad preferred_lft 0");
    director.write("/etc/rules", rules);
    let watch = director.spawn("tcpcheck watch --rules /etc/rules --interval 1s --timeout 1s");
    watch.wait_for_line("watching", 10 * SECONDS);
    director.script("/etc/update-both", UPDATE_BOTH);
    install_update(director);
    watch
}

fn assert_served_during_each_update(rules: &str, command: &str) {
    let lab = Lab::new();
    let servers = [1, 2].map(|n| real_server(&lab, n));
    let [director, client] = [101, 50].map(|n| boot(&lab, n));
    let _watch = start_director(&director, rules);
    let connect_twice =
        |vip: &str| client.on_net(|| [(); 2].map(|()| TcpStream::connect((vip, 80)).expect(vip)));

    director.ok("tcpcheck drain 2001:db8::2");
    let downloads = connect_twice("2001:db8::100");
    director.ok("tcpcheck resume 2001:db8::2");
    let roll = director.spawn(&format!("tcpcheck roll --settle 1s 10.0.0.1 10.0.0.2 -- {command}"));
    assert!(downloads.iter().all(|stream| get(stream, "/slow").expect("a response")));
    assert!(!roll.log().contains("updating"), "{}", roll.log());
    drop(downloads);

    let mut restarted = Vec::new();
    for (number, (nginx, host)) in (1..).zip(&servers) {
        roll.wait_for_line(&format!("updating 10.0.0.{number}"), 30 * SECONDS);
        nginx.stop(5 * SECONDS);
        for vip in ["10.0.0.100", "2001:db8::100"] {
            assert!(connect_twice(vip).iter().all(|stream| get(stream, "/").expect("a response")), "{vip}");
        }
        restarted.push(start_nginx(host));
        finish_update(&director, 0);
    }
    expect_exit(&roll, 0, &[]);
    assert_eq!(director.ok("ipvsadm -Sn").matches("-w 1").count(), 4);
}

#[test]
fn clients_of_both_families_are_served_during_each_update() {
    assert_served_during_each_update(RULES, "/etc/update");
}

#[test]
fn update_command_may_drain_and_resume_the_other_address_itself() {
    assert_served_during_each_update(RULES, "/etc/update-both");
}

#[test]
fn sticky_clients_of_both_families_move_during_each_update() {
    assert_served_during_each_update(&RULES.replace("-s rr", "-s rr -p 3600"), "/etc/update");
}

#[test]
fn failed_roll_of_a_sticky_site_can_be_repeated() {
    let lab = Lab::new();
    let _servers = [1, 2].map(|n| real_server(&lab, n));
    let [director, client] = [101, 50].map(|n| boot(&lab, n));
    let _watch = start_director(&director, &RULES.replace("-s rr", "-s rr -p 3600"));
    let connect = |vip: &str| client.on_net(|| TcpStream::connect((vip, 80)).expect(vip));
    director.ok("tcpcheck drain 10.0.0.2 2001:db8::2");
    let open = connect("10.0.0.100");
    assert!(get(&open, "/").unwrap() && get(&connect("2001:db8::100"), "/").unwrap());
    director.ok("tcpcheck resume 10.0.0.2 2001:db8::2");

    for (status, command) in [(1, "/etc/update-both"), (1, "/etc/update"), (0, "/etc/update")] {
        let roll = director.spawn(&format!("tcpcheck roll --grace 1s --settle 1s 10.0.0.1 -- {command}"));
        roll.wait_for_line("updating 10.0.0.1", 30 * SECONDS);
        finish_update(&director, status);
        expect_exit(&roll, status.into(), &[]);
    }
    assert_eq!(director.ok("ipvsadm -Sn").matches("-w 1").count(), 4);
}

fn drained_addresses(director: &Host) -> String {
    let servers = director.tcpcheck_status().services.into_iter().flat_map(|service| service.servers);
    servers.filter(|server| server.drained).map(|server| server.address).collect::<Vec<_>>().join(" ")
}

#[test]
fn address_includes_the_other_family_unless_it_has_a_port() {
    let lab = Lab::new();
    let _servers = [1, 2].map(|n| real_server(&lab, n));
    let director = boot(&lab, 101);
    let _watch = start_director(&director, RULES);
    director.ok("tcpcheck resume 10.0.0.1 10.0.0.2 2001:db8::1 2001:db8::2 --wait 20s");

    for arguments in ["10.0.0.1", "2001:db8::1", "10.0.0.1 --evacuate"] {
        assert!(director.ok(&format!("tcpcheck drain {arguments}")).contains("is included"), "{arguments}");
        assert_eq!(drained_addresses(&director), "10.0.0.1:80 [2001:db8::1]:80");
        // As after a long maintenance, the director has forgotten the machine.
        director.ok("ip neigh flush dev ens192");
        director.ok("tcpcheck resume 10.0.0.1");
        assert_eq!(drained_addresses(&director), "");
    }

    let output = director.run("tcpcheck drain 10.0.0.1:80");
    assert!(output.stderr.contains("2001:db8::1 has the same MAC address as 10.0.0.1"), "{output}");
    assert_eq!(drained_addresses(&director), "10.0.0.1:80");

    director.ok("tcpcheck drain 2001:db8::1");
    director.ok("tcpcheck resume 2001:db8::1");
    assert_eq!(drained_addresses(&director), "10.0.0.1:80");
}

#[test]
fn partly_drained_twin_stops_a_drain_and_a_roll() {
    let lab = Lab::new();
    let _servers = [1, 2].map(|n| real_server(&lab, n));
    let director = boot(&lab, 101);
    let mail = "-A -t [2001:db8::100]:25 -s rr\n-a -t [2001:db8::100]:25 -r [2001:db8::1]:25 -g\n";
    let _watch = start_director(&director, &format!("{RULES}{mail}"));
    director.ok("tcpcheck resume 10.0.0.1 10.0.0.2 [2001:db8::1]:80 2001:db8::2 --wait 20s");
    director.ok("tcpcheck drain [2001:db8::1]:25");

    for command in ["tcpcheck drain 10.0.0.1", "tcpcheck roll 10.0.0.1 -- /etc/update"] {
        let output = director.run(command);
        assert!(output.status == 1 && output.stderr.contains("only some of its ports"), "{output}");
        assert_eq!(drained_addresses(&director), "[2001:db8::1]:25");
    }
}

#[test]
fn last_server_of_the_other_family_is_neither_drained_nor_updated() {
    let lab = Lab::new();
    let _servers = [1, 2].map(|n| real_server(&lab, n));
    let director = boot(&lab, 101);
    let _watch = start_director(&director, RULES);
    director.ok("tcpcheck resume 10.0.0.1 10.0.0.2 2001:db8::1 2001:db8::2 --wait 20s");
    director.ok("tcpcheck drain [2001:db8::2]:80");

    for command in ["tcpcheck drain 10.0.0.1", "tcpcheck roll 10.0.0.1 -- /etc/update"] {
        let output = director.run(command);
        assert!(output.status == 1 && output.stderr.contains("[2001:db8::100]:80"), "{output}");
        assert_eq!(drained_addresses(&director), "[2001:db8::2]:80");
    }
}
