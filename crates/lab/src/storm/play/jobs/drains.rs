//! Drains, evacuations, resumes and rolls, as the manual describes them with and without `--share-drains`.

use std::cell::Cell;
use std::fs;

use super::site::Site;
use super::tasks::{Task, join, until};
use crate::storm::check::jobs::{Command, Seconds, State};
use crate::storm::plan::config::jobs::address;
use crate::storm::plan::{Director, Place, RollEnd, Server};
use crate::{Daemon, Host, Signal};

/// A roll's command. It requests a restart of its server by creating a file.
const UPDATE_SCRIPT: &str = "/run/update";
const UPDATE_TIME: Seconds = 4.0;

impl Site {
    fn is_listed(&self, server: Server) -> bool {
        !self.holds(&[State::Deleted, State::Lapsed, State::Unknown], server)
    }

    /// lvs-keepalived(8), EDITING THE TABLE MANUALLY: with a keepalived.conf, a drain or resume ends an edit.
    fn end_manual_edit(&self, server: Server) {
        if self.ledger().has_manual_edit(server) {
            self.set(&[State::Lapsed], server, true);
        }
    }

    /// Runs a command on these directors at the same time, and returns true if it succeeds on all.
    async fn run_at_once(&self, directors: &[Director], kind: Command, line: &str) -> bool {
        let has_succeeded = &Cell::new(true);
        let mut tasks: Vec<Task<'_>> = Vec::new();
        for &director in directors {
            tasks.push(Box::pin(async move {
                if !self.run(director, kind, line).await {
                    has_succeeded.set(false);
                }
            }));
        }
        join(tasks).await;
        has_succeeded.get()
    }

    /// Runs a drain or resume in its place, or on both directors unless they share it.
    async fn order(&self, server: Server, place: Place, kind: Command, line: &str) {
        let directors = self.at(if self.settings.shares_drains() { place } else { Place::Both });
        if !self.run_at_once(&directors, kind, line).await {
            self.set(&[State::Unknown], server, true);
        }
    }

    pub(super) async fn drain(&self, server: Server, place: Place) {
        if !self.is_listed(server) || self.holds(&[State::Drained], server) {
            return self.skip("the server is already out");
        }
        let mut line = format!("tcpcheck drain {}", address(server));
        if self.ledger().has_spare(&[server]) {
            self.set(&[State::Drained], server, true);
        } else if place == Place::Backup && self.master_would_decline(server) {
            let backup = self.at(place)[0];
            self.record().declined = Some((server, backup));
            line += " --force";
        } else {
            return self.skip("no other server would serve");
        }
        self.end_manual_edit(server);
        self.order(server, place, Command::Drain, &line).await;
    }

    /// Returns true if this is the last server, and only the master gets clients.
    fn master_would_decline(&self, server: Server) -> bool {
        let ledger = self.ledger();
        let is_out = |other: &Server| {
            ledger.holds(&[State::Drained, State::Deleted], Some(*other))
                && !ledger.holds(&[State::Job, State::Lapsed, State::Unknown, State::Unread], Some(*other))
        };
        self.settings.shares_drains()
            && !self.settings.has_two_masters()
            && ledger.is_in_service(server)
            && !ledger.held_lately(&[State::Restart, State::Failover], None)
            && self.settings.servers().iter().filter(|other| **other != server).all(is_out)
    }

    /// Repeats a drain that a director may have lost or missed, unless the directors share their drains.
    pub(super) async fn repeat_drain(&self, server: Server) {
        if self.settings.shares_drains() || !self.holds(&[State::Drained], server) || !self.is_listed(server)
        {
            return;
        }
        self.end_manual_edit(server);
        let line = format!("tcpcheck drain {}", address(server));
        if !self.holds(&[State::Evacuated], server) {
            self.order(server, Place::Both, Command::Drain, &format!("{line} --force")).await;
        } else {
            self.order(
                server,
                Place::Both,
                Command::Evacuate(server),
                &format!("{line} --evacuate --wait 5m"),
            )
            .await;
        }
    }

    pub(super) async fn evacuate(&self, server: Server, place: Place) {
        if !self.is_listed(server)
            || self.holds(&[State::Evacuated], server)
            || !self.ledger().has_spare(&[server])
        {
            return self.skip("the server is already out, or no other one would serve");
        }
        self.end_manual_edit(server);
        self.set(&[State::Drained, State::Moved], server, true);

        // Each master must evacuate its own clients.
        let line = format!("tcpcheck drain {} --evacuate --wait 5m", address(server));
        let kind = Command::Evacuate(server);
        let is_at_once = place == Place::Both || self.settings.has_two_masters();
        let first = self.at(if is_at_once { Place::Both } else { Place::Master });
        let mut has_succeeded = self.run_at_once(&first, kind, &line).await;
        if !self.settings.shares_drains() || place == Place::Backup {
            for director in self.pair().into_iter().filter(|director| !first.contains(director)) {
                has_succeeded = has_succeeded && self.run(director, kind, &line).await;
            }
        }

        if has_succeeded {
            self.set(&[State::Evacuated], server, true);
            self.set(&[State::LeftByRoll], server, false);
            let spans = self.begin(&[State::Down, State::Off], Some(server));
            self.switched_off.borrow_mut().insert(server, spans);
        } else {
            self.resume(server, Place::Both).await;
        }
    }

