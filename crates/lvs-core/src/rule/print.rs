//! Formats rule lines for `-S`, `diff`, dry runs and logs.

use std::fmt;
use std::fmt::Write;
use std::net::Ipv4Addr;

use super::scheduler_flags::scheduler_flags;
use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::{Daemon, DaemonRole, Op};
use crate::ipvs::table::{
    Forward, Protocol, Server, Service, ServiceFlags, ServiceKey, Tunnel, TunnelChecksum,
};

/// Formats addresses and ports, either numerically or as names.
pub trait Spelling {
    /// Writes the address and port of a service or server. `protocol` is `None` for a server of a firewall mark
    /// service.
    fn endpoint(&self, out: &mut dyn Write, protocol: Option<Protocol>, e: Endpoint) -> fmt::Result;
}

/// The formatting options for rule lines.
#[derive(Clone, Copy)]
pub struct Style<'a> {
    /// Whether to use ipvsctl's or ipvsadm's format.
    pub dialect: Dialect,
    /// The formatter for addresses and ports.
    pub spell: &'a dyn Spelling,
}

const IPVSCTL_STYLE: Style<'static> = Style { dialect: Dialect::Ours, spell: &Numeric };

/// A [`Spelling`] that prints addresses and ports numerically.
#[derive(Clone, Copy, Debug, Default)]
pub struct Numeric;

impl Spelling for Numeric {
    fn endpoint(&self, out: &mut dyn Write, _: Option<Protocol>, e: Endpoint) -> fmt::Result {
        write!(out, "{e}")
    }
}

/// Writes the `-A` rule that creates a service, without a newline.
pub fn add_service(
    out: &mut dyn Write,
    style: Style<'_>,
    key: &ServiceKey,
    service: &Service,
) -> fmt::Result {
    out.write_str("-A ")?;
    target(out, style, key)?;
    service_options(out, style.dialect, key.family(), service)
}

/// Writes the `-a` rule that creates a real server, without a newline. Only [`Dialect::Ours`] includes thresholds.
pub fn add_server(
    out: &mut dyn Write,
    style: Style<'_>,
    key: &ServiceKey,
    endpoint: Endpoint,
    server: &Server,
) -> fmt::Result {
    out.write_str("-a ")?;
    server_target(out, style, key, endpoint)?;
    server_options(out, style.dialect, server)
}

/// Writes the option that identifies a service, such as `-t 10.0.0.1:80` or `-f 5 -6`.
pub(crate) fn target(out: &mut dyn Write, style: Style<'_>, key: &ServiceKey) -> fmt::Result {
    match key {
        ServiceKey::Addr { protocol, vip } => {
            out.write_str(match protocol {
                Protocol::Tcp => "-t ",
                Protocol::Udp => "-u ",
                Protocol::Sctp => "--sctp-service ",
            })?;
            style.spell.endpoint(out, Some(*protocol), *vip)
        }
        ServiceKey::Mark { mark, family } => {
            out.write_str("-f ")?;
            style.dialect.mark(out, *mark)?;
            out.write_str(if *family == Family::Inet6 { " -6" } else { "" })
        }
    }
}

fn server_target(out: &mut dyn Write, style: Style<'_>, key: &ServiceKey, endpoint: Endpoint) -> fmt::Result {
    target(out, style, key)?;
    out.write_str(" -r ")?;
    style.spell.endpoint(out, protocol(key), endpoint)
}

/// Returns the protocol of a service, or `None` for a firewall mark.
pub fn protocol(key: &ServiceKey) -> Option<Protocol> {
    match key {
        ServiceKey::Addr { protocol, .. } => Some(*protocol),
        ServiceKey::Mark { .. } => None,
    }
}

fn service_options(out: &mut dyn Write, dialect: Dialect, family: Family, service: &Service) -> fmt::Result {
    write!(out, " -s {}", service.scheduler)?;
    if let Some(seconds) = service.persistence {
        write!(out, " -p {seconds}")?;
        netmask(out, " -M ", family, service.netmask)?;
    }
    if let Some(engine) = &service.engine {
        write!(out, " --pe {engine}")?;
    }
    if service.flags.has(ServiceFlags::ONE_PACKET) {
        out.write_str(" -o")?;
    }
    if let Some(names) = scheduler_flags(service, dialect) {
        out.write_str(" -b ")?;
        join(out, names)?;
    }
    Ok(())
}

/// Writes the names with commas between them.
pub fn join<'a>(out: &mut dyn Write, names: impl Iterator<Item = &'a str>) -> fmt::Result {
    for (i, name) in names.enumerate() {
        out.write_str(if i > 0 { "," } else { "" })?;
        out.write_str(name)?;
    }
    Ok(())
}

