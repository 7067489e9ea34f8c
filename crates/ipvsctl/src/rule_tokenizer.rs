//! Splits a rule line into arguments as ipvsadm does, including its buffer limits.

/// The token that is ignored in rule lines, as in ipvsadm, so that a line may be a whole shell command.
const NAME: &str = "ipvsadm";
/// The size of ipvsadm's argument buffer.
pub(crate) const MAX_WORD_BYTES: usize = 4096;

/// Splits a line at whitespace, without quoting, and drops every `ipvsadm` token.
pub(crate) fn words(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    // Searching by characters instead of bytes would make reading a rule a third slower.
    std::iter::from_fn(move || {
        let start = rest.bytes().position(|b| !is_blank(b))?;
        let (word, after) =
            rest[start..].split_at(rest[start..].bytes().position(is_blank).unwrap_or(rest.len() - start));
        rest = after;
        Some(word)
    })
    .filter(|w| *w != NAME)
}

/// Splits a line as ipvsadm's C buffers do: a token above 4,096 bytes becomes several, and a NUL byte ends a token.
pub(crate) fn words_with_c_limits(line: &str) -> impl Iterator<Item = &str> {
    words(line).flat_map(pieces).map(|p| p.split('\0').next().unwrap_or_default()).filter(|w| *w != NAME)
}

fn pieces(word: &str) -> impl Iterator<Item = &str> {
    let mut rest = word;
    std::iter::from_fn(move || {
        let piece = (!rest.is_empty()).then(|| truncated(rest, MAX_WORD_BYTES))?;
        rest = &rest[piece.len()..];
        Some(piece)
    })
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r')
}

/// Returns true if the line is a comment. ipvsadm itself does not support comments.
pub(crate) fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Truncates `text` to at most `bytes` bytes at a character boundary.
pub(crate) fn truncated(text: &str, bytes: usize) -> &str {
    let mut end = text.len().min(bytes);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}
