//! Expands the pattern of an `include` line with a bounded amount of work.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use glob::Pattern;

use crate::conf::IncludeError;
use crate::sys::file;

const MAX_PATTERN_BYTES: usize = 4096;
/// The most patterns that the `{a,b}` groups of one line may produce.
const MAX_ALTERNATIVES: usize = 10_000;
/// The most paths and directory entries that all includes of a configuration may examine.
const MAX_LOOKUPS: usize = 250_000;

/// Expands the patterns of one configuration.
#[derive(Clone, Debug, Default)]
pub(super) struct Glob {
    lookups: usize,
}

impl Glob {
    /// Returns the files that match `pattern`, relative to `dir`. A path that cannot be examined is returned as well, so that
    /// reading it reports the reason.
    pub(super) fn expand(&mut self, dir: &Path, pattern: &str) -> Result<Vec<PathBuf>, IncludeError> {
        let mut all = Vec::new();
        for alternative in expand_braces(pattern)? {
            let mut found = self.expand_wildcards(dir, Path::new(&alternative))?;
            found.sort();
            all.append(&mut found);
        }
        Ok(all)
    }

    fn expand_wildcards(&mut self, dir: &Path, pattern: &Path) -> Result<Vec<PathBuf>, IncludeError> {
        let parts: Vec<_> = pattern.iter().map(|part| part.to_string_lossy()).collect();
        let (mut found, mut pending) = (Vec::new(), vec![(dir.to_owned(), 0)]);
        while let Some((path, index)) = pending.pop() {
            self.count_lookup()?;
            let Some(part) = parts.get(index) else {
                if !path.is_dir() && !fs::symlink_metadata(&path).is_err_and(|e| is_absent(&e)) {
                    found.push(path);
                }
                continue;
            };
            if !part.contains(['*', '?', '[']) {
                pending.push((path.join(&**part), index + 1));
                continue;
            }
            let matcher =
                Pattern::new(part).map_err(|e| IncludeError::Missing(format!("bad pattern: {}", e.msg)))?;
            let names = match file::list_dir(path.clone()) {
                Ok(names) => names,
                Err(e) => {
                    found.extend((!is_absent(&e)).then_some(path));
                    continue;
                }
            };
            // `**` matches any number of directories.
            let is_recursive = part == "**";
            for name in names {
                self.count_lookup()?;
                if is_recursive || matcher.matches(&name.to_string_lossy()) {
                    pending.push((path.join(name), index + usize::from(!is_recursive)));
                }
            }
            pending.extend(is_recursive.then_some((path, index + 1)));
        }
        Ok(found)
    }

    fn count_lookup(&mut self) -> Result<(), IncludeError> {
        self.lookups += 1;
        if self.lookups > MAX_LOOKUPS {
            return Err(IncludeError::TooLarge(format!(
                "the includes examine more than {MAX_LOOKUPS} paths"
            )));
        }
        Ok(())
    }
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Returns one pattern for each combination of the `{a,b}` groups.
fn expand_braces(pattern: &str) -> Result<Vec<String>, IncludeError> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(IncludeError::TooLarge(format!("the pattern has more than {MAX_PATTERN_BYTES} bytes")));
    }
    let (mut prefixes, mut rest) = (vec![String::new()], pattern);
    while let Some((head, (group, tail))) =
        rest.split_once('{').and_then(|(head, after)| Some((head, after.split_once('}')?)))
    {
        if prefixes.len() * group.split(',').count() > MAX_ALTERNATIVES {
            return Err(IncludeError::TooLarge(format!(
                "the braces make more than {MAX_ALTERNATIVES} patterns"
            )));
        }
        if group.contains(',') {
            let choices = |prefix| group.split(',').map(move |choice| format!("{prefix}{head}{choice}"));
            prefixes = prefixes.iter().flat_map(choices).collect();
        } else {
            prefixes.iter_mut().for_each(|prefix| prefix.extend([head, group]));
        }
        rest = tail;
    }
    Ok(prefixes.into_iter().map(|prefix| prefix + rest).collect())
}
