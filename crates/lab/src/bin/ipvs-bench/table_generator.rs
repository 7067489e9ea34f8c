//! Generates IPVS tables of a given size, as rule lines or as a keepalived.conf.

use std::fmt;

/// The size of a table: the number of services, and of real servers per service.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) services: usize,
    pub(crate) servers: usize,
}

impl Shape {
    /// Generates the table as ipvsadm rule lines.
    pub(crate) fn rules(self, scheduler: &str) -> String {
        let service = |vip| {
            let server = |rip| format!("-a -t {vip}:80 -r {rip}:80 -g -w 1\n");
            format!("-A -t {vip}:80 -s {scheduler}\n") + &addresses("127.0", self.servers, server)
        };
        addresses("10.1", self.services, service)
    }

    /// Generates the table as a keepalived.conf with a health check for each real server.
    pub(crate) fn conf(self, scheduler: &str) -> String {
        let servers = addresses("127.0", self.servers, |rip| {
            format!("real_server {rip} 80 {{\nTCP_CHECK {{\n}}\n}}\n")
        });
        let words = format!("lb_algo {scheduler}\nlb_kind DR\nprotocol TCP\ndelay_loop 3600\n");
        addresses("10.1", self.services, |vip| format!("virtual_server {vip} 80 {{\n{words}{servers}}}\n"))
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} services of {} servers", self.services, self.servers)
    }
}

/// Concatenates `text` for the first `count` addresses of a network, which is given by its first two octets.
fn addresses(network: &str, count: usize, text: impl Fn(String) -> String) -> String {
    (0..count).map(|n| text(format!("{network}.{}.{}", n / 250, n % 250 + 1))).collect()
}
