//! Hides passwords, the arguments of scripts and `auth_hmac` keys in the source lines that findings show.

use std::borrow::Cow;

use crate::conf::Excerpt;
use crate::conf::syntax::chars;

const SCRIPT_KEYWORDS: [&str; 6] =
    ["script", "misc_path", "quorum_up", "quorum_down", "startup_script", "shutdown_script"];
/// The text shown instead of a password, whatever its length.
pub(crate) const MASK: &str = "********";

/// Returns the first word of a command line, without the value if it assigns a variable.
pub(crate) fn redact_assignment(word: &str) -> String {
    match word.split_once('=') {
        Some((name, _)) if !name.contains('/') => format!("{name}={MASK}"),
        _ => word.to_owned(),
    }
}

/// Returns the byte offset of the arguments or variables in a line that names a script.
fn arguments_offset(line: &str) -> Option<usize> {
    let mut rest = line;
    loop {
        let (keyword, after) = rest.trim_start().split_once([' ', '\t'])?;
        rest = after;
        let is_notify = keyword.starts_with("notify") && keyword != "notify_fifo";
        if is_notify || keyword.ends_with("fifo_script") || SCRIPT_KEYWORDS.contains(&keyword) {
            break;
        }
    }
    let (_, arguments) = rest.trim_start().split_once([' ', '\t', '='])?;
    (!arguments.trim().is_empty()).then_some(line.len() - arguments.len())
}

/// Returns the byte offset of the value of `auth_pass`, or of the `password` of an `SSL` block.
fn password_value_offset(line: &str) -> Option<usize> {
    let (mut offset, mut follows_keyword) = (0, false);
    for piece in line.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        if follows_keyword && !word.is_empty() {
            return Some(offset);
        }
        // These also match misspellings such as auth_pas and passwd.
        follows_keyword |= word.contains("auth_pa") || word.starts_with("passw");
        offset += piece.len();
    }
    None
}

impl Excerpt {
    /// Returns the line with any password masked, and the zero-based column and length of the highlighted word in it.
    pub(super) fn masked(&self) -> (Cow<'_, str>, usize, usize) {
        let (col, len) = ((self.place.col.max(1) - 1) as usize, usize::from(self.place.len));
        let Some(start) = self.password_offset() else { return (Cow::Borrowed(&self.text), col, len) };
        let before = chars(&self.text.as_bytes()[..start]) as usize;
        let (col, len) =
            if col < before { (col, len.min(before + MASK.len() - col)) } else { (before, MASK.len()) };
        (Cow::Owned(self.text[..start].to_owned() + MASK), col, len)
    }

    /// Returns the byte offset of a password in the line. Findings end up in logs and terminals that others can read.
    fn password_offset(&self) -> Option<usize> {
        [password_value_offset(&self.text), arguments_offset(&self.text)].into_iter().flatten().min()
    }

    /// Masks the value in a `$NAME=value` line. Used for definitions that supply a password.
    pub(crate) fn hide_definition(&mut self) {
        if let Some(value) = self.text.find('=') {
            self.text.truncate(value + 1);
            self.text.push_str(MASK);
        }
    }

    /// Returns true if the line contains a password.
    pub(crate) fn has_password(&self) -> bool {
        self.password_offset().is_some()
    }
}

/// The length of the longest keyword in an `auth_hmac` block. A longer first word of a line may be a secret key.
const MAX_KEYWORD_BYTES: usize = "anti_replay".len();

/// Hides everything from the first word that may be a key. Returns true if something was hidden.
///
/// `is_in_block` means that the line is known to be a key or an invalid line of `auth_hmac`.
pub(super) fn redact_key(excerpt: &mut Excerpt, is_in_block: bool) -> bool {
    let Some(start) = key_start(&excerpt.text, is_in_block) else { return false };
    let column = u32::try_from(excerpt.text[..start].chars().count() + 1).unwrap_or(u32::MAX);
    excerpt.text.replace_range(start.., MASK);
    if excerpt.place.col >= column {
        (excerpt.place.col, excerpt.place.len) = (column, MASK.len() as u16);
    }
    true
}

fn key_start(line: &str, is_in_block: bool) -> Option<usize> {
    let mut offset = 0;
    let pieces = line.split_inclusive([' ', '\t', '{']).map(|piece| {
        offset += piece.len();
        (offset - piece.len(), piece.trim_end_matches([' ', '\t', '{']))
    });
    let words: Vec<_> = pieces.filter(|(_, word)| !word.is_empty()).collect();
    let is_id = |word: &str| word.parse::<u16>().is_ok();
    let is_public = |n: usize, word: &str| {
        let is_keyword =
            word.len() <= MAX_KEYWORD_BYTES && word.bytes().all(|b| b == b'_' || b.is_ascii_lowercase());
        n == 0 && is_keyword || n == 1 && is_id(word) || word.starts_with("file:")
    };
    let in_block = words.iter().enumerate().find(|(n, (_, word))| is_in_block && !is_public(*n, word));
    let after_key_id = words.windows(3).find(|w| w[0].1.eq_ignore_ascii_case("key") && is_id(w[1].1));
    let definition = line.find('=').filter(|equals| {
        let name = line[..*equals].trim_start().to_ascii_lowercase();
        name.starts_with('$') && name.contains("key")
    });
    let candidates = [
        in_block.map(|(_, (start, _))| *start),
        after_key_id.filter(|w| !w[2].1.starts_with("file:")).map(|w| w[2].0),
        line.find("hex:"),
        definition.map(|equals| equals + 1),
    ];
    candidates.into_iter().flatten().min()
}
