//! Applies actions to the cluster and records their expected effect.

use lvs_core::addr::Family;

use super::Cluster;
use super::director::DirectorHost;
use super::disk::Disk;
use super::network::set_link;
use super::process::Loaded;
use crate::storm::check::Outcome;
use crate::storm::plan::topology::{MAIN_MARK, NIC};
use crate::storm::plan::{
    Action, Corruption, DaemonOp, Director, DrainMode, HostOp, Instance, Layout, Node, Program, Server,
    Setting, Software, UpDown,
};

impl Cluster {
    /// Applies an action, or skips it if it does not apply to this cluster.
    pub fn apply(&mut self, action: &Action) {
        if !self.has_target(action) || self.spares(action) {
            return self.journal.note(format!("> {action} (skipped)"));
        }
        self.review_evacuations();
        self.journal.note(format!("> {action}"));
        match *action {
            Action::Set(setting) => self.set(setting),
            Action::Daemon(op, director, program) => {
                if op == DaemonOp::Stop && self.director(director).is_supervised() {
                    // The stop clears the IPVS table.
                    self.expected.disturb_director(director);
                }
                if (op, program) == (DaemonOp::Kill, Program::Vrrpd) {
                    self.expected.kill_vrrpd(director);
                }
                self.director(director).operate(op, program);
            }
            // These have players of their own.
            Action::Site(..) | Action::Job(_) => {}
            Action::Host(op, director) => self.operate_host(op, director),
            Action::Corrupt(director, corruption) => self.rewrite_config(director, Some(corruption)),
            Action::Release(director, target) => self.set_released(director, target, true),
            Action::Resume(director, target) => self.set_released(director, target, false),
            Action::Drain(director, server, mode) => self.set_drained(director, server, Some(mode)),
            Action::Undrain(director, server) => self.set_drained(director, server, None),
            Action::Evacuate(server) => self.evacuate(server),
            Action::Weight(director, server, weight) => self.set_weight(director, server, weight),
            Action::Link(director, state) => {
                self.expected.disturb_director(director);
                set_link(&self.director(director).host, NIC, state == UpDown::Up);
            }
            Action::Cable(node, state) => {
                match node {
                    Node::Director(director) => self.expected.disturb_director(director),
                    Node::Server(server) => self.expected.disturb_server(server),
                    Node::Client | Node::Sorry => {}
                }
                self.network.set_cable(node, state == UpDown::Up);
            }
            Action::Script(director, state) => {
                self.expected.set_script_fails(director, state == UpDown::Down);
                self.director(director).set_script_fails(state == UpDown::Down);
            }
            Action::Service(server, state) => {
                self.expected.set_service_up(server, state == UpDown::Up);
                let node = self.expected.settings.host_of(server);
                match state {
                    UpDown::Up => self.start_service(node),
                    UpDown::Down => drop(self.services.remove(&node)),
                }
            }
            Action::Cut(from, to) => self.cut(from, to),
            Action::Join(from, to) => self.network.set_cut((from, to), false),
            Action::Shell(node, ref command) => self.journal.note(self.hosts[&node].sh(command).to_string()),
        }
    }

    /// Returns true if the hosts and daemons that an action names exist.
    fn has_target(&self, action: &Action) -> bool {
        let settings = &self.expected.settings;
        let exists = |director: &Director| self.directors.contains_key(director);
        let runs = |director, program| exists(director) && settings.programs().contains(&program);
        match action {
            Action::Set(_) => true,
            Action::Job(_) => false,
            Action::Daemon(_, director, program) => runs(director, *program),
            Action::Host(HostOp::Clear, director) => runs(director, Program::Tcpcheck),
            Action::Host(HostOp::Flush, director)
            | Action::Release(director, _)
            | Action::Resume(director, _) => runs(director, Program::Vrrpd),
            Action::Site(_, d) => exists(d) && settings.is_compared(),
            Action::Host(_, d) | Action::Corrupt(d, _) | Action::Link(d, _) | Action::Script(d, _) => {
                exists(d)
            }
            Action::Drain(d, server, _) | Action::Undrain(d, server) | Action::Weight(d, server, _) => {
                exists(d) && settings.servers().contains(server)
            }
            // The command would include the IPv6 address, whose drains the judge does not follow.
            Action::Evacuate(server) => {
                settings.shares_drains() && settings.servers().contains(server) && !settings.is_on("ipv6")
            }
            Action::Service(server, _) => settings.servers().contains(server),
            Action::Cable(node, _) | Action::Shell(node, _) => self.hosts.contains_key(node),
            Action::Cut(from, to) | Action::Join(from, to) => from.iter().chain(to).all(exists),
        }
    }

