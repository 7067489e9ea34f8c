//! Parser for /proc/net/ip_vs, which gives each real server's connection counts at a tenth of the cost of netlink.

use crate::addr::{Endpoint, Family};
use crate::ipvs::connection::{address, hex16};
use crate::ipvs::table::{Protocol, ServiceKey};

/// The path of the kernel's service table.
pub const PATH: &str = "/proc/net/ip_vs";

/// A parsed line of /proc/net/ip_vs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Line {
    /// A virtual service. Its real servers are on the following lines.
    Service(Name),
    /// A real server, with its active and inactive connections.
    Server(Endpoint, u32, u32),
}

/// A virtual service as /proc/net/ip_vs identifies it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    /// A service identified by protocol, address and port.
    Addr(Protocol, Endpoint),
    /// A service identified by firewall mark. The file does not give its address family.
    Mark(u32),
}

impl Name {
    /// Returns the service key. For a firewall mark, the family is taken from `server`, which nearly always matches.
    pub fn key(self, server: &Endpoint) -> ServiceKey {
        self.key_in(Family::of(server.addr))
    }

    /// Returns the service key, using `family` for a firewall mark.
    pub(crate) fn key_in(self, family: Family) -> ServiceKey {
        match self {
            Self::Addr(protocol, vip) => ServiceKey::Addr { protocol, vip },
            Self::Mark(mark) => ServiceKey::Mark { mark, family },
        }
    }
}

/// Parses one line of /proc/net/ip_vs. Returns `None` for headers and malformed lines.
pub fn parse(line: &str) -> Option<Line> {
    let mut words = line.split_ascii_whitespace();
    let kind = words.next()?;
    let subject = words.next()?;
    let protocol = match kind {
        "->" => {
            let mut numbers = words.skip(2).map(|n| n.parse().ok());
            return Some(Line::Server(endpoint(subject)?, numbers.next()??, numbers.next()??));
        }
        "FWM" => return u32::from_str_radix(subject, 16).ok().map(|mark| Line::Service(Name::Mark(mark))),
        "TCP" => Protocol::Tcp,
        "UDP" => Protocol::Udp,
        "SCTP" => Protocol::Sctp,
        _ => return None,
    };
    Some(Line::Service(Name::Addr(protocol, endpoint(subject)?)))
}

/// Returns the fields of a line that change only when the table is modified, that is, all but the connection counts.
pub fn stable_fields(line: &str) -> impl Iterator<Item = &str> {
    let is_server = line.trim_start().starts_with("->");
    line.split_ascii_whitespace().take(if is_server { 4 } else { usize::MAX })
}

/// Parses `0A000064:0050` or `[2001:0db8:..]:0050`.
fn endpoint(text: &str) -> Option<Endpoint> {
    let (addr, port) = text.rsplit_once(':')?;
    Some(Endpoint { addr: address(addr.trim_matches(['[', ']']))?, port: hex16(port)? })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Output of Linux 6.1.
    const TABLE: &str = "IP Virtual Server version 1.2.1 (size=4096)\n\
        Prot LocalAddress:Port Scheduler Flags\n  \
          -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n\
        TCP  0A000064:0050 rr  \n  \
          -> 0A000001:0050      Route   1      3          12        \n\
        UDP  [2001:0db8:0000:0000:0000:0000:0000:0064]:0035 sh \n  \
          -> [2001:0db8:0000:0000:0000:0000:0000:0001]:0035      Masq    1      0          7         \n\
        FWM  0000000A wlc persistent 30000 FFFFFFFF\n  \
          -> 0A000002:0000      Tunnel  0      1          0         \n";

    #[test]
    fn parses_kernel_listing() {
        let mut of = None;
        let seen: Vec<String> = TABLE
            .lines()
            .filter_map(|line| match parse(line)? {
                Line::Service(name) => {
                    of = Some(name);
                    None
                }
                Line::Server(server, active, inactive) => {
                    Some(format!("{} {server} {active} {inactive}", of?.key(&server)))
                }
            })
            .collect();
        assert_eq!(
            seen,
            [
                "-t 10.0.0.100:80 10.0.0.1:80 3 12",
                "-u [2001:db8::64]:53 [2001:db8::1]:53 0 7",
                "-f 10 10.0.0.2:0 1 0"
            ]
        );
    }

    #[test]
    fn stable_fields_exclude_connection_counts() {
        let words = |text: &str| text.lines().flat_map(stable_fields).map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(words(TABLE), words(&TABLE.replace("12  ", "13  ").replace("  7  ", "  99 ")));
        for (from, to) in
            [("Route   1", "Route   2"), ("rr", "wrr"), ("30000", "40000"), ("0A000001", "0A000003")]
        {
            assert_ne!(words(TABLE), words(&TABLE.replace(from, to)), "{to}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_lines_do_not_panic(line in "(->|TCP|FWM|UDP)?[ 0-9A-F:\\[\\]]{0,60}") {
            let _ = parse(&line);
        }
    }
}
