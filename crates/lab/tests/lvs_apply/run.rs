//! Runs `lvs-apply --json`, and examines its report.

use lab::{Host, Output};
use serde_json::Value;

/// If this variable is set, [`lvs_apply`] adds `--strict --yes` to each run that applies a change.
pub(crate) const STRICT_VARIABLE: &str = "LVS_LAB_APPLY_STRICTLY";

pub(crate) struct Run {
    output: Output,
    json: Value,
}

/// Runs the command, and asserts its `status` with the matching exit status and `changed`.
#[track_caller]
pub(crate) fn lvs_apply(host: &Host, options: &str, status: &str) -> Run {
    let is_strict = status == "applied" && std::env::var_os(STRICT_VARIABLE).is_some();
    let strict = if is_strict { "--strict --yes" } else { "" };
    let output = host.run(&format!("lvs-apply --json {strict} {options}"));
    let json: Value = serde_json::from_str(&output.stdout).unwrap_or_default();
    let exit_status = match status {
        "invalid" => 2,
        "refused" | "failed" | "unhealthy" => 1,
        _ => 0,
    };
    let is_expected = json["status"] == status && json["changed"] == (status == "applied");
    assert!(is_expected && output.status == exit_status, "the status is not {status}: {output}");
    Run { output, json }
}

/// Applies a change, and asserts that a second run finds none.
#[track_caller]
pub(crate) fn apply_twice(host: &Host) -> Run {
    let run = lvs_apply(host, "", "applied");
    lvs_apply(host, "", "unchanged");
    run
}

impl Run {
    /// Returns the text of each change.
    pub(crate) fn changes(&self) -> Vec<&str> {
        let changes = self.json["changes"].as_array().expect("the changes");
        changes.iter().filter_map(|change| change["text"].as_str()).collect()
    }

    /// Returns the command in the first help of a test.
    pub(crate) fn advised_command(&self) -> &str {
        let tests = self.json["tests"].as_array().expect("the tests");
        let help = tests.iter().find_map(|test| test["help"].as_str()).expect("a help");
        help.split_once(": ").expect("a command").1
    }

    /// Asserts that an entry of one of the report's lists contains all `parts`.
    #[track_caller]
    pub(crate) fn lists(&self, list: &str, parts: &[&str]) -> &Self {
        let matches = |entry: &Value| parts.iter().all(|part| entry.to_string().contains(part));
        let entries = self.json[list].as_array().expect(list);
        assert!(entries.iter().any(matches), "none of the {list} has {parts:?}: {}", self.output);
        self
    }

    #[track_caller]
    pub(crate) fn has_test(&self, result: &str, code: &str, text: &str) -> &Self {
        self.lists("tests", &[&format!(r#""result":"{result}""#), &format!(r#""code":"{code}""#), text])
    }
}
