//! Detects a host that is both director and real server for a VIP. As backup, it would forward packets back to the
//! master.

use std::net::IpAddr;

use crate::conf::Host;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, GroupEntry, Instance, SyncDaemon, Target, VirtualServer};
use crate::ipvs::table::Forward;

/// Returns the VIPs, with their instances, for which this host is both director and one of several real servers,
/// reached by DR or TUN. `is_own` returns true for the host's addresses. Firewall mark services are ignored, because
/// their firewall rules can exclude packets from the other director.
pub fn both_roles(config: &Config, is_own: impl Fn(IpAddr) -> bool) -> Vec<(IpAddr, &Instance)> {
    let mut found = Vec::new();
    for service in config.virtual_servers.iter().filter(|service| is_one_of_several_servers(service, &is_own))
    {
        for instance in &config.instances {
            let vips = instance.addresses.iter().chain(&instance.excluded).map(|a| a.prefix.addr);
            found.extend(vips.filter(|vip| contains_vip(config, service, *vip)).map(|vip| (vip, instance)));
        }
    }
    found.sort_by_key(|(vip, _)| *vip);
    found.dedup_by_key(|(vip, _)| *vip);
    found
}

fn is_one_of_several_servers(service: &VirtualServer, is_own: impl Fn(IpAddr) -> bool) -> bool {
    let mut servers = service.real_servers.iter().map(|real| (is_own(real.endpoint.addr), *real.forward));
    let direct = |forward| matches!(forward, Forward::Route | Forward::Tunnel(_));
    servers.clone().any(|(own, forward)| own && direct(forward)) && servers.any(|(own, _)| !own)
}

fn contains_vip(config: &Config, service: &VirtualServer, vip: IpAddr) -> bool {
    match &service.target.value {
        Target::Addr(endpoint) => endpoint.addr == vip,
        Target::Mark(_) => false,
        Target::Group(name) => {
            let groups = config.server_groups.iter().filter(|group| *group.name == *name);
            groups.flat_map(|group| &group.entries).any(|entry| {
                matches!(entry.value, GroupEntry::Range { first, last, .. }
                    if first.is_ipv4() == vip.is_ipv4() && (first..=last).contains(&vip))
            })
        }
    }
}

/// Warns if packets would loop between this host and the other director, or if IPVS would forward nothing.
pub(super) fn warn(config: &Config, host: &Host, findings: &mut Findings) {
    if let Some(daemon) =
        config.global.sync_daemon.as_ref().filter(|d| host.backup_only && !d.follows_instance())
    {
        let message = "IPVS forwards nothing on this host: lvs_sync_daemon without an instance receives connection state all the \
                       time, and net.ipv4.vs.backup_only=1 disables IPVS while it does";
        findings
            .warning("ipvs-off", daemon.interface.place, message.to_owned())
            .for_all_tools()
            .help("sysctl -w net.ipv4.vs.backup_only=0 (rs-prep up --config FILE sets and keeps it)");
    }
    let both = both_roles(config, |addr| host.addresses.contains(&addr));
    let (Some((vip, instance)), false) = (
        both.first(),
        host.backup_only && config.global.sync_daemon.as_ref().is_some_and(SyncDaemon::follows_instance),
    ) else {
        return;
    };
    let name = &instance.name;
    let message = format!(
        "this host is a director and a real server of {vip}: while {} is backup here, it forwards connections back to the master, \
         and many new ones fail",
        name.value
    );
    let interface = instance.interface.as_ref().map_or("INTERFACE", |interface| interface.value.as_str());
    findings.warning("circle", name.place, message).help(format!(
        "on both directors: 'lvs_sync_daemon {interface} {}' in global_defs, and sysctl net.ipv4.vs.backup_only=1 (rs-prep up \
         --config FILE sets it); or, if the VIPs are split between the directors, 'tcpcheck watch --ipvs --by-vip'",
        name.value
    ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conf::{Env, NoFiles, parse};

    const FILE: &str = "vrrp_instance V {\ninterface eth0\nvirtual_router_id 5\npriority 9\n\
        virtual_ipaddress {\n10.0.0.100\n10.0.0.101\n}\n}\n\
        virtual_server_group g {\n10.0.0.101-102 80\n}\n\
        virtual_server group g {\nlb_kind DR\nprotocol TCP\n\
        real_server 10.0.0.1 80 {\nTCP_CHECK {\n}\n}\nreal_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\n}\n";

    fn loop_warnings(text: &str, own: &str, backup_only: bool) -> usize {
        count("circle", text, own, backup_only)
    }

    fn count(code: &str, text: &str, own: &str, backup_only: bool) -> usize {
        let host = Host { addresses: [own.parse().unwrap()].into(), backup_only, ..Host::default() };
        let env = Env { host: Some(host), ..Env::default() };
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
        findings.iter().filter(|finding| finding.code == code).count()
    }

    #[test]
    fn vips_are_found_in_virtual_server_groups() {
        let (config, _) = parse("f", FILE.as_bytes(), &mut NoFiles, &Env::default());
        let vips = |own: [u8; 4]| {
            let both = both_roles(&config, |addr| addr == IpAddr::from(own));
            both.iter().map(|(vip, _)| vip.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(vips([10, 0, 0, 1]), ["10.0.0.101"]);
        assert_eq!(vips([10, 0, 0, 9]), [""; 0]);
    }

    #[test]
    fn permanently_disabled_ipvs_warns() {
        for (daemon, backup_only, wanted) in [("eth0", true, 1), ("eth0", false, 0), ("eth0 V", true, 0)] {
            let file = format!("global_defs {{\nlvs_sync_daemon {daemon}\n}}\n{FILE}");
            assert_eq!(count("ipvs-off", &file, "10.0.0.9", backup_only), wanted, "{daemon}");
        }
    }

    #[test]
    fn forwarding_loop_warns_without_sync_and_backup_only() {
        let fixed = format!("global_defs {{\nlvs_sync_daemon eth0 V\n}}\n{FILE}");
        assert_eq!(loop_warnings(FILE, "10.0.0.1", true), 1);
        assert_eq!(loop_warnings(&fixed, "10.0.0.1", false), 1);
        assert_eq!(loop_warnings(&fixed, "10.0.0.1", true), 0);
        assert_eq!(loop_warnings(FILE, "10.0.0.9", false), 0, "the host is not a real server");
        assert_eq!(loop_warnings(&FILE.replace("lb_kind DR", "lb_kind NAT"), "10.0.0.1", false), 0);
    }
}
