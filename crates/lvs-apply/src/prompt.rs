//! Asks the admin on a terminal how to go on after a refusal.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;

use lvs_core::sys::output::{Results, stdout};

use crate::next::Prompt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Apply,
    Edit,
    Quit,
}

/// Repeats the question until the answer is clear. Without a terminal, or at the end of the input, that is to quit.
pub(crate) fn ask(prompt: Prompt) -> Answer {
    if !io::stdin().is_terminal() || !stdout().as_fd().is_terminal() {
        return Answer::Quit;
    }

    loop {
        Results::draw(match prompt {
            Prompt::EditAgain => "Edit again? [Y/n] ",
            Prompt::ApplyEditOrQuit => "Apply anyway, edit or quit? [a/E/q] ",
        });

        let mut line = String::new();
        if !io::stdin().read_line(&mut line).is_ok_and(|length| length > 0) {
            return Answer::Quit;
        }
        if let Some(answer) = parse(prompt, &line) {
            return answer;
        }
    }
}

fn parse(prompt: Prompt, line: &str) -> Option<Answer> {
    match (line.trim().to_lowercase().as_str(), prompt) {
        ("" | "e" | "edit", _) | ("y" | "yes", Prompt::EditAgain) => Some(Answer::Edit),
        ("a" | "apply", Prompt::ApplyEditOrQuit) => Some(Answer::Apply),
        ("q" | "quit" | "n" | "no", _) => Some(Answer::Quit),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_explicit_answer_applies() {
        assert_eq!(parse(Prompt::ApplyEditOrQuit, "A\n"), Some(Answer::Apply));
        assert_eq!(parse(Prompt::ApplyEditOrQuit, "\n"), Some(Answer::Edit));
        assert_eq!(parse(Prompt::ApplyEditOrQuit, "y\n"), None);
        assert_eq!(parse(Prompt::EditAgain, "a\n"), None);
    }
}
