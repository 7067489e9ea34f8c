//! The daemon's connection to IPVS. Every write passes through it, so none can miss the sysctl that it needs.

use std::path::PathBuf;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::sys::netlink::ipvs::Client;

use crate::sysctls::reset_after::ResetSysctls;

/// A netlink client, and the sysctls that decide what its deletions do to open connections.
pub(crate) struct Writer {
    pub client: Client,
    pub sysctls: ResetSysctls,
}

impl Writer {
    pub(crate) fn new(client: Client, servers_file: PathBuf) -> Self {
        Self { client, sysctls: ResetSysctls::new(servers_file) }
    }
}

impl Ipvs for Writer {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.client.read()
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        self.sysctls.around_write(&mut self.client, &ops, |client| client.apply(ops))
    }

    fn load(&mut self, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        self.sysctls.around_write(&mut self.client, ops, |client| client.load(ops, stop))
    }
}
