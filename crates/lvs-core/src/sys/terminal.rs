//! Terminal size, full-screen mode and unbuffered key input.

use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};

use nix::sys::termios::{LocalFlags, SetArg, SpecialCharacterIndices, Termios, tcgetattr, tcsetattr};
use terminal_size::{Height, Width, terminal_size_of};

/// Returns the columns and rows of the terminal at `fd`, or `None` if it is not a terminal or its size is unknown.
pub fn size(fd: impl AsFd) -> Option<(u16, u16)> {
    terminal_size_of(fd).map(|(Width(columns), Height(rows))| (columns, rows))
}

/// A terminal in full-screen mode, with unbuffered key input and no echo.
///
/// Dropping the value restores the terminal, also during a panic. The owner must handle signals with
/// [`crate::sys::poll::Signals`] so that the drop runs.
pub struct Screen {
    keys: OwnedFd,
    before: Termios,
}

/// Switches to the alternate screen and hides the cursor.
const ENTER: &[u8] = b"\x1b[?1049h\x1b[?25l";
/// Resets the attributes, shows the cursor and leaves the alternate screen.
const LEAVE: &[u8] = b"\x1b[0m\x1b[?25h\x1b[?1049l";

impl Screen {
    /// Takes over the terminal of standard input and output.
    ///
    /// # Errors
    /// Standard input is not a terminal.
    pub fn enter() -> io::Result<Self> {
        let keys = io::stdin().as_fd().try_clone_to_owned()?;
        let before = tcgetattr(&keys)?;
        let screen = Self { keys, before };
        screen.resume()?;
        Ok(screen)
    }

    /// Returns to full-screen mode after [`Screen::suspend`].
    ///
    /// # Errors
    /// The terminal is gone.
    pub fn resume(&self) -> io::Result<()> {
        let mut raw = self.before.clone();
        // Ctrl-C and Ctrl-Z stay signals.
        raw.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
        // Reads return immediately with whatever is available.
        raw.control_chars[SpecialCharacterIndices::VMIN as usize] = 0;
        raw.control_chars[SpecialCharacterIndices::VTIME as usize] = 0;
        tcsetattr(&self.keys, SetArg::TCSADRAIN, &raw)?;
        Self::write(ENTER)
    }

    /// Restores the terminal until [`Screen::resume`] is called.
    ///
    /// # Errors
    /// The terminal is gone.
    pub fn suspend(&self) -> io::Result<()> {
        let given = Self::write(LEAVE);
        tcsetattr(&self.keys, SetArg::TCSADRAIN, &self.before)?;
        given
    }

    /// Returns the pending key presses as bytes, without blocking.
    ///
    /// # Errors
    /// The terminal is gone.
    pub fn keys<'a>(&self, buffer: &'a mut [u8]) -> io::Result<&'a [u8]> {
        let count = nix::unistd::read(&self.keys, buffer)?;
        Ok(&buffer[..count])
    }

    /// Writes bytes to the terminal without escaping, and flushes them.
    ///
    /// # Errors
    /// The terminal is gone.
    pub fn write(bytes: &[u8]) -> io::Result<()> {
        let mut out = io::stdout().lock();
        out.write_all(bytes)?;
        out.flush()
    }
}

impl AsFd for Screen {
    fn as_fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.keys.as_fd()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // If this fails, the terminal is gone and there is nothing to restore.
        let _ = self.suspend();
    }
}
