//! Reads the rules file.

use std::cell::RefCell;
use std::net::Ipv4Addr;

use anyhow::{anyhow, ensure};
use lvs_core::conf::{self, MAX_FILE_BYTES, Severity};
use lvs_core::ipvs::table::Protocol;
use lvs_core::rule::Names;
use lvs_core::sys::file;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::TableFile;
use lvs_protocol::candidates::Kind;
use lvs_protocol::running_table::Hosts;

/// The file has no valid rule, but may have some once its host names resolve.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unresolved(String);

/// A rules file, with the addresses of its host names.
#[derive(Default)]
pub(crate) struct Resolved {
    pub file: TableFile,
    pub hosts: Hosts,
    /// True if a host name has not resolved.
    pub has_failed_name: bool,
}

impl Resolved {
    /// A name that fails is a finding, but its rules stay in the table if it has a `known` address.
    pub(crate) fn parse(path: &str, text: &str, lookups: &Lookups, known: &Hosts) -> Self {
        let names = WithKnownHosts { lookups, known, used: RefCell::default() };
        let mut file = TableFile::parse(path, text, &names);

        let has_failed_name = lookups.has_failed();
        if has_failed_name {
            let table = file.table;
            file = TableFile::parse(path, text, lookups);
            file.table = table;
        }
        Self { file, hosts: names.used.into_inner(), has_failed_name }
    }

    /// Reads the file. Bad rules are skipped, and reported as findings.
    pub(super) fn read(path: &str, known: &Hosts) -> anyhow::Result<Self> {
        let candidate = Kind::Rules.substitute();
        let path = candidate.as_deref().unwrap_or(path);

        let bytes = file::read_input(path, MAX_FILE_BYTES)
            .map_err(|e| anyhow!("{path}: {e}; create it with 'ipvsctl save {path}'"))?;
        let resolved = Self::parse(path, &conf::decode(&bytes), &Lookups::default(), known);

        if let Some(finding) =
            resolved.file.findings.iter().find(|finding| finding.severity == Severity::Error)
        {
            let has_rule = !resolved.file.table.services.is_empty();
            ensure!(has_rule || !resolved.has_failed_name, Unresolved(finding.to_string()));
            ensure!(
                has_rule,
                "{finding}\n{path} has no valid rule; --rules takes a file from 'ipvsctl save', and --config other files"
            );
        }
        Ok(resolved)
    }
}

/// Falls back on the addresses of the last load, and records its answers.
struct WithKnownHosts<'a> {
    lookups: &'a Lookups,
    known: &'a Hosts,
    used: RefCell<Hosts>,
}

impl Names for WithKnownHosts<'_> {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        let address = self.lookups.host(name).or(self.known.get(name).copied())?;
        self.used.borrow_mut().insert(name.to_owned(), address);
        Some(address)
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        self.lookups.port(name, protocol)
    }
}

/// Reads the file, without regard to a running table. Bad rules are skipped, and reported as findings.
pub(crate) fn read(path: &str) -> anyhow::Result<TableFile> {
    Ok(Resolved::read(path, &Hosts::new())?.file)
}

/// Reads the file for a reload, which fails on any bad rule.
pub(super) fn read_valid(path: &str) -> anyhow::Result<Resolved> {
    let resolved = Resolved::read(path, &Hosts::new())?;
    let errors = resolved.file.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    ensure!(errors.is_empty(), errors.join("\n"));
    Ok(resolved)
}
