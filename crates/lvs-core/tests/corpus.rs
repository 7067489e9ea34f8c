//! Compares our findings for whole configurations with keepalived's.
//!
//! The project's examples are always compared. So is a corpus of real-world files, which is not part of the project, if it is in
//! the directory `LVS_CONF_CORPUS` or in `../shared/corpus/keepalived` beside the workspace. `scripts/corpus-verdicts` recorded
//! the results of keepalived 2.2.7 in `corpus/`, and `corpus/verdicts.tsv` lists ours beside them.

#![allow(clippy::unwrap_used)]

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use lvs_core::conf::print::print;
use lvs_core::conf::{Config, Diag, Env, NoFiles, Severity, parse};

/// Lines that keepalived complains about and we do not, with the reason.
const KNOWN_DIFFERENCES: [(&str, &[u32], &str); 10] = [
    ("032.conf", &[], UNDEFINED),
    ("039.conf", &[39], UNDEFINED),
    ("047.conf", &[], UNDEFINED),
    ("068.conf", &[], UNDEFINED),
    ("134.conf", &[3], UNDEFINED),
    ("051.conf", &[51], NO_USER),
    ("070.conf", &[132], NO_USER),
    ("064.conf", &[80, 168], AFTER_BLOCK),
    ("066.conf", &[45], AFTER_BLOCK),
    ("misspelt.conf", &[9], AFTER_BLOCK),
];
const UNDEFINED: &str =
    "${NAME} is not defined; we report it at its use, whereas keepalived parses its braces as a block";
const NO_USER: &str = "the script's user does not exist on the host that keepalived ran on";
const AFTER_BLOCK: &str = "we skip the unknown block as a whole, keepalived loses count of its braces";

/// A configuration file, with keepalived's result and ours.
struct Sample {
    name: &'static str,
    verdict: &'static str,
    /// The lines that keepalived complains about.
    lines: Vec<u32>,
    config: Config,
    findings: Vec<Diag>,
}

fn env() -> Env {
    Env { id: "idhost".to_owned(), ..Env::default() }
}

fn in_crate(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Parses the files of `directory` that a table of keepalived's results lists.
fn samples(directory: &Path, results: &'static str) -> Vec<Sample> {
    let sample = |row: &'static str| {
        let mut columns = row.split('\t');
        let (name, verdict) = (columns.next().unwrap(), columns.next().unwrap());
        let lines = columns.next().unwrap_or("").split(',').filter_map(|n| n.parse().ok()).collect();
        let (config, findings) =
            parse(name, &std::fs::read(directory.join(name)).unwrap(), &mut NoFiles, &env());
        Sample { name, verdict, lines, config, findings }
    };
    results.lines().map(sample).collect()
}

fn worst(findings: &[Diag]) -> &'static str {
    match findings.iter().map(|d| d.severity).max() {
        None => "clean",
        Some(Severity::Note) => "note",
        Some(Severity::Warning) => "warning",
        Some(Severity::Error) => "error",
    }
}

impl Sample {
    fn assert_agreement(&self) {
        let name = self.name;
        // keepalived refuses to run same-vrid.conf, but names no line, so its recorded verdict is ok.
        let is_valid = self.verdict == "ok" && name != "same-vrid.conf";
        assert!(!is_valid || worst(&self.findings) != "error", "{name} is valid for keepalived");

        let is_reported = |line: &u32| self.findings.iter().any(|d| (d.line()..=d.until).contains(line));
        let unreported: Vec<u32> = self.lines.iter().copied().filter(|line| !is_reported(line)).collect();
        match KNOWN_DIFFERENCES.iter().find(|known| known.0 == name) {
            // An unused exception could hide a future regression.
            Some((_, [], _)) => {
                assert!(!unreported.is_empty(), "the known difference of {name} no longer occurs");
            }
            Some((_, lines, _)) => {
                assert_eq!(unreported, *lines, "{name}: lines that only keepalived complains about");
            }
            None => {
                assert!(
                    unreported.is_empty(),
                    "{name}: only keepalived complains about lines {unreported:?}"
                );
            }
        }
    }

    fn assert_round_trip(&self) {
        // Left-out blocks are not printed.
        let config = Config { left_out: Vec::new(), ..self.config.clone() };
        let printed = print(&config);
        let (again, _) = parse(self.name, printed.as_bytes(), &mut NoFiles, &env());
        let again = Config { outline: config.outline.clone(), ..again };
        assert!(config == again, "{} changes when printed and parsed again:\n{printed}", self.name);
    }
}

#[test]
fn examples_agree_with_keepalived_and_round_trip() {
    let valid = samples(&in_crate("../../examples"), include_str!("corpus/examples.tsv"));
    let broken = samples(&in_crate("../../examples/broken"), include_str!("corpus/broken-examples.tsv"));
    for sample in valid.iter().chain(&broken) {
        sample.assert_agreement();
        sample.assert_round_trip();
    }
}

#[test]
fn outside_corpus_agrees_with_keepalived_and_round_trips() {
    let beside = in_crate("../../../shared/corpus/keepalived");
    let directory = std::env::var_os("LVS_CONF_CORPUS").map_or(beside, PathBuf::from);
    if !directory.is_dir() {
        return println!("skipped: no outside corpus; LVS_CONF_CORPUS names its directory");
    }
    let mut table = "file\tkeepalived\tours\n".to_owned();
    for sample in samples(&directory, include_str!("corpus/keepalived.tsv")) {
        sample.assert_agreement();
        sample.assert_round_trip();
        writeln!(table, "{}\t{}\t{}", sample.name, sample.verdict, worst(&sample.findings)).unwrap();
    }
    let golden = in_crate("tests/corpus/verdicts.tsv");
    if std::env::var_os("LVS_UPDATE_GOLDEN").is_some() {
        std::fs::write(&golden, &table).unwrap();
    }
    assert_eq!(std::fs::read_to_string(&golden).unwrap(), table, "LVS_UPDATE_GOLDEN=1 regenerates the table");
}
