//! Reads whole files, up to a size limit.

use std::io::{self, ErrorKind, Read};
use std::path::Path;

use super::open::{Open, open};
use super::resolve::{Location, Resolve};

const MAX_FILE_BYTES: usize = 64 << 20;

/// Reads `input` to its end.
///
/// # Errors
/// The read error, or `FileTooLarge` after more than `max_bytes`, which should be a whole number of MiB.
pub fn read_limited(input: impl Read, max_bytes: usize) -> io::Result<Vec<u8>> {
    read_with_size_hint(input, 0, max_bytes)
}

/// Reads an input that the user named, which may also be a pipe or a device (see [`Open::allow_streams`]).
///
/// # Errors
/// See [`Open::open`] and [`read_limited`].
pub fn read_input(path: impl AsRef<Path>, max_bytes: usize) -> io::Result<Vec<u8>> {
    let file = Open::read().allow_streams().open(path)?;
    let size = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    read_with_size_hint(file, size, max_bytes)
}

fn read_with_size_hint(input: impl Read, size: usize, max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if size <= max_bytes {
        bytes.try_reserve_exact(size)?;
        input.take(max_bytes as u64 + 1).read_to_end(&mut bytes)?;
    }
    if size.max(bytes.len()) > max_bytes {
        let (limit, unit) =
            if max_bytes < 1 << 20 { (max_bytes >> 10, "KiB") } else { (max_bytes >> 20, "MiB") };
        let reason = format!("it has more than {limit} {unit}, which is the size limit");
        return Err(io::Error::new(ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}

/// Reads a regular file of at most 64 MiB.
///
/// # Errors
/// See [`Open::open`] and [`read_limited`].
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_limited(open(path)?, MAX_FILE_BYTES)
}

/// Like [`read`], for UTF-8 text.
///
/// # Errors
/// See [`read`]. Invalid UTF-8 is `InvalidData`.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    String::from_utf8(read(path)?).map_err(|e| io::Error::new(ErrorKind::InvalidData, e))
}

/// Like [`read`], for state that an earlier run saved and this one will act on.
///
/// # Errors
/// See [`read`]. Also fails if another user may have created the file.
pub fn read_state(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let at = Location::resolve(path.as_ref(), Resolve::Target)?;
    let file = Open::read().open_at(&at)?;
    at.trust.state(&at.dir.inode, &file.metadata()?.into())?;
    read_limited(file, MAX_FILE_BYTES)
}