    pub(super) async fn resume(&self, server: Server, place: Place) {
        let is_declined = self.ledger().declined.is_some_and(|(declined, _)| declined == server);
        if self.holds(&[State::Deleted], server) || !(is_declined || self.holds(&[State::Drained], server)) {
            return self.skip("the server is not drained");
        }
        let spans = self.switched_off.borrow_mut().remove(&server);
        self.end(&spans.unwrap_or_default());
        self.end_manual_edit(server);

        let line = format!("tcpcheck resume {}", address(server));
        if self.holds(&[State::Zero, State::Outage, State::Lapsed], server) {
            self.order(server, place, Command::Drain, &line).await;
        } else {
            self.order(server, place, Command::Resume(server), &format!("{line} --wait 1m")).await;
        }
        self.record().declined.take_if(|_| is_declined);
        self.set(&[State::Drained, State::Moved, State::Evacuated, State::LeftByRoll], server, false);
    }

    /// Returns those servers that a roll accepts, as long as another one serves.
    fn rollable(&self, wanted: &[Server]) -> Vec<Server> {
        let (ledger, mut servers) = (self.ledger(), Vec::new());
        for &server in wanted {
            let is_repeated = ledger.holds(&[State::LeftByRoll], Some(server));
            let is_ready = (ledger.is_in_service(server) || is_repeated)
                && !ledger.holds(&[State::Down, State::Zero, State::Deleted, State::Lapsed], Some(server));
            if is_ready && ledger.has_spare(&[&servers[..], &[server]].concat()) {
                servers.push(server);
            }
        }
        servers
    }

    pub(super) async fn roll(&self, end: RollEnd, wanted: &[Server]) {
        self.wait_for_daemons().await;
        let servers = self.rollable(if end == RollEnd::Succeeds { wanted } else { &wanted[..1] });
        // tcpcheck(8): a roll stops if its host lacks a VIP of the server's services.
        if servers.is_empty() || self.settings.has_second_vip() {
            return self.skip("the roll would be refused");
        }
        for &server in &servers {
            self.end_manual_edit(server);
            self.set(&[State::Drained, State::Moved], server, true);
        }

        let (master, began, running) = (self.pair()[0], self.now(), self.begin(&[State::Roll], None));
        let host = self.host(master).expect("the master is up");
        let rest = if end == RollEnd::Fails { "exit 1" } else { "exec sleep 6" };
        host.write(UPDATE_SCRIPT, &format!(": >{UPDATE_SCRIPT}-$1; {rest}"));
        let addresses: Vec<_> = servers.iter().map(|server| address(*server)).collect();
        let line = format!("tcpcheck roll --grace 30s {} -- sh {UPDATE_SCRIPT}", addresses.join(" "));
        let roll = self.spawn(master, &line).expect("the master is up");
        let has_updated = self.serve_updates(&host, &roll, end, &servers).await;
        let result = self.finish(master, &roll).await;

        self.end(&running);
        let is_planned_failure = has_updated && end != RollEnd::Succeeds;
        if let (Err(output), false) = (&result, is_planned_failure) {
            self.report(Command::Roll.check_failure(
                &self.ledger(),
                began,
                &format!("on {master}: {output}"),
            ));
        }
        for server in servers {
            self.clean_up_after_roll(server, result.is_ok(), is_planned_failure).await;
        }
    }

    /// Restarts each server when the roll's command asks for it. Returns true if that has happened.
    async fn serve_updates(&self, host: &Host, roll: &Daemon, end: RollEnd, servers: &[Server]) -> bool {
        let (mut has_updated, deadline) = (false, self.now() + 600.0);
        until(|| {
            let has_exited = !roll.running();
            for &server in servers {
                if fs::remove_file(host.path(&format!("{UPDATE_SCRIPT}-{}", address(server)))).is_ok() {
                    has_updated = true;
                    self.record().begin_for(State::Down, Some(server), UPDATE_TIME);
                }
            }
            if has_updated && end == RollEnd::Killed {
                roll.signal(Signal::SIGKILL);
            }
            has_exited || self.now() > deadline
        })
        .await;
        has_updated
    }

    async fn clean_up_after_roll(&self, server: Server, has_succeeded: bool, stays_drained: bool) {
        // Without shared drains, the admin has drained the server on the backup too.
        let is_drained_elsewhere = self.holds(&[State::LeftByRoll], server) && !self.settings.shares_drains();
        if stays_drained {
            self.set(&[State::LeftByRoll], server, true);
            if !self.settings.shares_drains() {
                let line = format!("tcpcheck drain {}", address(server));
                if !self.run(self.at(Place::Backup)[0], Command::Drain, &line).await {
                    self.set(&[State::Unknown], server, true);
                }
            }
        } else if has_succeeded && !is_drained_elsewhere {
            self.set(&[State::Drained, State::Moved, State::LeftByRoll], server, false);
        } else {
            self.resume(server, Place::Both).await;
        }
    }
}
