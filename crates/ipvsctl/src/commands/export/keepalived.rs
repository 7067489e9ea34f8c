//! Formats a table as the virtual_server blocks of a keepalived.conf.

use lvs_core::conf::print;
use lvs_core::ipvs::table::Table;
use lvs_core::table_file::{PortWithoutNat, virtual_server};

/// A table that cannot be written in the requested format.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExportError {
    #[error(transparent)]
    PortWithoutNat(#[from] PortWithoutNat),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// The output for an empty table. An empty file would look truncated.
const NONE: &str = "global_defs {\n}\n";

pub(super) fn render(table: &Table) -> Result<String, ExportError> {
    if table.services.is_empty() {
        return Ok(NONE.to_owned());
    }
    let blocks =
        table.services.iter().map(|(key, entry)| Ok(print::virtual_server(&virtual_server(key, entry)?)));
    blocks.collect::<Result<Vec<String>, ExportError>>().map(|blocks| blocks.join("\n"))
}
