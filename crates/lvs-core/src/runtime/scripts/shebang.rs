//! Checks the `#!` line of a script.

use std::io::Read;
use std::path::Path;

use super::path_search::find;
use super::security::ProgramError;
use crate::sys::file;

/// Returns true for a file that is neither a binary nor has a `#!` line. The kernel refuses to execute it, and the C library
/// then passes it to /bin/sh.
pub(crate) fn is_missing(program: &Path) -> bool {
    let mut head = Vec::new();
    let read = file::open(program).and_then(|file| file.take(4).read_to_end(&mut head));
    read.is_ok() && !head.starts_with(b"#!") && head != b"\x7fELF"
}

/// Checks that the interpreter in a script's `#!` line exists.
///
/// # Errors
/// The interpreter is missing, or the line ends in CRLF.
pub(crate) fn check_interpreter(program: &Path) -> Result<(), ProgramError> {
    // The kernel reads only 256 bytes (linux/binfmts.h). A file that cannot be read here is left to fail when it runs.
    let mut head = Vec::new();
    let read = file::open(program).and_then(|file| file.take(256).read_to_end(&mut head));
    let Some(line) = read.ok().and_then(|_| head.strip_prefix(b"#!")) else { return Ok(()) };
    let line = String::from_utf8_lossy(line.split(|b| *b == b'\n').next().unwrap_or_default());
    if line.ends_with('\r') {
        return Err(ProgramError::WindowsLines(program.to_path_buf()));
    }
    let mut words = line.split([' ', '\t']).filter(|word| !word.is_empty());
    let Some(interpreter) = words.next() else { return Ok(()) };
    let is_env_argument = |name: &str| name.starts_with('-') || name.contains(['=', '/']);
    let missing = |interpreter: &str| {
        Err(ProgramError::NoInterpreter { path: program.to_path_buf(), interpreter: interpreter.to_owned() })
    };
    if !Path::new(interpreter).exists() {
        return missing(interpreter);
    }
    match words.next() {
        // `env NAME` searches $PATH. Options and assignments of env are not interpreted here.
        Some(name) if interpreter.ends_with("/env") && !is_env_argument(name) && find(name).is_err() => {
            missing(name)
        }
        _ => Ok(()),
    }
}
