//! The problems that `ipvsctl settings` and rs-prep report as JSON.
//!
//! `Code` and `Subject` are strings in JSON. A reader may choose types that classify them.

use serde::{Deserialize, Serialize};

string_enum! {
    /// How a finding affects clients.
    Severity {
        /// Nothing is wrong.
        Ok = "ok",
        /// No action is required.
        Note = "note",
        /// Another value is better, but the service works.
        Advice = "advice",
        /// Some clients are affected, or will be under more load or in other networks.
        Warning = "warning",
        /// Clients are not served, or bypass the director.
        Error = "error",
    }
}

/// A kernel setting or a firewall check of `ipvsctl settings`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setting<Code = String> {
    /// A stable identifier for scripts.
    pub name: Code,
    /// The current value.
    pub value: i32,
    /// The effect of that value.
    pub meaning: String,
    /// A better value, if there is one.
    pub advised: Option<i32>,
    /// The full name, as sysctl(8) or the kernel command line writes it.
    pub key: String,
    /// How the value affects clients; `Unknown` if the check could not run.
    pub severity: Severity,
    /// The command that solves the problem.
    pub fix: Option<String>,
}

/// A problem that rs-prep has found on a real server or on the network.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding<Code = String, Subject = String> {
    /// A stable identifier for scripts, such as `arp-ignore`.
    pub code: Code,
    /// `Error`, `Warning` or `Note`.
    pub severity: Severity,
    /// The affected VIP, interface, service or file.
    pub subject: Subject,
    /// A description of the problem and its consequence.
    pub sentence: String,
    /// Shell commands that fix the problem on this host. Empty if the fix depends on the site.
    pub commands: Vec<String>,
    /// Remedies that are not local commands.
    pub advice: Vec<String>,
}
