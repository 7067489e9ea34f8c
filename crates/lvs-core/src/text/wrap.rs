//! Breaks lines to fit a terminal.

use textwrap::core::Word;
use textwrap::{Options, WordSeparator, WordSplitter};

/// Breaks a line at spaces, or within a word that is longer than `width`. Rows after the first begin with `indent` spaces.
pub fn wrap(line: &str, width: usize, indent: usize) -> Vec<String> {
    let margin = " ".repeat(indent);
    // Every row must have room for a wide character.
    let options = Options::new(width.max(indent + 2))
        .subsequent_indent(&margin)
        .word_separator(WordSeparator::Custom(words))
        .word_splitter(WordSplitter::NoHyphenation);
    textwrap::wrap(line, options).into_iter().map(String::from).collect()
}

/// Splits a line after spaces. A duration such as `3.61 s` is one word.
fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let starts_word = |at: &usize| !matches!(line[*at..].split([' ', ',', ':']).next(), Some("" | "s"));
    let ends = line.match_indices(' ').map(|(at, _)| at + 1).filter(starts_word).chain([line.len()]);
    let mut start = 0;
    Box::new(ends.map(move |end| Word::from(&line[std::mem::replace(&mut start, end)..end])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_rows_are_indented_and_options_stay_whole() {
        assert_eq!(wrap("  use  --no-host now", 12, 2), ["  use", "  --no-host", "  now"]);
    }

    #[test]
    fn duration_stays_on_one_row() {
        assert_eq!(wrap("down for 3.61 s, then up", 14, 0), ["down for", "3.61 s, then", "up"]);
    }

    #[test]
    fn long_word_is_broken_and_wide_characters_count_twice() {
        assert_eq!(wrap("主主主主主", 4, 0), ["主主", "主主", "主"]);
    }
}
