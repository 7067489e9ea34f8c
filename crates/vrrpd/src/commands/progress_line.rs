//! Shows the progress of a long copy of the connection table on a terminal.

use std::io::IsTerminal;
use std::os::fd::AsFd;

use lvs_core::sys::output::stdout;
use lvs_core::sys::terminal::Screen;
use lvs_protocol::vrrpd::CopyProgress;

/// A line that is overwritten as the copy proceeds, and ended when the value is dropped.
#[derive(Default)]
pub(super) struct ProgressLine(String);

impl ProgressLine {
    pub(super) fn show(&mut self, copy: CopyProgress) {
        let text = format!("\rcopying the connections while this host still serves: {copy} ");
        if copy.seconds >= 1.0 && text != self.0 && stdout().as_fd().is_terminal() {
            let _ = Screen::write(text.as_bytes());
            self.0 = text;
        }
    }

    /// Ends the line, so that other output can follow.
    pub(super) fn end(&mut self) {
        if !self.0.is_empty() {
            let _ = Screen::write(b"\n");
            self.0.clear();
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.end();
    }
}
