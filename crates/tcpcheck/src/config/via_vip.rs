//! Finds the VIPs of a configuration and derives the `--via vip` checks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::Config;
use lvs_core::conf::model::{Check, CheckKind, RealServer};
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, ServiceKey, Tunnel};
use lvs_core::runtime::config::addresses;

use crate::checks::via_vip::is_permitted;
use crate::checks::{Task, VipCheck};
use crate::config::build_checks::servers;
use crate::config::options::{Options, Via};
use crate::config::service_names::name;

/// Returns which addresses this process checks. Without the right to send frames, those are only the servers' own.
pub(crate) fn effective(given: Option<Via>, has_rules: bool) -> Via {
    let via = given.unwrap_or(if has_rules { Via::Auto } else { Via::Rip });
    if via == Via::Rip || is_permitted() { via } else { Via::Rip }
}

/// Reads the addresses for [`Options::own_addresses`]. They matter only for the probes of `--rules`.
pub(crate) fn own_addresses(via: Via, has_rules: bool) -> BTreeSet<IpAddr> {
    if via == Via::Rip || !has_rules {
        return BTreeSet::new();
    }
    // No other director is reached at a loopback address.
    addresses().into_iter().filter(|address| !address.is_loopback()).collect()
}

/// What `--via vip` needs to know about a virtual server.
pub(super) struct ProbedService {
    vips: Vec<Endpoint>,
    /// True if this host is one of the real servers. Any of the others may then be a director too.
    includes_this_host: bool,
}

fn is_this_host(server: &RealServer, options: &Options) -> bool {
    options.own_addresses.contains(&server.endpoint.addr)
}

/// Returns an entry for each virtual server, or an empty list without `--via vip`.
pub(super) fn probed_services(config: &Config, options: &Options) -> Vec<ProbedService> {
    if options.via != Via::Vip {
        return Vec::new();
    }
    let mut all = Vec::new();
    for (vs, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
        all.push(ProbedService {
            vips: keys.iter().filter_map(ServiceKey::vip).collect(),
            includes_this_host: vs.real_servers.iter().any(|server| is_this_host(server, options)),
        });
    }
    all
}

/// The addresses of all virtual servers and VRRP instances.
pub(crate) fn all_vips(config: &Config) -> BTreeSet<IpAddr> {
    let served = desired::keys(config).into_iter().flatten().filter_map(|key| Some(key.vip()?.addr));
    let vrrp_vips = config.instances.iter().flat_map(|i| i.addresses.iter().chain(&i.excluded));
    served.chain(vrrp_vips.map(|a| a.prefix.addr)).collect()
}

/// Expands a TCP_CHECK into one `--via vip` check for each VIP that reaches the real server. Other checks are unchanged.
///
/// If the probe may be ignored and no other check would test the port, the original check follows it as a standby.
pub(super) fn expand_via_vip(
    task: Task,
    check: &Check,
    server: &RealServer,
    service: Option<&ProbedService>,
    options: &Options,
) -> Vec<Task> {
    let (Task::Tcp(dial), Some(service)) = (&task, service) else { return vec![task] };
    if is_option_for_other_port(check, server, dial.to.port)
        || is_this_host(server, options)
        || fallback_reason(check, server, &service.vips).is_some()
    {
        return vec![task];
    }
    let may_be_director = service.includes_this_host;
    let mut tasks = Vec::new();
    for vip in &service.vips {
        if is_reachable_via(vip, server) {
            let vip = probe_target(*vip, check, dial.to.port);
            let probe =
                VipCheck { vip, dial: dial.clone(), may_be_director, is_tunneled: false, needs_proof: false };
            tasks.push(Task::Vip(Box::new(probe)));
        }
    }
    let needs_standby =
        options.may_ignore_probes && !may_be_director && !has_request_to_port(server, dial.to.port);
    if needs_standby {
        tasks.push(task);
    }
    tasks
}

/// Returns true for a `--check` of another port than the server's. It tests something other than the service, such as an agent.
fn is_option_for_other_port(check: &Check, server: &RealServer, checked_port: u16) -> bool {
    let is_option = !check.place.is_written();
    is_option && server.endpoint.port != 0 && server.endpoint.port != checked_port
}

/// Returns the VIP with the port to probe: the service's own, unless the check names one or the service covers all ports.
fn probe_target(vip: Endpoint, check: &Check, checked_port: u16) -> Endpoint {
    if check.probe.connect_to.is_written() || vip.port == 0 {
        return Endpoint::new(vip.addr, checked_port);
    }
    vip
}

