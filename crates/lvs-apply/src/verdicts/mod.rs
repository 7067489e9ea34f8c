//! Decides whether a change would break something. No I/O.
//!
//! A test fails only if the change brings its problem about. A problem that the running configuration has too is a note, and so
//! is a test that cannot run: if correct changes were refused, admins would force every change.

pub(crate) mod health;
pub(crate) mod service_vips;
pub(crate) mod vip_on_servers;
pub(crate) mod vip_unused;

use std::fmt::Display;
use std::net::IpAddr;

use lvs_protocol::rs_prep::ProbeReport;
use serde::Serialize;

use crate::commands::CommandError;

/// The result of one `rs-prep probe`.
pub(crate) type Answer = Result<ProbeReport, CommandError>;

/// The result of one test.
#[derive(Debug, Serialize)]
pub(crate) struct Verdict {
    pub result: Outcome,
    code: Code,
    pub message: String,
    pub help: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Ok,
    Note,
    Failed,
}

/// The subject of a test, for scripts.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Code {
    /// Does a server of the service pass its checks?
    Checks,
    /// Would this server go up or down?
    ServerState,
    /// Does the service have its VIP?
    ServiceVip,
    /// Do the servers accept the VIP?
    VipOnServers,
    /// Does another host have the new VIP?
    VipUnused,
}

impl Outcome {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Failed => "FAILED",
        }
    }
}

impl Code {
    fn ok(self, message: String) -> Verdict {
        Verdict { result: Outcome::Ok, code: self, message, help: None }
    }

    fn note(self, message: String) -> Verdict {
        Verdict { result: Outcome::Note, code: self, message, help: None }
    }

    fn failed(self, message: String, help: impl Into<String>) -> Verdict {
        Verdict { result: Outcome::Failed, code: self, message, help: Some(help.into()) }
    }
}

/// Returns the arguments that every probe of `vip` has. `--dad` keeps it from changing a neighbor's ARP cache.
fn common_probe_arguments(vip: IpAddr) -> Vec<String> {
    ["probe", &vip.to_string(), "--dad", "--timeout=500ms", "--json"].map(str::to_owned).into()
}

/// Joins items as in `a, b and c`.
fn enumerate(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}
