//! What keepalived.conf says about the VRRP instances that hold a VIP.

use std::net::IpAddr;
use std::path::Path;

use lvs_core::addr::Family;
use lvs_core::conf::Config;
use lvs_core::runtime::config::DEFAULT_PATH;

use crate::cluster::config_file;

/// A VRRP instance that holds the probed VIP.
#[derive(Debug)]
pub(crate) struct Instance {
    pub vrid: u8,
    pub family: Family,
    /// The interface of its advertisements.
    pub interface: Option<String>,
    /// The interface to which the master adds the VIP.
    pub vip_device: String,
    /// True if the advertisements do not list the VIP (`virtual_ipaddress_excluded`).
    pub excludes_vip: bool,
}

/// Reads `file`, or else the default keepalived.conf, which need not exist.
pub(crate) fn read(file: Option<&Path>, vip: IpAddr) -> Vec<Instance> {
    let config = config_file::read(file.unwrap_or(Path::new(DEFAULT_PATH)), |_| {});
    config.map(|config| holding(&config, vip)).unwrap_or_default()
}

pub(super) fn holding(config: &Config, vip: IpAddr) -> Vec<Instance> {
    let mut found = Vec::new();
    for instance in &config.instances {
        for (addresses, excludes_vip) in [(&instance.addresses, false), (&instance.excluded, true)] {
            let Some(address) = addresses.iter().find(|address| address.prefix.addr == vip) else { continue };
            found.push(Instance {
                vrid: *instance.vrid,
                family: *instance.family,
                interface: instance.interface.as_deref().cloned(),
                vip_device: address.dev.value.clone(),
                excludes_vip,
            });
        }
    }
    found
}
