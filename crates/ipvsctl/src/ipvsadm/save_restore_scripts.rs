//! The behavior under the names ipvsadm-save and ipvsadm-restore, which are shell scripts in the original.

use lvs_core::ipvs::plan::Op;

use super::dispatch::{change, execute, fail};
use super::{ProgramName, restore, save};
use crate::formats::input_limits;
use crate::ipvsadm::exit_status::ExitError;
use crate::ipvsadm::invocation::Invocation;
use crate::output::print_error;

/// Runs as ipvsadm-save, which accepts -n and ignores positional arguments.
pub(crate) fn save_script(words: &[String]) -> u8 {
    let mut numeric = false;
    for option in words.iter().filter(|w| w.starts_with('-')) {
        if option != "-n" {
            print_error(
                ProgramName::Save.name(),
                "saves the IPVS table as rule lines; the only option is -n (no names)",
            );
            return 1;
        }
        numeric = true;
    }
    match Invocation::open(ProgramName::Save, String::new) {
        Ok(mut s) => {
            let result = save::run(&mut s, numeric).map(|()| 0);
            s.finish(result)
        }
        Err(failure) => fail(ProgramName::Save, &failure),
    }
}

/// Runs as ipvsadm-restore: clears the table, then applies the rules on standard input, skipping comments.
pub(crate) fn restore_script() -> u8 {
    match Invocation::open(ProgramName::Restore, String::new) {
        Ok(mut s) => {
            let result = change(&mut s, Op::Flush).and_then(|_| restore_lines(&mut s));
            s.finish(result)
        }
        Err(failure) => fail(ProgramName::Restore, &failure),
    }
}

fn restore_lines(s: &mut Invocation) -> Result<u8, ExitError> {
    let text =
        input_limits::standard_input().map_err(|e| ExitError::new(2, format!("standard input: {e}")))?;
    if text.contains(&0) {
        // The original script strips comments with grep, which treats such input as binary and prints no lines.
        print_error(
            s.program.name(),
            "standard input has a NUL byte in it: nothing is restored (ipvsctl -R names its line)",
        );
        return Ok(0);
    }
    // A comment begins in the first column. It becomes an empty line, so that line numbers stay right.
    let lines = text.split(|b| *b == b'\n').map(|line| if line.starts_with(b"#") { &[][..] } else { line });
    let kept: Vec<u8> = lines.collect::<Vec<_>>().join(&b'\n');
    restore::run(s, kept.as_slice(), execute)
}
