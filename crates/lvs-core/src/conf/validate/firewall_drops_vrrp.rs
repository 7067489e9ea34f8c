//! Warns if the firewall drops VRRP. vrrpd captures advertisements ahead of it, but keepalived would become a second
//! master.

use std::collections::BTreeSet;

use crate::conf::findings::Findings;
use crate::conf::model::Config;
use crate::conf::{DroppedVrrp, Host};

/// Warns about instances whose incoming advertisements the firewall drops.
pub(super) fn warn(config: &Config, host: &Host, findings: &mut Findings) {
    let mut reported = BTreeSet::new();
    for instance in &config.instances {
        let Some(interface) = &instance.interface else { continue };
        let multicast = instance.unicast.as_ref().is_none_or(|u| u.peers.is_empty());
        let concerns = |d: &&DroppedVrrp| {
            d.interface == interface.value && d.family == *instance.family && d.multicast == multicast
        };
        for dropped in host.dropped_vrrp.iter().filter(concerns).filter(|d| reported.insert(*d)) {
            let message = format!(
                "this host's firewall (packet filter) drops VRRP advertisements on {} ({}): vrrpd captures its peers' advertisements \
                 ahead of the firewall, but keepalived would become a second master",
                interface.value, dropped.rule
            );
            findings.warning("firewall", interface.place, message).help(dropped.allow.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::addr::Family;
    use crate::conf::{Env, NoFiles, parse};

    #[test]
    fn dropped_advertisements_are_reported_once_per_interface() {
        let instance = |name: &str, lines: &str| {
            format!(
                "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id 5{name}\npriority 9\n{lines}\n\
                 virtual_ipaddress {{\n10.0.0.10{name}\n}}\n}}\n"
            )
        };
        let text = instance("1", "") + &instance("2", "") + &instance("3", "unicast_peer {\n10.0.0.2\n}");
        let dropped = DroppedVrrp {
            interface: "eth0".to_owned(),
            family: Family::Inet,
            multicast: true,
            rule: "inet filter: policy drop".to_owned(),
            allow: "nft insert ..".to_owned(),
        };
        let host =
            Host { interfaces: ["eth0".to_owned()].into(), dropped_vrrp: vec![dropped], ..Host::default() };
        let env = Env { host: Some(host), ..Env::default() };
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
        let reported: Vec<_> = findings.iter().filter(|d| d.code == "firewall").collect();
        assert_eq!(reported.len(), 1, "{findings:?}");
        assert!(reported[0].message.contains("inet filter: policy drop") && reported[0].help.is_some());
    }
}
