//! The files that `check --plan DIRECTORY` reads in place of the installed ones, so that lvs-apply can test them first.
//!
//! The substitution holds for the whole process, because many functions read the options, and all must see the same ones.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use lvs_core::conf;

/// The size limit of an options file.
pub(crate) const MAX_OPTIONS_BYTES: usize = 1 << 20;

/// The name of an empty file beside rules that come from the editor. See [`restores_table`].
pub const EDIT_MARKER: &str = ".edited";

static DIRECTORY: OnceLock<PathBuf> = OnceLock::new();

/// A file that lvs-apply can install.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The file of `tcpcheck watch --rules`.
    Rules,
    /// /etc/default/lvs-tools.
    Options,
}

impl Kind {
    /// Returns the name of its copy in the directory, which is also that of its option in lvs-apply.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rules => "rules",
            Self::Options => "options",
        }
    }

    /// Returns the largest size that the daemons read.
    pub fn max_bytes(self) -> usize {
        match self {
            Self::Rules => conf::MAX_FILE_BYTES,
            Self::Options => MAX_OPTIONS_BYTES,
        }
    }

    /// Returns the path of the copy that replaces the installed file in this process, if there is one.
    pub fn substitute(self) -> Option<String> {
        let path = DIRECTORY.get()?.join(self.name());
        path.exists().then(|| path.display().to_string())
    }
}

/// Returns true if the copy of the rules replaces the running table even if it has the loaded rules.
///
/// An editor's copy does not, because it stands for no more than what the admin has changed in it.
pub fn restores_table() -> bool {
    Kind::Rules.substitute().is_some() && DIRECTORY.get().is_some_and(|path| !path.join(EDIT_MARKER).exists())
}

/// Makes this process read the copies in a directory, whose path must be absolute. Only the first call has an effect.
pub(crate) fn read_from(directory: &Path) {
    DIRECTORY.get_or_init(|| directory.to_owned());
}
