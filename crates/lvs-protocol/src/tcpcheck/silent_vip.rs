//! Recognizes the check results that a forgotten `rs-prep up` causes.
//!
//! The input is the text that every release of the daemon reports, so the hint needs no field of its own in the JSON.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;

use super::Server;

/// How the error of a check without any response begins.
const TIMED_OUT: &str = "timed out";

/// The latest result of a health check.
#[derive(Clone, Copy, Debug)]
pub struct CheckResult<'a> {
    /// The real server's own address.
    pub server: IpAddr,
    /// The description of the check.
    pub what: &'a str,
    /// Why the check has failed, if it has.
    pub error: Option<&'a str>,
}

/// A VIP at which a real server does not respond to `--via vip`. It displays as the likely causes and the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SilentVip {
    /// The VIP.
    pub vip: IpAddr,
    /// True if the real server may be a director too, so that the check also tries its own address.
    may_be_director: bool,
    /// The real server's own address.
    pub server: IpAddr,
}

impl SilentVip {
    /// Returns the timeouts that a missing VIP would explain. It explains none of a server that responds on another port of
    /// that VIP, or that also times out at its own address.
    pub fn find<'a>(results: impl IntoIterator<Item = CheckResult<'a>>) -> BTreeSet<Self> {
        let (mut silent, mut responding) = (BTreeSet::new(), BTreeSet::new());
        let (mut slow_servers, mut passing_servers) = (BTreeSet::new(), BTreeSet::new());
        for CheckResult { server, what, error } in results {
            let has_timed_out = error.is_some_and(|error| error.starts_with(TIMED_OUT));
            match Self::probed_by(what, server) {
                Some(probe) if has_timed_out => silent.insert(probe),
                Some(probe) => responding.insert(probe),
                None if has_timed_out => slow_servers.insert(server),
                None if error.is_none() => passing_servers.insert(server),
                None => continue,
            };
        }
        silent.retain(|probe| !responding.contains(probe) && !slow_servers.contains(&probe.server));
        silent.retain(|probe| !probe.may_be_director || passing_servers.contains(&probe.server));
        silent
    }

    /// Applies [`Self::find`] to servers of the daemon's status.
    pub fn among<'a>(servers: impl IntoIterator<Item = &'a Server>) -> BTreeSet<Self> {
        let mut results = Vec::new();
        for server in servers {
            let Ok(Endpoint { addr, .. }) = server.address.parse() else { continue };
            for check in server.checks.iter().filter(|check| check.passed + check.failed > 0) {
                results.push(CheckResult { server: addr, what: &check.what, error: check.reason.as_deref() });
            }
        }
        Self::find(results)
    }

    /// Parses the description `ask for [OWN_ADDRESS or] VIP on SERVER`.
    fn probed_by(what: &str, server: IpAddr) -> Option<Self> {
        let (targets, _) = what.strip_prefix("ask for ")?.split_once(" on ")?;
        let vip: Endpoint = targets.rsplit(' ').next()?.parse().ok()?;
        Some(Self { vip: vip.addr, may_be_director: targets.contains(" or "), server })
    }

    /// Returns the likely causes, as a sentence about `subject`.
    pub fn cause(&self, subject: impl fmt::Display) -> String {
        format!("{subject} may lack the VIP {}, or a firewall may drop the check", self.vip)
    }

    /// Returns the advice, which ends with a command for the real server.
    pub fn remedy(&self) -> String {
        let vip = self.vip;
        // On a director, the options of `up` depend on the cluster.
        if self.may_be_director {
            return format!("to find out, run there: rs-prep check {vip}");
        }
        format!("to add the VIP, run there: rs-prep up {vip}")
    }
}

impl fmt::Display for SilentVip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.cause(self.server), self.remedy())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Attempt = (&'static str, Option<&'static str>);

    const PROBE: Attempt = ("ask for 10.0.0.9:80 on 10.0.0.1", Some(TIMED_OUT));
    const DIRECTOR_PROBE: Attempt = ("ask for 10.0.0.1:80 or 10.0.0.9:80 on 10.0.0.1", Some(TIMED_OUT));
    const PAGE: &str = "fetch / from 10.0.0.1:80";

    fn hint(attempts: &[Attempt]) -> Option<String> {
        let server = IpAddr::from([10, 0, 0, 1]);
        let results = attempts.iter().map(|&(what, error)| CheckResult { server, what, error });
        SilentVip::find(results).first().map(ToString::to_string)
    }

    #[test]
    fn timeout_at_the_vip_ends_with_a_command() {
        let up = "rs-prep up 10.0.0.9";
        for (attempts, command) in [
            (&[PROBE][..], up),
            (&[PROBE, (PAGE, None), ("ask for 10.0.0.8:80 on 10.0.0.1", None)], up),
            (&[("ask for [fd00::9]:80 on fd00::1", Some(TIMED_OUT))], "rs-prep up fd00::9"),
            (&[DIRECTOR_PROBE, (PAGE, None)], "rs-prep check 10.0.0.9"),
        ] {
            assert!(hint(attempts).is_some_and(|hint| hint.ends_with(command)), "{attempts:?}");
        }
    }

    #[test]
    fn other_failures_are_not_blamed_on_the_vip() {
        for attempts in [
            &[(PAGE, Some(TIMED_OUT))][..],
            &[(PROBE.0, Some("connection refused"))],
            &[PROBE, (PAGE, Some(TIMED_OUT))],
            &[PROBE, ("ask for 10.0.0.9:443 on 10.0.0.1", None)],
            &[DIRECTOR_PROBE],
        ] {
            assert_eq!(hint(attempts), None, "{attempts:?}");
        }
    }
}
