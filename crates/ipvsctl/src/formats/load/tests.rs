//! Helpers for the tests of input files.
mod detection;
mod prune;

use super::*;

/// Writes `text` to a temporary file and reads it with the given options.
fn read_for(text: &str, prune: bool, allow_empty: bool) -> Result<Table, String> {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("file");
    std::fs::write(&path, text).unwrap();
    let read = table(path.to_str().unwrap(), PruneArgs { prune, allow_empty });
    read.map(|(file, _)| file.table).map_err(|e| {
        assert_eq!(e.status(), 2, "{e}");
        e.to_string()
    })
}

const SERVICE: &str = "virtual_server 10.0.0.1 80 {\n protocol TCP\n real_server 10.0.0.2 80 {\n }\n}\n";
