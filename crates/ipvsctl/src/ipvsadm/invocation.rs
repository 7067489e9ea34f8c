//! The state and exit statuses of one ipvsadm-style invocation.

use std::mem::ManuallyDrop;

use lvs_core::ipvs::{Info, IpvsError};
use lvs_core::rule::ParseError;
use lvs_core::sys::netlink::ipvs::Client;

use crate::ipvsadm::program_name::ProgramName;
use crate::output::{OutputBuffer, print_error};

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

/// The kernel connection and output buffer of one invocation.
pub(crate) struct Invocation {
    pub(crate) program: ProgramName,
    pub(crate) client: Client,
    pub(crate) info: Info,
    pub(crate) out: OutputBuffer,
    /// Returns the part of `-h` that lists the subcommands.
    pub(crate) subcommand_help: fn() -> String,
}

impl Invocation {
    /// Connects to the kernel's IPVS.
    pub(crate) fn open(program: ProgramName, subcommand_help: fn() -> String) -> Result<Self, ExitError> {
        let mut client = Client::open().map_err(|e| ExitError::new(USAGE, e.to_string()))?;
        let info = client.info().map_err(|e| ExitError::new(USAGE, e.text))?;
        Ok(Self { program, client, info, out: OutputBuffer::new(), subcommand_help })
    }

    /// Flushes the output, prints any error and returns the exit status.
    ///
    /// The session is leaked on purpose: the process exits next, which frees memory faster.
    pub(crate) fn finish(self, result: Result<u8, ExitError>) -> u8 {
        let mut invocation = ManuallyDrop::new(self);
        let written = invocation.out.finish();
        let status = match result {
            Ok(status) => status,
            Err(failure) => {
                print_error(invocation.program.name(), &failure.text);
                failure.status
            }
        };
        match written {
            Ok(()) => status,
            Err(e) => {
                print_error(invocation.program.name(), format!("standard output: {e}"));
                MISSING
            }
        }
    }
}
