//! Parses the scheduler, `persistence_timeout` and `persistence_granularity`.

use crate::addr::Family;
use crate::conf::At;
use crate::conf::model::DEFAULT_PERSISTENCE_SECS;
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::syntax::Stmt;
use crate::ipvs::table::SCHEDULERS;

impl Context<'_> {
    pub(crate) fn scheduler(&mut self, s: Stmt<'_>) -> Option<At<String>> {
        let found = Self::text(s, 1)?;
        if !SCHEDULERS.contains(&found.as_str()) {
            let message =
                format!("'{}' is not a known scheduler; wlc is used, as keepalived does", found.value);
            let near = crate::text::nearest(&found, SCHEDULERS.into_iter());
            let help = near.map_or(format!("write one of {}", SCHEDULERS.join(", ")), |n| {
                format!("did you mean '{n}'?")
            });
            self.findings.warning("unknown-scheduler", found.place, message).help(help);
            return None;
        }
        Some(found)
    }

    pub(crate) fn persistence(&mut self, s: Stmt<'_>) -> Option<At<u32>> {
        if s.get(1).is_none() {
            return Some(At::new(DEFAULT_PERSISTENCE_SECS, s.place(0)));
        }
        self.count(s, 1, 1..=2_678_400, Fallback::Clause("it does not turn persistence on"))
    }

    /// Parses the granularity: a dotted mask or prefix length for IPv4, and a prefix length for IPv6.
    pub(in crate::conf) fn granularity(&mut self, s: Option<Stmt<'_>>, family: Family) -> At<u32> {
        let host_mask = crate::ipvs::table::Service::default_netmask(family);
        let Some(s) = s else { return At::assumed(host_mask) };
        let text = s.get(1).unwrap_or("");
        let value = match family {
            Family::Inet => mask4(text),
            Family::Inet6 => text.parse().ok().filter(|len| (1..=128).contains(len)),
        };
        match value {
            Some(value) => At::new(value, s.place(1)),
            None => {
                let message = format!(
                    "'{text}' is not a valid mask; persistence applies to each client address separately"
                );
                let help = "write 255.255.255.0 for IPv4, or a prefix length from 1 to 128 for IPv6";
                self.findings.warning("bad-mask", s.place(1), message).help(help);
                At::assumed(host_mask)
            }
        }
    }
}

fn mask4(text: &str) -> Option<u32> {
    if let Ok(mask) = text.parse::<std::net::Ipv4Addr>() {
        return Some(u32::from(mask));
    }
    let len: u32 = text.parse().ok().filter(|l| (1..=32).contains(l))?;
    Some(u32::MAX << (32 - len))
}
