//! Breaks lines to fit a terminal.

/// Breaks a line at spaces, or within a word that is longer than `width`. Rows after the first begin with `indent` spaces.
pub fn wrap(line: &str, width: usize, indent: usize) -> Vec<String> {
    // Every row must have room for a wide character.
    let width = width.max(indent + 2);
    let (mut rows, mut rest) = (Vec::new(), line.to_owned());
    while let Some(limit) = first_overflow(&rest, width) {
        // A duration such as `3.61 s` stays on one row.
        let is_break = |at: &usize| *at <= limit && rest[at + 1..].split([' ', ',', ':']).next() != Some("s");
        let space = rest.rmatch_indices(' ').map(|(at, _)| at).find(is_break);
        let (row, tail) = rest.split_at(space.filter(|at| *at > indent).unwrap_or(limit));
        rows.push(row.trim_end().to_owned());
        rest = format!("{:indent$}{}", "", tail.trim_start());
    }
    rows.push(rest);
    rows
}

/// Returns the byte offset of the first character beyond `width` columns. Characters from the first East Asian
/// block on count as two columns, which errs on the safe side.
fn first_overflow(text: &str, width: usize) -> Option<usize> {
    let mut columns = 0;
    text.char_indices().find_map(|(offset, c)| {
        columns += if c < '\u{1100}' { 1 } else { 2 };
        (columns > width).then_some(offset)
    })
}
