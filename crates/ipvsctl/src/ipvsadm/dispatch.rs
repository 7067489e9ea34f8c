//! Parses an ipvsadm-style command line and runs the selected command.

use lvs_core::ipvs::plan::Op;
use lvs_core::rule::{self, Command};
use lvs_core::sys::resolver::System;

use super::{ProgramName, help, list, notify_tcpcheck, refusal, restore, save};
use crate::ipvsadm::exit_status::{ExitError, MISSING, REFUSED};
use crate::ipvsadm::invocation::Invocation;
use crate::output::print_error;
use crate::running_table;

/// Runs a command line and returns the exit status. Without arguments, it lists the table.
pub(crate) fn run(program: ProgramName, words: &[String], subcommand_help: fn() -> String) -> u8 {
    let parse = || -> Result<Command, ExitError> {
        if words.is_empty() {
            return Ok(Command::List(rule::List::default()));
        }
        // Accept -V as the subcommands do. ipvsadm has no such option.
        if !program.emulates_ipvsadm() && words == ["-V"] {
            return Ok(Command::Version);
        }
        let (command, dropped) = rule::parse_with_dropped(words.iter().map(String::as_str), &System)?;
        if !program.emulates_ipvsadm() {
            dropped.iter().for_each(|d| print_error(program.name(), d));
        }
        Ok(command)
    };
    // ipvsctl's help needs neither privileges nor IPVS, but ipvsadm opens IPVS before it parses its options.
    let early = if program.emulates_ipvsadm() { None } else { Some(parse()) };
    if let Some(Ok(Command::Help | Command::Version) | Err(_)) = &early {
        return without_kernel(program, early.unwrap_or_else(parse), subcommand_help);
    }
    match Invocation::open(program, subcommand_help) {
        Ok(mut s) => {
            let result = early.unwrap_or_else(parse).and_then(|command| execute(&mut s, command));
            s.finish(result)
        }
        Err(failure) => fail(program, &failure),
    }
}

pub(super) fn fail(program: ProgramName, failure: &ExitError) -> u8 {
    print_error(program.name(), &failure.text);
    failure.status
}

fn without_kernel(
    program: ProgramName,
    command: Result<Command, ExitError>,
    subcommand_help: fn() -> String,
) -> u8 {
    let mut out = crate::output::OutputBuffer::new();
    match command {
        Ok(Command::Version) => help::version(out.text(), program),
        Ok(_) => help::help(out.text(), program, subcommand_help),
        Err(failure) => return fail(program, &failure),
    }
    match out.finish() {
        Ok(()) => 0,
        Err(e) => fail(program, &ExitError::new(MISSING, format!("standard output: {e}"))),
    }
}

/// Executes one command and returns its exit status.
pub(super) fn execute(s: &mut Invocation, command: Command) -> Result<u8, ExitError> {
    match command {
        Command::Op(op) => change(s, op),
        Command::List(list) => list::run(s, &list).map(|()| 0),
        Command::Save { numeric } => save::run(s, numeric).map(|()| 0),
        Command::Restore => restore::run(s, restore::StandardInput::open()?, execute),
        Command::Help => {
            help::help(s.out.text(), s.program, s.subcommand_help);
            Ok(0)
        }
        Command::Version => {
            help::version(s.out.text(), s.program);
            Ok(0)
        }
    }
}

pub(super) fn change(s: &mut Invocation, op: Op) -> Result<u8, ExitError> {
    let ops = [op];
    let mut loaded = if s.program.emulates_ipvsadm() {
        running_table::load(&mut s.client, &ops)
    } else {
        running_table::load_with_warning(&mut s.client, &ops)
    };
    match loaded.refused.pop() {
        None => {
            notify_tcpcheck::changed(s.program, &ops);
            Ok(0)
        }
        Some((_, e)) => {
            Err(ExitError { status: REFUSED, text: refusal::message(&ops[0], &e), ends_restore: false })
        }
    }
}
