//! Fuzzes control socket requests, drain list entries, ipvsctl's JSON documents and durations.

/// Parses the input as a control socket request, a drain list entry, an ipvsctl JSON document and a duration.
pub fn control_input(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let _ = serde_json::from_str::<vrrpd::report::control_protocol::Command>(text);
    let _ = text.parse::<tcpcheck::drain::drain_list::Drained>();
    if let Ok(document) = serde_json::from_str::<ipvsctl::formats::json::Document>(text) {
        if let Ok(table) = document.table() {
            let ops = lvs_core::ipvs::plan::diff(
                &lvs_core::ipvs::table::Table::default(),
                &table,
                &lvs_core::ipvs::plan::Scope::Everything,
            );
            assert_eq!(ops.is_empty(), table.services.is_empty());
        }
    }
    let _ = lvs_core::time::parse_duration(text);
}
