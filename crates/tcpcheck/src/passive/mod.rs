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
//! With `--suspect-after`, an overdue check makes its server a suspect too, without a probe (`monitor::check::overdue_checks`).
//!
//! [`detector`] runs these steps, with [`connection_counts`] as its input and
//! [`sampling_rate`] as its CPU budget.
//!
//! # Probing rules
//!
//! - A stall means that new connections stay half-open and that no connection ends. Above 8192 connections, the kernel's
//!   table is not read, and a sharp rise in active connections counts instead.
//! - Clients that close their connections later, as with HTTP keep-alive, hide a stall. Step 2 covers them. It applies to a
//!   server that has had clients in the last 10 s, and an attempt is late if it is still unconnected after 0.2 s.
//! - For step 2, the check must have passed before, and must test the server's own address and port, or the VIP there. Late
//!   attempts cause no probe if the server's handshakes regularly take that long.
//! - A late attempt counts as the first of the two SYNs in step 3.
//! - A suspect is probed after 3 s, then every 10 s, and when another server of its service becomes a suspect. It is not
//!   probed while its retries run.
//! - With mh, a short timeout counts only if another server responds to a probe that is sent at the same time. A director
//!   that was briefly cut off would otherwise hash differently from its peer, and break the connections that began there.

pub(crate) mod connection_counts;
pub(crate) mod detector;
pub(crate) mod fast_probe;
mod half_open;
mod missing_vip;
pub(crate) mod sampling_rate;
pub(crate) mod stall_detection;
mod witness;
