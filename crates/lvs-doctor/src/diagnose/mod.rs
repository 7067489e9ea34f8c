//! Turns the evidence about one host into a report, with one module per source of problems. These modules do no I/O.

mod fixes;
mod host;
mod roles;
mod safeguards;
mod services;
mod vrrp;

pub(crate) use roles::diagnose;

#[cfg(test)]
mod tests;
