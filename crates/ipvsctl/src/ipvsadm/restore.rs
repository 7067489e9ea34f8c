//! `-R`: applies rule lines from standard input in batches.
//!
//! Changes are buffered and sent as soon as no more input is ready. A large file therefore uses large batches, while
//! rules that trickle through a pipe take effect immediately.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsFd;

use encoding_rs::UTF_8;
use lvs_core::ipvs::load::{BATCH, Ops};
use lvs_core::ipvs::plan::Op;
use lvs_core::rule::{self, Command};
use lvs_core::sys::poll::{self, Signals};
use lvs_core::sys::resolver::System;
use lvs_core::table_file::rule_lines::{
    MAX_BAD_LINES, MAX_LINE_BYTES, is_comment, long_line, too_many_bad_lines, words,
};
use lvs_protocol::running_table::Store;
use nix::sys::signal::Signal;

use crate::ipvsadm::exit_status::{ExitError, REFUSED, USAGE};
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::restore_queue::RestoreQueue;
use crate::ipvsadm::{notify_tcpcheck, refusal};
use crate::output::print_error;
use crate::rule_tokenizer::{MAX_WORD_BYTES, words_with_c_limits};
use crate::running_table;

/// The read buffer size, which holds about one batch of lines.
const READ_BYTES: usize = 16 * 1024;
/// The maximum number of additions that are buffered and reordered for a fast load.
const MAX_PENDING_ADDITIONS: usize = 1 << 17;
/// The exit status of `ipvsctl -R` if any input line failed.
const SOME_FAILED: u8 = 1;

/// Executes a command that does not change the table.
pub(crate) type Execute = fn(&mut Invocation, Command) -> Result<u8, ExitError>;

/// A source of rule lines.
pub(crate) trait Input: Read {
    /// Returns true if a read would not block.
    fn ready(&self) -> bool;
}

/// Unbuffered standard input. Data in std's buffer would be invisible to poll.
pub(crate) struct StandardInput {
    file: File,
    /// True for a regular file, which never blocks.
    is_regular: bool,
}

impl StandardInput {
    pub(crate) fn open() -> Result<Self, ExitError> {
        let file = File::from(io::stdin().as_fd().try_clone_to_owned().map_err(|e| unreadable(&e))?);
        Ok(Self { is_regular: file.metadata().is_ok_and(|about| about.is_file()), file })
    }
}

impl Read for StandardInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }
}

impl Input for StandardInput {
    fn ready(&self) -> bool {
        self.is_regular || poll::readable(&self.file)
    }
}

/// Input that is already in memory.
impl Input for &[u8] {
    fn ready(&self) -> bool {
        true
    }
}

/// The state of a running restore.
struct Restore {
    execute: Execute,
    /// The unsent operations. Either all or none of them are sent in bulk (`is_bulk`).
    pending: RestoreQueue,
    is_bulk: bool,
    has_running_table: bool,
    /// The exit status of the most recent input line. `ipvsadm -R` exits with that of the last line.
    last_status: u8,
    failures: usize,
    /// Lines that could not be parsed.
    bad_lines: usize,
    line: usize,
    /// True if the remaining input must be ignored.
    ended: bool,
}

/// Applies the lines of `input` and returns the exit status.
pub(crate) fn run(s: &mut Invocation, mut input: impl Input, execute: Execute) -> Result<u8, ExitError> {
    let mut restore = Restore {
        execute,
        pending: RestoreQueue::with_capacity(MAX_PENDING_ADDITIONS),
        is_bulk: true,
        has_running_table: Store::exists(),
        last_status: 0,
        failures: 0,
        bad_lines: 0,
        line: 0,
        ended: false,
    };

    let is_ipvsadm = s.program.emulates_ipvsadm();
    let mut decoder = if is_ipvsadm { UTF_8.new_decoder_without_bom_handling() } else { UTF_8.new_decoder() };
    let (mut buffer, mut text) = (vec![0; READ_BYTES], String::new());
    loop {
        let got = read(&mut input, &mut buffer)?;
        let is_last = got == 0;
        // With this much room, the decoder consumes all of its input.
        text.reserve(decoder.max_utf8_buffer_length(got).unwrap_or_default());
        let _ = decoder.decode_to_string(&buffer[..got], &mut text, is_last);
        // Input without any LF may have CR line endings.
        if is_last && restore.line == 0 && !is_ipvsadm {
            text = text.replace('\r', "\n");
        }

        // The last line may lack its newline.
        let complete = if is_last { text.len() } else { text.rfind('\n').map_or(0, |at| at + 1) };
        for line in text[..complete].split_terminator('\n') {
            restore.line(s, line)?;
            if restore.ended {
                break;
            }
        }
        if is_last || restore.ended {
            restore.send(s);
            return Ok(restore.status(s));
        }

        text.drain(..complete);
        if text.len() > MAX_LINE_BYTES {
            restore.send(s);
            return Err(ExitError::new(USAGE, long_line(restore.line + 1)));
        }
        if !input.ready() {
            restore.send(s);
        }
    }
}

