//! Plurals and "did you mean" suggestions.

/// Formats a count with a singular or plural noun: `1 server`, `2 servers`.
pub fn pluralize(n: usize, what: &str) -> String {
    format!("{n} {what}{}", if n == 1 { "" } else { "s" })
}

/// Returns the known word closest to `word`, for "did you mean" hints. The edit distance may be at most a third of its
/// length.
pub fn nearest<'k>(word: &str, known: impl Iterator<Item = &'k str>) -> Option<&'k str> {
    // Very long words are not typos, and skipping them bounds the cost of the comparison.
    if word.len() < 3 || word.len() > 64 {
        return None;
    }
    let limit = (word.len() / 3).max(1);
    known
        .map(|k| (distance(word, k, limit), k))
        .filter(|(d, _)| *d <= limit)
        .min_by_key(|(d, _)| *d)
        .map(|(_, k)| k)
}

/// Returns the edit distance (insert, delete, replace, transpose), or some value above `limit` if it exceeds that.
fn distance(a: &str, b: &str, limit: usize) -> usize {
    let (a, b) = (a.as_bytes(), b.as_bytes());
    if a.len().abs_diff(b.len()) > limit {
        return limit + 1;
    }
    let mut before: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=b.len()).collect();
    for i in 1..=a.len() {
        let mut row = vec![i];
        for j in 1..=b.len() {
            let mut d =
                (last[j] + 1).min(row[j - 1] + 1).min(last[j - 1] + usize::from(a[i - 1] != b[j - 1]));
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                d = d.min(before[j - 2] + 1);
            }
            row.push(d);
        }
        before = std::mem::replace(&mut last, row);
    }
    last[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_words_are_found() {
        let commands = ["list", "apply", "start-daemon"];
        let near = ["appply", "lits", "start-demon", "xyz", "ab"].map(|w| nearest(w, commands.into_iter()));
        assert_eq!(near, [Some("apply"), Some("list"), Some("start-daemon"), None, None]);
    }
}
