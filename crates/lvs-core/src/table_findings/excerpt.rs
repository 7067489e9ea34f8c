//! Source line excerpts for findings.

use std::cell::OnceCell;
use std::collections::HashMap;

use crate::conf::{Excerpt, Files, Place};

const CHUNK_BYTES: usize = 512;
/// An excerpt keeps at most this much of its line; a JSON table may be one line of many megabytes.
const MAX_LINE_BYTES: usize = 2000;

/// File contents by file name.
pub type Texts = HashMap<String, Vec<u8>>;

/// Looks up source lines by number for findings. The index is built on first use, since most files have no findings.
#[derive(Debug, Default)]
pub struct Excerpts {
    files: Files,
    texts: Texts,
    /// For each file, the number of newlines before each chunk of `CHUNK_BYTES`.
    newlines: OnceCell<HashMap<String, Vec<usize>>>,
}

impl Excerpts {
    /// Creates a line lookup for several files.
    pub(crate) fn new(files: &Files, texts: Texts) -> Self {
        Self { files: files.clone(), texts, newlines: OnceCell::new() }
    }

    /// Creates a line lookup for a single file.
    pub(crate) fn one(name: &str, text: &str) -> Self {
        let mut files = Files::default();
        files.add(name);
        Self::new(&files, Texts::from([(name.to_owned(), text.as_bytes().to_vec())]))
    }

    /// Returns the source line at `place`, or `None` if there is no such file or line.
    pub(crate) fn excerpt(&self, place: Place) -> Option<Excerpt> {
        let file = self.files.name(place.file);
        let index = || self.texts.iter().map(|(name, text)| (name.clone(), newline_index(text))).collect();
        let text = self.texts.get(file)?;
        let start = line_start(text, self.newlines.get_or_init(index).get(file)?, place.line as usize)?;
        let line = text[start..text.len().min(start + MAX_LINE_BYTES)].split(|b| *b == b'\n').next()?;
        let text = String::from_utf8_lossy(line.strip_suffix(b"\r").unwrap_or(line)).into_owned();
        Some(Excerpt { file: file.to_owned(), place, text })
    }
}

fn newline_index(text: &[u8]) -> Vec<usize> {
    let counts = text.chunks(CHUNK_BYTES).map(|chunk| chunk.iter().filter(|b| **b == b'\n').count());
    counts.scan(0, |total, count| Some(std::mem::replace(total, *total + count))).collect()
}

/// Returns the byte offset of a line, counted from 1.
fn line_start(text: &[u8], index: &[usize], line: usize) -> Option<usize> {
    let Some(newline) = line.checked_sub(1)?.checked_sub(1) else { return Some(0) };
    let chunk = index.partition_point(|before| *before <= newline).checked_sub(1)?;
    let mut offsets = (chunk * CHUNK_BYTES..text.len()).filter(|at| text[*at] == b'\n');
    Some(offsets.nth(newline - index[chunk])? + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_is_found_and_long_ones_are_cut() {
        let lines: Vec<_> = (0..300).map(|n| "x".repeat(n * n % 3000)).collect();
        let excerpts = Excerpts::one("f", &lines.join("\n"));
        let text = |line| excerpts.excerpt(Place { line, col: 1, file: 0, len: 1 }).map(|e| e.text);
        for (number, line) in (1..).zip(&lines) {
            assert_eq!(text(number).unwrap(), line[..line.len().min(MAX_LINE_BYTES)]);
        }
        assert_eq!((text(0), text(301)), (None, None));
    }
}
