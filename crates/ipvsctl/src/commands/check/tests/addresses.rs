//! Tests of the findings about the addresses and ports of real servers.

use super::*;

#[test]
fn unreachable_and_local_servers_are_reported() {
    let one = |n: u8, method: &str| {
        codes(&rules(&format!(
            "-A -t 192.168.15.111:443 -s rr\n-a -t 192.168.15.111:443 -r 192.168.15.{n}:443 {method}\n"
        )))
    };
    assert_eq!(one(50, "-g"), [("not-connected", 2)]);
    assert_eq!(one(50, "-m"), [], "NAT may go through a router");
    assert_eq!(one(60, "-m"), [("no-route", 2)]);
    assert_eq!(one(100, "-g"), [("own-address", 2)]);
    assert_eq!(one(111, "-g"), [("server-is-vip", 2)]);
}

#[test]
fn different_port_without_nat_is_reported() {
    let text = "-A -t 192.168.15.111:443 -s rr\n-a -t 192.168.15.111:443 -r 192.168.15.109:8443 METHOD\n";
    assert_eq!(codes(&rules(&text.replace("METHOD", "-g"))), [("port-differs", 2)]);
    assert_eq!(codes(&rules(&text.replace("METHOD", "-i"))), [("port-differs", 2)]);
    assert_eq!(codes(&rules(&text.replace("METHOD", "-m"))), []);
    let config = "virtual_server 192.168.15.111 443 {\n  protocol TCP\n  lb_algo rr\n  lb_kind DR\n  \
                  real_server 192.168.15.109 8443 {\n    TCP_CHECK {\n    }\n  }\n}\n";
    assert_eq!(codes(&conf(config)), [("port-differs", 5)]);
}

#[test]
fn invalid_server_addresses_are_reported() {
    let server = |addr: &str, method: &str| {
        codes(&rules(&format!(
            "-A -t 192.168.15.111:443 -s rr\n-a -t 192.168.15.111:443 -r {addr} {method}\n"
        )))
    };
    for addr in ["224.0.0.5", "0.0.0.0", "255.255.255.255"] {
        assert_eq!(server(addr, "-g"), [("bad-server", 2)], "{addr}");
    }
    assert_eq!(server("127.0.0.1", "-g"), [("own-address", 2)]);
    let config = |addr: &str, kind: &str| {
        codes(&conf(&format!(
            "virtual_server 192.168.15.111 443 {{\n protocol TCP\n lb_algo rr\n lb_kind {kind}\n real_server {addr} 443 {{\n  \
             TCP_CHECK {{\n  }}\n }}\n}}\n"
        )))
    };
    assert_eq!(config("224.0.0.5", "DR"), [("bad-server", 5)]);
    // The configuration parser already drops this server.
    assert_eq!(config("2001:db8::5", "DR"), [("no-real-server", 1), ("family-differs", 5)]);
    assert_eq!(config("2001:db8::5", "TUN"), []);
    assert_eq!(config("fe80::1", "TUN"), [("bad-server", 5)]);
}

#[test]
fn nat_to_another_port_of_the_vip_is_no_loop() {
    let server = |rest: &str| {
        codes(&rules(&format!(
            "-A -t 192.168.15.100:82 -s rr\n-a -t 192.168.15.100:82 -r 192.168.15.100:{rest}\n"
        )))
    };
    assert_eq!(server("8080 -m"), []);
    assert_eq!(server("82 -m"), [("server-is-vip", 2)]);
}

/// `check` must see the same table as `apply`, including servers that start as down.
#[test]
fn alpha_servers_are_checked() {
    let text = "virtual_server 192.168.15.111 443 {\n  alpha\n  protocol TCP\n  lb_algo rr\n  lb_kind DR\n  \
                sorry_server 192.168.15.110 443\n  real_server 192.168.15.109 443 {\n    TCP_CHECK {\n    }\n  }\n  \
                real_server 192.168.15.50 443 {\n    TCP_CHECK {\n      alpha\n    }\n  }\n}\n";
    assert_eq!(codes(&conf(text)), [("not-connected", 11)]);
}
