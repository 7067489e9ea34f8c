//! The kernel connection and output of one ipvsadm-style invocation.

use std::mem::ManuallyDrop;

use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::ipvs::{Info, IpvsError, ServerState, Stats};
use lvs_core::sys::netlink::ipvs::Client;

use crate::ipvsadm::exit_status::{ExitError, MISSING, USAGE};
use crate::ipvsadm::program_name::ProgramName;
use crate::output::{OutputBuffer, print_error};

/// The kernel connection and output buffer of one invocation.
pub(crate) struct Invocation {
    pub(crate) program: ProgramName,
    pub(crate) client: Client,
    pub(crate) info: Info,
    /// The running table, while `-S` lists it in place of the kernel's.
    pub(crate) listed: Option<Table>,
    pub(crate) out: OutputBuffer,
    /// Returns the part of `--help` that lists the subcommands.
    pub(crate) subcommand_help: fn() -> String,
}

impl Invocation {
    /// Connects to the kernel's IPVS.
    pub(crate) fn open(program: ProgramName, subcommand_help: fn() -> String) -> Result<Self, ExitError> {
        let mut client = Client::open().map_err(|e| ExitError::new(USAGE, e.to_string()))?;
        let info = client.info().map_err(|e| ExitError::new(USAGE, e.text))?;
        Ok(Self { program, client, info, listed: None, out: OutputBuffer::new(), subcommand_help })
    }

    /// Calls `each` with every real server of a service that is being listed.
    pub(crate) fn servers(
        &mut self,
        key: &ServiceKey,
        mut each: impl FnMut(ServerState),
    ) -> Result<(), IpvsError> {
        let Some(table) = &self.listed else { return self.client.servers(key, each) };
        for (&endpoint, &server) in &table.services[key].servers {
            each(ServerState {
                endpoint,
                server,
                active: 0,
                inactive: 0,
                persistent: 0,
                stats: Stats::default(),
            });
        }
        Ok(())
    }

    /// Flushes the output, prints any error and returns the exit status.
    ///
    /// `self` is leaked on purpose: the process exits next, which frees memory faster.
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
