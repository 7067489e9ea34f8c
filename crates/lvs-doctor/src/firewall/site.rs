//! Reads what the daemons will do at their next start, as far as it concerns the firewall.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use anyhow::{Context, Result, bail};
use lvs_core::addr::Family;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Instance, SyncDaemon};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::{Server, ServiceEntry, Table};
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::metrics_server;
use lvs_core::sys::file;
use lvs_core::sys::process::deployment::Deployment;
use lvs_protocol::config_source::rules_without_keepalived_conf;
use lvs_protocol::options_file::{self, Daemon, default_config, value_in, values_in};

use crate::observe::network;

/// One director's view of its cluster.
#[derive(Debug, Default)]
pub(super) struct Site {
    /// The files that were read.
    pub files: Vec<String>,
    pub routers: Vec<Router>,
    /// The virtual services, with their sorry servers.
    pub table: Table,
    pub sync_daemon: Option<SyncDaemon>,
    /// The addresses at which other hosts can request metrics.
    pub metrics: Vec<SocketAddr>,
    /// True if a routing daemon announces the VIPs.
    pub is_routed: bool,
    /// This host's addresses in the kernel's order, each with the name of its interface.
    pub addresses: Vec<(String, IpAddr)>,
}

/// A VRRP instance.
#[derive(Debug)]
pub(super) struct Router {
    pub interface: Option<String>,
    /// The interfaces of the VIPs and the VMAC.
    pub devices: BTreeSet<String>,
    pub family: Family,
    pub vips: Vec<IpAddr>,
    /// The configured source address of the advertisements.
    pub source: Option<IpAddr>,
    /// The unicast peers. There are none with multicast.
    pub peers: Vec<IpAddr>,
    pub uses_ah: bool,
}

impl Site {
    /// Reads the daemons' options and files. `named` replaces those files.
    pub(super) fn read(named: Option<&str>) -> Result<Self> {
        // The functions that return the options treat an unreadable file as empty.
        match file::open(options_file::PATH) {
            Err(e) if e.kind() != ErrorKind::NotFound => {
                bail!("{}: {e}\nrun this as root", options_file::PATH)
            }
            _ => {}
        }
        let [tcpcheck, vrrpd] = [Daemon::Tcpcheck, Daemon::Vrrpd].map(options_file::words);
        let mut site = Self {
            metrics: [&tcpcheck, &vrrpd].into_iter().filter_map(|options| public_metrics(options)).collect(),
            is_routed: value_in(&tcpcheck, "--announce").is_some(),
            addresses: own_addresses()?,
            ..Self::default()
        };

        let services_file = named.map(str::to_owned).or_else(|| existing_file(Daemon::Tcpcheck));
        if let Some(file) = services_file.or_else(rules_without_keepalived_conf) {
            let config = site.load(file)?;
            site.table = table(&config);
            if named.is_some() {
                site.use_instances(config);
            }
        }

        if site.routers.is_empty() {
            if let Some(router) = Router::from_options(&vrrpd)? {
                site.files.push(options_file::PATH.to_owned());
                site.routers.push(router);
            } else if let Some(file) = existing_file(Daemon::Vrrpd) {
                let config = site.load(file)?;
                site.use_instances(config);
            }
        }

        if site.routers.is_empty() && site.table.services.is_empty() {
            bail!(
                "this host's configuration has no VIP and no virtual service\n\
                 write /etc/lvs/rules and {}, or a keepalived.conf; see lvs-apply(8)",
                options_file::PATH
            );
        }
        Ok(site)
    }

    /// Returns the addresses that VRRP moves or that virtual services have.
    pub(super) fn vips(&self) -> BTreeSet<IpAddr> {
        let balanced = self.table.services.keys().filter_map(|key| Some(key.vip()?.addr));
        self.routers.iter().flat_map(|router| &router.vips).copied().chain(balanced).collect()
    }

    /// Returns the interfaces on which the cluster's packets arrive, as far as the configuration names them.
    pub(super) fn interfaces(&self) -> BTreeSet<&str> {
        let of_routers =
            self.routers.iter().flat_map(|router| router.interface.iter().chain(&router.devices));
        let of_sync = self.sync_daemon.iter().map(|daemon| &daemon.interface.value);
        of_routers.chain(of_sync).map(String::as_str).filter(|name| !name.is_empty()).collect()
    }

