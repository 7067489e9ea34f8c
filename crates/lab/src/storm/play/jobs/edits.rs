//! The jobs that change the table, the configuration file or a sysctl.

use super::site::{Lock, Site};
use crate::fixtures::programs;
use crate::storm::check::Invariant;
use crate::storm::check::jobs::{Command, Seconds, State};
use crate::storm::plan::config::jobs::{self as config, address};
use crate::storm::plan::{Director, Server, Service, Sysctl, Tool};
use crate::storm::play::network::write_sysctls;

/// tcpcheck's resync interval, and a second for the commands.
const RESYNC_TIME: Seconds = 6.0;
/// The time that a script allows for open connections.
const SCRIPT_PAUSE: Seconds = 3.0;
/// A script stops only the application, unless the server is down for longer than this.
const LONGEST_RESTART: Seconds = 10.0;
const CANDIDATE_FILE: &str = "/run/new-rules";
const SAVED_SYSCTLS: &str = "/etc/sysctl.d/90-lvs-director.conf";

impl Site {
    /// Edits a server in all services of both directors, and returns false if the job does not apply.
    pub(super) async fn edit(&self, server: Server, tool: Tool, weight: Option<u32>) -> bool {
        let _table = self.lock(vec![Lock::Table]).await;
        if let Some(reason) = self.obstacle_to_edit(server, tool, weight) {
            self.skip(reason);
            return false;
        }
        for (director, line) in self.begin_edit(server, tool, weight) {
            if !self.run(director, Command::Edit(server), &line).await {
                self.set(&[State::Unknown], server, true);
            }
        }
        self.end_edit(server, tool).await;
        true
    }

