//! Parses a table file in either format.

use std::collections::BTreeSet;

use super::{InputFormat, detect_format, json, locate, rule_lines};
use crate::conf::Diag;
use crate::ipvs::plan::{Daemon, Timeouts};
use crate::ipvs::table::{ServiceKey, Table};
use crate::rule::Names;

/// The contents of a file of rule lines or JSON.
#[derive(Debug, Default)]
pub struct TableFile {
    /// The services and real servers. The table is incomplete if a finding is an error.
    pub table: Table,
    /// The connection timeouts, which only JSON can hold.
    pub timeouts: Option<Timeouts>,
    /// The sync daemons, which only JSON can hold.
    pub daemons: Vec<Daemon>,
    /// The errors and warnings.
    pub findings: Vec<Diag>,
    /// The services of the rules that did not fit the lines before them, such as the servers after a bad `-A`.
    pub(super) in_conflict: BTreeSet<ServiceKey>,
}

impl TableFile {
    /// Parses `text`. Findings refer to it as `name`, and `names` resolves the host and service names in rule lines.
    pub fn parse(name: &str, text: &str, names: &dyn Names) -> Self {
        let mut file = Self::default();
        let mut is_clean = true;
        if detect_format(text) != InputFormat::Json {
            file = rule_lines::table(text, names, |_, _, found| {
                is_clean &= matches!(found, Ok((_, ignored)) if ignored.is_empty());
            });
        } else if let Ok((document, table)) = json::read(text) {
            is_clean =
                document.items().flat_map(|(_, servers)| servers).all(|(_, ignored)| ignored.is_none());
            file = Self { table, timeouts: document.timeouts, daemons: document.daemons, ..file };
        } else {
            is_clean = false;
        }
        // Source locations take more memory than the table, so they are computed only if there is something to report.
        if !is_clean {
            let located = locate(name, text, names);
            (file.table, file.findings) = (located.table, located.findings);
        }
        file
    }
}
