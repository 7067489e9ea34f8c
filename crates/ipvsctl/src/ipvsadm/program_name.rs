//! Selects the behavior by program name. Under ipvsadm's names, the program also reproduces ipvsadm's bugs.

use std::path::Path;

use lvs_core::rule::Dialect;

/// The name under which the program was invoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProgramName {
    /// `ipvsctl`, or any name not listed here.
    Ipvsctl,
    Ipvsadm,
    Save,
    Restore,
}

impl ProgramName {
    /// Returns the variant that matches the file name in `argv[0]`.
    pub(crate) fn of(name: &str) -> Self {
        match Path::new(name).file_name().and_then(|n| n.to_str()) {
            Some("ipvsadm") => Self::Ipvsadm,
            Some("ipvsadm-save") => Self::Save,
            Some("ipvsadm-restore") => Self::Restore,
            _ => Self::Ipvsctl,
        }
    }

    /// Returns the program name that prefixes messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ipvsctl => "ipvsctl",
            Self::Ipvsadm => "ipvsadm",
            Self::Save => "ipvsadm-save",
            Self::Restore => "ipvsadm-restore",
        }
    }

    /// Returns true if the program must match ipvsadm exactly, including its bugs.
    pub(crate) fn emulates_ipvsadm(self) -> bool {
        self != Self::Ipvsctl
    }

    pub(crate) fn dialect(self) -> Dialect {
        if self.emulates_ipvsadm() { Dialect::Ipvsadm } else { Dialect::Ours }
    }
}
