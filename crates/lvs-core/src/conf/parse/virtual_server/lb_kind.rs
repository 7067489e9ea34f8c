//! Parses the forwarding method, and applies its limits on the port and address family of a server.

use super::block::Defaults;
use crate::addr::{Endpoint, Family};
use crate::conf::At;
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::syntax::Stmt;
use crate::ipvs::table::{Forward, Tunnel, TunnelChecksum};

/// Returns the fallback that names a forwarding method.
pub(super) fn forward_fallback(current: Forward) -> Fallback {
    Fallback::Named(match current {
        Forward::Route => "DR",
        Forward::Tunnel(_) => "TUN",
        _ => "NAT",
    })
}

impl Context<'_> {
    /// Parses `NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]`.
    pub(crate) fn forward(&mut self, s: Stmt<'_>, fallback: Fallback) -> Option<At<Forward>> {
        let tunnel = Forward::Tunnel(Tunnel::Ipip);
        let mut found =
            self.choice(s, 1, &[("NAT", Forward::Masq), ("DR", Forward::Route), ("TUN", tunnel)], fallback)?;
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
                    kind = s.get(n).unwrap_or_default();
                    if !matches!(kind, "ipip" | "gue" | "gre") {
                        let message = format!("'{kind}' is not a tunnel type; ipip is used");
                        let help = "write type ipip, type gue port N or type gre";
                        self.findings
                            .warning("unknown-option", s.place(n), message)
                            .help(help)
                            .for_all_tools();
                    }
                    n += 1;
                }
                "port" => {
                    port = self.port(s, n, Fallback::IGNORED).map_or(0, |p| p.value);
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

    /// Returns true if the kernel accepts this server for the service's address family. Mixing families requires a
    /// tunnel.
    pub(super) fn check_server_family(
        &mut self,
        key: &str,
        server: At<Endpoint>,
        forward: Forward,
        family: Option<Family>,
    ) -> bool {
        let other = family.is_some_and(|family| !forward.reaches(family, server.addr));
        if other {
            let message = format!(
                "{key} {} has a different address family than its virtual_server; it is left out",
                server.value
            );
            let help = "only lb_kind TUN can forward between IPv4 and IPv6";
            self.findings.warning("family-differs", server.place, message).help(help);
        }
        !other
    }

    /// Returns the endpoint of a real or sorry server for the IPVS table, and its configured port.
    ///
    /// Direct routing and tunnels do not translate ports, so the table gets the service's port. keepalived makes the
    /// same correction with a warning. Health checks still use the configured port.
    pub(super) fn server_endpoint(
        &mut self,
        s: Stmt<'_>,
        forward: Forward,
        defaults: &Defaults,
    ) -> Option<(At<Endpoint>, u16)> {
        let Some(At { value: addr, .. }) = self.host(s, 1) else {
            let message = format!("'{}' is not a valid IP address; the server is left out", s.get(1)?);
            self.findings
                .recoverable_error("bad-address", s.place(1), message)
                .help("write an IPv4 or IPv6 address; names are not looked up");
            return None;
        };
        let written = self.service_port(s, 2, |findings, place, problem| {
            findings.recoverable_error("bad-port", place, format!("{problem}; the server is left out"))
        })?;
        let port = if written == 0 { defaults.port } else { written };
        let mut endpoint = At::new(Endpoint { addr, port }, s.place(1));
        let keeps_port = !matches!(forward, Forward::Masq);
        if keeps_port && !defaults.any_port && defaults.port != port {
            let message = format!(
                "direct routing and tunnels keep the port: {port} becomes {} in the table, checks go to {port}",
                defaults.port
            );
            let help =
                format!("write {} {addr} {}, or lb_kind NAT to translate ports", s.key(), defaults.port);
            self.findings.warning("port-differs", s.place(2), message).help(help);
            endpoint.value.port = defaults.port;
        }
        Some((endpoint, port))
    }
}
