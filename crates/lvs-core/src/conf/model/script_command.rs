//! The command line of a script.

use crate::conf::At;
use crate::conf::findings::redact_secrets::redact_assignment;

/// A program with its arguments, run without a shell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Command {
    /// The program and its arguments, never empty. The source location is that of the program name.
    pub argv: At<Vec<String>>,
    /// The user that runs the command. `None` means `script_user`.
    pub user: Option<At<String>>,
    /// The group that runs the command. `None` means the user's primary group.
    pub group: Option<At<String>>,
}

impl Command {
    /// Returns the program for messages, without the arguments and the value of a variable, which may be secrets.
    pub fn name(&self) -> String {
        redact_assignment(self.argv.first().map_or("", String::as_str))
    }

    /// Returns `PROGRAM [USER [GROUP]]`, the parts that determine whether the command may be run.
    pub(crate) fn program_and_user(&self) -> String {
        let owner = [&self.user, &self.group].into_iter().flatten().map(|word| word.as_str());
        self.argv.first().map(String::as_str).into_iter().chain(owner).collect::<Vec<_>>().join(" ")
    }
}
