//! Writes the dump files that keepalived creates in /tmp when it receives a signal.

use std::fs::File;
use std::io::{self, Write};

use lvs_core::sys::file;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand};
use nix::unistd::mkstemp;

use super::dump_formats;
use crate::report::Report;

/// Writes the dump file that `signal` requests, and logs the result.
pub(crate) fn write(signal: ReceivedSignal, report: &Report) {
    let (name, text) = match signal.command() {
        SignalCommand::Data => ("data", dump_formats::data(report)),
        SignalCommand::Json => ("json", dump_formats::json(report)),
        _ => ("stats", dump_formats::stats(report)),
    };
    let path = format!("/tmp/keepalived.{name}");
    match write_private(&path, &text) {
        Ok(()) => log::info!("{signal}: {path} is written; 'vrrpd status' shows more"),
        Err(e) => log::error!("{signal}: {path}: {e}"),
    }
}

/// Replaces `path` with a file of mode 0600, without following a symlink. The file is renamed before it is written,
/// because readers wait for a close-after-write event under the final name.
fn write_private(path: &str, text: &str) -> io::Result<()> {
    let (file, new) = mkstemp(format!("{path}XXXXXX").as_str())?;
    if let Err(e) = file::rename(&new, path) {
        let _ = file::remove(&new); // The rename error is the one to report.
        return Err(e);
    }
    File::from(file).write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;

    #[test]
    fn symlink_is_replaced_not_followed() {
        let dir = std::env::temp_dir().join(format!("vrrpd-dump-{}", std::process::id()));
        fs::create_dir(&dir).unwrap();
        let (path, other) = (dir.join("keepalived.json"), dir.join("other"));
        fs::write(&other, "precious").unwrap();
        symlink(&other, &path).unwrap();
        write_private(path.to_str().unwrap(), "[]\n").unwrap();
        let (text, target) = (fs::read_to_string(&path).unwrap(), fs::read_to_string(&other).unwrap());
        let (mode, files) =
            (fs::symlink_metadata(&path).unwrap().mode(), fs::read_dir(&dir).unwrap().count());
        fs::remove_dir_all(&dir).unwrap();
        assert_eq!((text.as_str(), target.as_str()), ("[]\n", "precious"));
        assert_eq!((mode & 0o777, files), (0o600, 2));
    }
}
