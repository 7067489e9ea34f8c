//! The contents of the file in which tcpcheck publishes the state of its VIPs for `vrrpd --follow-checks`.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use lvs_core::vip_status_file::{self, Served};

/// Each follows a VIP on a line of its own.
const UNCHECKED_SUFFIX: &str = " unchecked";
const RESPONDING_SUFFIX: &str = " responding";
const REACHED_SUFFIX: &str = " reached";
const DRAINED_SUFFIX: &str = " drained";
const MIXED_FAMILIES_LINE: &str = "mixed families";

/// The state of a director's VIPs.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct VipReport {
    /// Whether each VIP has a service with its quorum.
    pub served: Served,
    /// The VIPs with a service that lacks its quorum while `ha_suspend` keeps its checks from running for the first time.
    pub unchecked: BTreeSet<IpAddr>,
    /// The VIPs with a service that keeps a failed server, which still responds and may serve its clients.
    pub responding: BTreeSet<IpAddr>,
    /// The VIPs with a service that keeps a failed server, which at least refuses connections.
    pub reached: BTreeSet<IpAddr>,
    /// The VIPs whose services lack their quorum only because the admin has taken all servers out.
    pub drained: BTreeSet<IpAddr>,
    /// True if a service has a server of the other address family, even one that is down now.
    pub has_mixed_families: bool,
}

impl VipReport {
    /// Parses one file, or several concatenated. Unknown lines are ignored.
    pub fn parse(text: &str) -> Self {
        let with = |suffix| text.lines().filter_map(|line| line.strip_suffix(suffix)?.parse().ok()).collect();
        Self {
            served: vip_status_file::parse(text),
            unchecked: with(UNCHECKED_SUFFIX),
            responding: with(RESPONDING_SUFFIX),
            reached: with(REACHED_SUFFIX),
            drained: with(DRAINED_SUFFIX),
            has_mixed_families: text.lines().any(|line| line == MIXED_FAMILIES_LINE),
        }
    }
}

impl fmt::Display for VipReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&vip_status_file::print(&self.served))?;
        let lists = [
            (&self.unchecked, UNCHECKED_SUFFIX),
            (&self.responding, RESPONDING_SUFFIX),
            (&self.reached, REACHED_SUFFIX),
            (&self.drained, DRAINED_SUFFIX),
        ];
        for (vips, suffix) in lists {
            vips.iter().try_for_each(|vip| writeln!(f, "{vip}{suffix}"))?;
        }
        if self.has_mixed_families {
            writeln!(f, "{MIXED_FAMILIES_LINE}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchecked_vip_is_also_listed_as_down() {
        let vip = IpAddr::from([10, 0, 0, 1]);
        let report = VipReport {
            served: [(vip, false)].into(),
            unchecked: [vip].into(),
            responding: [vip].into(),
            reached: [vip].into(),
            drained: [vip].into(),
            has_mixed_families: true,
        };
        assert_eq!(vip_status_file::parse(&report.to_string()), report.served);
        assert_eq!(VipReport::parse(&report.to_string()), report);
    }
}
