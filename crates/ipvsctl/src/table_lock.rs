//! Makes the subcommands that change or save the table take turns.

use std::io;

use lvs_core::runtime::ownership::table_owner::{Owner, OwnerError};
use lvs_core::sys::lock::Lock;
use lvs_core::sys::{netns, run_dir};

use crate::output::print_error;

/// The right to change the table, until this is dropped.
pub(crate) struct TableLock {
    // Fields are dropped in order, so the table is free when the next ipvsctl gets its turn.
    _owner: Owner,
    _turn: Option<Lock>,
}

impl TableLock {
    /// Waits for other runs of ipvsctl, and claims the table in the name of `who`. Fails if a daemon owns it.
    pub(crate) fn take(who: &str) -> Result<Self, OwnerError> {
        // If the directory is unusable, the claim fails too and explains why.
        let turn = wait_for_turn().ok();
        Ok(Self { _owner: Owner::claim(who)?, _turn: turn })
    }
}

/// Waits for other runs of ipvsctl, and keeps later ones waiting until the result is dropped.
pub(crate) fn wait_for_turn() -> io::Result<Lock> {
    run_dir::prepare(run_dir::LVS.path())?;
    let path = run_dir::LVS.path().join(format!("ipvsctl-{}.lock", netns::name()?));
    if let Some(lock) = Lock::try_take(&path)? {
        return Ok(lock);
    }
    print_error("ipvsctl", "waiting for another ipvsctl to finish its change");
    Lock::take(&path)
}
