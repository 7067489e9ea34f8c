//! The [`Ipvs`] trait for reading and changing a table, and its error type.

use crate::ipvs::error_messages;
use crate::ipvs::load::{self, Loaded, Ops, Stop};
use crate::ipvs::plan::Op;
use crate::ipvs::table::{ServiceKey, Table};

/// Access to the IPVS table of one network namespace, implemented by the kernel client and by a fake for tests.
pub trait Ipvs {
    /// Reads the whole table.
    fn read(&mut self) -> Result<Table, IpvsError>;

    /// Applies the operations in order, continuing after failures. Returns one result per operation.
    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>>;

    /// Applies many operations, possibly reordered, with the same results as in sequence. Calls `stop` before sending
    /// each batch.
    fn load(&mut self, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        load::in_order(self, ops, stop)
    }

    /// Returns the services in the kernel's listing order, or nothing if the implementation has no such order.
    fn listed(&mut self) -> Vec<ServiceKey> {
        Vec::new()
    }
}

/// A failed IPVS request, with its errno and a message for the administrator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct IpvsError {
    /// The kernel's errno, positive; 0 if the failure is not the kernel's.
    pub errno: i32,
    /// What is wrong and what to try.
    pub text: String,
}

impl IpvsError {
    /// Creates the error for an operation that the kernel rejected with `errno`.
    pub fn of(op: &Op, errno: i32) -> Self {
        Self { errno, text: error_messages::explain(op, errno) }
    }
}
