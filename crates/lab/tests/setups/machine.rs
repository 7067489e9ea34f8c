//! Boots a director, a real server, or a machine that is both. The daemons start as their units start them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::{programs, units};
use lab::{Daemon, Host, Lab, Line, SECONDS};
use lvs_core::time::Time;

use crate::application::Application;
use crate::setup::{DIRECTORS, GATEWAY, Kind, Node, Setup, adapt};

const USAGE_ERROR: i32 = 2;

/// A daemon has exited at its start with a usage error, and with this output.
#[derive(Debug, thiserror::Error)]
#[error("a daemon rejects this setup: {0}")]
pub(crate) struct Rejected(String);

/// A mistake that leaves a director without a table after a boot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mistake {
    EmptyRules,
    MistypedOption,
}

/// Adds a host to the LAN. With an IPv6 VIP, it has both families.
pub(crate) fn connect_host(lab: &Lab, setup: &Setup, node: Node) -> Host {
    let ipv4 = format!("{}/24", node.ipv4());
    if setup.vip.is_ipv4() {
        return lab.host(node.name, &[&ipv4]);
    }
    let host = lab.bare_host(node.name);
    if setup.servers().contains(&node) {
        // Duplicate address detection lasts 3 s, so that it always overlaps with a probe of the directors.
        host.write("/proc/sys/net/ipv6/conf/default/accept_dad", "1");
        host.write("/proc/sys/net/ipv6/conf/default/dad_transmits", "3");
    }
    host.nic("ens192", &[&ipv4, &format!("{}/64", setup.address(node))]);
    host
}

pub(crate) struct Machine<'a> {
    setup: &'a Setup,
    node: Node,
    pub(crate) application: Option<Application>,
    pub(crate) daemons: Vec<Daemon>,
    address_monitor: Option<Daemon>,
    pub(crate) host: Host,
}

impl<'a> Machine<'a> {
    /// Boots a machine with its application, but without a director's daemons.
    pub(crate) fn boot(lab: &Lab, setup: &'a Setup, node: Node) -> Self {
        let host = connect_host(lab, setup, node);
        let address_monitor = node.is_director().then(|| host.spawn("ip -o monitor address dev ens192"));
        host.ok(&format!("ip route add default via {}", setup.address(GATEWAY)));
        let mut machine = Self { setup, node, application: None, daemons: Vec::new(), address_monitor, host };
        if setup.has_firewall && !node.is_director() {
            machine.set_firewall(true);
        }
        if setup.servers().contains(&node) {
            if setup.kind != Kind::FloatingIp {
                machine.add_loopback_vip();
            }
            machine.start_application();
        }
        machine
    }

    /// Makes the VIP silent for the directors, or undoes that. It uses routing rules, because some test kernels lack iptables.
    pub(crate) fn set_firewall(&self, is_on: bool) {
        let (action, vip) = (if is_on { "add" } else { "delete" }, self.setup.vip);
        for director in DIRECTORS {
            self.host.ok(&format!("ip rule {action} from {vip} to {} blackhole", director.ipv4()));
        }
    }

    pub(crate) fn add_loopback_vip(&self) {
        self.host.ok(&programs::resolve(&format!("rs-prep up {}", self.setup.vip)));
    }

    pub(crate) fn remove_loopback_vip(&self) {
        self.host.ok(&format!("ip address flush dev lo to {}", self.setup.vip));
    }

    pub(crate) fn start_application(&mut self) {
        let setup = self.setup;
        let address = match setup.vip {
            vip if setup.listens_only_on_vip && !self.node.is_director() => vip,
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let ports = setup.services.iter().map(|service| service.port).chain(setup.health_port);
        let mut addresses: Vec<_> = ports.map(|port| SocketAddr::new(address, port)).collect();
        addresses.dedup();
        self.application = Some(Application::start(&self.host, &addresses));
    }

    /// Writes a director's files, and starts its daemons.
    pub(crate) fn start_director(&mut self, mistake: Option<Mistake>) -> Result<(), Rejected> {
        let setup = self.setup;
        if let Some(conf) = &setup.keepalived_conf {
            self.install(FILE, &adapt(conf, self.node));
        }
        if setup.kind == Kind::DropIn {
            return self.start_unit(units::DROP_IN);
        }

        let has_typo = mistake == Some(Mistake::MistypedOption);
        let tcpcheck = setup.tcpcheck_options.clone() + if has_typo { " --retrys 3" } else { "" };
        units::write_options(&self.host, &tcpcheck, &adapt(&setup.vrrpd_options, self.node));

        if setup.kind == Kind::Rules {
            match mistake {
                Some(Mistake::EmptyRules) => self.install(RULES_FILE, ""),
                None if setup.is_built_from_shell => self.type_rules(),
                _ => self.install(RULES_FILE, &setup.rules()),
            }
            if setup.servers().contains(&self.node) {
                self.host.write("/proc/sys/net/ipv4/vs/backup_only", "1");
            }
            let started = self.start_unit("tcpcheck");
            if mistake.is_none() {
                started?;
                if let Some(command) = setup.tuning {
                    self.host.ok(&programs::resolve(command));
                }
            }
        }
        self.start_unit("vrrpd")
    }

    fn type_rules(&self) {
        for arguments in self.setup.rules().lines().chain(["save"]) {
            self.host.ok(&programs::resolve(&format!("ipvsctl {arguments}")));
        }
    }

    fn start_unit(&mut self, unit: &str) -> Result<(), Rejected> {
        let daemon = units::start_from(&programs::directory(), &self.host, unit);
        let mut result = Ok(());
        if !daemon.running() {
            assert_eq!(daemon.wait_for_exit(SECONDS), USAGE_ERROR, "{}", daemon.log());
            result = Err(Rejected(daemon.log()));
        }
        self.daemons.push(daemon);
        result
    }

    fn install(&self, file: &str, text: &str) {
        let (directory, _) = file.rsplit_once('/').expect("an absolute path");
        self.host.ok(&["mkdir", "-p", directory]);
        self.host.write(file, text);
    }

    /// Returns the times at which the VIP was added to the LAN interface (true) or removed from it (false).
    pub(crate) fn vip_changes(&self) -> Vec<(Time, bool)> {
        let vip = format!(" {}/", self.setup.vip);
        let mut changes = Vec::new();
        for Line { at, text } in self.address_monitor.iter().flat_map(Daemon::lines) {
            if text.contains(&vip) {
                changes.push((at, !text.starts_with("Deleted")));
            }
        }
        changes
    }

    pub(crate) fn holds_vip(&self) -> bool {
        matches!(self.vip_changes().last(), Some((_, true)))
    }
}
