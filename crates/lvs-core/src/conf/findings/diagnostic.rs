//! The public form of a finding, and its rendering with a source excerpt.

use std::fmt;

use crate::conf::Place;
use crate::conf::schema::{Status, TOP, Tool};
use crate::ipvs::table::ServiceKey;
use crate::text::sanitize::plain;

/// The severity of a finding. Only errors can stop a tool; see [`Diag::stops`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Information that requires no action.
    Note,
    /// A probable mistake. The message says what is used instead.
    Warning,
    /// An unusable setting. Its block is left out; see [`crate::conf::model::LeftOut`].
    Error,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

/// A source line and the location of a word in it, so that a finding can be shown without the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excerpt {
    /// The file's name as it was given or included.
    pub file: String,
    /// The location of the word in the file.
    pub place: Place,
    /// The line without its terminator. Invalid UTF-8 is replaced.
    pub text: String,
}

/// A finding: an error, warning or note about a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diag {
    /// Whether this is an error, a warning or a note.
    pub severity: Severity,
    /// A stable name for scripts, such as `unknown-keyword`.
    pub code: &'static str,
    /// The source line, or `None` if the finding concerns the whole file.
    pub at: Option<Excerpt>,
    /// The last line that the finding covers: the end of a skipped block, or else the finding's own line.
    pub until: u32,
    /// The keyword of the enclosing top-level block, such as `vrrp_instance`. `None` if the finding concerns the whole
    /// file, as a missing brace does.
    pub block: Option<&'static str>,
    /// The tool whose `check` explains this finding in full, so that the tools do not repeat each other. `None` means
    /// every tool.
    pub teller: Option<Tool>,
    /// The service that a `no-checker` finding of a rules file is about.
    pub service: Option<ServiceKey>,
    /// The problem and its consequence, without a final period.
    pub message: String,
    /// A hint on how to fix the problem.
    pub help: Option<String>,
    /// Related locations with their labels, such as a definition, an include or an earlier duplicate.
    pub related: Vec<(String, Excerpt)>,
}

impl Diag {
    /// Creates a finding that belongs to no block and that every tool's `check` prints in full.
    pub fn new(severity: Severity, code: &'static str, at: Option<Excerpt>, message: String) -> Self {
        let until = at.as_ref().map_or(0, |e| e.place.line);
        Self {
            severity,
            code,
            at,
            until,
            block: None,
            teller: None,
            service: None,
            message,
            help: None,
            related: Vec::new(),
        }
    }

    /// The finding's line in its file; 0 for the file as a whole.
    pub fn line(&self) -> u32 {
        self.at.as_ref().map_or(0, |e| e.place.line)
    }

    /// Returns the location, message and code on one line, for a log that adds the severity itself.
    pub fn headline(&self) -> String {
        let place = self
            .at
            .as_ref()
            .map_or_else(String::new, |e| format!("{}:{}:{}: ", e.file, e.place.line, e.place.col));
        format!("{place}{} [{}]", self.message, self.code)
    }

    /// Returns true if this finding prevents `tool` from using the configuration. `is_starting` is true if the tool is
    /// starting and can run without the affected block.
    ///
    /// An error in `global_defs` or outside all blocks stops every tool. An error in another tool's block never does.
    /// An error in one of the tool's own blocks stops it unless `is_starting` is true: a reload is refused, because it would
    /// take down whatever was left out.
    pub fn stops(&self, tool: Tool, is_starting: bool) -> bool {
        let of_tool = |name| TOP.find(name).is_some_and(|k| k.status.is_used_by(tool));
        self.severity == Severity::Error && self.block.is_none_or(|name| !is_starting && of_tool(name))
    }

    /// Returns false if the finding is in a block that only other tools use.
    pub fn concerns(&self, tool: Tool) -> bool {
        let block = self.block.and_then(|name| TOP.find(name));
        block.is_none_or(|k| k.status.is_used_by(tool) || !matches!(k.status, Status::Used(_)))
    }
}

/// Formats `file:line:col: severity: message`, the source line with a caret, and the hint, without a final newline. The
/// alternate form `{:#}` prints only the first line.
impl fmt::Display for Diag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(e) = &self.at {
            write!(f, "{}:{}:{}: ", e.name(), e.place.line, e.place.col)?;
        }
        write!(f, "{}: {} [{}]", self.severity, self.message, self.code)?;
        if f.alternate() {
            return Ok(());
        }
        if let Some(e) = &self.at {
            e.show(f)?;
        }
        for (why, e) in &self.related {
            write!(f, "\n  {}:{}:{}: {why}", e.name(), e.place.line, e.place.col)?;
            e.show(f)?;
        }
        match &self.help {
            Some(help) => write!(f, "\n  help: {help}"),
            None => Ok(()),
        }
    }
}

impl Excerpt {
    /// The maximum number of characters shown of a line.
    const WIDTH: usize = 100;

    /// Returns the sanitized file name, since an include pattern can match any name.
    fn name(&self) -> String {
        plain(self.file.clone())
    }

    /// Writes the line, cropped around the word, and a caret line below it.
    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (text, col, len) = self.masked();
        let skip = if col + len > Self::WIDTH { col.saturating_sub(20) } else { 0 };
        let shown: String = text.chars().skip(skip).take(Self::WIDTH).map(visible).collect();
        // Tabs are copied to the caret line, so that both lines align on a terminal.
        let pad: String =
            shown.chars().take(col - skip).map(|c| if c == '\t' { '\t' } else { ' ' }).collect();
        let carets = len.clamp(1, Self::WIDTH.saturating_sub(col - skip).max(1));
        let number = self.place.line.to_string();
        write!(f, "\n  {number} | {}", shown.trim_end())?;
        write!(f, "\n  {:width$} | {pad}{}", "", "^".repeat(carets), width = number.len())
    }
}

/// Replaces a control character with a one-column placeholder, so that it cannot reach the terminal.
fn visible(c: char) -> char {
    if c.is_control() && c != '\t' { '\u{fffd}' } else { c }
}

#[cfg(test)]
mod tests {
    use crate::conf::{Env, NoFiles, parse};

    #[test]
    fn no_finding_shows_a_password() {
        for (lines, seen) in [
            ("  auth_pass Geheim-und-lang", "long-password"),
            ("  auth_pass\tGeheim zweites", "extra-words"),
            ("  auth_pass Geheim#x", "cut-password"),
            ("  auth_pas Geheim", "unknown-keyword"),
            ("  auth_pass $PW", "long-password"),
        ] {
            let text = format!(
                "$PW=Geheim-und-lang\nvrrp_instance V {{\n interface e\n virtual_router_id 5\n authentication {{\n  \
                 auth_type PASS\n{lines}\n }}\n}}\n"
            );
            let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
            assert!(findings.iter().any(|d| d.code == seen), "{seen}: {findings:?}");
            for d in findings {
                let shown = d.to_string();
                assert!(!shown.contains("Geheim") && !shown.contains("zweites"), "{shown}");
                let carets = shown.matches('^').count();
                assert!(d.code != seen || shown.contains("********") && carets > 0, "{shown}");
            }
        }
    }
}
