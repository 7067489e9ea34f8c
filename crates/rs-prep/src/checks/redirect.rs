//! Recognizes real servers that accept VIP traffic through a REDIRECT or DNAT rule instead of having the VIP. They need
//! no ARP settings.

use crate::cluster::expected::Expected;
use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::Observed;

/// Returns a rule that redirects a VIP absent from this host, provided that all of its known services are redirected.
pub(super) fn rule<'a>(
    host: &HostState,
    expected: &Expected,
    observed: &'a Observed,
    vip: Vip,
) -> Option<&'a str> {
    if host.addresses_of(vip.addr).next().is_some() {
        return None;
    }
    let services = expected.served.iter().filter(|served| served.vip == vip && served.port != 0);
    let mut ports: Vec<_> = services.map(|served| (served.protocol, Some(served.port))).collect();
    if ports.is_empty() {
        ports.push((None, None));
    }
    let rule = |(protocol, port)| observed.dnat(protocol, vip.addr, port, false);
    let rules: Option<Vec<_>> = ports.into_iter().map(rule).collect();
    rules?.first().map(|dnat_rule| dnat_rule.rule.text.as_str())
}

pub(super) fn finding(vip: Vip, rule: &str) -> Finding {
    let sentence = format!("{vip} is not on this host, but is served by a redirect: {rule}");
    Finding::warning("redirected", &vip, sentence).advice(
        "none is needed, but a VIP on lo (rs-prep up) avoids tracking and translating every packet"
            .to_owned(),
    )
}
