//! Tunnel types that `up` does not configure (GUE, GRE, and IPv4/IPv6 cross-family), and their manual setup commands.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, Tunnel};

use crate::cluster::vip::Vip;
use crate::host::{HostState, Nic};

/// A VIP whose traffic uses an encapsulation other than same-family IP-in-IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TunnelVip {
    /// The VIP, including the forwarding method that selects its device.
    pub vip: Vip,
    /// The real server address at which the tunnel ends.
    pub rip: IpAddr,
    pub encapsulation: Encapsulation,
    /// True if the service also has a VIP of the real server's family, which works without this tunnel.
    pub is_optional: bool,
}

/// The encapsulation of a tunnel that needs manual setup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encapsulation {
    /// IPv4 in IPv6, or IPv6 in IPv4.
    Ip,
    /// Generic UDP Encapsulation. After the UDP header is removed, the IP-in-IP device handles the packet.
    Gue { port: u16 },
    /// Generic Routing Encapsulation, handled by a GRE device.
    Gre,
}

/// A tunnel device that the administrator must configure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Device {
    pub name: &'static str,
    /// The kernel module that provides the device.
    module: &'static str,
}

/// Suggested name for the IPv4-in-IPv6 device. It must be created manually, because `ip6tnl0` accepts only IPv6.
const IPV4_IN_IPV6: &str = "lvs4in6";

impl TunnelVip {
    /// Describes the tunnel of a TUN service. Returns `None` for same-family IP-in-IP, which `up` configures itself.
    pub(crate) fn of(addr: IpAddr, rip: IpAddr, tunnel: Tunnel) -> Option<Self> {
        let is_same_family = addr.is_ipv4() == rip.is_ipv4();
        let (vip, encapsulation) = match tunnel {
            Tunnel::Ipip if is_same_family => return None,
            Tunnel::Ipip => (Vip::direct(addr), Encapsulation::Ip),
            Tunnel::Gue { port, .. } => (
                if is_same_family { Vip::tunnel(addr) } else { Vip::direct(addr) },
                Encapsulation::Gue { port },
            ),
            Tunnel::Gre { .. } => (Vip::direct(addr), Encapsulation::Gre),
        };
        Some(Self { vip, rip, encapsulation, is_optional: false })
    }

    /// Returns the device that decapsulates the traffic, or `None` if it is the one that `up --tunnel` configures.
    pub(crate) fn device(self) -> Option<Device> {
        let (name, module) = match (self.encapsulation, self.rip.is_ipv4(), self.vip.addr.is_ipv4()) {
            (Encapsulation::Gre, true, _) => ("gre0", "ip_gre"),
            (Encapsulation::Gre, false, _) => ("ip6gre0", "ip6_gre"),
            (_, true, false) => ("sit0", "sit"),
            (_, false, true) => (IPV4_IN_IPV6, "ip6_tunnel"),
            _ => return None,
        };
        Some(Device { name, module })
    }

    /// Returns true if the tunnel's UDP port is bound, or if the tunnel needs no port.
    pub(crate) fn has_port(self, listeners: &[(Protocol, Endpoint)]) -> bool {
        let Encapsulation::Gue { port } = self.encapsulation else { return true };
        listeners.iter().any(|(of, at)| *of == Protocol::Udp && at.port == port)
    }

    /// Returns true if the tunnel device accepts packets. Devices that `up` configures are checked with their VIP
    /// instead.
    pub(crate) fn has_device(self, host: &HostState) -> bool {
        let passes_rp_filter = |nic: &Nic| host.effective_rp_filter(nic) == 0 || host.has_ipv4(&nic.name);
        let accepts_packets = |nic: &Nic| nic.up && (self.vip.addr.is_ipv6() || passes_rp_filter(nic));
        self.device().is_none_or(|device| host.nic(device.name).is_some_and(accepts_packets))
    }

    /// Returns the tunnel type in keepalived.conf's terms, for messages.
    pub(crate) fn name(self) -> String {
        match self.encapsulation {
            Encapsulation::Ip if self.rip.is_ipv4() => "TUN as IPv6 in IPv4".to_owned(),
            Encapsulation::Ip => "TUN as IPv4 in IPv6".to_owned(),
            Encapsulation::Gue { port } => format!("TUN type gue port {port}"),
            Encapsulation::Gre => "TUN type gre".to_owned(),
        }
    }

    /// Returns the shell commands that configure the tunnel. With `has_port`, those for the UDP port are omitted.
    pub(crate) fn commands(self, has_port: bool) -> Vec<String> {
        let mut commands = Vec::new();
        if let (Encapsulation::Gue { port }, false) = (self.encapsulation, has_port) {
            let ip = if self.rip.is_ipv4() { "ip" } else { "ip -6" };
            commands.extend(["modprobe fou".to_owned(), format!("{ip} fou add port {port} gue")]);
        }
        let Some(Device { name, module }) = self.device() else { return commands };
        commands.push(format!("modprobe {module}"));
        if name == IPV4_IN_IPV6 {
            commands.push(format!("ip -6 tunnel add {name} mode ipip6 local {}", self.rip));
        }
        if self.vip.addr.is_ipv4() {
            // The inner source is the client, which is not routed through the tunnel. On a device without an address,
            // even loose rp_filter drops everything (__fib_validate_source: no_addr).
            commands.push(format!("sysctl -w net.ipv4.conf.{name}.rp_filter=2"));
            commands.push(format!("ip address add {} dev {name}", self.vip.prefix()));
        }
        commands.push(format!("ip link set dev {name} up"));
        commands
    }

    /// Returns a message that explains why `up --config` skips this VIP and lists the setup commands. `vip` may have
    /// another forwarding method than `self.vip` if it also reaches this host through a tunnel that `up` configures.
    pub(crate) fn rejection(self, vip: Vip, has_port: bool) -> String {
        let option = if vip == Vip::tunnel(vip.addr) { "--tunnel " } else { "" };
        let consequence = match self.is_optional {
            true => format!("packets sent to {} are dropped", self.rip),
            false => "nothing was touched".to_owned(),
        };
        format!(
            "{vip}: its packets arrive through {}, which rs-prep does not configure, so {consequence}; set it up manually: \
             rs-prep up {option}{vip}; {}",
            self.name(),
            self.commands(has_port).join("; ")
        )
    }
}
