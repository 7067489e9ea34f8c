//! Decodes the bodies of IPVS netlink responses, which start with the generic netlink header. Unknown attributes are ignored.
//! A message without its identifying attributes decodes to `None`.

use std::ffi::CStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use neli::Header;
use neli::genl::Genlmsghdr;

use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::{Daemon, DaemonRole, Timeouts};
use crate::ipvs::table::{
    Forward, Protocol, Server, Service, ServiceFlags, ServiceKey, Tunnel, TunnelChecksum,
};
use crate::ipvs::wire::uapi::{
    self, Command, CommandAttr, DaemonAttr, DestAttr, InfoAttr, ServiceAttr, stats,
};
use crate::ipvs::{Info, ServerState, ServiceState, Stats};
use crate::nlattr::{in_place, parse, payload, text};

type Response<T = CommandAttr> = Genlmsghdr<Command, T>;

/// Returns the attributes that a response has inside its attribute `kind`.
fn nested(body: &[u8], kind: CommandAttr) -> Option<&[u8]> {
    in_place::find(body.get(<Response>::header_size()..)?, kind)
}

/// Decodes a service from a GET_SERVICE response.
pub fn service(body: &[u8]) -> Option<ServiceState> {
    let attrs = nested(body, CommandAttr::Service)?;
    let bytes = |kind: ServiceAttr| in_place::find(attrs, kind);
    let number = |kind| bytes(kind)?.first_chunk().copied().map(u32::from_ne_bytes);
    let short = |kind| bytes(kind)?.first_chunk().copied().map(u16::from_ne_bytes);
    let name = |kind| CStr::from_bytes_until_nul(bytes(kind)?).ok()?.to_str().ok();

    let family = Family::from_number(short(ServiceAttr::Af)?)?;
    let key = match number(ServiceAttr::Fwmark) {
        Some(mark) => ServiceKey::Mark { mark, family },
        None => ServiceKey::Addr {
            protocol: Protocol::from_number(short(ServiceAttr::Protocol)?)?,
            vip: Endpoint {
                addr: address(family, bytes(ServiceAttr::Addr)?)?,
                port: u16::from_be(short(ServiceAttr::Port)?),
            },
        },
    };
    let flags = number(ServiceAttr::Flags).unwrap_or(0);
    let netmask = number(ServiceAttr::Netmask).unwrap_or(0);
    let service = Service {
        scheduler: name(ServiceAttr::SchedName).unwrap_or_default().to_owned(),
        flags: ServiceFlags(flags & !(uapi::F_PERSISTENT | uapi::F_HASHED)),
        persistence: (flags & uapi::F_PERSISTENT != 0).then(|| number(ServiceAttr::Timeout).unwrap_or(0)),
        netmask: match family {
            Family::Inet => u32::from_be(netmask),
            Family::Inet6 => netmask,
        },
        engine: name(ServiceAttr::PeName).filter(|e| !e.is_empty()).map(str::to_owned),
    };
    let stats = read_stats(bytes(ServiceAttr::Stats64), bytes(ServiceAttr::Stats));
    Some(ServiceState { key, service, stats })
}

/// Decodes a real server from a GET_DEST response. `family` is the service's family, used if the kernel omits the
/// server's.
pub fn server(body: &[u8], family: Family) -> Option<ServerState> {
    let raw = RawServer::read(nested(body, CommandAttr::Dest)?);
    let family = raw.family.map_or(Some(family), Family::from_number)?;
    let endpoint = Endpoint { addr: address(family, raw.addr?)?, port: raw.port? };
    let server = Server {
        forward: forward(raw.method, raw.tunnel)?,
        weight: raw.weight,
        upper: raw.upper,
        lower: raw.lower,
    };
    Some(ServerState {
        endpoint,
        server,
        active: raw.active,
        inactive: raw.inactive,
        persistent: raw.persistent,
        stats: read_stats(raw.stats64, raw.stats),
    })
}

#[derive(Default)]
struct RawServer<'a> {
    family: Option<u16>,
    addr: Option<&'a [u8]>,
    port: Option<u16>,
    method: u32,
    weight: u32,
    upper: u32,
    lower: u32,
    active: u32,
    inactive: u32,
    persistent: u32,
    tunnel: (u8, u16, u16),
    stats: Option<&'a [u8]>,
    stats64: Option<&'a [u8]>,
}

