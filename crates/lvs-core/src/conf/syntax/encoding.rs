//! Detects the text encoding and line endings of a file.

use std::borrow::Cow;

use crate::text::sanitize::lossy;

/// Decodes a file as UTF-8, with or without a byte order mark, or as UTF-16 with one. Converts CR line endings to LF,
/// and replaces invalid bytes, such as comments in a legacy encoding.
pub fn decode(bytes: &[u8]) -> String {
    decoded(bytes).into_owned()
}

/// Decodes like [`decode`], but borrows the input if it needs no change.
pub fn decoded(bytes: &[u8]) -> Cow<'_, str> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]]));
        char::decode_utf16(units).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => lossy(rest),
    };
    if !text.contains('\n') && text.contains('\r') { text.replace('\r', "\n").into() } else { text }
}
