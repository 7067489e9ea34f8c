//! The address of the other family of a roll's server, which is drained and resumed with it.
//!
//! It is not held to the roll's preconditions, because a site whose IPv6 is down or on another master must stay able to roll.
//! The update command may drain and resume it too.

use anyhow::{Context, Result, anyhow};
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Client, DrainOwner, Drained, Guard, Request, RollState};

use crate::commands::other_addresses::Machines;
use crate::commands::servers::{recheck, wait_for_all};

pub(super) struct Twin {
    pub server: Drained,
    /// The state before the update.
    before: RollState,
}

impl Twin {
    /// Returns the twin of a server, unless someone else has drained it.
    pub(super) fn of(daemon: &Client, server: Drained) -> Result<Option<Self>> {
        let machines = Machines::read(daemon)?;
        machines.check_twins(daemon, &[server])?;
        let Some(server) = machines.twin(server).map(Drained::Host) else { return Ok(None) };
        let before = daemon.roll_state(server)?;
        Ok((before.drained_by != Some(DrainOwner::Other)).then_some(Self { server, before }))
    }

    /// Drains the address, unless a service needs it. None needs one that is down everywhere.
    pub(super) fn drain(&self, daemon: &Client) -> Result<()> {
        let server = self.server;
        daemon.send(&Request::CanMove(vec![server]))?;
        let guard = if self.before.history.is_up { Guard::Redundant } else { Guard::Off };
        let request = Request::JoinRoll { servers: vec![server], guard };
        let Err(error) = daemon.send(&request) else {
            return Ok(());
        };
        Err(match daemon.roll_state(server)?.needed_by {
            Some(service) => anyhow!(
                "{service} would have too few working servers without {server}, which belongs to the same machine; \
                 see 'tcpcheck status', or first run 'tcpcheck drain --force' for each of its ports"
            ),
            None => error.into(),
        })
    }

    /// Waits until the address has passed its checks after the update. One that was down before need not pass them.
    pub(super) fn wait_for_checks(&self, daemon: &Client, wait: &Wait, updated: Time) -> Result<()> {
        if self.before.history.is_down {
            return recheck(daemon, &[self.server], wait);
        }
        wait_for_all(daemon, &[self.server], wait, |server| {
            Request::Checked(server, clock::now().since(updated))
        })
    }

    /// Resumes the address if it still belongs to the roll.
    pub(super) fn resume(&self, daemon: &Client) -> Result<()> {
        if daemon.roll_state(self.server)?.drained_by == Some(DrainOwner::Roll) {
            daemon.send(&Request::Resume(vec![self.server])).context(self.server)?;
        }
        Ok(())
    }
}
