//! Finds the VIPs of a configuration and derives the `--via vip` checks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::Config;
use lvs_core::conf::model::{Check, CheckKind, RealServer};
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, ServiceKey};

use crate::checks::{Task, VipCheck};
use crate::config::build_checks::servers;
use crate::config::options::{Options, Via};
use crate::config::service_names::name;

/// Returns the VIPs of each virtual server, or an empty list without `--via vip`.
pub(super) fn vips(config: &Config, options: &Options) -> Vec<Vec<Endpoint>> {
    if options.via == Via::Rip {
        return Vec::new();
    }
    desired::keys(config).into_iter().map(|keys| keys.iter().filter_map(ServiceKey::vip).collect()).collect()
}

/// The addresses of all virtual servers and VRRP instances.
pub(crate) fn all_vips(config: &Config) -> BTreeSet<IpAddr> {
    let served = desired::keys(config).into_iter().flatten().filter_map(|key| Some(key.vip()?.addr));
    let vrrp_vips = config.instances.iter().flat_map(|i| i.addresses.iter().chain(&i.excluded));
    served.chain(vrrp_vips.map(|a| a.prefix.addr)).collect()
}

/// Expands a TCP_CHECK into one `--via vip` check for each VIP that reaches the real server. Other checks are unchanged.
pub(super) fn expand_via_vip(
    task: Task,
    check: &Check,
    server: &RealServer,
    vips: Option<&Vec<Endpoint>>,
) -> Vec<Task> {
    let vips = vips.map(Vec::as_slice).unwrap_or_default();
    let Task::Tcp(dial) = &task else { return vec![task] };
    if fallback_reason(check, server, vips).is_some() {
        return vec![task];
    }
    let configured_port = check.probe.connect_to.is_written().then_some(dial.to.port);
    let via = |vip: &Endpoint| {
        // A service with port 0 covers all ports, so use the check's port.
        let port = configured_port.or(Some(vip.port).filter(|p| *p != 0)).unwrap_or(dial.to.port);
        Task::Vip(Box::new(VipCheck { vip: Endpoint::new(vip.addr, port), dial: dial.clone() }))
    };
    vips.iter().filter(|vip| is_reachable_via(vip, server)).map(via).collect()
}

/// Returns true if clients of a VIP can reach a real server. A group may mix address families.
fn is_reachable_via(vip: &Endpoint, server: &RealServer) -> bool {
    server.forward.reaches(Family::of(vip.addr), server.endpoint.addr)
}

/// Returns why a check must use the real server's own address despite `--via vip`, if it must.
fn fallback_reason(check: &Check, server: &RealServer, vips: &[Endpoint]) -> Option<&'static str> {
    match check.kind {
        _ if vips.is_empty() => Some("a fwmark service has no VIP"),
        CheckKind::Tcp if *server.forward != Forward::Route => Some("they are not reached by DR"),
        CheckKind::Tcp if check.probe.connect_to.addr != server.endpoint.addr => {
            Some("connect_ip is not the real server's address")
        }
        CheckKind::Tcp if !vips.iter().any(|vip| is_reachable_via(vip, server)) => {
            Some("no VIP is of their family")
        }
        CheckKind::Tcp => None,
        _ => Some("only a TCP_CHECK can check the VIP"),
    }
}

/// Returns a warning for each virtual server and reason where `--via vip` does not apply.
pub(crate) fn fallback_warnings(config: &Config, options: &Options) -> Vec<String> {
    let vips = vips(config, options);
    let mut reasons = BTreeSet::new();
    for (id, vs, server) in servers(config).filter(|_| options.via == Via::Vip) {
        for why in server.checks.iter().filter_map(|c| fallback_reason(c, server, &vips[id.vs as usize])) {
            reasons.insert((id.vs, name(vs), why));
        }
    }
    let line = |(_, name, why)| format!("{name}: checks go to its real servers' own addresses: {why}");
    reasons.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;
    use crate::config::build_checks::configured_checks;

    #[test]
    fn servers_are_checked_via_vips_of_their_family() {
        let server = |rip| format!("real_server {rip} 80 {{\nTCP_CHECK {{\n}}\n}}\n");
        let describe = |vips: &str| {
            let text = format!(
                "virtual_server_group web {{\n{vips}\n}}\nvirtual_server group web {{\nlb_kind DR\nprotocol TCP\n{}{}}}\n",
                server("10.0.0.1"),
                server("fd00::1")
            );
            let config = parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0;
            let options = Options { via: Via::Vip, ..Options::default() };
            let describe =
                configured_checks(&config, &options).into_iter().map(|check| match &*check.key.task {
                    Task::Vip(via) => format!("{} by {}", via.vip, via.dial.to),
                    Task::Tcp(dial) => dial.to.to_string(),
                    _ => String::new(),
                });
            (describe.collect::<Vec<_>>(), fallback_warnings(&config, &options).len())
        };
        let (v4, v6) = ("10.0.0.100:80 by 10.0.0.1:80", "[fd00::100]:80 by [fd00::1]:80");
        assert_eq!(describe("10.0.0.100 80\nfd00::100 80"), (vec![v4.to_owned(), v6.to_owned()], 0));
        assert_eq!(describe("10.0.0.100 80"), (vec![v4.to_owned(), "[fd00::1]:80".to_owned()], 1));
    }
}
