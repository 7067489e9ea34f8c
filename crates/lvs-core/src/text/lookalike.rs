//! Names the characters that web pages, word processors and input methods put in the place of ASCII.

/// Describes a character that only resembles an ASCII space or quote.
pub(crate) fn space_or_quote(c: char) -> Option<&'static str> {
    Some(match c {
        '\u{a0}' | '\u{202f}' => "a no-break space",
        '\u{3000}' => "a full-width space",
        '\u{200b}' | '\u{2060}' | '\u{feff}' => "a zero-width space",
        '\u{2018}'..='\u{201f}' => "a typographic quote",
        _ if c.is_whitespace() && !c.is_ascii() => "a non-ASCII space",
        _ => return None,
    })
}

/// Describes a character that is invisible, or only resembles an ASCII one. Letters of other alphabets do not count.
pub fn describe(c: char) -> Option<&'static str> {
    Some(match c {
        '\u{2010}'..='\u{2015}' | '\u{2043}' | '\u{fe58}' | '\u{fe63}' => "a typographic dash",
        '\u{2212}' => "a typographic minus sign",
        '\u{ab}' | '\u{bb}' | '\u{2032}' | '\u{2033}' | '\u{2039}' | '\u{203a}' => "a typographic quote",
        '\u{ad}' => "a soft hyphen",
        '\u{180e}' | '\u{200c}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2061}'..='\u{2069}' => {
            "an invisible character"
        }
        '\u{3002}' | '\u{ff01}'..='\u{ff5e}' => "a full-width character",
        _ => return space_or_quote(c),
    })
}
