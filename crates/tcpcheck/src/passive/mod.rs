//! Passive failure detection ("suspicion"): diverts new clients from a failed real server before its health check removes it.
//!
//! 1. A server gets a fast probe, which is a bare connection attempt, only when its new connections stay half-open
//!    ([`stall_detection`]).
//! 2. Unless a fault is confirmed, it gets no other fast probe for a minute ([`fast_probe`]).
//! 3. A refusal, or two probes without a response, make the server a suspect until a probe or a check passes.
//! 4. A suspect gets weight 0 only where that is harmless for the scheduler and half of the weight remains
//!    (`monitor::divert_suspects`).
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
