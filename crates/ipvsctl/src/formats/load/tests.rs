//! Helpers for the tests of input files.
mod detection;
mod prune;
mod rule_lines;

use super::*;

/// Writes `text` to a temporary file and reads it with the given options.
fn read_for(text: &str, prune: bool, allow_empty: bool) -> Result<Table, String> {
    static NUMBER: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    let number = NUMBER.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    let path = std::env::temp_dir().join(format!("ipvsctl-source-{}-{number}", std::process::id()));
    std::fs::write(&path, text).unwrap();
    let read = table(path.to_str().unwrap(), PruneArgs { prune, allow_empty });
    std::fs::remove_file(&path).unwrap();
    read.map_err(|e| {
        assert_eq!(e.status(), 2, "{e}");
        e.to_string()
    })
}

const SERVICE: &str = "virtual_server 10.0.0.1 80 {\n protocol TCP\n real_server 10.0.0.2 80 {\n }\n}\n";
