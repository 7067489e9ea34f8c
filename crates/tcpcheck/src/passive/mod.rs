//! Passive failure detection ("suspicion"): diverts new clients from a failed real server before its health check removes it.
//!
//! 1. A server gets a fast probe, which is a bare connection attempt, when its new connections stay half-open
//!    ([`stall_detection`]). Unless a fault is confirmed, that happens at most once a minute ([`fast_probe`]).
//! 2. While it has new clients, it also gets one when a regular attempt is refused or connects late
//!    ([`crate::checks::attempt_history`]).
//! 3. A refused probe, or two SYNs without a response, make the server a suspect until a probe or a check passes.
//! 4. A suspect gets weight 0 only where that is harmless for the scheduler and half of the weight remains
//!    (`monitor::divert_suspects` and `monitor::capacity`).
//! 5. Only the configured retries remove a server, and they start early only if they span a whole `delay_loop`.
//!
//! [`detector`] runs these steps, with [`connection_counts`] as its input and
//! [`sampling_rate`] as its CPU budget.

pub(crate) mod connection_counts;
pub(crate) mod detector;
pub(crate) mod fast_probe;
mod half_open;
pub(crate) mod sampling_rate;
pub(crate) mod stall_detection;
mod witness;
