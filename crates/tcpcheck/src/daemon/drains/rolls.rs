//! Knows whether a roll or an evacuation is running on this host, and which rolls have ended without resuming their server.
//!
//! Such a command keeps a connection to the daemon open, so its end shows at once, even after a kill.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use lvs_core::sys::poll::Interest;
use lvs_core::time::Time;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{Drained, encode_response};

use super::sharing::Sharing;
use crate::control::roll_state::roll_state;
use crate::daemon::ROLL;
use crate::drain::evacuation::{Visibility, is_mark};
use crate::engine::Engine;
use crate::monitor::Monitor;
use crate::plan::Moves;
use crate::scale_out::by_vip::LocalVips;

/// How often to find out whether this director has got the VIPs of a roll's server. It is also the time in which a
/// command connects to a new daemon.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// The rolls and evacuations of this host.
pub(in crate::daemon) struct Rolls {
    command: Option<UnixStream>,
    moves: Moves,
    /// The stopped rolls' servers of which this director sees all clients.
    finishable: BTreeSet<Drained>,
    first_review: Time,
    next_review: Option<Time>,
}

impl Rolls {
    pub(in crate::daemon) fn new(now: Time) -> Self {
        let first_review = now + REVIEW_INTERVAL;
        Self {
            command: None,
            moves: Moves::default(),
            finishable: BTreeSet::new(),
            first_review,
            next_review: None,
        }
    }

    pub(in crate::daemon) fn moves(&self) -> &Moves {
        &self.moves
    }

    pub(in crate::daemon) fn is_running(&self) -> bool {
        self.command.is_some()
    }

    /// Accepts a command that evacuates these servers, or none for a roll.
    pub(in crate::daemon) fn attend(
        &mut self,
        mut connection: UnixStream,
        evacuating: Vec<Drained>,
        engine: &Engine,
    ) -> io::Result<()> {
        engine.watch(&connection, ROLL, Interest::Read)?;
        connection.write_all(encode_response(anyhow::Ok(String::new())).as_bytes())?;
        self.command = Some(connection);
        self.moves =
            Moves { has_command: true, evacuating: evacuating.into_iter().collect(), ..Moves::default() };
        self.finishable.clear();
        Ok(())
    }

    /// Returns true if the command has just ended.
    pub(in crate::daemon) fn notice_end(&mut self, now: Time) -> bool {
        // The command sends nothing after its request.
        let has_ended = |connection: &mut UnixStream| {
            !connection.read(&mut [0]).is_err_and(|e| e.kind() == ErrorKind::WouldBlock)
        };
        if self.command.take_if(has_ended).is_none() {
            return false;
        }
        self.moves = Moves::default();
        self.review_soon(now);
        true
    }

    /// Returns when [`Self::review`] should run next.
    pub(in crate::daemon) fn deadline(&self) -> Option<Time> {
        self.next_review
    }

    /// Records that the drains or the configuration have changed.
    pub(in crate::daemon) fn review_soon(&mut self, now: Time) {
        self.next_review = Some(now.max(self.first_review));
    }

    /// Finds the sticky servers whose roll has ended. Returns true if they have changed.
    ///
    /// A roll runs where the VIPs are. So with shared drains, any other director waits, and takes over with the VIPs.
    pub(in crate::daemon) fn review(
        &mut self,
        monitor: &Monitor,
        sharing: Option<&Sharing>,
        now: Time,
    ) -> bool {
        let rolled: Vec<_> = rolling_sticky_servers(monitor).filter(|_| !self.is_running()).collect();
        self.next_review = (!rolled.is_empty() && sharing.is_some()).then(|| now + REVIEW_INTERVAL);

        let cluster = sharing.map(|sharing| sharing.cluster(now));
        let mut stopped = BTreeSet::new();
        self.finishable.clear();
        for server in rolled {
            let seen = cluster
                .as_ref()
                .map_or(Visibility::All, |cluster| certain_visibility(monitor, server, cluster));
            stopped.extend((seen != Visibility::None).then_some(server));
            self.finishable.extend((seen == Visibility::All).then_some(server));
        }
        std::mem::replace(&mut self.moves.stopped, stopped) != self.moves.stopped
    }

    /// Iterates over the servers whose evacuation this director may declare for all.
    pub(in crate::daemon) fn finishable(&self) -> impl Iterator<Item = Drained> {
        self.finishable.iter().copied()
    }
}

fn certain_visibility(monitor: &Monitor, server: Drained, cluster: &Confirmations) -> Visibility {
    // A firewall mark has no VIP, so only vrrpd knows whether its clients pass through this director.
    let has_mark = monitor.services.table_entries(server).any(|(key, _)| is_mark(&key));
    if cluster.is_starting || (has_mark && !cluster.is_master) {
        return Visibility::None;
    }
    visibility(monitor, server, cluster)
}

/// Returns how many clients of a server pass through this director.
pub(super) fn visibility(monitor: &Monitor, server: Drained, cluster: &Confirmations) -> Visibility {
    let (Ok(host), Ok(state)) = (LocalVips::read(), roll_state(monitor, server)) else {
        return Visibility::None;
    };
    let keys: Vec<_> = monitor.services.table_entries(server).map(|(key, _)| key).collect();
    Visibility::of(&keys, |vip| host.directs(vip, &state.real_servers), cluster)
}

/// Iterates over the servers of persistent services that a roll has drained, and that are not evacuated.
fn rolling_sticky_servers(monitor: &Monitor) -> impl Iterator<Item = Drained> {
    let is_sticky = |index: usize| {
        let service = &monitor.services()[index];
        service.keys().iter().any(|key| service.options(key).persistence.is_some())
    };
    let rolling = monitor.drains().of_rolls().difference(monitor.drains().evacuated()).copied();
    rolling.filter(move |server| monitor.services.with_server(*server).any(is_sticky))
}
