//! Encodes IPVS netlink requests. Each function returns a message body, which starts with the generic netlink header.

use std::net::IpAddr;

use neli::genl::{GenlmsghdrBuilder, Nlattr};
use neli::types::Buffer;

use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::{Daemon, DaemonRole, Op, Timeouts};
use crate::ipvs::table::{Forward, Server, Service, ServiceKey, Tunnel, TunnelChecksum};
use crate::ipvs::wire::uapi::{self, Command, CommandAttr, DaemonAttr, DestAttr, ServiceAttr};
use crate::nlattr::in_place::{nest, put};
use crate::nlattr::{attr, built, nested, serialize};

/// The size of a request for a real server that uses a tunnel.
const MAX_SERVER_MESSAGE_BYTES: usize = 148;

/// Encodes the request for an operation.
pub fn op(op: &Op) -> Vec<u8> {
    match op {
        Op::AddService(key, settings) => message(Command::NewService, [service(key, settings)]),
        Op::EditService(key, settings) => message(Command::SetService, [service(key, settings)]),
        Op::DelService(key) => request(Command::DelService, Some(key)),
        Op::AddServer(key, endpoint, server) => server_message(Command::NewDest, key, endpoint, Some(server)),
        Op::EditServer(key, endpoint, server) => {
            server_message(Command::SetDest, key, endpoint, Some(server))
        }
        Op::DelServer(key, endpoint) => server_message(Command::DelDest, key, endpoint, None),
        Op::Flush => request(Command::Flush, None),
        Op::Zero(key) => request(Command::Zero, key.as_ref()),
        Op::SetTimeouts(values) => message(Command::SetConfig, timeouts(*values)),
        Op::StartDaemon(settings) => message(Command::NewDaemon, [daemon(settings)]),
        Op::StopDaemon(role, sync_id) => {
            let attrs = [attr(DaemonAttr::State, role_number(*role)), attr(DaemonAttr::SyncId, *sync_id)];
            message(Command::DelDaemon, [nested(CommandAttr::Daemon, attrs)])
        }
    }
}

/// Encodes a request that has no argument other than an optional service.
pub(crate) fn request(command: Command, key: Option<&ServiceKey>) -> Vec<u8> {
    key.map_or_else(|| message(command, []), |key| key_message(command, key))
}

/// Starts a request with the attributes that identify a service.
fn key_message(command: Command, key: &ServiceKey) -> Vec<u8> {
    let mut buf = Vec::with_capacity(MAX_SERVER_MESSAGE_BYTES);
    // The generic netlink header.
    buf.extend_from_slice(&[command.into(), uapi::VERSION, 0, 0]);
    nest(&mut buf, CommandAttr::Service, |buf| key_attrs(key, |kind, payload| put(buf, kind, payload)));
    buf
}

fn message(command: Command, attrs: impl IntoIterator<Item = Nlattr<CommandAttr, Buffer>>) -> Vec<u8> {
    let message = GenlmsghdrBuilder::default().cmd(command).version(uapi::VERSION);
    serialize(&built(message.attrs(attrs.into_iter().collect()).build()))
}

/// Calls `each` with the type and payload of the attributes that identify a service.
fn key_attrs(key: &ServiceKey, mut each: impl FnMut(ServiceAttr, &[u8])) {
    each(ServiceAttr::Af, &key.family().number().to_ne_bytes());
    match key {
        ServiceKey::Addr { protocol, vip } => {
            each(ServiceAttr::Protocol, &protocol.number().to_ne_bytes());
            each(ServiceAttr::Addr, &padded_address(vip.addr));
            each(ServiceAttr::Port, &vip.port.to_be_bytes());
        }
        ServiceKey::Mark { mark, .. } => each(ServiceAttr::Fwmark, &mark.to_ne_bytes()),
    }
}

/// Pads an address to 16 bytes, which the kernel copies regardless of the family.
fn padded_address(addr: IpAddr) -> [u8; 16] {
    match addr {
        IpAddr::V4(a) => {
            let mut bytes = [0; 16];
            bytes[..4].copy_from_slice(&a.octets());
            bytes
        }
        IpAddr::V6(a) => a.octets(),
    }
}

