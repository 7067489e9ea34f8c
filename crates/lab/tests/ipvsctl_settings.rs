//! The descriptions that `ipvsctl settings` prints match what clients observe.

use std::io::Read;
use std::net::{SocketAddr, TcpStream};

use lab::fixtures::checker_pair_with_clients::{DirectorSetup, Site, VIP};
use lab::{Host, SECONDS, wait};
use socket2::{Domain, Socket, Type};

/// Creates a site whose two real servers run `lab PROGRAM NAME 80`, with `scheduler` on both directors.
fn site(program: &str, scheduler: &str) -> Site {
    let mut site = Site::new(2);
    site.servers.iter_mut().for_each(|s| s.start(&format!("lab {program} {} 80", s.host.name())));
    for DirectorSetup { director, .. } in site.setups() {
        let rules = format!(
            "-A -t {VIP}:80 -s {scheduler}\n-a -t {VIP}:80 -r 10.0.0.1\n-a -t {VIP}:80 -r 10.0.0.2\n"
        );
        assert_eq!(director.input("ipvsadm -R", &rules).status, 0);
    }
    site
}

fn set(director: &Host, name: &str, value: u16) {
    director.ok(&format!("sysctl -qw net.ipv4.vs.{name}={value}"));
}

/// Returns the description that `ipvsctl settings` prints for a sysctl.
fn setting_description(director: &Host, name: &str) -> String {
    let text = director.ok("ipvsctl settings");
    let line = text.lines().skip_while(|l| !l.contains(name)).nth(1);
    line.expect("a description follows the sysctl's name").to_owned()
}

/// Connects from the given source port and returns the responding server's name.
fn get_from(clients: &Host, port: u16) -> std::io::Result<String> {
    clients.on_net(|| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from(([198, 18, 0, 1], port)).into())?;
        let service: SocketAddr = format!("{VIP}:80").parse().expect("an address");
        socket.connect_timeout(&service.into(), SECONDS)?;
        let mut name = String::new();
        TcpStream::from(socket).read_to_string(&mut name)?;
        Ok(name)
    })
}

#[test]
fn conn_reuse_mode_2_moves_a_reused_port_off_a_removed_server() {
    let site = site("server", "rr");
    let DirectorSetup { director, clients, .. } = &site.ours;
    let first = get_from(clients, 5000).expect("a response");
    director.ok(&format!("ipvsadm -d -t {VIP}:80 -r 10.0.0.{}", &first[1..]));
    assert!(get_from(clients, 5000).is_err());
    assert!(setting_description(director, "conn_reuse_mode").contains("2 would schedule it again"));

    set(director, "conn_reuse_mode", 2);
    assert_ne!(get_from(clients, 5000).expect("a response"), first);
}

#[test]
fn conn_reuse_mode_1_moves_a_reused_port_with_nat() {
    let site = site("server", "rr");
    let DirectorSetup { director, clients, .. } = &site.ours;
    director.ok("sysctl -qw net.ipv4.ip_forward=1");
    for (last, server) in (1..).zip(&site.servers) {
        server.host.ok("ip route replace 198.18.0.0/17 via 10.0.0.101");
        director.ok(&format!("ipvsadm -e -t {VIP}:80 -r 10.0.0.{last} -m"));
    }
    for (port, reuse, is_moved) in [(5000, 0, false), (5001, 1, true)] {
        set(director, "conn_reuse_mode", reuse);
        let first = get_from(clients, port).expect("a response");
        assert_eq!(get_from(clients, port).expect("a response") != first, is_moved, "mode {reuse}");
        assert_eq!(setting_description(director, "conn_reuse_mode").contains("as 1 does with NAT"), is_moved);
    }
}

#[test]
fn conn_reuse_mode_description_matches_behavior() {
    let site = site("server", "rr");
    let DirectorSetup { director, clients, .. } = &site.ours;
    let get = |port| get_from(clients, port).expect("a response");
    // vrrpd writes 0x7003 during a handover, and relies on the kernel to ignore the high bits.
    let cases = [(0, 0, false), (0, 1, false), (0, 2, true), (0, 0x7003, true), (1, 0, true), (1, 1, true)];
    for (port, (expire, reuse, is_moved)) in (5000..).zip(cases) {
        set(director, "expire_nodest_conn", expire);
        set(director, "conn_reuse_mode", reuse);
        let first = get(port);
        let weight = |n| director.ok(&format!("ipvsadm -e -t {VIP}:80 -r 10.0.0.{} -w {n}", &first[1..]));
        weight(0);
        let case = format!("expire_nodest_conn {expire}, conn_reuse_mode {reuse}");
        assert_eq!(get(port) != first, is_moved, "{case}");
        weight(1);
        let description = setting_description(director, "conn_reuse_mode");
        assert_eq!(
            description.contains("is scheduled to an active real server"),
            is_moved,
            "{case}: {description}"
        );
    }
}

#[test]
fn sloppy_tcp_description_matches_behavior() {
    let site = site("echo", "sh");
    let (clients, next) = (&site.ours.clients, &site.peer);
    // The new director needs a route to send resets to these clients.
    next.director.ok("ip route add 198.18.0.0/17 via 10.0.0.111");
    for (value, word) in [(0, "resets"), (1, "schedules")] {
        set(&next.director, "sloppy_tcp", value);
        clients.ok(&format!("ip route replace {VIP} via {}", site.ours.address));
        let connection = clients.spawn(&format!("lab echo-client {VIP}:80 198.18.0.{}", value + 1));
        connection.wait_for_line(" 3", 10 * SECONDS);
        clients.ok(&format!("ip route replace {VIP} via {}", next.address));
        if value == 0 {
            connection.wait_for_line("reset by peer", 10 * SECONDS);
        } else {
            let before = connection.lines().len();
            wait(10 * SECONDS, "the connection keeps receiving responses", || {
                connection.lines().len() > before + 20
            });
        }
        let description = setting_description(&next.director, "sloppy_tcp");
        assert!(description.contains(word), "{description}");
    }
}
