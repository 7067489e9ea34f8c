//! Parses script commands into a program and its arguments, and reads the `notify*` keywords. No shell is involved.

use super::context::Context;
use super::values::on;
use crate::conf::findings::redact_secrets::redact_assignment;
use crate::conf::model::{Command, Notify};
use crate::conf::schema::vrrp_instance_keywords::NOTIFY_ROWS;
use crate::conf::syntax::{Stmt, quoted_words};
use crate::conf::{At, Place};

impl Context<'_> {
    /// Parses `COMMAND [USER [GROUP]]` from word `n` on. `COMMAND` is a bare path or a quoted command line.
    ///
    /// As in keepalived, the text is split twice by the same rules: into command, user and group, and then the command
    /// into arguments. Quotes meant for the second pass must be escaped from the first.
    pub(super) fn command(&mut self, s: Stmt<'_>, n: usize) -> Option<Command> {
        let place = s.place(n);
        let outer = self.split_quoted(s.rest(n), place)?;
        let (_, line) = outer.first()?;
        let argv: Vec<String> = self.split_quoted(line, place)?.into_iter().map(|(_, word)| word).collect();
        let Some(program) = argv.first() else {
            let message = format!("{} is empty; the line is skipped", s.key());
            self.findings.warning("missing-value", place, message).help("write the path of a program");
            return None;
        };
        let program = redact_assignment(program);
        self.warn_shell_syntax(&argv, &program, place);
        if program.starts_with("</dev/tcp/") || program.starts_with("</dev/udp/") {
            let message = "only bash supports /dev/tcp: where /bin/sh is another shell (Debian, Ubuntu), this always fails";
            let help = format!("write {} \"/bin/bash -c 'COMMAND'\"", s.key());
            self.findings.note("bash-only", place, message.to_owned()).help(help);
        } else if !program.starts_with('/') && !program.starts_with("</") {
            let message = format!("'{program}' is not an absolute path; it is looked up in PATH");
            self.findings.note("relative-command", place, message);
        }
        let word = |k: usize| outer.get(k).map(|(at, word)| At::new(word.clone(), s.place_at(n, *at)));
        let (user, group) = (word(1), word(2));
        if let Some(word) = user.as_ref().filter(|w| w.starts_with(['-', '/'])) {
            let message = format!("the word after {program} is taken as the user who runs {}", s.key());
            let help =
                format!("put the command with its arguments in double quotes: {} \"{program} ...\"", s.key());
            self.findings.warning("unquoted-command", word.place, message).help(help);
        }
        Some(Command { argv: At::new(argv, place), user, group })
    }

    /// Splits text into words, honoring quotes and backslashes. Reports invalid quoting and returns `None`.
    pub(super) fn split_quoted(&mut self, text: &str, place: Place) -> Option<Vec<(usize, String)>> {
        let words = quoted_words(text);
        if let Err(why) = &words {
            let message = format!("{why}; the line is skipped");
            self.findings.warning("missing-quote", place, message);
        }
        words.ok()
    }

    /// Parses a line's single argument, honoring quotes and backslashes.
    pub(super) fn quoted(&mut self, s: Stmt<'_>) -> Option<At<String>> {
        let (place, key) = (s.place(1), s.key());
        let mut words = self.split_quoted(s.rest(1), place)?.into_iter();
        let (Some((_, word)), None) = (words.next(), words.next()) else {
            let message = format!("{key} takes one word; the line is skipped");
            let help =
                format!("put all of it into single quotes: {key} '{}'", s.rest(1).replace(['"', '\''], ""));
            self.findings.warning("extra-words", place, message).help(help);
            return None;
        };
        Some(At::new(word, place))
    }

    /// Warns about shell syntax such as pipes, which the program would receive as plain arguments.
    fn warn_shell_syntax(&mut self, argv: &[String], program: &str, place: Place) {
        let shell = |w: &String| {
            matches!(w.as_str(), "|" | "||" | "&&" | ";" | ">" | ">>" | "<" | "&") || w.starts_with("2>")
        };
        if let Some(word) = argv.iter().find(|w| shell(w)) {
            let message =
                format!("no shell runs this command: '{word}' is passed to {program} as an argument");
            let help = "put the line into a script, or write /bin/sh -c 'COMMAND'";
            self.findings.warning("shell-syntax", place, message).help(help);
        }
    }

    /// Reads a notify command. The first of several lines wins, as in keepalived.
    pub(super) fn notify_command<C: From<Command>>(&mut self, s: Stmt<'_>, to: &mut Option<C>) {
        if to.is_some() { self.warn_repeated(s) } else { *to = self.command(s, 1).map(C::from) }
    }

    /// Reads a `notify*` or `smtp_alert` line. Returns false for any other keyword.
    pub(in crate::conf) fn notify(&mut self, key: &str, s: Stmt<'_>, out: &mut Notify) -> bool {
        if key == "notify_deleted" {
            out.says_deleted = on(s);
            self.notify_command(s, &mut out.deleted);
            return true;
        }
        self.row(NOTIFY_ROWS, key, s, out)
    }
}

#[cfg(test)]
mod tests;
