//! The options that decide how far a run goes.

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct Mode {
    /// Recommended: also refuse what is only likely to fail, and run lvs-doctor afterwards
    #[arg(long)]
    pub strict: bool,
    /// Confirm a change that is right only if it was meant, such as a removal
    #[arg(long, requires = "strict")]
    pub yes: bool,
    /// Stop after the tests, and exit with 0 if they pass
    #[arg(long, short = 'n')]
    pub dry_run: bool,
    /// Apply the changes although a test has failed; without changes, accept an old problem
    #[arg(long, conflicts_with = "dry_run")]
    pub force: bool,
}