fn service(key: &ServiceKey, service: &Service) -> Nlattr<CommandAttr, Buffer> {
    let mut attrs = Vec::new();
    key_attrs(key, |kind, payload| attrs.push(attr(kind, payload)));
    attrs.push(attr(ServiceAttr::SchedName, service.scheduler.as_str()));
    attrs.extend(service.engine.as_deref().map(|engine| attr(ServiceAttr::PeName, engine)));
    let persistent = if service.persistence.is_some() { uapi::F_PERSISTENT } else { 0 };
    // The mask covers all flags, so an edit clears those that it does not set.
    attrs.push(attr(ServiceAttr::Flags, vec![service.flags.0 | persistent, u32::MAX]));
    attrs.push(attr(ServiceAttr::Timeout, service.persistence.unwrap_or(0)));
    attrs.push(match key.family() {
        Family::Inet => attr(ServiceAttr::Netmask, service.netmask.to_be()),
        Family::Inet6 => attr(ServiceAttr::Netmask, service.netmask),
    });
    nested(CommandAttr::Service, attrs)
}

fn server_message(
    command: Command,
    key: &ServiceKey,
    endpoint: &Endpoint,
    server: Option<&Server>,
) -> Vec<u8> {
    let mut buf = key_message(command, key);
    nest(&mut buf, CommandAttr::Dest, |buf| {
        put(buf, DestAttr::AddrFamily, &Family::of(endpoint.addr).number().to_ne_bytes());
        put(buf, DestAttr::Addr, &padded_address(endpoint.addr));
        put(buf, DestAttr::Port, &endpoint.port.to_be_bytes());
        if let Some(server) = server {
            put_server(buf, server);
        }
    });
    buf
}

fn put_server(buf: &mut Vec<u8>, server: &Server) {
    put(buf, DestAttr::FwdMethod, &method_number(server.forward).to_ne_bytes());
    put(buf, DestAttr::Weight, &server.weight.to_ne_bytes());
    put(buf, DestAttr::UThresh, &server.upper.to_ne_bytes());
    put(buf, DestAttr::LThresh, &server.lower.to_ne_bytes());
    let Forward::Tunnel(tunnel) = server.forward else { return };
    let (kind, port, flags): (u8, u16, u16) = match tunnel {
        Tunnel::Ipip => (0, 0, 0),
        Tunnel::Gue { port, checksum } => (1, port, checksum_number(checksum)),
        Tunnel::Gre { checksum } => (2, 0, checksum_number(checksum)),
    };
    put(buf, DestAttr::TunType, &[kind]);
    put(buf, DestAttr::TunPort, &port.to_be_bytes());
    put(buf, DestAttr::TunFlags, &flags.to_ne_bytes());
}

fn method_number(forward: Forward) -> u32 {
    match forward {
        Forward::Masq => 0,
        Forward::Local => 1,
        Forward::Tunnel(_) => 2,
        Forward::Route => 3,
        Forward::Bypass => 4,
    }
}

fn checksum_number(checksum: TunnelChecksum) -> u16 {
    match checksum {
        TunnelChecksum::None => 0,
        TunnelChecksum::Full => 1,
        TunnelChecksum::Remote => 2,
    }
}

fn timeouts(timeouts: Timeouts) -> [Nlattr<CommandAttr, Buffer>; 3] {
    [
        attr(CommandAttr::TimeoutTcp, timeouts.tcp),
        attr(CommandAttr::TimeoutTcpFin, timeouts.tcp_fin),
        attr(CommandAttr::TimeoutUdp, timeouts.udp),
    ]
}

fn role_number(role: DaemonRole) -> u32 {
    match role {
        DaemonRole::Master => 1,
        DaemonRole::Backup => 2,
    }
}

fn daemon(d: &Daemon) -> Nlattr<CommandAttr, Buffer> {
    let required = [
        attr(DaemonAttr::State, role_number(d.role)),
        attr(DaemonAttr::McastIfn, d.interface.as_str()),
        attr(DaemonAttr::SyncId, d.sync_id),
    ];
    // Omit zero values so that the kernel uses its defaults.
    let optional = [
        (d.max_len != 0).then(|| attr(DaemonAttr::SyncMaxlen, d.max_len)),
        d.group.map(|group| match group {
            IpAddr::V4(group) => attr(DaemonAttr::McastGroup, group.octets()),
            IpAddr::V6(group) => attr(DaemonAttr::McastGroup6, group.octets()),
        }),
        (d.port != 0).then(|| attr(DaemonAttr::McastPort, d.port)),
        (d.ttl != 0).then(|| attr(DaemonAttr::McastTtl, d.ttl)),
    ];
    nested(CommandAttr::Daemon, required.into_iter().chain(optional.into_iter().flatten()))
}
