//! Tests that the services and the VIPs still belong together.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::{Code, Verdict, enumerate};
use crate::director::{Director, addresses};

pub(crate) fn evaluate(director: &Director) -> Vec<Verdict> {
    let (running, planned) = (addresses(&director.vips.running), addresses(&director.vips.planned));
    // Without vrrpd, something else brings the clients here.
    if running.is_empty() && planned.is_empty() {
        return Vec::new();
    }

    let unused = new_vips_without_service(director);
    let mut verdicts = Vec::new();
    for (old, service) in director.service_pairs() {
        let name = &service.name;
        for address in &service.addresses {
            let vip = address.ip();
            if planned.contains(&vip) {
                continue;
            }
            if running.contains(&vip) {
                let help = "restore the VIP, or delete its services too";
                verdicts.push(Code::ServiceVip.failed(format!("{name} would lose its VIP {vip}"), help));
                continue;
            }

            let is_new = old.is_none_or(|old| !old.addresses.contains(address));
            if director.own_addresses.contains(&vip) || (!is_new && unused.is_empty()) {
                continue;
            }

            let mut message = format!("{name} is on no VIP");
            if !unused.is_empty() {
                message += &format!(", and no service is on {}", enumerate(&unused));
            }
            verdicts.push(if is_new && !unused.is_empty() {
                Code::ServiceVip.failed(message, "look for a typo in one of these addresses")
            } else if is_new {
                Code::ServiceVip
                    .unconfirmed(message)
                    .with_help(format!("add {vip} to the VIPs, unless it is routed here"))
            } else {
                Code::ServiceVip.note(message)
            });
        }
    }
    verdicts
}

fn new_vips_without_service(director: &Director) -> Vec<IpAddr> {
    let services = &director.services.planned;
    if services.iter().any(|service| service.has_mark) {
        return Vec::new();
    }
    let served: BTreeSet<_> =
        services.iter().flat_map(|service| &service.addresses).map(SocketAddr::ip).collect();
    director.new_vips().iter().map(|vip| vip.address).filter(|vip| !served.contains(vip)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{add_vip, cluster, service, summary};

    #[test]
    fn removed_vip_fails_while_it_has_a_service() {
        let mut director = cluster();
        director.vips.planned.clear();
        assert_eq!(summary(&evaluate(&director)), ["failed service-vip"]);
        director.services.planned.clear();
        assert!(evaluate(&director).is_empty());
    }

    #[test]
    fn stray_vip_fails_only_beside_a_new_stray_service() {
        let mut director = cluster();
        add_vip(&mut director, 121);
        assert!(evaluate(&director).is_empty());
        director.services.planned.push(service(112));
        assert_eq!(summary(&evaluate(&director)), ["failed service-vip"]);
        director.services.running.push(service(112));
        assert_eq!(summary(&evaluate(&director)), ["note service-vip"]);
    }

    #[test]
    fn firewall_mark_may_serve_a_new_vip() {
        let mut director = cluster();
        add_vip(&mut director, 121);
        director.services.planned.push(service(112));
        director.services.planned[0].has_mark = true;
        assert_eq!(summary(&evaluate(&director)), ["confirm service-vip"]);
    }
}
