//! The tcpcheck daemon on a real IPVS table: restarts, external changes, invalid configurations and checks via the
//! VIP.

mod config_errors;
mod control;
mod dry_run;
mod health;
mod limits;
mod notify;
mod saved_table;
mod table;
mod via_vip;

use lab::{Daemon, Host};

/// Lists the IPVS table in a loop until it is dropped.
struct Sampler(Daemon);

impl Sampler {
    fn start(director: &Host) -> Self {
        Self(director.spawn(&["sh", "-c", "while sleep 0.02; do echo $(ipvsadm -Sn); done"]))
    }

    /// Returns all listings so far.
    fn samples(&self) -> Vec<String> {
        self.0.lines().into_iter().map(|l| l.text).collect()
    }
}
