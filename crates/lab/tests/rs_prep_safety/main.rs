//! Changes that rs-prep refuses because they would disconnect a host, remove a director's VIP or leave a partial
//! setup.
#![allow(clippy::panic, clippy::unwrap_used)]

mod check_fix;
mod persist;
mod up_down;

use lab::{Host, Lab};

const VIP: &str = "192.168.15.111";

fn real_server(lab: &Lab) -> Host {
    let host = lab.host("r102", &["192.168.15.102/21"]);
    host.ok("ip route add default via 192.168.8.1");
    host
}

fn addresses(host: &Host) -> String {
    host.ok("ip -o address show")
}
