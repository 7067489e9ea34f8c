//! Rule lines: ipvsadm's command syntax, which is also the text format of the IPVS table.
//!
//! [`parse()`] reads command lines and the input of `-R`. The printing functions write the lines of `-S`, `diff`, dry
//! runs and logs. [`options()`] lists all options for help, completions and the manual.

mod command;
mod errors;
mod getopt;
mod name_resolver;
mod options;
mod parse;
mod print;
mod real_server_options;
mod restore_fast_path;
mod scheduler_flags;
mod service_options;
mod values;

pub use command::{Command, List};
pub use errors::{IgnoredOption, ParseError};
pub use name_resolver::{Names, NoNames};
pub use options::{CommandKind, Opt, OptionInfo, Takes, options};
pub use parse::{parse, parse_with_dropped};
pub use print::{Dialect, Numeric, Spelling, Style, add_server, add_service, join, netmask, protocol, role};
pub use restore_fast_path::saved_server;
pub use scheduler_flags::scheduler_flags;
pub(crate) use values::MAX_TIMEOUT_SECS;

#[cfg(test)]
mod tests;
