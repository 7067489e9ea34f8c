//! Generates IPVS tables of a given size, as rule lines.

/// The size of a table: the number of services, and of real servers per service.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) services: usize,
    pub(crate) servers: usize,
}

impl Shape {
    /// Generates the table as ipvsadm rule lines.
    pub(crate) fn rules(self) -> String {
        let service = |vip| {
            let server = |rip| format!("-a -t {vip}:80 -r {rip}:80 -g -w 1\n");
            format!("-A -t {vip}:80 -s rr\n") + &addresses("127.0", self.servers, server)
        };
        addresses("10.1", self.services, service)
    }
}

/// Concatenates `text` for the first `count` addresses of a network, which is given by its first two octets.
fn addresses(network: &str, count: usize, text: impl Fn(String) -> String) -> String {
    (0..count).map(|n| text(format!("{network}.{}.{}", n / 250, n % 250 + 1))).collect()
}