    fn obstacle_to_edit(&self, server: Server, tool: Tool, weight: Option<u32>) -> Option<&'static str> {
        let (ledger, has_rules) = (self.ledger(), self.settings.has_rules());
        // The original ipvsadm sees neither a server that has been removed, nor a weight of 0 that tcpcheck has set.
        // With a keepalived.conf, neither does ipvsctl.
        let is_hidden = ledger.held_lately(&[State::Down, State::Drained], Some(server));
        if ledger.table().get(&server).copied() == weight {
            Some("the table already says so")
        } else if weight.unwrap_or(0) == 0 && !ledger.has_spare(&[server]) {
            Some("no other server would serve")
        } else if ledger.holds(&[State::Lapsed, State::Unknown], Some(server)) {
            Some("the server's entry is unknown")
        } else if (is_hidden || ledger.declined.is_some()) && (tool == Tool::Ipvsadm || !has_rules) {
            Some("the kernel may not have the server's own entry")
        } else if !has_rules && !ledger.file.contains_key(&server) {
            Some("the server would have no check")
        } else {
            None
        }
    }

    /// Records an edit, and returns its commands.
    fn begin_edit(&self, server: Server, tool: Tool, weight: Option<u32>) -> Vec<(Director, String)> {
        let is_listed = self.ledger().table().contains_key(&server);
        let (action, options) = match weight {
            Some(weight) => (if is_listed { "-e" } else { "-a" }, format!(" -g -w {weight}")),
            None => ("-d", String::new()),
        };
        self.record().set_weight(server, weight);

        let mut commands = Vec::new();
        for director in self.pair() {
            // lvs-keepalived(8), EDITING THE TABLE MANUALLY: beside keepalived, only the edits of ipvsctl last.
            let tool = if self.settings.runs_keepalived(director) { Tool::Ipvsctl } else { tool };
            for service in self.settings.services() {
                let line = format!("{tool} {action} {} -r {}{options}", service.selector(), address(server));
                commands.push((director, line));
            }
        }
        commands
    }

    async fn end_edit(&self, server: Server, tool: Tool) {
        if tool == Tool::Ipvsadm {
            self.record().begin_for(State::Unread, Some(server), RESYNC_TIME);
        } else {
            // An edit with ipvsadm is lost in the moment after one with ipvsctl.
            self.sleep(0.5).await;
        }
        self.repeat_drain(server).await;
    }

    pub(super) async fn script(&self, server: Server, tool: Tool, time: Seconds) {
        let weight = self.ledger().table().get(&server).copied().filter(|weight| *weight > 0);
        if weight.is_none() || !self.edit(server, tool, Some(0)).await {
            return;
        }
        self.sleep(SCRIPT_PAUSE).await;
        self.stop_server(server, time, time > LONGEST_RESTART);
        self.sleep(time).await;

        // tcpcheck(8), "Removed servers": without resets, a server that has left to free its sticky clients or
        // UDP flows returns only when a check passes, and a script with the original ipvsadm must wait for that.
        let may_have_left = self.settings.has_rules()
            && !self.settings.has_reset_after()
            && (self.settings.is_on("sticky") || self.settings.is_on("udp"));
        if may_have_left && tool == Tool::Ipvsadm {
            self.sleep(self.settings.check_time()).await;
        }

        // The script does not test the result. With keepalived, the server returns with its weight even if this fails.
        let _table = self.lock(vec![Lock::Table]).await;
        for (director, line) in self.begin_edit(server, tool, weight) {
            let _ = self.attempt(director, &line).await;
        }
        self.end_edit(server, tool).await;
        if !self.ledger().has_manual_edit(server) {
            self.set(&[State::Lapsed], server, false);
        }
    }

    /// Stops a server's application or its host, although it may have clients.
    pub(super) fn stop_server(&self, server: Server, time: Seconds, is_off: bool) {
        for state in [State::Down, State::Outage].into_iter().chain(is_off.then_some(State::Off)) {
            self.record().begin_for(state, Some(server), time);
        }
    }

    pub(super) fn hang_server(&self, server: Server, time: Seconds) {
        self.stop_server(server, time, false);
        self.record().begin_for(State::Hung, Some(server), time);
    }

    /// Saves the table. The caller holds [`Lock::Table`].
    pub(super) async fn save(&self) {
        if !self.settings.has_rules() {
            return;
        }
        for director in self.pair() {
            self.run(director, Command::Save, "ipvsctl save").await;
        }
        let table = self.ledger().table().clone();
        self.record().file = table;
    }

    pub(super) async fn apply(&self, server: Server, weight: Option<u32>) {
        let _table = self.lock(vec![Lock::Table]).await;
        if let Some(reason) = self.obstacle_to_apply(server, weight) {
            return self.skip(reason);
        }
        self.record().set_weight(server, weight);
        let file = self.ledger().table().clone();
        self.record().file = file.clone();

        let installs = self.settings.has_rules() && programs::offers("lvs-apply --help", "--rules");
        let (path, option) = if installs {
            (CANDIDATE_FILE, format!("--rules {CANDIDATE_FILE}"))
        } else {
            (config::path(&self.settings), "--strict".to_owned())
        };
        for director in self.pair().into_iter().rev() {
            let host = self.host(director).expect("no reboot during an edit");
            host.write(path, &config::render(&self.settings, director, &file));
            let is_applied = self.run(director, Command::Apply, &format!("lvs-apply --yes {option}")).await
                || self.attempt(director, &format!("lvs-apply --yes --force {option}")).await.is_ok();
            if !is_applied {
                self.begin(&[State::Unknown], None);
            }
        }
        self.repeat_drain(server).await;
    }

    fn obstacle_to_apply(&self, server: Server, weight: Option<u32>) -> Option<&'static str> {
        let ledger = self.ledger();
        if ledger.file.get(&server).copied() == weight {
            Some("the file already says so")
        } else if weight.unwrap_or(0) == 0 && !ledger.has_spare(&[server]) {
            Some("no other server would serve")
        } else if ledger.holds(&[State::Lapsed, State::Unknown], None)
            || self.settings.servers().iter().any(|server| ledger.has_manual_edit(*server))
        {
            Some("the admin does not know what the file would change")
        } else {
            None
        }
    }

    /// Sets and saves a sysctl, with the two steps of doc/balancing.md.
    pub(super) async fn set_sysctl(&self, name: Sysctl) {
        let _table = self.lock(vec![Lock::Table]).await;
        self.record().set(State::Set(name), None, true);
        for director in self.pair() {
            let host = self.host(director).expect("no reboot during an edit");
            write_sysctls(&host, &[(&format!("ipv4/vs/{name}"), 1)]);
            if self.run(director, Command::Save, "ipvsctl settings --persist").await {
                let is_saved = host.read(SAVED_SYSCTLS).contains(&format!("{name} = 1"));
                let detail = || format!("the admin's value is lost: {director} has not saved {name} = 1");
                self.report(Invariant::Sysctls.require(is_saved, detail));
            }
        }
    }

    pub(super) async fn edit_other_service(&self, server: Server, weight: u32) {
        let _table = self.lock(vec![Lock::Table]).await;
        if !self.settings.is_on("other-service") || self.ledger().other_table[&server] == weight {
            return self.skip("there is nothing to change");
        }
        self.record().other_table.insert(server, weight);
        self.set(&[State::OtherZero], server, weight == 0);
        for director in self.pair() {
            let line =
                format!("ipvsadm -e {} -r {} -g -w {weight}", Service::Other.selector(), address(server));
            self.run(director, Command::Edit(server), &line).await;
        }
    }
}
