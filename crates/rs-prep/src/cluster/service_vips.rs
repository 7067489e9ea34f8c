//! Determines the VIPs of a `virtual_server`, expanding its `virtual_server_group`.

use std::net::IpAddr;

use lvs_core::conf::model::{GroupEntry, Target, VirtualServer};
use lvs_core::conf::{Config, Place};

/// Maximum number of VIPs that one `virtual_server_group` may expand to.
const MAX_VIPS: usize = 4096;

/// The VIPs of one virtual server.
#[derive(Default)]
pub(crate) struct ServiceVips {
    /// The explicitly configured VIPs, each with its port.
    pub(crate) found: Vec<(IpAddr, u16)>,
    /// Messages about VIPs that cannot be determined from the configuration.
    pub(super) notices: Vec<String>,
}

/// Returns the VIPs of a virtual server, expanding its group if it has one.
pub(crate) fn service_vips(config: &Config, service: &VirtualServer) -> ServiceVips {
    match &service.target.value {
        Target::Addr(endpoint) => {
            ServiceVips { found: vec![(endpoint.addr, endpoint.port)], ..ServiceVips::default() }
        }
        Target::Mark(mark) => ServiceVips {
            notices: vec![fwmark_notice(config, service.target.place, *mark)],
            ..ServiceVips::default()
        },
        Target::Group(name) => group(config, name),
    }
}

fn fwmark_notice(config: &Config, place: Place, mark: u32) -> String {
    let place = config.files.show(place);
    format!("{place}: firewall mark {mark} does not identify a VIP; specify it: rs-prep up VIP")
}

/// Expands a `virtual_server_group`. A firewall mark yields a notice; the group's other entries still yield VIPs.
fn group(config: &Config, name: &str) -> ServiceVips {
    let groups = config.server_groups.iter().filter(|group| *group.name == name);
    let mut service_vips = ServiceVips::default();
    for entry in groups.flat_map(|group| &group.entries) {
        match entry.value {
            GroupEntry::Range { port, .. } => {
                service_vips.found.extend(entry.addresses().take(MAX_VIPS + 1).map(|addr| (addr, port)));
            }
            GroupEntry::Mark { mark, .. } => {
                service_vips.notices.push(fwmark_notice(config, entry.place, mark));
            }
        }
    }
    if service_vips.found.len() > MAX_VIPS {
        service_vips.found.clear();
        let sentence = "addresses; specify this host's VIPs on the command line";
        service_vips.notices.push(format!("virtual_server_group {name}: more than {MAX_VIPS} {sentence}"));
    }
    service_vips
}
