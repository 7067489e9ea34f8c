//! ANSI colors for findings.

/// Adds ANSI colors to findings: each severity label and the `^` markers below its excerpt get the severity's color.
pub(crate) fn coloured(findings: &str) -> String {
    const PLAIN: &str = "\x1b[0m";
    let severities = [("error", "\x1b[1;31m"), ("warning", "\x1b[1;33m"), ("note", "\x1b[1;36m")];
    let (mut out, mut colour) = (String::with_capacity(findings.len() + 256), "");
    for line in findings.split_inclusive('\n') {
        let text = line.trim_end_matches('\n');
        // The severity follows the location, as in `file:1:2: error: `, or starts the line.
        let labels =
            severities.iter().filter_map(|(word, colour)| Some((severity(text, word)?, word.len(), *colour)));
        let (start, length) = if let Some((start, length, of_word)) = labels.min() {
            colour = of_word;
            (start, length)
        } else if text
            .trim_start()
            .strip_prefix("| ")
            .is_some_and(|t| t.trim_matches([' ', '\t']).bytes().all(|b| b == b'^'))
        {
            let start = text.find('^').unwrap_or(text.len());
            (start, text.len() - start)
        } else {
            (0, 0)
        };
        let (before, rest) = line.split_at(start);
        let (word, after) = rest.split_at(length);
        out.extend(if word.is_empty() {
            [line, "", "", "", ""]
        } else {
            [before, colour, word, PLAIN, after]
        });
    }
    out
}

/// Returns the offset of a severity label such as `error: ` or `error [code]` in `line`.
fn severity(line: &str, word: &str) -> Option<usize> {
    let ends = |at: usize| [": ", " ["].iter().any(|end| line[at + word.len()..].starts_with(end));
    let begins = |at: usize| at == 0 || line[..at].ends_with(": ");
    line.match_indices(word).map(|(at, _)| at).find(|at| begins(*at) && ends(*at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_have_the_colour_of_their_severity() {
        let finding = "f:3:1: warning: unknown keyword 'x' [unknown-keyword]\n  3 | x\n    | ^\n  help: write 'error: y'\n";
        let shown = coloured(finding);
        assert_eq!(
            shown,
            "f:3:1: \x1b[1;33mwarning\x1b[0m: unknown keyword 'x' [unknown-keyword]\n  3 | x\n    | \x1b[1;33m^\x1b[0m\n  help: write 'error: y'\n"
        );
        assert_eq!(
            coloured("error [arp-ignore] eth0 answers\n"),
            "\x1b[1;31merror\x1b[0m [arp-ignore] eth0 answers\n"
        );
        for plain in ["f: 0 errors, 1 warning, 0 notes\n", "  3 | note ^\n", "ready: 10.0.0.1"] {
            assert_eq!(coloured(plain), plain);
        }
    }
}
