//! Runs `lvs-apply --json`, and examines its report.

use std::env;
use std::process::Command;

use lab::{Host, Output};
use serde_json::Value;

use crate::candidates;

pub(crate) struct Run {
    output: Output,
    json: Value,
}

/// Runs the command, and asserts its `status` with the matching exit status and `changed`.
#[track_caller]
pub(crate) fn lvs_apply(host: &Host, options: &str, status: &str) -> Run {
    if env::var_os(candidates::VARIABLE).is_some() {
        if let Some(run) = candidates::repeat_run(host, options, status) {
            return run;
        }
    }

    with_status(host.run(&format!("lvs-apply --json {options}")), status)
}

/// Reads the output of `lvs-apply --json`, and asserts its `status` with the matching exit status and `changed`.
#[track_caller]
pub(crate) fn with_status(output: Output, status: &str) -> Run {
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

/// Like [`apply_twice`] for a change that needs confirmation, such as a removal.
#[track_caller]
pub(crate) fn confirm_twice(host: &Host) -> Run {
    let run = lvs_apply(host, "--yes", "applied");
    lvs_apply(host, "--yes", "unchanged");
    run
}

/// Runs some of this program's tests again, with a variable that changes what [`lvs_apply`] does.
///
/// Each of the `filters` and of the `skipped` ones must match a test, so that a rename cannot drop any silently.
pub(crate) fn repeat_tests(variable: &str, filters: &[&str], skipped: &[&str]) {
    let run = |args: &[&str]| {
        let mut tests = Command::new(env::current_exe().expect("this program"));
        let output = tests.args(args).env(variable, "1").output().expect("the tests");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{text}");
        text
    };

    let selected = run(&[&["--list"], filters].concat());
    for name in skipped {
        assert!(selected.contains(name), "there is no test {name} to skip");
    }

    let skips = skipped.iter().flat_map(|name| ["--skip", name]);
    let text = run(&Vec::from_iter(skips.chain(filters.iter().copied())));
    for filter in filters {
        let has_passed = text.lines().any(|line| line.contains(filter) && line.ends_with(" ok"));
        assert!(has_passed, "no test matches {filter}: {text}");
    }
}

impl Run {
    /// Returns the only entry of `copies`.
    #[track_caller]
    pub(crate) fn kept_copy(&self) -> &str {
        assert_eq!(self.json["copies"].as_array().map(Vec::len), Some(1), "{}", self.output);
        self.json["copies"][0].as_str().expect("a path")
    }

    pub(crate) fn undo_command(&self) -> &str {
        self.json["undo"].as_str().expect("a command")
    }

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