/// Returns true if one of the server's checks sends a request to this TCP port.
fn has_request_to_port(server: &RealServer, port: u16) -> bool {
    server.checks.iter().any(|check| {
        let is_request = matches!(check.kind, CheckKind::Http(_) | CheckKind::Ssl(_) | CheckKind::Smtp(_));
        is_request && check.probe.connect_to.port == port
    })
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
    let services = probed_services(config, options);
    let mut reasons = BTreeSet::new();
    for (id, vs, server) in servers(config).filter(|_| options.via == Via::Vip) {
        // With `--rules`, a tunnel has an implicit probe.
        if options.timings.is_some() && *server.forward == Forward::Tunnel(Tunnel::Ipip) {
            continue;
        }
        // Beside a TCP_CHECK, the other checks do not decide whether the VIP is tested.
        let has_tcp = server.checks.iter().any(|check| check.kind == CheckKind::Tcp);
        for check in server.checks.iter().filter(|check| !has_tcp || check.kind == CheckKind::Tcp) {
            let service = &services[id.vs as usize];
            let mut why = fallback_reason(check, server, &service.vips);
            if why.is_none() && service.includes_this_host {
                why =
                    Some("this director is one of them, so only a master with backup_only requires the VIP");
            }
            reasons.extend(why.map(|why| (id.vs, name(vs), why)));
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

    /// Returns the checks and then the warnings of a service with one real server.
    fn checks_and_warnings(method: &str, checks: &str, options: &Options) -> Vec<String> {
        let text = format!(
            "virtual_server 10.0.0.100 80 {{\nlb_kind {method}\nprotocol TCP\nreal_server 10.0.0.1 80 {{\n{checks}}}\n}}\n"
        );
        let config = parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0;
        let checks = configured_checks(&config, options).into_iter().map(|check| check.key.task.to_string());
        let warnings = fallback_warnings(&config, options).into_iter();
        checks.chain(warnings.filter_map(|line| Some(line.rsplit_once(": ")?.1.to_owned()))).collect()
    }

    #[test]
    fn warns_only_if_the_vip_is_not_tested() {
        let (tcp, http) = ("TCP_CHECK {\n}\n", "HTTP_GET {\nurl {\npath /\n}\n}\n");
        let (both, options) = ([tcp, http].concat(), Options { via: Via::Vip, ..Options::default() });
        assert_eq!(checks_and_warnings("DR", &both, &options)[2..], [""; 0]);
        assert_eq!(checks_and_warnings("NAT", &both, &options)[2..], ["they are not reached by DR"]);
        assert_eq!(checks_and_warnings("DR", http, &options)[1..], ["only a TCP_CHECK can check the VIP"]);
    }

    #[test]
    fn port_that_direct_routing_ignores_is_not_probed() {
        let text = "virtual_server 10.0.0.100 80 {\nlb_kind DR\nprotocol TCP\n\
                    real_server 10.0.0.1 8080 {\nTCP_CHECK {\n}\n}\n}\n";
        let config = parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0;
        let checks = configured_checks(&config, &Options { via: Via::Vip, ..Options::default() });
        assert_eq!(checks[0].key.task.to_string(), "ask for 10.0.0.100:80 on 10.0.0.1");
    }

    #[test]
    fn datagram_does_not_replace_the_standby() {
        let options = Options { via: Via::Vip, may_ignore_probes: true, ..Options::default() };
        let checks = checks_and_warnings("DR", "TCP_CHECK {\n}\nDNS_CHECK {\n}\n", &options);
        assert_eq!(checks[1], "connect to 10.0.0.1:80");
    }

    /// Without it, the probes of servers whose service has stopped would fail alone, as behind a firewall.
    #[test]
    fn health_page_on_another_port_keeps_the_standby() {
        let options = Options { via: Via::Vip, may_ignore_probes: true, ..Options::default() };
        for (port, has_standby) in [(80, false), (9200, true)] {
            let checks =
                format!("TCP_CHECK {{\n}}\nHTTP_GET {{\nconnect_port {port}\nurl {{\npath /\n}}\n}}\n");
            let checks = checks_and_warnings("DR", &checks, &options);
            assert_eq!(checks.contains(&"connect to 10.0.0.1:80".to_owned()), has_standby, "{checks:?}");
        }
    }

    #[test]
    fn director_that_is_a_real_server_connects_to_itself() {
        let checks = |last| {
            let own_addresses = [IpAddr::from([10, 0, 0, last])].into();
            let options = Options { via: Via::Vip, own_addresses, ..Options::default() };
            checks_and_warnings("DR", "TCP_CHECK {\n}\n", &options)
        };
        let warning = "this director is one of them, so only a master with backup_only requires the VIP";
        assert_eq!(checks(1), ["connect to 10.0.0.1:80", warning]);
        assert_eq!(checks(2), ["ask for 10.0.0.100:80 on 10.0.0.1"]);
    }
}
