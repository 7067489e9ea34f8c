//! A running site: its gateway, real servers and directors, and the steps of which the faults consist.

use std::net::IpAddr;
use std::time::Duration;

use lab::fixtures::programs;
use lab::{Daemon, Host, Lab, pause, wait};
use lvs_core::time::Time;

use crate::application::Application;
use crate::column::Column;
use crate::network::{BACKUP, GATEWAY, MASTER, Network, Node, SERVERS, Service};

const FRONT_SEGMENT: &str = "br0";
/// The segment of the servers behind a NAT director.
const NAT_SEGMENT: &str = "br1";
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Site<'a> {
    column: &'a Column,
    pub(crate) master: Director,
    backup: Option<Director>,
    pub(crate) servers: [RealServer; 2],
    pub(crate) gateway: Host,
}

impl<'a> Site<'a> {
    /// Boots all machines, and waits until the master has the VIP and each director has the whole table.
    pub(crate) fn build(column: &'a Column, network: Network, has_backup: bool) -> Self {
        let lab = Lab::new();
        if network == Network::Nat {
            lab.segment(NAT_SEGMENT);
        }

        let gateway = boot(&lab, GATEWAY, FRONT_SEGMENT, network.front_address(GATEWAY));
        gateway.write("/proc/sys/net/ipv6/ip_nonlocal_bind", "1");
        for service in Service::ALL {
            gateway.ok(&format!("ip route add local {} dev lo", network.clients(service)));
        }
        let servers = SERVERS.map(|node| RealServer::boot(&lab, network, node));

        let master = Director::boot(&lab, network, MASTER, column);
        master.wait_for_output("ip address show dev ens192", &[format!(" {}/", network.vip())]);
        let backup = has_backup.then(|| Director::boot(&lab, network, BACKUP, column));
        if let Some(backup) = &backup {
            master.wait_for_output("ipvsadm -L --daemon", &["master".to_owned()]);
            backup.wait_for_output("ipvsadm -L --daemon", &["backup".to_owned()]);
        }
        Self { column, master, backup, servers, gateway }
    }

    /// Waits until the backup, if there is one, has an entry of each client.
    ///
    /// The kernel synchronizes a connection with a delay, and a failover would break a younger one by chance.
    pub(crate) fn wait_for_sync(&self, clients: &[IpAddr]) {
        if let Some(backup) = &self.backup {
            let sources: Vec<_> = clients.iter().map(|client| format!(" {client}:")).collect();
            backup.wait_for_output("ipvsadm -Lnc", &sources);
        }
    }

    pub(crate) fn set_all_pages_healthy(&self, is_healthy: bool) {
        for server in &self.servers {
            server.set_page_healthy(is_healthy);
        }
    }

    /// Drops all of a machine's packets in the switch for a time. Its interface keeps the carrier.
    pub(crate) fn cut_off(&self, node: Node, duration: Duration) {
        let lab = self.gateway.lab();
        let port = lab.port(node.name, "ens192");
        lab.switch().ok(&format!("ip link set {port} nomaster"));
        pause(duration);
        lab.switch().ok(&format!("ip link set {port} master {FRONT_SEGMENT}"));
    }

    /// Runs one command on the master for each rule.
    pub(crate) fn edit_table(&self, rules: &[String]) {
        for rule in rules {
            self.master.host.ok(&format!("{} {rule}", self.column.table_command()));
        }
    }

    /// Returns the output of the daemons since `start`.
    pub(crate) fn log(&self, start: Time) -> String {
        let mut entries = Vec::new();
        for director in [&self.master].into_iter().chain(&self.backup) {
            for line in director.daemons.iter().flat_map(Daemon::lines) {
                entries.push((line.at, director.host.name(), line.text));
            }
        }
        entries.retain(|(at, ..)| *at >= start);
        entries.sort_by_key(|(at, ..)| *at);

        let mut log = String::new();
        for (at, host, text) in entries {
            log += &format!("{:6.2} {host}: {text}\n", (at - start).as_secs_f64());
        }
        log
    }
}

pub(crate) struct Director {
    daemons: Vec<Daemon>,
    pub(crate) host: Host,
}

impl Director {
    fn boot(lab: &Lab, network: Network, node: Node, column: &Column) -> Self {
        let host = boot(lab, node, FRONT_SEGMENT, network.front_address(node));
        host.ok(&format!("ip route add default via {}", network.front_address(GATEWAY)));
        if network == Network::Nat {
            host.nic_on(NAT_SEGMENT, "ens224", &[&with_prefix_length(network.back_address(node))]);
            host.write("/proc/sys/net/ipv4/ip_forward", "1");
        }

        let director = Self { daemons: column.start(&host, network), host };
        let entries =
            Service::ALL.map(|service| SERVERS.map(|server| network.add_rule(service, server) + " -w 1"));
        director.wait_for_output("ipvsadm -Sn", entries.as_flattened());
        director
    }

    /// Waits until the output of a command contains all of `parts`.
    fn wait_for_output(&self, command: &str, parts: &[String]) {
        wait(STARTUP_TIMEOUT, &format!("{parts:?} in '{command}' on {}", self.host.name()), || {
            let output = self.host.ok(command);
            parts.iter().all(|part| output.contains(part))
        });
    }
}

pub(crate) struct RealServer {
    application: Option<Application>,
    host: Host,
    network: Network,
}

impl RealServer {
    fn boot(lab: &Lab, network: Network, node: Node) -> Self {
        let (segment, router) =
            if network == Network::Nat { (NAT_SEGMENT, MASTER) } else { (FRONT_SEGMENT, GATEWAY) };
        let host = boot(lab, node, segment, network.back_address(node));
        host.ok(&format!("ip route add default via {}", network.back_address(router)));
        if network != Network::Nat {
            host.ok(&programs::resolve(&format!("rs-prep up {}", network.vip())));
        }
        Self { application: Some(Application::start(&host, network)), host, network }
    }

    pub(crate) fn restart_application(&mut self, downtime: Duration) {
        self.application = None;
        pause(downtime);
        self.application = Some(Application::start(&self.host, self.network));
    }

    pub(crate) fn set_page_healthy(&self, is_healthy: bool) {
        self.application.as_ref().expect("a running application").set_page_healthy(is_healthy);
    }
}

/// Boots a machine whose interface ens192 is on `segment`.
fn boot(lab: &Lab, node: Node, segment: &str, address: IpAddr) -> Host {
    let host = lab.bare_host(node.name);
    host.nic_on(segment, "ens192", &[&with_prefix_length(address)]);
    host
}

fn with_prefix_length(address: IpAddr) -> String {
    format!("{address}/{}", if address.is_ipv6() { 64 } else { 24 })
}
