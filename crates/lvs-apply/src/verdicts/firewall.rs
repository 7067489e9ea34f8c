//! Tests that this director's firewall admits the clients of each new service.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{self, Ruleset};
use lvs_core::shell;
use lvs_protocol::paths::Transport;
use lvs_protocol::plan::Service;

use super::{Code, Verdict};
use crate::director::Director;

/// Each new port is evaluated against every rule, and a Kubernetes node has many thousands of rules.
const MAX_RULE_EVALUATIONS: usize = 2_000_000;

type Port = (Protocol, SocketAddr);

/// Returns the addresses and ports that only the planned services have.
pub(crate) fn new_ports(Director { services, .. }: &Director) -> BTreeSet<Port> {
    &ports(&services.planned) - &ports(&services.running)
}

fn ports(services: &[Service]) -> BTreeSet<Port> {
    let mut ports = BTreeSet::new();
    for service in services {
        let protocol = match service.protocol {
            Transport::Tcp => Protocol::Tcp,
            Transport::Udp => Protocol::Udp,
            Transport::Sctp => Protocol::Sctp,
        };
        ports.extend(service.addresses.iter().map(|address| (protocol, *address)));
    }
    ports
}

/// Fails for each port whose first packet is certain to be dropped. `rules` is `None` if they cannot be listed.
///
/// `new_rules` is the copy of the rules file, unless it equals the installed one.
pub(crate) fn evaluate(
    ports: &BTreeSet<Port>,
    rules: Option<&Ruleset>,
    new_rules: Option<&Path>,
) -> Vec<Verdict> {
    let is_small =
        |rules: &&Ruleset| ports.len().saturating_mul(rules.rules().count()) <= MAX_RULE_EVALUATIONS;
    let Some(rules) = rules.filter(is_small) else {
        return vec![
            Code::Firewall.note("not tested: whether the firewall admits the new services".to_owned()),
        ];
    };

    let mut verdicts = Vec::new();
    for &(protocol, address) in ports {
        let to = Endpoint::new(address.ip(), address.port());
        // The diagnosis after the change tests the other packets, which depend on the real servers.
        let service = firewall::Service {
            interface: None,
            protocol,
            vip: to,
            servers: Vec::new(),
            keeps_conntrack: false,
        };
        if let Some((_, drop)) = service.obstacle(rules) {
            let message = format!("the firewall drops new connections to {protocol} {to} ({})", drop.rule);
            verdicts.push(Code::Firewall.failed(message, help(new_rules)));
        }
    }
    verdicts
}

/// A single rule for the port would admit the clients that the firewall denies, and still drop the invalid packets.
fn help(new_rules: Option<&Path>) -> String {
    let file = new_rules.map(|path| format!(" -f {}", shell::path(path))).unwrap_or_default();
    format!(
        "if only this host uses the service, add '! -i lo' to a rule that drops its port; \
         otherwise remove any such rule, and run the script that this prints: \
         lvs-doctor firewall TOOL{file} DIRECTOR..."
    )
}
