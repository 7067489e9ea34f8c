//! Writes a recording of limited size without blocking on the disk.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;

use lvs_core::runtime::daemon::line_queue::{LineQueue, SendError};
use lvs_core::sys::file::{self, Open};
use lvs_core::time::Time;

use super::{Entry, Event};

/// The file size at which recording stops. A file of this size holds about half a million router inputs.
pub const MAX_FILE_BYTES: u64 = 128 << 20;
/// At startup, a file with less space left than this is rotated.
const MIN_FREE_BYTES: u64 = 16 << 20;
/// The number of lines that may be queued for the disk.
const MAX_QUEUED_LINES: u64 = 50_000;

/// Appends events to a recording file from a background thread.
pub struct Recorder {
    out: LineQueue,
    left: u64,
}

impl Recorder {
    /// Opens a recording for appending, which preserves the evidence if the previous run crashed.
    ///
    /// A nearly full file is first renamed to `FILE.old`. The mode is 0600, because a recording contains VRRPv2 passwords.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(path: &Path) -> io::Result<Self> {
        let mut file = open(path)?;
        let mut complete = truncate_partial_line(path, &file)?;
        if complete >= MAX_FILE_BYTES - MIN_FREE_BYTES {
            let mut old = path.as_os_str().to_owned();
            old.push(".old");
            file::rename(path, old)?;
            (file, complete) = (open(path)?, 0);
        }
        let writer = LineWriter { file, complete, written: complete, failed: None };
        let log_error = |writer: &mut LineWriter| {
            if let Some(e) = writer.failed.take() {
                log::error!("recording stopped: cannot write the file: {e}");
            }
        };
        Ok(Self {
            out: LineQueue::start("record", MAX_QUEUED_LINES, false, writer, log_error)?,
            left: MAX_FILE_BYTES - complete,
        })
    }

    /// Appends an event. Returns false if recording must stop because the file is full, or the disk is too slow or has failed.
    ///
    /// The caller must not write again after that, because a recording with a gap cannot be replayed.
    #[must_use]
    pub fn write(&mut self, at: Time, router: &str, event: Event) -> bool {
        let entry = Entry { at, router: router.to_owned(), event };
        // Serializing these types cannot fail.
        let mut line = serde_json::to_string(&entry).unwrap_or_default();
        line.push('\n');
        let size = u64::try_from(line.len()).unwrap_or(u64::MAX);
        if size > self.left {
            log::warn!("recording stopped: the file has reached its size limit");
            return false;
        }
        self.left -= size;
        let taken = self.out.send(line);
        if taken == Err(SendError::Full) {
            log::warn!("recording stopped: the disk is too slow");
        }
        taken.is_ok()
    }
}

fn open(path: &Path) -> io::Result<File> {
    let file = Open::write().append().create(0o600).allow_streams().open(path)?;
    // An existing file may be world-readable. The mode of a device such as /dev/null is not ours to change.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    Ok(file)
}

/// Truncates a partial last line that a killed process has left. Returns the new length, or 0 for a pipe or device.
fn truncate_partial_line(path: &Path, file: &File) -> io::Result<u64> {
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Ok(0);
    }
    let text = file::open(path)?;
    let (mut end, mut chunk) = (metadata.len(), [0; 4096]);
    while end > 0 {
        let begin = end.saturating_sub(chunk.len() as u64);
        let part = &mut chunk[..usize::try_from(end - begin).unwrap_or_default()];
        text.read_exact_at(part, begin)?;
        if let Some(last) = part.iter().rposition(|byte| *byte == b'\n') {
            end = begin + last as u64 + 1;
            break;
        }
        end = begin;
    }
    if end < metadata.len() {
        file.set_len(end)?;
    }
    Ok(end)
}

/// A writer that leaves only complete lines. The first error stops the recording, because a gap would prevent replay.
struct LineWriter {
    file: File,
    /// The file length up to the last complete line. `written` also counts a partial line.
    complete: u64,
    written: u64,
    failed: Option<io::Error>,
}

impl Write for LineWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.file.write(bytes) {
            Ok(n) => {
                self.written += n as u64;
                Ok(n)
            }
            Err(e) if e.kind() == ErrorKind::Interrupted => Err(e),
            Err(e) => {
                // Remove the partial line. This fails harmlessly on a pipe or device.
                let _ = self.file.set_len(self.complete);
                self.failed = Some(e);
                Err(ErrorKind::BrokenPipe.into())
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.complete = self.written;
        Ok(())
    }
}

/// Waits briefly for the queued lines to be written.
impl Drop for Recorder {
    fn drop(&mut self) {
        self.out.flush();
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn write_error_stops_the_recording() {
        let mut recorder = Recorder::create(Path::new("/dev/full")).expect("/dev/full can be opened");
        let end = lvs_core::sys::clock::now() + Duration::from_secs(10);
        while recorder.write(at(0), "", Event::Because("ens192 is down".to_owned())) {
            assert!(lvs_core::sys::clock::now() < end, "the recording did not stop");
            std::thread::yield_now();
        }
    }

    #[test]
    fn recording_is_bounded_private_and_resumable() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let path = temp.path().join("record");
        fs::write(&path, "half a line").expect("the temporary file can be created");
        let mut recorder = Recorder::create(&path).expect("the recording can be created");
        recorder.left = 100;
        let line = |second| recorder.write(at(second), "", Event::Because("ens192 is down".to_owned()));
        assert_eq!((0..10).map(line).take_while(|accepted| *accepted).count(), 2);
        drop(recorder);
        let mut again = Recorder::create(&path).expect("the recording can be reopened");
        assert!(again.write(at(9), "", Event::Because("ens192 is up".to_owned())));
        drop(again);
        let text = fs::read_to_string(&path).expect("the recording is readable");
        assert_eq!(text.lines().count(), 3, "{text}");
        assert_eq!(text.lines().next(), Some(r#"{"at":0,"because":"ens192 is down"}"#));
        let mode = fs::metadata(&path).expect("the recording exists").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}
