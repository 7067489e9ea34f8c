//! The contents of the file in which tcpcheck publishes the state of its VIPs for `vrrpd --follow-checks`.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use lvs_core::vip_status_file::{self, Served};

/// Each follows a VIP on a line of its own.
const UNCHECKED_SUFFIX: &str = " unchecked";
const RESPONDING_SUFFIX: &str = " responding";

/// The state of a director's VIPs.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct VipReport {
    /// Whether each VIP has a service with its quorum.
    pub served: Served,
    /// The VIPs with a service that lacks its quorum while `ha_suspend` keeps its checks from running for the first time.
    pub unchecked: BTreeSet<IpAddr>,
    /// The VIPs with a service that keeps a failed server, which still responds and may serve its clients.
    pub responding: BTreeSet<IpAddr>,
}

impl VipReport {
    /// Parses one file, or several concatenated. Unknown lines are ignored.
    pub fn parse(text: &str) -> Self {
        let with = |suffix| text.lines().filter_map(|line| line.strip_suffix(suffix)?.parse().ok()).collect();
        Self {
            served: vip_status_file::parse(text),
            unchecked: with(UNCHECKED_SUFFIX),
            responding: with(RESPONDING_SUFFIX),
        }
    }
}

impl fmt::Display for VipReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&vip_status_file::print(&self.served))?;
        for vip in &self.unchecked {
            writeln!(f, "{vip}{UNCHECKED_SUFFIX}")?;
        }
        for vip in &self.responding {
            writeln!(f, "{vip}{RESPONDING_SUFFIX}")?;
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
        let report =
            VipReport { served: [(vip, false)].into(), unchecked: [vip].into(), responding: [vip].into() };
        assert_eq!(vip_status_file::parse(&report.to_string()), report.served);
        assert_eq!(VipReport::parse(&report.to_string()), report);
    }
}
