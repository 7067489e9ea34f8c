//! Selects the VRRP version, and rounds the advertisement interval to what that version supports.

use std::time::Duration;

use super::block::Draft;
use crate::addr::Family;
use crate::conf::At;
use crate::conf::model::VrrpVersion;
use crate::conf::parse::context::Context;
use crate::conf::syntax::Stmt;

pub(super) fn select_version(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let is_ipv6 = d.out.family.value == Family::Inet6;
    let defaults = if is_ipv6 { VrrpVersion::V3 } else { cx.global.version.value };
    d.out.version = d.version.unwrap_or(At::assumed(defaults));
    if is_ipv6 && d.out.version.value == VrrpVersion::V2 {
        // Measured with keepalived 2.2.7 and 2.3.3: contrary to their manuals, whichever comes first wins.
        let (what, version) = if d.no_version_2 {
            ("uses version 3", VrrpVersion::V3)
        } else {
            (
                "uses it anyway, as keepalived does when the version line precedes the addresses",
                VrrpVersion::V2,
            )
        };
        let message = format!("version 2 is for IPv4: this IPv6 instance {what}");
        let help = "write version 3 on all routers of the instance at once";
        cx.findings.warning("ipv6-version", d.out.version.place, message).help(help);
        d.out.version.value = version;
    }
    cx.round_advert_interval(d.out.version.value, &mut d.out.advert_interval);
}

impl Context<'_> {
    /// Parses `advert_int`. It is rounded later, once the version is known.
    pub(super) fn advert_interval(&mut self, s: Stmt<'_>, to: &mut At<Duration>) {
        if let Some(value) = self.seconds(s, 1, Duration::from_millis(10), Duration::from_secs(255)) {
            *to = value;
        }
    }

    /// Rounds the interval: whole seconds for version 2, and centiseconds up to 40.95 s for version 3.
    fn round_advert_interval(&mut self, version: VrrpVersion, at: &mut At<Duration>) {
        let fitted = match version {
            VrrpVersion::V2 => Duration::from_secs((at.as_secs_f64().round() as u64).max(1)),
            VrrpVersion::V3 => {
                Duration::from_millis(((at.as_micros() as u64 + 5_000) / 10_000 * 10).min(40_950))
            }
        };
        if fitted == at.value {
            return;
        }
        let message = format!("advert_int {} becomes {} s", at.as_secs_f64(), fitted.as_secs_f64());
        let help = match version {
            VrrpVersion::V2 => {
                "version 2 supports only whole seconds; write a whole number, or use version 3"
            }
            VrrpVersion::V3 => "version 3 supports steps of 0.01 s up to 40.95 s",
        };
        self.findings.warning("advert-interval", at.place, message).help(help);
        at.value = fitted;
    }
}
