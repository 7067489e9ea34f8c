//! Shows the unsaved edits of the running table in the editor, as comments that are never installed. No I/O.

/// Begins each added line. Without it, the line of an edit is a valid rule.
const PREFIX: &str = "#unsaved: ";
const HEADING: [&str; 3] = [
    "# Commands have made these edits in the running table, and any change of these rules drops them.",
    "# To keep one for good, make the same change in the line of its server or service above.",
    "# Deleting the first word of its line keeps it too, but it then overrides the lines above.",
];

/// Appends the edits to `rules`. Returns `None` if there is nothing to add, or the file is JSON.
pub(super) fn add(rules: &[u8], edits: &[String]) -> Option<Vec<u8>> {
    let text = String::from_utf8_lossy(rules);
    if edits.is_empty() || text.trim_start().starts_with(['{', '[']) {
        return None;
    }

    let mut annotated = terminated(rules);
    for line in HEADING.into_iter().chain(edits.iter().map(String::as_str)) {
        annotated.extend(format!("{PREFIX}{line}\n").bytes());
    }
    Some(annotated)
}

/// Removes what [`add`] has added to `original`.
pub(super) fn remove(edited: &[u8], original: &[u8]) -> Vec<u8> {
    let mut rules = Vec::new();
    for line in edited.split_inclusive(|byte| *byte == b'\n') {
        if !line.starts_with(PREFIX.as_bytes()) {
            rules.extend(line);
        }
    }

    if rules == terminated(original) { original.to_vec() } else { rules }
}

fn terminated(text: &[u8]) -> Vec<u8> {
    let mut text = text.to_vec();
    if text.last().is_some_and(|last| *last != b'\n') {
        text.push(b'\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_uncommented_edit_reaches_the_file() {
        let edits = ["-D -t 10.0.0.1:80".to_owned()];

        for original in ["-A -t 10.0.0.1:80\n", "-A -t 10.0.0.1:80", "-A -t 10.0.0.1:80\r\n", ""] {
            let original = original.as_bytes();
            let shown = add(original, &edits).unwrap();
            assert_eq!(remove(&shown, original), original);

            let uncommented = String::from_utf8(shown).unwrap().replace("#unsaved: -", "-");
            let kept = remove(uncommented.as_bytes(), original);
            assert_eq!(kept, [terminated(original), b"-D -t 10.0.0.1:80\n".to_vec()].concat());
        }
        assert_eq!(add(b"{}", &edits), None);
    }
}
