//! The real server options of a rule line.

use super::errors::{IgnoredOption, ParseError};
use super::getopt::SeenOptions;
use super::name_resolver::Names;
use super::options::{CommandKind, Opt};
use super::service_options::ServiceOptions;
use super::values::{bad_address, host_port};
use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::Op;
use crate::ipvs::table::{Forward, Server, ServiceKey, Tunnel, TunnelChecksum};

/// The real server options parsed so far.
pub(super) struct ServerOptions {
    endpoint: Option<Endpoint>,
    /// The port given explicitly with `-r`.
    port: Option<u16>,
    pub(super) forward: Forward,
    pub(super) weight: u32,
    pub(super) upper: u32,
    pub(super) lower: u32,
    tunnel_type: TunnelType,
    pub(super) tunnel_port: u16,
    pub(super) checksum: TunnelChecksum,
}

#[derive(Clone, Copy, PartialEq)]
enum TunnelType {
    Ipip,
    Gue,
    Gre,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            endpoint: None,
            port: None,
            forward: Forward::Route,
            weight: 1,
            upper: 0,
            lower: 0,
            tunnel_type: TunnelType::Ipip,
            tunnel_port: 0,
            checksum: TunnelChecksum::None,
        }
    }
}

impl ServerOptions {
    /// Parses the value of `-r`. The port defaults to the service's, if the service came earlier on the line.
    pub(super) fn endpoint(
        &mut self,
        service: &mut ServiceOptions<'_>,
        text: &str,
        names: &dyn Names,
    ) -> Result<(), ParseError> {
        let read = host_port(text, service.port_name_protocol(), names);
        let (addr, port) = read.map_err(|part| bad_address(text, part))?;
        if addr.is_ipv4() && text.starts_with('[') {
            service.dropped.push(IgnoredOption::bracketed(text));
        } else {
            self.port = port;
        }
        service.dropped.extend(IgnoredOption::odd_address(text));
        self.endpoint = Some(Endpoint { addr, port: port.unwrap_or(service.port) });
        Ok(())
    }

    pub(super) fn set_tunnel_type(&mut self, text: &str) -> Result<(), ParseError> {
        self.tunnel_type = match text {
            "ipip" => TunnelType::Ipip,
            "gue" => TunnelType::Gue,
            "gre" => TunnelType::Gre,
            _ => return Err(ParseError::invalid(format!("--tun-type '{text}': not ipip, gue or gre"))),
        };
        Ok(())
    }

    /// Builds the operation for `-a`, `-e` or `-d`.
    pub(super) fn op(
        &self,
        command: CommandKind,
        key: ServiceKey,
        seen: &SeenOptions,
        dropped: &mut Vec<IgnoredOption>,
    ) -> Result<Op, ParseError> {
        let mut endpoint = self.endpoint.ok_or_else(|| ParseError::invalid("which real server? give -r"))?;
        if command == CommandKind::DelServer {
            return Ok(Op::DelServer(key, endpoint));
        }
        let forward = self.forward(seen)?;
        let tunnel = matches!(forward, Forward::Tunnel(_));
        if Family::of(endpoint.addr) != key.family() && !tunnel {
            return Err(ParseError::invalid("a server of the other address family needs a tunnel (-i)"));
        }
        // Only NAT translates ports. With other methods the server uses the service's port.
        if let (ServiceKey::Addr { vip, .. }, false) = (key, forward == Forward::Masq) {
            endpoint.port = vip.port;
            dropped.extend(
                self.port.filter(|p| ![0, vip.port].contains(p)).map(|p| IgnoredOption::port(p, vip.port)),
            );
        }
        let server = Server { forward, weight: self.weight, upper: self.upper, lower: self.lower };
        Ok(match command {
            CommandKind::AddServer => Op::AddServer(key, endpoint, server),
            _ => Op::EditServer(key, endpoint, server),
        })
    }

    fn forward(&self, seen: &SeenOptions) -> Result<Forward, ParseError> {
        let checksums = [Opt::TunNoCsum, Opt::TunCsum, Opt::TunRemCsum].map(|o| seen.has(o));
        let count = checksums.iter().filter(|c| **c).count();
        let port = seen.has(Opt::TunPort);
        let invalid = |text: &str| Err(ParseError::invalid(text));
        if !matches!(self.forward, Forward::Tunnel(_)) {
            let any = port || count > 0 || seen.has(Opt::TunType);
            return if any { invalid("tunnel options need -i") } else { Ok(self.forward) };
        }
        let checksum = self.checksum;
        Ok(Forward::Tunnel(match self.tunnel_type {
            TunnelType::Ipip if port || count > 0 => {
                return invalid("an ipip tunnel has neither port nor checksum");
            }
            TunnelType::Ipip => Tunnel::Ipip,
            TunnelType::Gue if !port => return invalid("a gue tunnel needs --tun-port"),
            TunnelType::Gre if port || checksums[2] => {
                return invalid("a gre tunnel has neither port nor remote checksum");
            }
            _ if count > 1 => return invalid("one of --tun-nocsum, --tun-csum, --tun-remcsum"),
            TunnelType::Gue => Tunnel::Gue { port: self.tunnel_port, checksum },
            TunnelType::Gre => Tunnel::Gre { checksum },
        }))
    }
}
