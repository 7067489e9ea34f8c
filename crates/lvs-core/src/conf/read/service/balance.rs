//! Reads the forwarding method, scheduler, persistence and protocol of a `virtual_server`.

use crate::addr::Family;
use crate::conf::model::{GroupEntry, Target, VirtualServer};
use crate::conf::read::{At, Context};
use crate::conf::syntax::Stmt;
use crate::ipvs::table::{Forward, Protocol, SCHEDULERS, ServiceFlags, Tunnel, TunnelChecksum};

impl Context<'_> {
    /// Parses `NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]`.
    pub(crate) fn forward(&mut self, s: Stmt<'_>) -> Option<At<Forward>> {
        let tunnel = Forward::Tunnel(Tunnel::Ipip);
        let mut found =
            self.choice(s, 1, &[("NAT", Forward::Masq), ("DR", Forward::Route), ("TUN", tunnel)])?;
        if found.value == tunnel && s.len() > 2 {
            found.value = Forward::Tunnel(self.tunnel(s));
        }
        Some(found)
    }

    fn tunnel(&mut self, s: Stmt<'_>) -> Tunnel {
        let (mut kind, mut port, mut checksum) = ("ipip", 0, TunnelChecksum::None);
        let mut n = 2;
        while let Some(word) = s.get(n) {
            n += 1;
            match word {
                "type" => {
                    kind = s.get(n).unwrap_or("ipip");
                    n += 1;
                }
                "port" => {
                    port = self.port(s, n).map_or(0, |p| p.value);
                    n += 1;
                }
                "csum" => checksum = TunnelChecksum::Full,
                "remcsum" => checksum = TunnelChecksum::Remote,
                "nocsum" => checksum = TunnelChecksum::None,
                other => {
                    let message = format!("a tunnel has no option '{other}'; it is skipped");
                    let help = "write type ipip, type gue port N or type gre, then nocsum, csum or remcsum";
                    self.findings.warning("unknown-option", s.place(n - 1), message).help(help);
                }
            }
        }
        match kind {
            "gue" => Tunnel::Gue { port, checksum },
            "gre" => Tunnel::Gre { checksum },
            _ => Tunnel::Ipip,
        }
    }

    /// Returns true if a `sorry_server` precedes this line. Otherwise the line has no effect, as in keepalived.
    pub(crate) fn follows_sorry_server(&mut self, s: Stmt<'_>, sorry: Option<Stmt<'_>>) -> bool {
        if sorry.is_none() {
            let message = format!("{} has no sorry_server above it; it has no effect", s.key());
            let help = "write it below the line sorry_server IP PORT";
            self.findings.warning("no-sorry-server", s.place(0), message).help(help);
        }
        sorry.is_some()
    }

    pub(crate) fn scheduler(&mut self, s: Stmt<'_>) -> Option<At<String>> {
        let found = Self::text(s, 1)?;
        if !SCHEDULERS.contains(&found.as_str()) {
            let message =
                format!("'{}' is not a known scheduler; wlc is used, as keepalived does", found.value);
            let near = crate::text::nearest(&found, SCHEDULERS.into_iter());
            let help = near.map_or(format!("write one of {}", SCHEDULERS.join(", ")), |n| {
                format!("did you mean '{n}'?")
            });
            self.findings.warning("unknown-scheduler", found.place, message).help(help);
            return None;
        }
        Some(found)
    }

    pub(crate) fn persistence(&mut self, s: Stmt<'_>) -> Option<At<u32>> {
        if s.get(1).is_none() {
            return Some(At::new(360, s.place(0)));
        }
        self.count(s, 1, 1..=2_678_400)
    }

    pub(crate) fn protocol(&mut self, vs: &VirtualServer, stmt: Stmt<'_>) {
        let is_fwmark = matches!(vs.target.value, Target::Mark(_));
        if is_fwmark && vs.protocol.is_written() {
            let message = "a firewall mark has no protocol; the line has no effect".to_owned();
            self.findings.warning("mark-protocol", vs.protocol.place, message).help("remove the line");
        }
        if !is_fwmark && !vs.protocol.is_written() {
            let message = "no protocol: UDP is used, as keepalived does".to_owned();
            self.findings.warning("no-protocol", stmt.place(0), message).help("add a line: protocol TCP");
        }
    }

    /// Restricts `ops` to UDP and firewall marks. The kernel accepts it for TCP, but would spread one connection over
    /// several servers.
    pub(crate) fn one_packet(&mut self, vs: &mut VirtualServer) {
        let other = !matches!(vs.target.value, Target::Mark(_)) && vs.protocol.value != Protocol::Udp;
        if other && vs.flags.value.has(ServiceFlags::ONE_PACKET) {
            let message = "ops is for UDP; it is not used".to_owned();
            self.findings.warning("ops-protocol", vs.flags.place, message).help("remove the line");
            vs.flags.value = vs.flags.value.without(ServiceFlags::ONE_PACKET);
        }
    }

    /// Enables persistence for an all-port service, as the kernel requires. `group` holds the entries of a group
    /// target.
    pub(crate) fn port_zero(&mut self, vs: &mut VirtualServer, group: &[At<GroupEntry>]) {
        let has_none = |entry: &At<GroupEntry>| matches!(entry.value, GroupEntry::Range { port: 0, .. });
        let is_all_ports =
            matches!(&vs.target.value, Target::Addr(e) if e.port == 0) || group.iter().any(has_none);
        if is_all_ports && vs.persistence.is_none() {
            let message =
                "a service without a port needs persistence; persistence_timeout 360 is used".to_owned();
            self.findings
                .warning("no-port", vs.target.place, message)
                .help("write the port, or persistence_timeout");
            vs.persistence = Some(At::assumed(360));
        }
    }

    /// Parses the granularity: a dotted mask or prefix length for IPv4, and a prefix length for IPv6.
    pub(crate) fn granularity(&mut self, s: Option<Stmt<'_>>, family: Family) -> At<u32> {
        let host_mask = crate::ipvs::table::Service::default_netmask(family);
        let Some(s) = s else { return At::assumed(host_mask) };
        let text = s.get(1).unwrap_or("");
        let value = match family {
            Family::Inet => mask4(text),
            Family::Inet6 => text.parse().ok().filter(|len| (1..=128).contains(len)),
        };
        match value {
            Some(value) => At::new(value, s.place(1)),
            None => {
                let message = format!(
                    "'{text}' is not a valid mask; persistence applies to each client address separately"
                );
                let help = "write 255.255.255.0 for IPv4, or a prefix length from 1 to 128 for IPv6";
                self.findings.warning("bad-mask", s.place(1), message).help(help);
                At::assumed(host_mask)
            }
        }
    }
}

fn mask4(text: &str) -> Option<u32> {
    if let Ok(mask) = text.parse::<std::net::Ipv4Addr>() {
        return Some(u32::from(mask));
    }
    let len: u32 = text.parse().ok().filter(|l| (1..=32).contains(l))?;
    Some(u32::MAX << (32 - len))
}
