//! The FILE argument of the subcommands: its default, and the hint when `-` was forgotten.

use std::fs::File;
use std::io::{self, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::time::Duration;

use lvs_core::sys::poll::{self, Interest};
use lvs_protocol::config_source::default_file;

/// How long to wait for the first byte on a pipe when checking for unexpected input.
const WRITER_TIMEOUT: Duration = Duration::from_millis(200);

/// The input file of a subcommand, given as a positional argument or with `--config`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct FileArg {
    /// keepalived.conf, the JSON of 'list --json', or rule lines; - is standard input [default: /etc/keepalived/keepalived.conf, else tcpcheck's file]
    #[arg(value_hint = clap::ValueHint::FilePath)]
    file: Option<String>,
    /// Alternative to the FILE argument
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "file", value_hint = clap::ValueHint::FilePath)]
    config: Option<String>,
}

impl FileArg {
    /// Returns the file name, or the default configuration path if none was given.
    pub(crate) fn name(&self) -> &str {
        self.file.as_ref().or(self.config.as_ref()).map_or_else(|| default_file(), String::as_str)
    }

    /// Returns a hint if no file was named but standard input has data, which suggests that `-` was forgotten.
    ///
    /// The empty pipes that cron and ssh provide do not count. Data meant for a calling script cannot be distinguished
    /// from data meant for ipvsctl, so such a script must name the file.
    pub(crate) fn unused_stdin_hint(&self) -> Option<&'static str> {
        let named = self.file.is_some() || self.config.is_some();
        let input = File::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
        (!named && has_text(&input)).then_some("write '-' to read standard input, or give a file name")
    }
}

/// Returns true if a file or pipe has unread data. Reads nothing, because another process may share the descriptor.
fn has_text(mut input: &File) -> bool {
    let Ok(about) = input.metadata() else { return false };
    if about.is_file() {
        return input.stream_position().is_ok_and(|place| place < about.len());
    }
    // A closed, empty pipe also wakes up poll, but is not readable.
    about.file_type().is_fifo()
        && poll::readable_within(input, WRITER_TIMEOUT)
        && poll::poll_now([input.as_fd()].into_iter(), Interest::Read).is_ok_and(|now| now[0].readable)
}
