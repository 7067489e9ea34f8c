//! The jobs that restart, release or reboot a director.

use super::director::has_safe_defaults;
use super::site::{Lock, Site};
use super::tasks::until;
use crate::storm::check::jobs::{Command, Seconds, State};
use crate::storm::plan::{Director, Place, Program};
use crate::storm::play::disk::Disk;
use crate::storm::play::process::Process;

/// The time in which a director that has started or resumed joins the election and the connection sync.
const JOIN_TIME: Seconds = 6.0;
const RELEASE_TIME: Seconds = 5.0;
const REBOOT_TIME: Seconds = 10.0;
const SYNC_TIMEOUT: Seconds = 60.0;
const STOP_TIMEOUT: Seconds = 60.0;

impl Site {
    /// Returns false if the backup could not serve, because it has drained the last server.
    fn may_fail_over(&self) -> bool {
        let may = self.ledger().declined.is_none();
        if !may {
            self.skip("the backup has no server");
        }
        may
    }

    async fn stop(&self, director: Director, program: Program, how: fn(&mut Process)) {
        let process =
            self.directors.borrow_mut().get_mut(&director).and_then(|host| host.processes.remove(&program));
        let Some(mut process) = process else { return };
        how(&mut process);
        let deadline = self.now() + STOP_TIMEOUT;
        until(|| !process.is_running() || self.now() > deadline).await;
        process.reap();
    }

    fn start(&self, director: Director, program: Program) {
        self.directors.borrow_mut().get_mut(&director).expect("no reboot during a restart").start(program);
    }

    /// tcpcheck(8), "Limits of the original ipvsadm": its edits are adopted only while the daemon runs.
    fn forget_unread_edits(&self) {
        for &server in self.settings.servers() {
            if self.holds(&[State::Unread], server) {
                self.set(&[State::Unknown], server, true);
            }
        }
    }

    pub(super) async fn restart(&self, place: Place, program: Program, is_killed: bool) {
        if program == Program::Vrrpd {
            if !self.may_fail_over() {
                return;
            }
            self.wait_for_sync().await;
        }
        let _table = self.lock(vec![Lock::Table]).await;
        for director in self.at(place) {
            let mut spans = self.begin(&[State::Restart], None);
            if program == Program::Vrrpd {
                spans.extend(self.begin(&[State::Failover], None));
            }
            if is_killed {
                self.forget_unread_edits();
                self.stop(director, program, Process::kill).await;
                self.sleep(1.0).await;
            } else {
                self.stop(director, program, Process::terminate).await;
            }
            self.start(director, program);
            self.sleep(if program == Program::Vrrpd { JOIN_TIME } else { 1.0 }).await;
            self.end(&spans);
        }
    }

    /// doc/operating.md: with sticky sessions, first wait until `vrrpd status` says `in sync`.
    async fn wait_for_sync(&self) {
        // keepalived confirms nothing.
        if self.settings.runs_keepalived(Director::D2) {
            return;
        }
        let deadline = self.now() + SYNC_TIMEOUT;
        while self.settings.is_on("sync") && self.now() < deadline {
            if self
                .attempt(self.pair()[0], "vrrpd status")
                .await
                .is_ok_and(|status| status.contains("in sync"))
            {
                return;
            }
            self.sleep(5.0).await;
        }
    }

    pub(super) async fn release(&self) {
        self.wait_for_sync().await;
        if !self.may_fail_over() {
            return;
        }
        let (master, spans) = (self.pair()[0], self.begin(&[State::Failover], None));
        if self.settings.runs_keepalived(master) {
            self.stop(master, Program::Vrrpd, Process::terminate).await;
            self.sleep(RELEASE_TIME).await;
            self.start(master, Program::Vrrpd);
        } else {
            self.run(master, Command::Release, "vrrpd release --require-successor").await;
            self.sleep(RELEASE_TIME).await;
            self.run(master, Command::Release, "vrrpd resume").await;
        }
        self.sleep(JOIN_TIME).await;
        self.end(&spans);
    }

    pub(super) async fn reboot(&self) {
        let _table = self.lock(vec![Lock::Table]).await;
        if !self.may_fail_over() {
            return;
        }
        self.save().await;
        let (backup, mut spans) = (self.pair()[1], self.begin(&[State::Restart], None));
        if self.settings.has_two_masters() {
            spans.extend(self.begin(&[State::Failover], None));
        }

        // The units stop in this order.
        for program in [Program::Vrrpd, Program::Tcpcheck] {
            self.stop(backup, program, Process::terminate).await;
        }
        let director = self.directors.borrow_mut().remove(&backup);
        let disk = director.as_ref().map(|director| Disk::read(&director.host)).unwrap_or_default();
        director.inspect(|director| director.host.power_off());
        self.sleep(REBOOT_TIME).await;
        self.boot(backup, &disk);

        for &server in self.settings.servers() {
            // A keepalived.conf cannot save an edit.
            if self.ledger().has_manual_edit(server) {
                self.set(&[State::Lapsed], server, true);
            }
            // With a rules file, drains outlast a reboot.
            if !self.settings.has_rules() || !has_safe_defaults() {
                self.repeat_drain(server).await;
            }
        }
        self.sleep(JOIN_TIME).await;
        self.end(&spans);
    }
}