    /// Returns true if the action must be skipped: it is a fault that would only test keepalived, or it would take the
    /// last director out of service or abort a handover in a schedule without faults.
    fn spares(&mut self, action: &Action) -> bool {
        match *action {
            _ if self.expected.settings.is_compared() => false,
            // The drop-in serves a corrupt file as far as keepalived does, which compared sites cover.
            Action::Corrupt(director, _) => self.director(director).software != Software::Daemons,
            Action::Daemon(DaemonOp::Stop, director, Program::Tcpcheck)
                if self.director(director).is_supervised() =>
            {
                self.spares(&Action::Daemon(DaemonOp::Stop, director, Program::Vrrpd))
            }
            Action::Host(HostOp::Replug | HostOp::Fill | HostOp::Flush, director) => {
                self.expected.settings.runs_keepalived(director)
            }
            // A second SIGTERM tells vrrpd not to wait for its successor.
            Action::Daemon(DaemonOp::Stop, director, Program::Vrrpd)
                if self.expected.settings.is_on("planned")
                    && !self.director(director).is_responsive(Program::Vrrpd) =>
            {
                true
            }
            Action::Daemon(DaemonOp::Stop, director, Program::Vrrpd) | Action::Release(director, _) => {
                let mut others = self.directors.iter_mut().filter(|(id, _)| **id != director);
                self.expected.settings.is_on("planned")
                    && !others.any(|(id, other)| {
                        !self.expected.may_be_released(*id) && other.is_responsive(Program::Vrrpd)
                    })
            }
            _ => false,
        }
    }

    pub(super) fn director(&mut self, director: Director) -> &mut DirectorHost {
        self.directors.get_mut(&director).expect("a director of this cluster")
    }

    fn cut(&mut self, from: Option<Director>, to: Option<Director>) {
        let is_server = |d: &Director| self.services.contains_key(&Node::Director(*d));
        let cuts_off_servers = from.is_none() || to.is_none() || from.iter().chain(&to).any(is_server);
        for director in from.into_iter().chain(to).filter(|_| cuts_off_servers) {
            self.expected.disturb_director(director);
        }
        self.network.set_cut((from, to), true);
    }

    fn set(&mut self, setting: Setting) {
        self.expected.set(setting);
        for director in self.directors.values_mut().filter(|director| !director.is_corrupt) {
            director.write_config(&self.expected.settings, None, setting.readers());
        }
    }

    fn rewrite_config(&mut self, director: Director, corruption: Option<Corruption>) {
        if corruption.is_some() || self.director(director).is_corrupt {
            // A daemon that starts with a corrupt file omits the invalid instances and services.
            self.expected.change_instances();
            self.expected.disturb_running_table(director);
            self.expected.disturb_director(director);
            let settings = self.expected.settings.clone();
            self.director(director).write_config(&settings, corruption, Program::ALL);
        }
    }

