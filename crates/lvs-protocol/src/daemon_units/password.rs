//! Keeps the value of vrrpd's `--password` out of messages, which reach logs and mail.

/// Returns true for `--password` and `--password=TEXT`, even if the option is misspelled.
pub(crate) fn is_password_option(word: &str) -> bool {
    let option = word.split('=').next().unwrap_or_default();
    let name = option.trim_start_matches(|c: char| !c.is_alphanumeric());
    name.starts_with("pas") && !name.contains("file")
}

/// Hides each password in the text of a statement. The other words keep their lines and columns.
pub(crate) fn mask_passwords(text: &str) -> String {
    let (mut masked, mut rest) = (String::new(), text);
    while let Some(piece) = rest.split_inclusive(|c: char| c.is_whitespace() || c == '=').next() {
        masked.push_str(piece);
        rest = &rest[piece.len()..];
        if is_password_option(piece) {
            let (password, after) = rest.split_at(first_word_end(rest));
            masked.extend(password.chars().map(|c| if c.is_whitespace() { c } else { '*' }));
            rest = after;
        }
    }
    masked
}

/// Returns the byte offset after the first word, which may follow a line continuation and have quoted or escaped spaces.
fn first_word_end(text: &str) -> usize {
    let (mut has_started, mut quote) = (false, None);
    for (offset, c) in text.char_indices() {
        match c {
            '\\' => {}
            '\'' | '"' if quote.is_none() => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            _ if !c.is_whitespace() => has_started = true,
            _ if has_started && quote.is_none() && !text[..offset].ends_with('\\') => return offset,
            _ => {}
        }
    }
    text.len()
}