    /// Returns the interface on which the clients of a VIP arrive, if the configuration leaves only one.
    pub(super) fn interface_for(&self, vip: IpAddr) -> Option<&str> {
        let router = self.routers.iter().find(|router| router.vips.contains(&vip))?;
        router.interface.as_deref().filter(|name| router.devices.iter().all(|device| device == name))
    }

    pub(super) fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|(_, own)| *own == address)
    }

    fn load(&mut self, file: String) -> Result<Config> {
        let parsed = config::load(Deployment::detect().compatibility(), &file, Tool::Tcpcheck, None)
            .with_context(|| file.clone())?;
        // The drop-in runs a file despite its errors, as keepalived does.
        let error = parsed.findings.iter().find(|finding| finding.severity == Severity::Error);
        if let Some(error) = error.filter(|_| parsed.compatibility == Compatibility::Native) {
            bail!(
                "{file}: {}\nthe rules could be incomplete; 'tcpcheck check -f FILE' shows all errors",
                error.message
            );
        }
        if !self.files.contains(&file) {
            self.files.push(file);
        }
        Ok(parsed.config)
    }

    pub(super) fn use_instances(&mut self, config: Config) {
        self.routers = config.instances.iter().map(Router::from_instance).collect();
        self.sync_daemon = config.global.sync_daemon;
    }
}

impl Router {
    fn from_instance(instance: &Instance) -> Self {
        let vips = || instance.addresses.iter().chain(&instance.excluded);
        let vmacs = vips().filter_map(|vip| Some(&vip.vmac.as_ref()?.name));
        let devices =
            vips().map(|vip| &vip.dev.value).chain(instance.vmac.iter().map(|vmac| &vmac.name.value));
        Self {
            interface: instance.interface.as_ref().map(|name| name.value.clone()),
            devices: devices.chain(vmacs).cloned().collect(),
            family: *instance.family,
            vips: vips().map(|vip| vip.prefix.addr).collect(),
            source: instance.source.as_ref().map(|source| source.value),
            peers: instance
                .unicast
                .iter()
                .flat_map(|unicast| &unicast.peers)
                .map(|peer| *peer.addr)
                .collect(),
            uses_ah: instance.authentication.as_ref().is_some_and(|authentication| authentication.ah),
        }
    }

    /// Returns the instance of a vrrpd that runs without a file.
    fn from_options(options: &[String]) -> Result<Option<Self>> {
        let mut vips = Vec::new();
        for text in values_in(options, "--vip") {
            let address = text.split_once('/').map_or(text, |(address, _)| address);
            vips.push(address.parse().with_context(|| format!("{}: --vip {text}", options_file::PATH))?);
        }
        let Some(first) = vips.first() else { return Ok(None) };
        Ok(Some(Self {
            interface: value_in(options, "--interface").map(str::to_owned),
            devices: BTreeSet::new(),
            family: Family::of(*first),
            vips,
            source: None,
            peers: Vec::new(),
            uses_ah: false,
        }))
    }
}

/// Returns the daemon's configuration file, unless it is known to be missing.
fn existing_file(daemon: Daemon) -> Option<String> {
    let file = default_config(daemon);
    Path::new(file).try_exists().unwrap_or(true).then(|| file.to_owned())
}

pub(super) fn table(config: &Config) -> Table {
    let mut table = desired::with_all_alive(config);
    for (service, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
        let Some(sorry) = &service.sorry else { continue };
        for key in keys {
            let Some(ServiceEntry { servers, .. }) = table.services.get_mut(&key) else { continue };
            let endpoint = desired::table_endpoint(*sorry.endpoint, *sorry.forward, &key);
            if !endpoint.addr.is_loopback() {
                servers.insert(endpoint, Server::new(*sorry.forward, 1));
            }
        }
    }
    table
}

fn public_metrics(options: &[String]) -> Option<SocketAddr> {
    let address = metrics_server::address(value_in(options, "--metrics-listen")?).ok()?;
    (!address.ip().is_loopback()).then_some(address)
}

fn own_addresses() -> Result<Vec<(String, IpAddr)>> {
    let network = network::read(&BTreeSet::new(), &BTreeSet::new()).context("cannot read the interfaces")?;
    Ok(network
        .fixed
        .iter()
        .filter_map(|(own, link)| Some((network.link(*link)?.name.clone(), own.addr)))
        .collect())
}