    fn operate_host(&mut self, op: HostOp, director: Director) {
        let node = Node::Director(director);
        if matches!(op, HostOp::Reboot | HostOp::Replug | HostOp::Fill | HostOp::Clear) {
            self.expected.disturb_director(director);
        }
        if op == HostOp::Fill {
            self.expected.fill_run(director);
        }
        match op {
            HostOp::Flush => self.director(director).flush(),
            HostOp::Repair => self.rewrite_config(director, None),
            HostOp::Fill | HostOp::Free => self.director(director).set_run_full(op == HostOp::Fill),
            HostOp::Clear => drop(self.director(director).run("ipvsctl -C")),
            HostOp::Replug => {
                self.director(director).expect_missing_interface();
                if self.expected.settings.text("original").parse() == Ok(director) {
                    // keepalived starts its sync daemon in a race with the deletion, which must end alike on both sites.
                    set_link(&self.hosts[&node], NIC, false);
                    crate::pause(crate::SECONDS / 5);
                }
                self.network.replug(node, &self.hosts[&node]);
            }
            HostOp::Reboot => {
                let disk = Disk::read(&self.hosts[&node]);
                self.evacuations.reboot(director);
                self.directors.remove(&director).into_iter().for_each(DirectorHost::power_off);
                self.services.remove(&node);
                self.expected.reboot(director);
                self.boot_director(director, &disk);
            }
        }
    }

    fn set_released(&mut self, director: Director, target: Option<Instance>, released: bool) {
        let name = target.map(|instance| self.expected.settings.instance_name(instance));
        let host = self.director(director);
        let outcome =
            host.request(Program::Vrrpd, if released { "release" } else { "resume" }, name.as_deref());
        let reload_pending = host.is_corrupt || host.loaded(Program::Vrrpd) != Some(Loaded::Current);
        self.expected.set_released(director, target, released, outcome, reload_pending);
    }

    fn set_drained(&mut self, director: Director, server: Server, mode: Option<DrainMode>) {
        let address = self.expected.settings.host_of(server).address(Family::Inet);
        let (command, argument) = match mode {
            Some(DrainMode::Graceful) => ("drain", format!("{address} force")),
            Some(DrainMode::Now) => ("drain", format!("{address} now force")),
            None => ("resume", address.to_string()),
        };
        if mode.is_none() {
            self.evacuations.end(Node::Server(server));
        }

        let outcome = self.director(director).request(Program::Tcpcheck, command, Some(&argument));
        if self.expected.settings.shares_drains() {
            self.record_shared_drain(director, server, mode, outcome);
        } else {
            self.expected.set_drained(director, server, mode, outcome);
        }
    }

    fn set_weight(&mut self, director: Director, server: Server, weight: Option<u32>) {
        let service = self.expected.settings.services()[0];
        let endpoint = service.endpoint(self.expected.settings.host_of(server));
        let target = match (self.expected.settings.text("target"), self.layout()) {
            ("mark", Layout::Nat) => format!("-f {MAIN_MARK} -r {endpoint}"),
            ("mark", _) => format!("-f {MAIN_MARK} -r {}", endpoint.addr),
            _ => format!("-t {} -r {endpoint}", service.vip),
        };
        let (_, method) = service.method();
        let command =
            weight.map_or(format!("ipvsctl -d {target}"), |w| format!("ipvsctl -e {target} {method} -w {w}"));
        let is_recorded = self.layout() == Layout::Rules;
        if self.director(director).is_run_full() {
            // ipvsctl may then change only the kernel, which knows no drains.
            self.evacuations.end(Node::Server(server));
        }
        let host = self.director(director);
        host.has_unsaved_edits |= is_recorded;
        let is_noticed = host.is_responsive(Program::Tcpcheck) || is_recorded;
        let output = host.output_of(&command);
        let outcome = match (output.status == 0, is_noticed) {
            (false, _) if output.stderr.contains("only the kernel was changed") => Outcome::Unknown,
            (false, _) => Outcome::Refused,
            (true, true) => Outcome::Accepted,
            (true, false) => Outcome::Unknown,
        };
        if !is_noticed {
            self.expected.disturb_director(director);
        }
        self.expected.set_weight(director, server, weight, outcome);
    }
}