impl<'a> RawServer<'a> {
    fn read(attrs: &'a [u8]) -> Self {
        let mut raw = Self::default();
        for (kind, payload) in in_place::attrs(attrs) {
            let number = || payload.first_chunk().copied().map_or(0, u32::from_ne_bytes);
            let short = || payload.first_chunk().copied().map(u16::from_ne_bytes);
            match kind {
                DestAttr::AddrFamily => raw.family = short(),
                DestAttr::Addr => raw.addr = Some(payload),
                DestAttr::Port => raw.port = short().map(u16::from_be),
                DestAttr::FwdMethod => raw.method = number(),
                DestAttr::Weight => raw.weight = number(),
                DestAttr::UThresh => raw.upper = number(),
                DestAttr::LThresh => raw.lower = number(),
                DestAttr::ActiveConns => raw.active = number(),
                DestAttr::InactConns => raw.inactive = number(),
                DestAttr::PersistConns => raw.persistent = number(),
                DestAttr::TunType => raw.tunnel.0 = payload.first().copied().unwrap_or(0),
                DestAttr::TunPort => raw.tunnel.1 = short().map_or(0, u16::from_be),
                DestAttr::TunFlags => raw.tunnel.2 = short().unwrap_or(0),
                DestAttr::Stats => raw.stats = Some(payload),
                DestAttr::Stats64 => raw.stats64 = Some(payload),
                _ => {}
            }
        }
        raw
    }
}

fn forward(method: u32, (kind, port, flags): (u8, u16, u16)) -> Option<Forward> {
    let checksum = match flags {
        1 => TunnelChecksum::Full,
        2 => TunnelChecksum::Remote,
        _ => TunnelChecksum::None,
    };
    Some(match method & uapi::FWD_MASK {
        0 => Forward::Masq,
        1 => Forward::Local,
        2 => Forward::Tunnel(match kind {
            1 => Tunnel::Gue { port, checksum },
            2 => Tunnel::Gre { checksum },
            _ => Tunnel::Ipip,
        }),
        3 => Forward::Route,
        4 => Forward::Bypass,
        _ => return None,
    })
}

/// Decodes the 64-bit counters if the kernel sent them, otherwise the 32-bit ones.
fn read_stats(wide: Option<&[u8]>, narrow: Option<&[u8]>) -> Stats {
    let mut out = Stats::default();
    for (kind, payload) in in_place::attrs::<u16>(wide.or(narrow).unwrap_or_default()) {
        if (stats::CONNS..=stats::OUTBPS).contains(&kind) {
            let narrow = || payload.first_chunk().copied().map_or(0, u32::from_ne_bytes).into();
            let value = payload.first_chunk().copied().map_or_else(narrow, u64::from_ne_bytes);
            out.set(usize::from(kind - stats::CONNS), value);
        }
    }
    out
}

fn address(family: Family, bytes: &[u8]) -> Option<IpAddr> {
    match family {
        Family::Inet => bytes.first_chunk::<4>().map(|b| Ipv4Addr::from(*b).into()),
        Family::Inet6 => bytes.first_chunk::<16>().map(|b| Ipv6Addr::from(*b).into()),
    }
}

/// Decodes a sync daemon from a GET_DAEMON response.
pub fn daemon(body: &[u8]) -> Option<Daemon> {
    let response: Response = parse(body)?;
    let outer = response.attrs().get_attr_handle();
    let attrs = outer.get_nested_attributes(CommandAttr::Daemon).ok()?;
    let group = |kind, family| address(family, payload(attrs.get_attribute(kind)?));
    Some(Daemon {
        role: match attrs.get_attr_payload_as::<u32>(DaemonAttr::State).ok()? {
            1 => DaemonRole::Master,
            2 => DaemonRole::Backup,
            _ => return None,
        },
        interface: attrs.get_attribute(DaemonAttr::McastIfn).and_then(text).unwrap_or_default().to_owned(),
        sync_id: attrs.get_attr_payload_as(DaemonAttr::SyncId).unwrap_or(0),
        max_len: attrs.get_attr_payload_as(DaemonAttr::SyncMaxlen).unwrap_or(0),
        group: group(DaemonAttr::McastGroup, Family::Inet).or(group(DaemonAttr::McastGroup6, Family::Inet6)),
        port: attrs.get_attr_payload_as(DaemonAttr::McastPort).unwrap_or(0),
        ttl: attrs.get_attr_payload_as(DaemonAttr::McastTtl).unwrap_or(0),
    })
}

/// Decodes the timeouts from a GET_CONFIG response.
pub fn timeouts(body: &[u8]) -> Option<Timeouts> {
    let response: Response = parse(body)?;
    let attrs = response.attrs().get_attr_handle();
    Some(Timeouts {
        tcp: attrs.get_attr_payload_as(CommandAttr::TimeoutTcp).ok()?,
        tcp_fin: attrs.get_attr_payload_as(CommandAttr::TimeoutTcpFin).ok()?,
        udp: attrs.get_attr_payload_as(CommandAttr::TimeoutUdp).ok()?,
    })
}

/// Decodes the version and connection table size from a GET_INFO response.
pub fn info(body: &[u8]) -> Option<Info> {
    let response: Response<InfoAttr> = parse(body)?;
    let attrs = response.attrs().get_attr_handle();
    let version: u32 = attrs.get_attr_payload_as(InfoAttr::Version).ok()?;
    let connection_table_size = attrs.get_attr_payload_as(InfoAttr::ConnTabSize).ok()?;
    Some(Info {
        version: [(version >> 16) as u8, (version >> 8) as u8, version as u8],
        connection_table_size,
    })
}
