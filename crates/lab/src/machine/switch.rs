//! The virtual switch: a network namespace with the bridges that connect all hosts.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::Host;
use crate::machine::daemon::Daemon;
use crate::machine::wait::fail;

/// A network of hosts. Clones refer to the same network, which exists until all clones and hosts are dropped.
#[derive(Clone)]
pub struct Lab(Arc<Switch>);

/// A real server's host and its test servers, which stop when they are dropped.
pub type RealServer = (Host, Vec<Daemon>);

struct Switch {
    host: Host,
    ports: Mutex<Vec<Port>>,
}

/// The switch's end of a veth pair. Ports are numbered because interface names are limited to 15 bytes.
struct Port {
    host: String,
    nic: String,
    /// The port's interface name on the switch, or `None` once the veth pair is removed.
    name: Option<String>,
}

impl Default for Lab {
    fn default() -> Self {
        Self::new()
    }
}

impl Lab {
    /// Creates a switch without hosts.
    ///
    /// # Panics
    /// Panics if namespaces cannot be created. Run tests through cargo, whose runner provides a suitable kernel.
    #[track_caller]
    pub fn new() -> Self {
        let host = Host::boot("switch", None).unwrap_or_else(|e| fail(&format!("{e:#}")));
        let lab = Self(Arc::new(Switch { host, ports: Mutex::default() }));
        lab.segment("br0");
        lab
    }

    /// Adds a host with the interface ens192 on the switch and these addresses (`192.168.15.100/21`, `fd00::1/64`).
    #[track_caller]
    pub fn host(&self, name: &str, addresses: &[&str]) -> Host {
        let host = self.bare_host(name);
        host.nic("ens192", addresses);
        host
    }

    /// Adds a host like [`Lab::host`], runs `rs-prep up` with `vips`, and starts each of `servers` with [`Host::serve`].
    /// `NAME` stands for the host's name, as in `lab echo NAME 80`.
    #[track_caller]
    pub fn real_server(&self, name: &str, addresses: &[&str], vips: &str, servers: &[&str]) -> RealServer {
        let host = self.host(name, addresses);
        host.ok(&format!("rs-prep up {vips}"));
        let servers = servers.iter().map(|line| host.serve(&line.replace("NAME", name))).collect();
        (host, servers)
    }

    /// Adds a host that has only a loopback interface.
    #[track_caller]
    pub fn bare_host(&self, name: &str) -> Host {
        Host::boot(name, Some(self.clone())).unwrap_or_else(|e| fail(&format!("{e:#}")))
    }

    /// Adds a separate network segment for [`Host::nic_on`]. The default segment is `br0`.
    #[track_caller]
    pub fn segment(&self, name: &str) {
        // Multicast snooping would drop IPv6 multicast until a host joins the group, unlike a plain switch.
        self.ip(&format!("link add {name} type bridge mcast_snooping 0\nlink set {name} up\n"));
    }

    /// Returns the switch as a host, for capturing or filtering traffic. It has `br0` and one port per host interface.
    pub fn switch(&self) -> &Host {
        &self.0.host
    }

    /// Returns the name of the switch port that is connected to the interface `nic` of the host `name`.
    #[track_caller]
    pub fn port(&self, name: &str, nic: &str) -> String {
        let ports = self.ports();
        let port = ports.iter().rev().find(|p| p.host == name && p.nic == nic);
        port.and_then(|p| p.name.clone()).unwrap_or_else(|| fail(&format!("{name} has no {nic}")))
    }

    /// Connects a new interface `nic` of a host to a segment and gives it its addresses.
    #[track_caller]
    pub(crate) fn connect(&self, host: &Host, segment: &str, nic: &str, addresses: &[&str]) {
        let port = self.add_port(host.name(), nic);
        let mac = mac(addresses).map_or_else(String::new, |mac| format!(" address {mac}"));
        let there = host.pid();
        // The host's end is the veth peer. Older kernels reject a primary name that exists in this namespace, such as br0.
        self.ip(&format!(
            "link add {port} type veth peer name {nic}{mac} netns {there}\nlink set {port} master {segment} up\n"
        ));
        let mut lines = format!("link set lo up\nlink set {nic} up\n");
        for address in addresses {
            lines += &format!("address add {address} dev {nic}\n");
        }
        host.namespaces().ip(&lines);
    }

    /// Sets the port of a host's interface `up` or `down`, as plugging or pulling its cable does.
    #[track_caller]
    pub(crate) fn set(&self, host: &str, nic: &str, state: &str) {
        self.ip(&format!("link set {} {state}\n", self.port(host, nic)));
    }

    /// Removes every cable of a host.
    #[track_caller]
    pub(crate) fn remove(&self, host: &str) {
        let mut ports = self.ports();
        let names: Vec<_> =
            ports.iter_mut().filter(|p| p.host == host).filter_map(|p| p.name.take()).collect();
        drop(ports);
        // Set all ports down first, because deleting a veth pair is slow and traffic must stop at once.
        let mut lines: String = names.iter().map(|n| format!("link set {n} down\n")).collect();
        lines.extend(names.iter().map(|n| format!("link delete {n}\n")));
        self.ip(&lines);
    }

    fn add_port(&self, host: &str, nic: &str) -> String {
        let mut ports = self.ports();
        let name = format!("port{}", ports.len() + 1);
        ports.push(Port { host: host.to_owned(), nic: nic.to_owned(), name: Some(name.clone()) });
        name
    }

    #[track_caller]
    fn ip(&self, lines: &str) {
        self.switch().namespaces().ip(lines);
    }

    fn ports(&self) -> MutexGuard<'_, Vec<Port>> {
        self.0.ports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Derives a MAC address from the first IPv4 address (02:00 plus its bytes), which makes ARP output easy to read.
fn mac(addresses: &[&str]) -> Option<String> {
    let v4 =
        addresses.iter().find_map(|a| a.split('/').next().unwrap_or_default().parse::<Ipv4Addr>().ok())?;
    let [a, b, c, d] = v4.octets();
    Some(format!("02:00:{a:02x}:{b:02x}:{c:02x}:{d:02x}"))
}
