//! The options that name the candidates.

use std::path::PathBuf;

use clap::{ValueEnum, ValueHint};
use lvs_protocol::candidates::Kind;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Sources {
    /// Recommended: edit a copy of the rules, the options or both, and install it only if it passes the tests
    #[arg(long, value_name = "FILES", num_args = 0..=1, default_missing_value = "rules")]
    #[arg(conflicts_with_all = ["rules", "options"])]
    pub(super) edit: Option<Selection>,
    /// Test this file, and install it as the rules file if it passes; "-" is standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) rules: Option<PathBuf>,
    /// Test this file, and install it as /etc/default/lvs-tools if it passes; "-" is standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) options: Option<PathBuf>,
}

/// The files that the editor opens.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Selection {
    Rules,
    Options,
    Both,
}

impl Sources {
    /// Returns true if the run is about the installed files.
    pub(crate) fn is_empty(&self) -> bool {
        self.edit.is_none() && self.rules.is_none() && self.options.is_none()
    }

    pub(crate) fn is_edit(&self) -> bool {
        self.edit.is_some()
    }
}

impl Selection {
    pub(super) fn includes(self, kind: Kind) -> bool {
        matches!((self, kind), (Self::Both, _) | (Self::Rules, Kind::Rules) | (Self::Options, Kind::Options))
    }
}
