//! Access to the kernel's IPVS table during a handover.

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::sys::netlink::ipvs::{Client, OpenError};

/// Exists while the IPVS module is loaded. A netlink query would load the module as a side effect.
pub(crate) const IPVS: &str = "/proc/net/ip_vs";
/// The pause between periodic table reads is at least this multiple of a read's duration, to leave time for VRRP.
pub(super) const READ_PAUSE_FACTOR: u32 = 20;

/// A failure to read or change the IPVS table.
#[derive(Debug, thiserror::Error)]
pub(super) enum TableError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Request(#[from] IpvsError),
}

pub(super) fn open() -> Result<Client, TableError> {
    Ok(Client::open()?)
}

pub(super) fn apply(client: &mut Client, ops: &[Op]) -> Result<(), TableError> {
    Ok(client.apply(ops).into_iter().collect::<Result<(), _>>()?)
}

/// Applies one operation. The error has the kernel's error number.
pub(super) fn apply_op(op: Op) -> Result<(), IpvsError> {
    let client = Client::open().map_err(|e| IpvsError { errno: 0, text: e.to_string() });
    client?.apply(&[op]).into_iter().collect()
}
