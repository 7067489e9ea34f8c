//! ipvsctl reads and writes the kernel's IPVS table.
//!
//! If the first argument begins with `-`, or the program is invoked as ipvsadm, ipvsadm-save or ipvsadm-restore, it
//! runs the ipvsadm-compatible interface (`ipvsadm/`). Any other first argument is a subcommand (`commands/`).
//!
//! This library target exists for tests. It is not a stable API.

mod commands;
mod drain_hash_adjustments;
mod drain_saved_weights;
mod error;
mod formats;
mod ipvsadm;
mod output;
mod rule_tokenizer;
mod running_table;
mod snapshot;
mod table_lock;

use std::ffi::OsString;

use crate::ipvsadm::ProgramName;

/// Runs the program and returns its exit status. `args` starts with the program name.
pub fn main(args: impl Iterator<Item = OsString>) -> u8 {
    let args: Vec<OsString> = args.collect();
    let mut words = args.iter().map(|a| a.to_string_lossy());
    let program = ProgramName::of(&words.next().unwrap_or_default());
    let words: Vec<String> = words.map(std::borrow::Cow::into_owned).collect();
    match program {
        ProgramName::Save => ipvsadm::save_script(&words),
        ProgramName::Restore => ipvsadm::restore_script(),
        ProgramName::Ipvsctl if words.first().is_some_and(|w| !w.starts_with('-')) => commands::main(args),
        // The parser of ipvsadm's options does not distinguish `-h` from `--help`.
        ProgramName::Ipvsctl if words == ["-h"] => commands::main(args),
        ProgramName::Ipvsadm | ProgramName::Ipvsctl => ipvsadm::run(program, &words, commands::help),
    }
}
