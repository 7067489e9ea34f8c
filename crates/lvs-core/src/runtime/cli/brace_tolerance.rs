//! Lets a daemon run with a missing or extra brace, and reload despite errors that take nothing away, as keepalived does.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use clap::Args;

use super::reload_errors::{self, DaemonPart, identity};
use crate::compatibility::Compatibility;
use crate::conf::{Config, Diag, Severity};
use crate::sys::process::pid1_init;

/// The option that makes a daemon accept unmatched braces, and the errors that it has accepted because of it. Clones share
/// their state.
#[derive(Clone, Debug, Default, Args)]
pub struct BraceTolerance {
    #[arg(long, hide = true)]
    tolerate_braces: bool,
    #[arg(skip = pid1_init::compatibility())]
    compatibility: Compatibility,
    /// The brace errors of the first configuration that was read.
    #[arg(skip)]
    at_start: Arc<OnceLock<Vec<Vec<String>>>>,
    /// What each daemon runs with. `None` before the first configuration is read.
    #[arg(skip)]
    running_with: Arc<Mutex<Option<[DaemonPart; 2]>>>,
}

impl From<Compatibility> for BraceTolerance {
    fn from(compatibility: Compatibility) -> Self {
        Self { tolerate_braces: compatibility.tolerates_errors(), compatibility, ..Self::default() }
    }
}

impl BraceTolerance {
    /// The command-line flag.
    pub const FLAG: &str = "--tolerate-braces";

    /// Returns the value that [`BraceTolerance::FLAG`] selects.
    pub fn enabled() -> Self {
        Self { tolerate_braces: true, ..Self::default() }
    }

    /// Returns the compatibility with which to read the configuration. On a command line, it does not depend on the flag, but on
    /// whether the `keepalived` command has started this process.
    pub fn compatibility(&self) -> Compatibility {
        self.compatibility
    }

    /// Turns the errors about braces into warnings if the daemon should use the configuration despite them.
    ///
    /// The first call, at startup, always does. At a reload, a missing brace may mean that the file is truncated, and an
    /// extra one that a block ends early. They are accepted only if the daemon has started with the same errors, or if
    /// extra braces cut nothing off.
    ///
    /// At a reload, errors within blocks become warnings too, unless they are new and may have removed something in use.
    /// Returns the new errors that were accepted.
    pub fn apply(&self, config: &Config, findings: &mut [Diag]) -> Vec<Diag> {
        if !self.tolerate_braces {
            return Vec::new();
        }
        let is_about_brace = |d: &Diag| matches!(d.code, "missing-brace" | "extra-brace");
        let errors: Vec<Vec<String>> = findings.iter().filter(|d| is_about_brace(d)).map(identity).collect();
        let is_known = *self.at_start.get_or_init(|| errors.clone()) == errors;
        let is_complete =
            config.outline.skipped.is_empty() && findings.iter().all(|d| d.code != "missing-brace");
        if is_known || is_complete {
            findings.iter_mut().filter(|d| is_about_brace(d)).for_each(|d| d.severity = Severity::Warning);
        }
        let read = DaemonPart::all(config, findings);
        match &mut *self.running_with.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(running) => reload_errors::accept(running, read, findings),
            first @ None => {
                *first = Some(read);
                Vec::new()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conf::{Env, NoFiles, parse};

    const GOOD: &str = "vrrp_instance V {\ninterface e\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress {\n10.0.0.1\n}\n}\n";

    fn accepts(tolerance: &BraceTolerance, text: &str) -> bool {
        let (config, mut findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        tolerance.apply(&config, &mut findings);
        findings.iter().all(|d| d.severity != Severity::Error)
    }

    #[test]
    fn a_reload_may_keep_the_missing_brace_of_the_start_but_must_not_lose_another() {
        let unclosed = GOOD.strip_suffix("}\n").unwrap();
        assert!(!accepts(&BraceTolerance::default(), unclosed));
        for start in [GOOD, unclosed] {
            let tolerance = BraceTolerance::enabled();
            assert!(accepts(&tolerance, start));
            let last = if start == GOOD { unclosed.len() } else { "vrrp_instance V {".len() };
            for end in 0..last {
                assert!(!accepts(&tolerance, &GOOD[..end]), "{}", &GOOD[..end]);
            }
            assert_eq!(accepts(&tolerance, &format!("{unclosed}nopreempt\n")), start == unclosed);
            let appended = format!("{GOOD}{}", unclosed.replace('V', "W").replace('5', "6"));
            assert_eq!(accepts(&tolerance, &appended), start == unclosed);
            assert!(accepts(&tolerance, GOOD));
        }
    }

    #[test]
    fn a_reload_may_add_an_error_unless_that_costs_a_vip() {
        let with = |lines: &str| GOOD.replace("10.0.0.1", &format!("10.0.0.1\n{lines}"));
        let tolerance = BraceTolerance::enabled();
        assert!(!accepts(&tolerance, &with("10.0.0.300")), "the start reports it");
        assert!(accepts(&tolerance, &with("10.0.0.2\n10.0.0.300\n10.0.0.400")));
        assert!(!accepts(&tolerance, &with("10.0.0.2x\n10.0.0.300\n10.0.0.400")));
        assert!(!accepts(&tolerance, &GOOD.replace("virtual_router_id 5", "")));
        assert!(accepts(&tolerance, &with("10.0.0.300")), "a known error is not why 10.0.0.2 is gone");
    }

    #[test]
    fn a_reload_may_add_an_error_unless_that_costs_a_server_or_its_check() {
        let server = |address: &str, check: &str| {
            format!("real_server {address} 80 {{\nMISC_CHECK {{\n{check}\n}}\n}}\n")
        };
        let with =
            |servers: &str| format!("{GOOD}virtual_server 10.0.0.1 80 {{\nprotocol TCP\n{servers}}}\n");
        let (check, tolerance) = ("misc_path /bin/true", BraceTolerance::enabled());
        let first = server("10.0.0.2", check);
        assert!(accepts(&tolerance, &with(&first)));
        assert!(!accepts(&tolerance, &with(&server("10.0.0.2x", check))));
        assert!(!accepts(&tolerance, &with(&server("10.0.0.2", ""))));
        assert!(accepts(&tolerance, &with(&(first + &server("web.example", check)))));
    }

    #[test]
    fn an_error_is_accepted_neither_for_the_other_daemon_nor_for_a_second_place() {
        let file = |line: &str| {
            format!("track_file f {{\n{line}\n}}\n") + &GOOD.replace("priority 9", "track_file {\nf\n}")
        };
        let tolerance = BraceTolerance::enabled();
        assert!(accepts(&tolerance, &file("file /run/f")));
        assert!(!accepts(&tolerance, &file("flie /run/f")));

        let service = |port: u8, server: &str| {
            format!("virtual_server 10.0.0.1 {port} {{\nprotocol TCP\nreal_server {server} 80 {{\n}}\n}}\n")
        };
        let tolerance = BraceTolerance::enabled();
        assert!(accepts(&tolerance, &service(80, "10.0.0.2")));
        assert!(accepts(&tolerance, &(service(80, "10.0.0.2") + &service(81, "web"))));
        assert!(!accepts(&tolerance, &(service(80, "web") + &service(81, "web"))));
    }

    #[test]
    fn a_reload_may_add_a_brace_unless_it_ends_a_block_early() {
        let tolerance = BraceTolerance::enabled();
        assert!(accepts(&tolerance, GOOD));
        assert!(accepts(&tolerance, &format!("{GOOD}}}\n")));
        assert!(!accepts(&tolerance, &GOOD.replace("priority 9", "}")));
    }
}
