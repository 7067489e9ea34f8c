//! The comments at the end of the script, which name what its commands leave to the administrator.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::{Forward, ServiceKey, Table};

use super::Tool;
use super::site::Site;
use super::traffic::Traffic;

pub(super) fn of(tool: Tool, site: &Site, traffic: &Traffic) -> Vec<String> {
    let mut notes = Vec::new();
    match tool {
        Tool::Firewalld if !traffic.nat_servers.is_empty() => {
            notes.push("Add a policy that forwards from the zone of the NAT real servers, or slow responses hang after a failover.");
        }
        Tool::Firewalld => {}
        Tool::Ufw => notes.push("The rules are in the files of /etc/ufw, so 'ufw status' does not list them."),
        Tool::Nftables => notes.extend([
            "The commands fit this host's present rules. For the next boot, copy the lvs_ chains, the jumps to them and any new",
            "NAT rule from 'nft list ruleset' into /etc/nftables.conf, or on RHEL /etc/sysconfig/nftables.conf.",
        ]),
        Tool::Iptables => notes.extend([
            "The commands fit this host's present rules. For the next boot, run 'netfilter-persistent save',",
            "or on RHEL 'service iptables save' and 'service ip6tables save'.",
        ]),
    }

    if traffic.admits_any_link_local() {
        notes.push("Any IPv6 host of the LAN can send advertisements. To prevent that, also name the directors' fe80:: addresses.");
    }
    if traffic.services.is_empty() {
        notes.push("Also open the ports of the programs that listen on the VIPs.");
    }
    if site.is_routed {
        notes.push("Also admit TCP port 179 (BGP) and UDP port 3784 (BFD) from the routers.");
    }
    if traffic.is_output_filtered {
        notes.push("Also let the health checks leave this host.");
    }

    let mut lines: Vec<_> = notes.into_iter().map(|note| format!("# {note}")).collect();
    for address in &site.metrics {
        lines.push(format!(
            "# Also admit TCP port {} from Prometheus. The metrics have no authentication.",
            address.port()
        ));
    }
    if !traffic.services.is_empty() {
        lines.push("# The real servers must admit the directors' health checks, and:".to_owned());
        lines.extend(real_server_traffic(&site.table).iter().map(|packets| format!("#   {packets}")));
    }
    lines
}

fn real_server_traffic(table: &Table) -> BTreeSet<String> {
    let mut traffic = BTreeSet::new();
    for (key, entry) in &table.services {
        for (endpoint, server) in &entry.servers {
            traffic.insert(match (*key, server.forward) {
                (ServiceKey::Mark { mark, .. }, _) => format!("the ports of mark {mark} from the clients"),
                (ServiceKey::Addr { protocol, .. }, Forward::Masq) => {
                    format!("{protocol} to {endpoint} from the clients")
                }
                (ServiceKey::Addr { protocol, vip }, _) => {
                    format!("{protocol} to {vip} from the clients and the directors")
                }
            });

            let Forward::Tunnel(tunnel) = server.forward else { continue };
            traffic.insert(match tunnel.outer_header(key.family()) {
                (_, Some(port)) => format!("UDP port {port} from the directors"),
                (protocol, None) => format!("IP protocol {protocol} from the directors"),
            });
        }
    }
    traffic
}