fn read(input: &mut impl Read, buffer: &mut [u8]) -> Result<usize, ExitError> {
    loop {
        match input.read(buffer) {
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            other => return other.map_err(|e| unreadable(&e)),
        }
    }
}

fn unreadable(error: &io::Error) -> ExitError {
    ExitError::new(USAGE, format!("standard input: {error}"))
}

impl Restore {
    fn line(&mut self, s: &mut Invocation, text: &str) -> Result<(), ExitError> {
        self.line += 1;
        let exceeds_c_limits =
            s.program.emulates_ipvsadm() && (text.len() > MAX_WORD_BYTES || text.contains('\0'));
        let command = match rule::saved_server(text) {
            Some(op) if !exceeds_c_limits => Ok((Command::Op(op), Vec::new())),
            _ if (!s.program.emulates_ipvsadm() && is_comment(text)) || words(text).next().is_none() => {
                return Ok(());
            }
            _ if exceeds_c_limits => rule::parse_with_dropped(words_with_c_limits(text), &System),
            _ if s.program.emulates_ipvsadm() => rule::parse_with_dropped(words(text), &System),
            _ => {
                let after_name = words(text).skip_while(|word| *word == s.program.name());
                rule::parse_with_dropped(after_name.take_while(|word| !is_comment(word)), &System)
            }
        };

        match command {
            Ok((Command::Op(op), dropped)) => {
                for d in dropped.iter().filter(|_| !s.program.emulates_ipvsadm()) {
                    print_error(s.program.name(), format!("line {}: {d}", self.line));
                }
                // Each batch rewrites the whole running table, so its edits are collected like additions.
                let is_bulk = matches!(op, Op::AddService(..) | Op::AddServer(..))
                    || (self.has_running_table && op.service().is_some());
                if is_bulk != self.is_bulk {
                    self.send(s);
                    self.is_bulk = is_bulk;
                }
                self.pending.push(op, self.line);
                self.last_status = 0;
                let limit = if is_bulk { MAX_PENDING_ADDITIONS } else { BATCH };
                if self.pending.ops().count() == limit {
                    self.send(s);
                }
                Ok(())
            }
            other => {
                self.send(s);
                self.bad_lines += usize::from(other.is_err());
                if self.bad_lines > MAX_BAD_LINES {
                    return Err(ExitError::new(
                        USAGE,
                        format!("line {}: {}", self.line, too_many_bad_lines()),
                    ));
                }
                self.other(s, other.map(|(command, _)| command).map_err(ExitError::from))
            }
        }
    }

    /// Handles a line that is invalid or does not change the table.
    fn other(&mut self, s: &mut Invocation, command: Result<Command, ExitError>) -> Result<(), ExitError> {
        let ends = matches!(command, Ok(Command::Help | Command::Version));
        let result = command.and_then(|command| match command {
            Command::Restore => Err(ExitError::new(REFUSED, "-R is not allowed in the input of -R; try -h")),
            command => (self.execute)(s, command),
        });
        match result {
            Ok(status) => {
                self.last_status = status;
                self.ended = ends && s.program.emulates_ipvsadm();
                Ok(())
            }
            Err(failure) if s.program.emulates_ipvsadm() && failure.ends_restore => {
                Err(ExitError { text: format!("line {}: {}", self.line, failure.text), ..failure })
            }
            Err(failure) => {
                self.failed(s, self.line, &failure.text);
                self.last_status = failure.status;
                Ok(())
            }
        }
    }

    fn failed(&mut self, s: &mut Invocation, line: usize, text: &str) {
        self.failures += 1;
        s.out.flush();
        print_error(s.program.name(), format!("line {line}: {text}"));
    }

    fn send(&mut self, s: &mut Invocation) {
        if self.pending.ops().is_empty() {
            return;
        }
        // Block signals until new services have their schedulers, without which they would refuse all clients. If
        // blocking fails, load anyway.
        let signals = Signals::new(&[Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP]);
        let refused = running_table::load(&mut s.client, self.pending.ops()).refused;
        if let Ok(signals) = signals {
            // If unblocking fails, the program still exits at the end of its input.
            let _ = signals.unblock();
        }
        for (i, e) in &refused {
            self.failed(s, self.pending.line(*i), &refusal::message(&self.pending.ops().at(*i), e));
        }
        // Bulk changes are not reported, as there may be very many. tcpcheck sees them when it next reads the table, and a
        // new server has no saved drain weight.
        if !self.is_bulk {
            notify_tcpcheck::changed(s.program, &self.pending.ops().without(&refused));
        }
        if refused.last().is_some_and(|(i, _)| i + 1 == self.pending.ops().count()) {
            self.last_status = REFUSED;
        }
        self.pending.clear();
    }

    fn status(&self, s: &Invocation) -> u8 {
        match self.failures {
            _ if s.program.emulates_ipvsadm() => self.last_status,
            0 => 0,
            _ => SOME_FAILED,
        }
    }
}
