//! Builds tables with source locations from rule lines and JSON.

use super::json::{self, Positions};
use super::{InputFormat, TableFile, detect_format, rule_lines};
use crate::conf::{Diag, Place, Severity};
use crate::ipvs::plan::Op;
use crate::ipvs::table::Table;
use crate::rule::{IgnoredOption, Names};
use crate::table_findings::{Excerpts, Located};
use crate::text::pluralize;

/// Parses rule lines or JSON like [`TableFile::parse`], and records the location of each service and server.
pub fn locate(name: &str, text: &str, names: &dyn Names) -> Located {
    if detect_format(text) == InputFormat::Json { of_json(name, text) } else { of_rules(name, text, names) }
}

/// Parses rule lines, recording the location of each service and server.
fn of_rules(name: &str, text: &str, names: &dyn Names) -> Located {
    let mut located = Located { excerpts: Excerpts::one(name, text), ..Located::default() };
    let TableFile { table, findings, .. } = rule_lines::table(text, names, |number, line, found| {
        let at = place(line, number, 0);
        let (op, all) = match found {
            Ok(found) => found,
            Err((code, why)) => {
                let at = located.excerpts.excerpt(at);
                return located.findings.push(Diag::new(Severity::Error, code, at, why));
            }
        };
        match op {
            Op::AddService(key, _) | Op::EditService(key, _) => located.places.push(((key, None), at)),
            Op::AddServer(key, endpoint, _) | Op::EditServer(key, endpoint, _) => {
                located.places.push(((key, Some(endpoint)), at));
            }
            _ => {}
        }
        all.into_iter().for_each(|what| report_ignored(&mut located, at, what));
    });
    located.findings.extend(findings);
    located.contents = count(&table);
    located.table = table;
    located.ordered()
}

/// Parses a JSON document, recording the location of each service and server.
fn of_json(name: &str, text: &str) -> Located {
    let mut located = Located { excerpts: Excerpts::one(name, text), ..Located::default() };
    let at = |(line, column): (usize, usize)| place("", line, column);
    match json::read(text) {
        Err(error) => {
            let at = located.excerpts.excerpt(at((error.line, error.column)));
            located.findings = vec![Diag::new(Severity::Error, "bad-json", at, error.text)];
            located
        }
        Ok((document, table)) => {
            located.contents = count(&table);
            located.table = table;
            let places = Positions::of(text);
            for (i, (key, servers)) in document.items().enumerate() {
                located.places.push(((key, None), at(places.position(i, None))));
                for (j, (endpoint, all)) in servers.into_iter().enumerate() {
                    let at = at(places.position(i, Some(j)));
                    located.places.push(((key, Some(endpoint)), at));
                    all.into_iter().for_each(|what| report_ignored(&mut located, at, what));
                }
            }
            located.ordered()
        }
    }
}

fn report_ignored(located: &mut Located, at: Place, what: IgnoredOption) {
    let at = located.excerpts.excerpt(at);
    let help = Some(what.help.to_owned());
    located.findings.push(Diag { help, ..Diag::new(what.severity(), what.code, at, what.text) });
}

fn count(table: &Table) -> String {
    let servers = table.services.values().map(|e| e.servers.len()).sum();
    format!(
        "{} with {}",
        pluralize(table.services.len(), "virtual server"),
        pluralize(servers, "real server")
    )
}

/// Returns the span of one character at `column`, or of the whole line if `column` is 0.
fn place(line: &str, number: usize, column: usize) -> Place {
    let indent = line.len() - line.trim_start().len();
    let (col, len) = if column == 0 { (indent + 1, line.trim().chars().count()) } else { (column, 1) };
    let small = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    Place { line: small(number), col: small(col), file: 0, len: u16::try_from(len).unwrap_or(u16::MAX) }
}
