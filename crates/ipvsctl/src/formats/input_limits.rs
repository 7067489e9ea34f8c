//! Reads standard input with the size limits of ipvsctl(8), so that no input can exhaust memory.

use std::io::{self, Read};

use lvs_core::conf;
use lvs_core::table_file::rule_lines::{MAX_LINE_BYTES, long_line};
use lvs_core::table_file::{InputFormat, detect_format};

/// The input size limit: far above what 100,000 real servers need as rule lines, and three times what they need as
/// JSON.
const MAX_INPUT_BYTES: usize = 256 << 20;

/// An error from reading an input file or standard input.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error(transparent)]
    Io(#[from] io::Error),
    /// lvs-core could not read the file, for the given reason.
    #[error("{0}")]
    Unreadable(String),
    #[error("{}", long_line(*.0))]
    LineTooLong(usize),
    #[error("it has more than {} MiB, which is the size limit", MAX_INPUT_BYTES >> 20)]
    TooLarge,
    #[error("it has more than {} MiB, which is the size limit of a keepalived.conf", conf::MAX_FILE_BYTES >> 20)]
    ConfigTooLarge,
}

/// Reads all of standard input, within the size limits.
pub(crate) fn standard_input() -> Result<Vec<u8>, InputError> {
    whole(io::stdin().lock())
}

/// Reads `input` to its end, within the size limits.
fn whole(mut input: impl Read) -> Result<Vec<u8>, InputError> {
    let (mut text, mut chunk) = (Vec::new(), Vec::new());
    let (mut number, mut start) = (1, 0);
    // JSON may be one line.
    let mut lines = None;
    while input.by_ref().take(MAX_LINE_BYTES as u64).read_to_end(&mut chunk)? > 0 {
        append(&mut text, &mut chunk)?;
        let lines =
            *lines.get_or_insert_with(|| detect_format(&String::from_utf8_lossy(&text)) != InputFormat::Json);
        while let Some(length) = text[start..].iter().take(MAX_LINE_BYTES + 1).position(|b| *b == b'\n') {
            (number, start) = (number + 1, start + length + 1);
        }
        if lines && text.len() - start > MAX_LINE_BYTES {
            return Err(InputError::LineTooLong(number));
        }
    }
    Ok(text)
}

/// Moves `chunk` to the end of `text`. The size is tested first, because one byte beyond the limit would double the buffer.
fn append(text: &mut Vec<u8>, chunk: &mut Vec<u8>) -> Result<(), InputError> {
    if text.len() + chunk.len() > MAX_INPUT_BYTES {
        return Err(InputError::TooLarge);
    }
    text.try_reserve(chunk.len()).map_err(io::Error::from)?;
    text.append(chunk);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a reader that yields `begin` and then repeats `byte` forever.
    fn endless(begin: &'static str, byte: u8) -> impl Read {
        begin.as_bytes().chain(io::repeat(byte))
    }

    #[test]
    fn endless_input_is_rejected() {
        assert!(matches!(whole(endless("", 0)), Err(InputError::LineTooLong(1))));
        assert!(matches!(whole(endless("-A -f 1\n-A -f 2", b'3')), Err(InputError::LineTooLong(2))));
        let most = vec![b'x'; MAX_LINE_BYTES];
        assert_eq!(whole(most.as_slice()).unwrap().len(), MAX_LINE_BYTES);
        let text = b"-A -f 1\n".repeat(MAX_LINE_BYTES / 4);
        assert_eq!(whole(text.as_slice()).unwrap(), text);
    }

    #[test]
    fn the_buffer_never_grows_beyond_the_limit() {
        let mut text = vec![0; MAX_INPUT_BYTES];
        assert!(matches!(append(&mut text, &mut vec![0]), Err(InputError::TooLarge)));
        assert_eq!(text.capacity(), MAX_INPUT_BYTES);
    }

    #[test]
    fn json_may_be_one_line() {
        let text = format!("{{\"services\": [{}]}}", " ".repeat(3 * MAX_LINE_BYTES));
        assert_eq!(whole(text.as_bytes()).unwrap(), text.into_bytes());
    }
}
