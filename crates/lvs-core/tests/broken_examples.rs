//! Checks the findings for the broken example files, and that the valid example causes no warning.
//!
//! `LVS_UPDATE_GOLDEN=1` regenerates the expected output in `examples/broken`, some of which also appears in
//! lvs-keepalived.conf(5).

#![allow(clippy::unwrap_used)]

use std::path::{Path, PathBuf};

use lvs_core::conf::findings::report::{Format, run_for};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Env, NoFiles, parse};

fn files() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/broken");
    let all = std::fs::read_dir(directory).unwrap().map(|e| e.unwrap().path());
    let mut files: Vec<PathBuf> = all.filter(|p| p.extension().is_some_and(|e| e == "conf")).collect();
    files.sort();
    files
}

#[test]
fn broken_examples_match_their_golden_output() {
    let files = files();
    assert_eq!(files.len(), 10);
    for path in files {
        let name = path.file_name().unwrap().to_str().unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        let read = parse(name, text.as_bytes(), &mut NoFiles, &Env::default());
        let tool = if text.contains("vrrp_instance") { Tool::Vrrpd } else { Tool::Tcpcheck };
        let report = run_for(Some(tool), name, Ok(read), Format::Text, true);
        assert_ne!(report.status, 0, "{name}");
        let golden = path.with_extension("txt");
        if std::env::var_os("LVS_UPDATE_GOLDEN").is_some() {
            std::fs::write(&golden, &report.text).unwrap();
        }
        assert_eq!(std::fs::read_to_string(&golden).unwrap(), report.text, "{name}");
    }
}

#[test]
fn main_example_has_no_warnings() {
    let text = include_str!("../../../examples/keepalived.conf");
    let read = parse("keepalived.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    let report = run_for(None, "keepalived.conf", Ok(read), Format::Text, true);
    assert_eq!(report.status, 0, "{}", report.text);
}