/// Writes `before` and a persistence netmask, or nothing if the mask is the default.
pub fn netmask(out: &mut dyn Write, before: &str, family: Family, mask: u32) -> fmt::Result {
    match family {
        _ if mask == Service::default_netmask(family) => Ok(()),
        Family::Inet => write!(out, "{before}{}", Ipv4Addr::from(mask)),
        Family::Inet6 => write!(out, "{before}{mask}"),
    }
}

fn server_options(out: &mut dyn Write, dialect: Dialect, server: &Server) -> fmt::Result {
    let method = match server.forward {
        Forward::Masq => "-m",
        Forward::Tunnel(_) => "-i",
        // `Local` and `Bypass` have no option. The kernel derives them again from -g where they apply.
        Forward::Route | Forward::Local | Forward::Bypass => "-g",
    };
    write!(out, " {method} -w {}", server.weight)?;
    if dialect == Dialect::Ours && server.upper != 0 {
        write!(out, " -x {}", server.upper)?;
    }
    if dialect == Dialect::Ours && server.lower != 0 {
        write!(out, " -y {}", server.lower)?;
    }
    match server.forward {
        Forward::Tunnel(Tunnel::Ipip) => out.write_str(" --tun-type ipip"),
        Forward::Tunnel(Tunnel::Gue { port, checksum }) => {
            write!(out, " --tun-type gue --tun-port {port} {}", checksum_option(checksum))
        }
        Forward::Tunnel(Tunnel::Gre { checksum }) => {
            write!(out, " --tun-type gre {}", checksum_option(checksum))
        }
        _ => Ok(()),
    }
}

fn checksum_option(checksum: TunnelChecksum) -> &'static str {
    match checksum {
        TunnelChecksum::None => "--tun-nocsum",
        TunnelChecksum::Full => "--tun-csum",
        TunnelChecksum::Remote => "--tun-remcsum",
    }
}

fn daemon_options(out: &mut dyn Write, d: &Daemon) -> fmt::Result {
    write!(out, " --mcast-interface {} --syncid {}", d.interface, d.sync_id)?;
    if d.max_len != 0 {
        write!(out, " --sync-maxlen {}", d.max_len)?;
    }
    if let Some(group) = d.group {
        write!(out, " --mcast-group {group}")?;
    }
    if d.port != 0 {
        write!(out, " --mcast-port {}", d.port)?;
    }
    if d.ttl != 0 {
        write!(out, " --mcast-ttl {}", d.ttl)?;
    }
    Ok(())
}

/// Returns the name of a sync daemon role, as `--start-daemon` accepts it.
pub fn role(role: DaemonRole) -> &'static str {
    match role {
        DaemonRole::Master => "master",
        DaemonRole::Backup => "backup",
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddService(key, service) => add_service(f, IPVSCTL_STYLE, key, service),
            Self::EditService(key, service) => {
                write!(f, "-E {key}")?;
                service_options(f, Dialect::Ours, key.family(), service)
            }
            Self::DelService(key) => write!(f, "-D {key}"),
            Self::AddServer(key, endpoint, server) => add_server(f, IPVSCTL_STYLE, key, *endpoint, server),
            Self::EditServer(key, endpoint, server) => {
                f.write_str("-e ")?;
                server_target(f, IPVSCTL_STYLE, key, *endpoint)?;
                server_options(f, Dialect::Ours, server)
            }
            Self::DelServer(key, endpoint) => {
                f.write_str("-d ")?;
                server_target(f, IPVSCTL_STYLE, key, *endpoint)
            }
            Self::Flush => f.write_str("-C"),
            Self::Zero(None) => f.write_str("-Z"),
            Self::Zero(Some(key)) => write!(f, "-Z {key}"),
            Self::SetTimeouts(t) => write!(f, "--set {} {} {}", t.tcp, t.tcp_fin, t.udp),
            Self::StartDaemon(d) => {
                write!(f, "--start-daemon {}", role(d.role))?;
                daemon_options(f, d)
            }
            Self::StopDaemon(which, sync_id) => {
                write!(f, "--stop-daemon {} --syncid {sync_id}", role(*which))
            }
        }
    }
}

/// A service prints as the option that names it: `-t 10.0.0.1:80`.
impl fmt::Display for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        target(f, IPVSCTL_STYLE, self)
    }
}

/// The variant of the rule line format to print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// ipvsctl's format, which is complete and can always be restored.
    Ours,
    /// ipvsadm's format, which omits thresholds and the third flag of sh and mh, and prints large marks as negative.
    Ipvsadm,
}

impl Dialect {
    /// Writes a firewall mark.
    pub fn mark(self, out: &mut dyn Write, mark: u32) -> fmt::Result {
        match self {
            Self::Ours => write!(out, "{mark}"),
            Self::Ipvsadm => write!(out, "{}", i32::from_ne_bytes(mark.to_ne_bytes())),
        }
    }
}
