//! The exit statuses of the ipvsadm-compatible interface.

use lvs_core::ipvs::IpvsError;
use lvs_core::rule::ParseError;

/// The exit status for missing IPVS, missing privileges or an invalid command line.
pub(crate) const USAGE: u8 = 2;

/// The exit status for a request that the kernel rejected, or invalid option syntax.
pub(crate) const REFUSED: u8 = 255;

/// The exit status for listing a service that does not exist, and for read and output errors.
pub(crate) const MISSING: u8 = 1;

/// An error message with the exit status that it causes.
#[derive(Debug)]
pub(crate) struct ExitError {
    pub(crate) status: u8,
    pub(crate) text: String,
    /// True if `ipvsadm -R` stops at this error.
    pub(crate) ends_restore: bool,
}

impl ExitError {
    pub(crate) fn new(status: u8, text: impl Into<String>) -> Self {
        Self { status, text: text.into(), ends_restore: true }
    }
}

impl From<ParseError> for ExitError {
    fn from(error: ParseError) -> Self {
        Self { status: error.status, text: error.text, ends_restore: error.ends_restore }
    }
}

/// Converts an error from reading the table.
impl From<IpvsError> for ExitError {
    fn from(e: IpvsError) -> Self {
        Self::new(MISSING, e.text)
    }
}
