//! Runs all checks on a table and collects their findings.

use std::collections::HashSet;

use super::host_facts::Host;
use crate::addr::Endpoint;
use crate::conf::{Diag, Place, Severity};
use crate::ipvs::table::{ServiceEntry, ServiceKey};
use crate::table_findings::Located;

/// Checks a table and returns all findings in file order. Findings without a location come last.
pub fn warnings(located: &Located, host: &Host) -> Vec<Diag> {
    let mut all = Warnings { located, host, found: located.findings.clone(), reported: HashSet::new() };
    for (key, entry) in &located.table.services {
        all.service(*key, entry);
        for (endpoint, server) in &entry.servers {
            all.server(*key, *endpoint, server);
        }
    }
    if let Some(text) = host.setting.clone().filter(|_| !located.table.services.is_empty()) {
        all.found.push(Diag::new(Severity::Note, "setting", None, text));
    }
    all.found
        .sort_by_key(|d| d.at.as_ref().map_or((true, 0, Place::NONE), |e| (false, e.place.file, e.place)));
    all.found
}

pub(super) struct Warnings<'a> {
    pub(super) located: &'a Located,
    pub(super) host: &'a Host,
    found: Vec<Diag>,
    /// The codes and locations that have been reported, to avoid duplicates.
    reported: HashSet<(&'static str, Place)>,
}

impl Warnings<'_> {
    pub(super) fn add(
        &mut self,
        severity: Severity,
        code: &'static str,
        key: ServiceKey,
        server: Option<Endpoint>,
        text: &str,
        help: &str,
    ) {
        let at = self.located.excerpt((key, server));
        // A virtual server group has one service per VIP, but they share each real server's line. Report it once.
        if at.as_ref().is_some_and(|at| !self.reported.insert((code, at.place))) {
            return;
        }
        let message = match server {
            // A service by firewall mark has no port.
            Some(Endpoint { addr, port: 0 }) => format!("real server {addr} of {key}: {text}"),
            Some(endpoint) => format!("real server {endpoint} of {key}: {text}"),
            None => format!("{key}: {text}"),
        };
        let help = (!help.is_empty()).then(|| help.to_owned());
        self.found.push(Diag { help, ..Diag::new(severity, code, at, message) });
    }

    fn service(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        self.usable_servers(key, entry);
        self.unknown_modules(key, &entry.service);
        self.persistence(key, entry);
        self.hashing(key, entry);
        self.hash_slots(key, entry);
    }
}
