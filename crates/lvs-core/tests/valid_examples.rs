//! Users copy the configurations in `examples/`, so each must pass `check --strict`.

#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use lvs_core::conf::findings::report::{Format, run_for};
use lvs_core::conf::{Env, NoFiles, parse};

/// The demo's input. It is a configuration as found in the field, so it may have warnings, but no errors.
const DEMO_CONFIG: &str = "seed-keepalived.conf";

#[test]
fn examples_have_no_warnings_or_errors() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let paths: Vec<_> = entries.filter(|path| path.extension().is_some_and(|e| e == "conf")).collect();
    assert!(paths.len() >= 8, "examples are missing: {paths:?}");

    for path in paths {
        let name = path.file_name().unwrap().to_str().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        let parsed = parse(name, text.as_bytes(), &mut NoFiles, &Env::default());
        let strict = name != DEMO_CONFIG;
        let report = run_for(None, name, Ok(parsed), Format::Text, strict);
        assert_eq!(report.status, 0, "{}", report.text);
    }
}
