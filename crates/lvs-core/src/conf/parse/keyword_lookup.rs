//! Matches statements against the keyword tables, and reports incomplete and unsupported ones.

use super::context::Context;
use super::virtual_server::real_server;
use crate::conf::Place;
use crate::conf::schema::{Block, Keyword, Status, block_names};
use crate::conf::syntax::Stmt;

/// A statement with a recognized keyword.
#[derive(Clone, Copy)]
pub(super) struct Known<'t> {
    /// The keyword's current name, even if the statement uses an old one.
    pub(super) key: &'static str,
    pub(super) stmt: Stmt<'t>,
}

impl Context<'_> {
    /// Returns the recognized statements of a block, and reports the others.
    pub(super) fn statements<'t>(&mut self, stmt: Stmt<'t>, block: &'static Block) -> Vec<Known<'t>> {
        stmt.children().filter_map(|s| self.recognize(s, block)).collect()
    }

    /// Looks up a statement's keyword. Reports it and returns `None` if the statement is skipped.
    pub(super) fn recognize<'t>(&mut self, stmt: Stmt<'t>, block: &'static Block) -> Option<Known<'t>> {
        if stmt.len() == 0 || self.findings.has_given_up() {
            return None;
        }
        let Some(keyword) = block.find(stmt.key()) else {
            self.unknown(stmt, block);
            return None;
        };
        self.status(stmt, keyword, block);
        if !self.check_arguments(stmt, keyword) {
            return None;
        }
        match keyword.status {
            Status::Old("retry")
                if block.name == "TCP_CHECK" && self.compatibility.ignores_nb_get_retry() =>
            {
                None
            }
            Status::Old(key) => Some(Known { key, stmt }),
            Status::Foreign(_) => None,
            _ => Some(Known { key: keyword.name, stmt }),
        }
    }

    /// Reports a keyword that is unsupported, ignored or obsolete.
    fn status(&mut self, stmt: Stmt<'_>, keyword: &Keyword, block: &Block) {
        let place = stmt.place(0);
        let name = keyword.name;
        match keyword.status {
            Status::Unsupported(differs) if self.should_report_unsupported(stmt, differs, block) => {
                let message = format!("{name} is not supported: {differs}");
                self.findings.warning("not-supported", place, message).until(stmt.last_line());
            }
            Status::Old(of) if block.name == "TCP_CHECK" && of == "retry" => {
                let message = format!(
                    "{name} means {of} here; keepalived ignores it in TCP_CHECK, and so does our keepalived command"
                );
                self.findings
                    .note("old-keyword", place, message)
                    .help(format!("write {of}, which both understand"));
            }
            Status::Ignored
                if self.findings.first_time("ignored-keyword", &format!("{}/{name}", block.name)) =>
            {
                let message = format!("{name} ({}) has no effect here", keyword.about);
                self.findings.note("ignored-keyword", place, message);
            }
            Status::Foreign(instead) => {
                let message = format!("unknown keyword '{name}' ({}); the line is skipped", keyword.about);
                self.findings.warning("unknown-keyword", place, message).help(instead);
            }
            _ => {}
        }
    }

    /// Returns true if an unsupported keyword should be reported. A `global_defs` feature with many keywords, such as
    /// SNMP, is reported only once.
    fn should_report_unsupported(&mut self, stmt: Stmt<'_>, differs: &str, block: &Block) -> bool {
        block.name != "global_defs" || stmt.has_block() || self.findings.first_time("not-supported", differs)
    }

    /// Returns true if the statement has the arguments and the block that its keyword requires.
    fn check_arguments(&mut self, stmt: Stmt<'_>, keyword: &Keyword) -> bool {
        let (min, max) = keyword.words();
        let given = stmt.len() - 1;
        let name = keyword.name;
        // An incomplete virtual_server or real_server is an error, reported by its own reader: its service cannot be
        // identified and must not be removed.
        let skips = name != block_names::SERVER && name != real_server::REAL_SERVER;
        if given < min && skips {
            let message = format!("{name} needs {}", keyword.takes);
            self.findings.warning("missing-value", stmt.place(0), format!("{message}; the line is skipped"));
            return false;
        }
        if given > max {
            let takes = if keyword.takes.is_empty() { "nothing" } else { keyword.takes };
            // A word after a password is probably its second half, so it is not quoted.
            let is_password = matches!(name, "auth_pass" | "password");
            let rest = if is_password { "the second word" } else { stmt.get(max + 1).unwrap_or("") };
            let message = format!("{name} takes {takes}; the rest of the line, from '{rest}', is ignored");
            self.findings
                .warning("extra-words", stmt.place(max + 1), message)
                .help("write one statement per line");
        }
        if stmt.has_block() && keyword.block.is_none() {
            let message = format!("{name} takes no block; the block is skipped to line {}", stmt.last_line());
            self.findings.warning("unexpected-block", stmt.place(0), message).until(stmt.last_line());
        }
        if !stmt.has_block() && keyword.block.is_some() && skips {
            let message = format!("{name} needs a block {{ ... }}; the line is skipped");
            self.findings.warning("missing-block", stmt.place(0), message);
            return false;
        }
        true
    }

    /// Asserts that a keyword without a handler is not declared as used.
    pub(super) fn assert_unused(&self, key: &str, block: &Block) {
        debug_assert!(
            !matches!(block.find(key).map(|k| k.status), Some(Status::Used(_))),
            "{key} of {} is used but not read",
            block.name
        );
    }

    /// Reports an error that causes its block to be left out.
    pub(super) fn block_error(
        &mut self,
        code: &'static str,
        block: Stmt<'_>,
        place: Place,
        message: String,
        help: &str,
    ) {
        self.findings.error(code, place, message).help(help).until(block.last_line());
    }
}
