//! Plurals and "did you mean" suggestions.

use strsim::osa_distance;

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
    let candidates = known.filter(|candidate| candidate.len().abs_diff(word.len()) <= limit);
    let best = candidates.min_by_key(|candidate| osa_distance(word, candidate))?;
    if osa_distance(word, best) > limit {
        return None;
    }
    Some(best)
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
