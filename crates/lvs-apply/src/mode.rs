//! The options that decide how far a run goes.

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct Mode {
    /// Confirm a change that is right only if it was meant, such as a removal
    #[arg(long)]
    pub yes: bool,
    /// Stop after the tests, and exit with 0 if they pass
    #[arg(long, short = 'n')]
    pub dry_run: bool,
    /// Apply the changes although a test has failed or needs confirmation; without changes, accept an old problem
    #[arg(long, conflicts_with = "dry_run")]
    pub force: bool,
    #[arg(skip)]
    pub origin: Origin,
    /// True for `--edit`.
    #[arg(skip)]
    pub has_editor: bool,
}

/// Where the tested files come from. Each variant needs more confirmations than the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// They were edited in place.
    #[default]
    Installed,
    /// They are copies of regular files, or come from the editor.
    Copy,
    /// The rules come from a pipe, so their end may be missing.
    Stream,
}
