//! Corrects the backup's persistence templates that name another real server than the master's.
//!
//! The kernel refreshes a template that it receives, but never changes its server. A client that has moved on
//! the master would therefore return to its old server in a failover. There is no request that deletes a
//! template, so the backup sends sync records to its own kernel:
//!
//! 1. [`ledger`] remembers each client's server. A record with another server makes a round due ([`rounds`]).
//! 2. A round lists the kernel's table. Only a template that is listed with the wrong server is touched.
//! 3. On a former master, a template cannot expire while it controls connections. Copies replace those.
//! 4. The stale template gets a timeout of one second. Once it has expired, the master's record replaces it.
//!
//! [`corrections`] decides on the records of steps 2 to 4, and [`repair`] does the I/O.
//!
//! Rounds repeat until one finds nothing. A record from the master during that second renews the stale
//! template, so the master limits how often its kernel sends them (`kernel::refresh_period`).

mod corrections;
mod ledger;
mod repair;
mod rounds;
mod services;

pub(super) use repair::Repair;
pub(super) use services::needs_refresh_period;
