//! Warns about interfaces that this host does not have.

use crate::conf::Host;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Instance};

pub(super) fn missing_interfaces(config: &Config, i: &Instance, host: &Host, findings: &mut Findings) {
    let vmac = i.vmac.as_ref().map(|v| v.name.value.as_str());
    let own = i.interface.iter();
    let vips = i.addresses.iter().chain(&i.excluded).map(|a| &a.dev).filter(|d| d.is_written());
    let tracked = i.track.interfaces.iter().map(|r| &r.name);
    for name in own.chain(vips).chain(tracked) {
        if !host.interfaces.contains(&name.value) && vmac != Some(name.as_str()) {
            let prevents_start = i.interface.as_ref() == Some(name) && !*config.global.dynamic_interfaces;
            let consequence = if prevents_start {
                "vrrpd does not start without it, unless global_defs has dynamic_interfaces".to_owned()
            } else {
                format!("{} waits in FAULT until it appears", i.name.value)
            };
            let message = format!("this host has no interface {}: {consequence}", name.value);
            let near = crate::text::nearest(name, host.interfaces.iter().map(String::as_str));
            let available = || host.interfaces.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let help = near
                .map_or_else(|| format!("the host has {}", available()), |n| format!("did you mean '{n}'?"));
            findings.warning("no-interface", name.place, message).help(help);
        }
    }
}
