//! The part of lvs-doctor's JSON that `--strict` reads.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::vrrpd::State;
use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub(crate) struct Diagnosis {
    pub problems: Vec<Problem>,
    /// The checks that could not run.
    pub unknown: Vec<Problem>,
    director: Option<Instances>,
}

#[derive(Debug, Deserialize)]
struct Instances {
    states: BTreeMap<String, State>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Problem {
    pub code: String,
    pub severity: Severity,
    /// An address, or the name of a service, an instance or a line.
    pub subject: String,
    pub cause: String,
    pub fix: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    Critical,
    #[serde(other)]
    Lower,
}

impl Diagnosis {
    /// Returns true if an instance leaves its VIPs to another director, and has no fault.
    pub(crate) fn is_backup(&self, instance: &str) -> bool {
        let state = self.director.as_ref().and_then(|director| director.states.get(instance));
        matches!(state, Some(State::Backup | State::Released))
    }
}

impl Problem {
    /// Returns what identifies the problem in another diagnosis.
    pub(crate) fn key(&self) -> (&str, &str) {
        (&self.code, &self.subject)
    }

    pub(crate) fn is_among(&self, codes: &[&str]) -> bool {
        codes.contains(&self.code.as_str())
    }

    /// Returns the address in the subject, which a port or a MAC address may follow.
    pub(crate) fn address(&self) -> Option<IpAddr> {
        let word = self.subject.split(' ').next()?;
        word.parse().ok().or_else(|| Some(word.parse::<SocketAddr>().ok()?.ip()))
    }
}
