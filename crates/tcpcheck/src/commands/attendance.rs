//! Tells the daemon that a roll or an evacuation is running, for as long as this process lives.

use std::io::Read;
use std::time::Duration;

use lvs_core::sys::clock::sleep;
use lvs_core::sys::process::thread;
use lvs_protocol::tcpcheck::{Client, Drained};

use super::confirmation::overlap;

/// A roll sets this variable to the current server for its update command.
pub(super) const IN_ROLL: &str = "TCPCHECK_IN_ROLL";

const STACK_BYTES: usize = 256 << 10;
const RECONNECT_DELAY: Duration = Duration::from_millis(50);

/// Returns true if a roll's update command has started this process.
pub(super) fn is_in_roll() -> bool {
    std::env::var_os(IN_ROLL).is_some()
}

/// Returns true if a drain of `servers` belongs to a roll. One that names the roll's own server takes that from it instead.
pub(super) fn joins_roll(servers: &[Drained]) -> bool {
    let own = std::env::var(IN_ROLL).ok().and_then(|own| own.parse().ok());
    own.is_some_and(|own| !servers.iter().any(|server| overlap(*server, own)))
}

/// Begins the evacuation of `servers`, or a roll if there are none. Fails if another such command is running.
pub(super) fn attend(daemon: &Client, servers: &[Drained]) -> anyhow::Result<()> {
    let mut connection = Some(daemon.attend(servers)?);
    let (daemon, servers) = (daemon.clone(), servers.to_vec());
    thread::start("attend", STACK_BYTES, move || {
        loop {
            // The read returns when the daemon stops. Its successor must learn of this command too.
            match connection {
                Some(mut open) => _ = open.read(&mut [0]),
                None => sleep(RECONNECT_DELAY),
            }
            connection = daemon.attend(&servers).ok();
        }
    })?;
    Ok(())
}
