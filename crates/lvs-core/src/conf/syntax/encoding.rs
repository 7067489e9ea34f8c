//! Converts the bytes of a file to text.

use std::borrow::Cow;

use encoding_rs::UTF_8;

/// Decodes a file as UTF-8, with or without a byte order mark, or as UTF-16 with one. Converts CR line endings to LF,
/// and replaces invalid bytes, such as comments in a legacy encoding.
pub fn decode(bytes: &[u8]) -> String {
    decoded(bytes).into_owned()
}

/// Decodes like [`decode`], but borrows the input if it needs no change.
pub(crate) fn decoded(bytes: &[u8]) -> Cow<'_, str> {
    let (text, _, _) = UTF_8.decode(bytes);
    if !text.contains('\n') && text.contains('\r') { text.replace('\r', "\n").into() } else { text }
}
