//! Fuzzes control socket requests, drain list entries, table files and durations.

use lvs_core::ipvs::plan::{Scope, diff};
use lvs_core::ipvs::table::Table;
use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;

/// Parses the input as a control socket request, a drain list entry, a table file and a duration.
pub fn control_input(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let _ = serde_json::from_str::<lvs_protocol::vrrpd::control_protocol::Command>(text);
    let _ = text.parse::<lvs_protocol::tcpcheck::Drained>();
    let _ = lvs_protocol::tcpcheck::Request::parse(text, true);
    let table = TableFile::parse("input", text, &NoNames).table;
    let ops = diff(&Table::default(), &table, &Scope::Everything);
    assert_eq!(ops.is_empty(), table.services.is_empty());
    let _ = lvs_core::time::parse_duration(text);
}
