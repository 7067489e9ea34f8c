//! Splits a rule line into arguments with the buffer limits of ipvsadm.

use lvs_core::table_file::rule_lines::words;

/// The size of ipvsadm's argument buffer.
pub(crate) const MAX_WORD_BYTES: usize = 4096;

/// Splits a line as ipvsadm's C buffers do: a token above 4,096 bytes becomes several, and a NUL byte ends a token.
pub(crate) fn words_with_c_limits(line: &str) -> impl Iterator<Item = &str> {
    words(line).flat_map(pieces).map(|p| p.split('\0').next().unwrap_or_default()).filter(|w| *w != "ipvsadm")
}

fn pieces(word: &str) -> impl Iterator<Item = &str> {
    let mut rest = word;
    std::iter::from_fn(move || {
        let piece = (!rest.is_empty()).then(|| truncated(rest, MAX_WORD_BYTES))?;
        rest = &rest[piece.len()..];
        Some(piece)
    })
}

/// Truncates `text` to at most `bytes` bytes at a character boundary.
pub(crate) fn truncated(text: &str, bytes: usize) -> &str {
    let mut end = text.len().min(bytes);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}
