//! Decides which manual edits are kept and for how long, and applies them to the desired table.
//!
//! As in keepalived, an edit lasts until the real server goes down or its configured weight changes.

use lvs_core::addr::Endpoint;
use lvs_core::desired;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey, Table};
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::config::build_checks::ServerId;
use crate::config::entry_endpoint;
use crate::drain::drain_list::DrainList;
use crate::monitor::MonitoredService;
use crate::monitor::service::manual_edits::edit::{
    Change, EditEffect, ServiceChange, entry_key, find, is_undone, owners, same_options,
};
use crate::monitor::service::services::Services;

impl Services {
    /// Iterates over the manual edits of real servers, each with the server's configured weight if it has one.
    pub(crate) fn manual_edits(&self) -> impl Iterator<Item = (&Op, Option<u32>)> {
        let weight = |id| *self.configured(id).weight;
        let changes = self.all().iter().flat_map(|service| service.edits().changes.values());
        changes.map(move |change| (&change.op, change.id.map(weight)))
    }

    /// Records a manual edit and returns its effect, or `None` if the service is not configured.
    pub(crate) fn record_manual_edit(&mut self, op: &Op) -> Option<EditEffect> {
        if let Op::EditService(key, given) = op {
            return self.record_service_edit(*key, given);
        }
        let entry_key = entry_key(op)?;
        let vs = self.owner(&entry_key.0)?;
        let id = find(self[vs].config(), vs, entry_key);
        let (op, effect) = self[vs].classify_edit(op, entry_key, id);
        // The service is applied again, which reverts any part of the edit that is not kept.
        let edits = self.edit(vs).edits_mut();
        edits.is_unsaved = true;
        edits.changes.remove(&entry_key);
        if let Some(op) = op {
            edits.changes.insert(entry_key, Change { op, id });
        }
        Some(effect)
    }

    /// Drops the manual edits of a real server, so that it returns with its configured settings.
    pub(crate) fn forget_manual_edits(&mut self, id: ServerId) {
        self.edit(id.vs).edits_mut().forget(|edited| edited == id);
    }

    /// Drops the manual edits of the servers that a `drain` or `resume` command selects.
    pub(crate) fn replace_manual_edits(&mut self, selected: Drained) {
        let list = DrainList::default().with(selected, DrainMode::Graceful);
        let changes = self.all().iter().flat_map(|service| service.edits().changes.values());
        let edited: Vec<_> = changes.filter_map(|change| change.id).collect();
        for id in edited {
            if list.contains(*self.configured(id).endpoint) {
                self.forget_manual_edits(id);
            }
        }
        self.is_unsaved = true;
    }

    /// Restores edits after a restart or reload, unless the configuration or the table has superseded them.
    pub(crate) fn restore_manual_edits(&mut self, changes: Vec<(Op, Option<u32>)>, found: &Table) {
        let owners = owners(self.all().iter().map(MonitoredService::keys));
        for (op, weight) in changes {
            let Some(entry_key) = entry_key(&op) else { continue };
            let Some(vs) = owners.get(&entry_key.0) else { continue };
            let id = find(self[*vs].config(), *vs, entry_key);
            let is_unchanged = id.map(|id| *self.configured(id).weight) == weight;
            if is_unchanged && !is_undone(&op, weight, found, entry_key) {
                self.edit(*vs).edits_mut().changes.insert(entry_key, Change { op, id });
            }
        }
    }
}

impl MonitoredService {
    /// Iterates over the manual edits of the services, and then over those of their real servers.
    pub(crate) fn manual_edits(&self) -> impl Iterator<Item = Op> {
        let services = self.keys().iter().filter_map(|key| self.edits().services.get(key));
        let servers = self.edits().changes.values().map(|change| change.op.clone());
        services.map(|change| Op::EditService(change.key, change.given.clone())).chain(servers)
    }

    /// Returns the manually set weight of a real server if it is the same in all its services. A deletion counts as 0.
    pub(crate) fn manual_weight(&self, rs: u32) -> Option<u32> {
        if self.edits().changes.is_empty() {
            return None;
        }
        let server = &self.config().real_servers[rs as usize];
        let (endpoint, forward) = (*server.endpoint, *server.forward);
        let keys = self.keys().iter().filter(|key| forward.reaches(key.family(), endpoint.addr));
        let mut weights =
            keys.map(|key| match &self.edits().changes.get(&(*key, entry_endpoint(server, key)))?.op {
                Op::EditServer(.., given) => Some(given.weight),
                _ => Some(0),
            });
        let first = weights.next()?;
        first.filter(|_| weights.all(|weight| weight == first))
    }

    /// Returns true if manual edits keep new clients from a real server in all its services.
    pub(crate) fn is_manually_idle(&self, rs: u32) -> bool {
        self.manual_weight(rs) == Some(0)
    }

    /// Returns the options of one of the IPVS services, including a manual edit.
    pub(crate) fn options(&self, key: &ServiceKey) -> Service {
        match self.edits().services.get(key) {
            Some(change) => change.given.clone(),
            None => desired::service(self.config(), key.family()),
        }
    }

    /// Returns the part of an edit that is kept, and the effect to report.
    fn classify_edit(
        &self,
        op: &Op,
        (key, endpoint): (ServiceKey, Endpoint),
        id: Option<ServerId>,
    ) -> (Option<Op>, EditEffect) {
        let given = if let Op::AddServer(.., server) | Op::EditServer(.., server) = op {
            Some(*server)
        } else {
            None
        };
        let vs = self.config();
        let Some(id) = id else {
            let sorry = vs
                .sorry
                .as_ref()
                .filter(|s| desired::table_endpoint(*s.endpoint, *s.forward, &key) == endpoint);
            return match given {
                _ if sorry.is_some() => (None, EditEffect::Sorry(endpoint)),
                Some(server) => (Some(Op::AddServer(key, endpoint, server)), EditEffect::Unchecked(endpoint)),
                None => (None, EditEffect::AsConfigured),
            };
        };
        let server = &vs.real_servers[id.rs as usize];
        let health = self.server(id.rs).health();
        let own = *server.endpoint;
        match given {
            _ if health.drained => (None, EditEffect::Drained(own)),
            _ if !health.up => (None, EditEffect::Down(own)),
            None => (Some(Op::DelServer(key, endpoint)), EditEffect::StaysOut(own)),
            // A dynamic weight from a check takes precedence over the configured one.
            Some(given) if given.weight == health.weight.unwrap_or(*server.weight) => {
                (None, EditEffect::AsConfigured)
            }
            Some(given) => (Some(Op::EditServer(key, endpoint, given)), EditEffect::Keeps(own, given.weight)),
        }
    }

    /// Applies the manual edits to the desired state of one service.
    pub(crate) fn apply_manual_edits(&self, key: ServiceKey, entry: &mut ServiceEntry) {
        if let Some(change) = self.edits().services.get(&key) {
            entry.service = change.given.clone();
        }
        let lowest = Endpoint::new([0, 0, 0, 0], 0);
        let changes = self.edits().changes.range((key, lowest)..).take_while(|((own, _), _)| *own == key);
        for ((_, endpoint), Change { op, id }) in changes {
            match (op, id) {
                (Op::AddServer(.., server), _) => drop(entry.servers.entry(*endpoint).or_insert(*server)),
                (Op::EditServer(.., given), Some(id)) if self.has_clients(id.rs) => {
                    entry.servers.entry(*endpoint).and_modify(|server| server.weight = given.weight);
                }
                // A server with a manual weight of 0 stays even while the sorry server is active, so its connections continue.
                (Op::EditServer(.., given), Some(id))
                    if given.weight == 0 && self.server(id.rs).health().up =>
                {
                    let server = &self.config().real_servers[id.rs as usize];
                    entry.servers.entry(*endpoint).or_insert_with(|| desired::server(server, 0)).weight = 0;
                }
                (Op::DelServer(..), _) => drop(entry.servers.remove(endpoint)),
                _ => {}
            }
        }
    }

    /// Returns true if a real server is in service, regardless of its weight.
    fn has_clients(&self, rs: u32) -> bool {
        let health = self.server(rs).health();
        !self.is_sorry_active() && health.up && !health.drained && !health.suspected
    }
}

impl Services {
    /// Iterates over the edits of services.
    pub(crate) fn service_edits(&self) -> impl Iterator<Item = &ServiceChange> {
        self.all().iter().flat_map(|service| service.edits().services.values())
    }

    /// Records an edit and returns its effect, or `None` if the service is not configured.
    pub(super) fn record_service_edit(&mut self, key: ServiceKey, given: &Service) -> Option<EditEffect> {
        let (vs, configured) = self.configured_service(&key)?;
        let edits = self.edit(vs).edits_mut();
        edits.is_unsaved = true;
        if same_options(given, &configured) {
            edits.services.remove(&key);
            return Some(EditEffect::AsConfigured);
        }
        edits.services.insert(key, ServiceChange { key, given: given.clone(), configured });
        Some(EditEffect::KeepsOptions)
    }

    /// Restores edits after a restart or reload, unless the configured options have changed. A `quorum_up` script that made
    /// one does not run again.
    pub(crate) fn restore_service_edits(&mut self, saved: impl IntoIterator<Item = ServiceChange>) {
        for change in saved {
            let Some((vs, configured)) = self.configured_service(&change.key) else { continue };
            if configured == change.configured {
                self.edit(vs).edits_mut().services.insert(change.key, change);
            }
        }
    }

    /// Returns the index of a service's virtual server, and its configured options.
    fn configured_service(&self, key: &ServiceKey) -> Option<(u32, Service)> {
        let index = self.owner(key)?;
        Some((index, desired::service(self[index].config(), key.family())))
    }

    /// Returns the index of the virtual server that a service belongs to.
    pub(super) fn owner(&self, key: &ServiceKey) -> Option<u32> {
        Some(self.all().iter().find(|service| service.keys().contains(key))?.index())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::ipvs::table::Server;
    use lvs_core::time::Time;
    use lvs_protocol::tcpcheck::rule_line;

    use super::*;
    use crate::checks::outcome::{Outcome, Reason};
    use crate::config::options::Options;
    use crate::monitor::Monitor;
    use crate::monitor::tests::config;
    use crate::monitor::{NextConfig, SavedState};
    use crate::plan::tests::fixture::planned_table;

    const FILE: &str = "virtual_server 10.0.0.100 80 {\n lb_kind DR\n protocol TCP\n MORE\n\
                        real_server 10.0.0.1 80 {\n weight 2\n TCP_CHECK {\n retry 0\n }\n }\n\
                        real_server 10.0.0.2 80 {\n weight 2\n }\n}\n";

    fn start(edits: &[&str]) -> Monitor {
        start_from(edits, 2, &Table::default())
    }

    /// `weight` is the configured weight of the servers at the time of the edits.
    fn start_from(edits: &[&str], weight: u32, found: &Table) -> Monitor {
        let ops = edits.iter().filter_map(|line| rule_line(line));
        let edits = ops.map(|op| (op.clone(), Some(weight).filter(|_| !matches!(op, Op::AddServer(..)))));
        let saved_state = SavedState { edits: edits.collect(), ..SavedState::default() };
        let file = config(&FILE.replace("MORE", ""));
        Monitor::start(file, Options::default(), saved_state, found, 1, Time::ZERO).0
    }

    fn apply_edit(monitor: &mut Monitor, line: &str) -> EditEffect {
        let line = line.replace("V", "-t 10.0.0.100:80 -r");
        monitor.services.record_manual_edit(&rule_line(&line).expect("a rule")).expect("a configured service")
    }

    /// Lists the real servers by the last byte of their addresses, with their weights.
    fn table(monitor: &Monitor) -> String {
        let services = planned_table(monitor).services;
        let servers = services.values().flat_map(|entry| &entry.servers);
        let word = |(e, s): (&Endpoint, &Server)| {
            format!("{}={}", e.addr.to_string().trim_start_matches("10.0.0."), s.weight)
        };
        servers.map(word).collect::<Vec<_>>().join(" ")
    }

    fn observe(monitor: &mut Monitor, outcome: Outcome) {
        monitor.observe(0, outcome, Time::ZERO + Duration::from_secs(1));
    }

    #[test]
    fn edit_lasts_until_server_goes_down() {
        let mut m = start(&[]);
        let first = Endpoint::new([10, 0, 0, 1], 80);
        for (line, effect, then) in [
            ("-e V 10.0.0.1 -w 0", EditEffect::Keeps(first, 0), "1=0 2=2"),
            ("-e V 10.0.0.1 -w 5", EditEffect::Keeps(first, 5), "1=5 2=2"),
            ("-d V 10.0.0.1:80", EditEffect::StaysOut(first), "2=2"),
        ] {
            assert_eq!((apply_edit(&mut m, line), table(&m)), (effect, then.to_owned()), "{line}");
        }
        observe(&mut m, Outcome::Fail(Reason::Refused));
        assert_eq!(apply_edit(&mut m, "-a V 10.0.0.1 -w 2"), EditEffect::Down(first));
        assert_eq!(table(&m), "2=2", "a server that is down is not added");
        observe(&mut m, Outcome::pass(Duration::ZERO));
        assert_eq!(table(&m), "1=2 2=2");
        apply_edit(&mut m, "-e V 10.0.0.1 -w 0");
        assert_eq!(
            (apply_edit(&mut m, "-e V 10.0.0.1 -w 2"), m.services.manual_edits().count()),
            (EditEffect::AsConfigured, 0)
        );
        apply_edit(&mut m, "-e V 10.0.0.1 -w 0");
        m.services.replace_manual_edits("10.0.0.1".parse().unwrap());
        assert_eq!(table(&m), "1=2 2=2", "drain and resume discard the edit");
    }

    #[test]
    fn edited_hashing_scheduler_gets_its_fallback_flag_during_a_drain() {
        let mut m = start(&[]);
        m.settle();
        assert_eq!(apply_edit(&mut m, "-E -t 10.0.0.100:80 -s sh"), EditEffect::KeepsOptions);
        assert!(m.has_changes());
        let drained = DrainList::default().with("10.0.0.1".parse().unwrap(), DrainMode::Graceful);
        for (drains, has_flag) in [(drained, true), (DrainList::default(), false)] {
            m.set_drains(drains, Time::ZERO);
            let service = planned_table(&m).services.pop_first().unwrap().1.service;
            assert_eq!((service.scheduler.as_str(), service.flags.0 != 0), ("sh", has_flag));
        }
    }

    #[test]
    fn clients_of_an_edited_service_are_not_diverted() {
        for (edit, then) in [("-s wlc", "1=0 2=2"), ("-s dh", "1=2 2=2")] {
            let mut m = start(&[]);
            apply_edit(&mut m, &format!("-E -t 10.0.0.100:80 {edit}"));
            m.set_suspicion(0, Some(Reason::Refused));
            m.settle();
            assert_eq!(table(&m), then);
        }
    }

    #[test]
    fn manual_weight_0_counts_as_drained() {
        let mut m = start(&[]);
        m.settle();
        apply_edit(&mut m, "-e V 10.0.0.2 -w 0");
        m.set_suspicion(0, Some(Reason::Refused));
        m.settle();
        assert_eq!(table(&m), "1=2 2=0", "the last server in service is not diverted");

        let sorry = config(&FILE.replace("MORE", "sorry_server 10.0.0.8 80"));
        let mut m = Monitor::start(
            sorry,
            Options::default(),
            SavedState::default(),
            &Table::default(),
            1,
            Time::ZERO,
        )
        .0;
        m.settle();
        apply_edit(&mut m, "-e V 10.0.0.2 -w 0");
        observe(&mut m, Outcome::Fail(Reason::Refused));
        m.settle();
        assert_eq!(table(&m), "2=0 8=1");
        apply_edit(&mut m, "-e V 10.0.0.2 -w 2");
        m.settle();
        assert_eq!(table(&m), "2=2");
    }

    #[test]
    fn unconfigured_server_stays_until_deleted() {
        let mut m = start(&[]);
        assert_eq!(
            apply_edit(&mut m, "-a V 10.0.0.9 -w 1"),
            EditEffect::Unchecked(Endpoint::new([10, 0, 0, 9], 80))
        );
        assert_eq!(table(&m), "1=2 2=2 9=1");
        assert_eq!(
            (apply_edit(&mut m, "-d V 10.0.0.9:80"), table(&m).as_str()),
            (EditEffect::AsConfigured, "1=2 2=2")
        );
        assert_eq!(
            m.services.record_manual_edit(&rule_line("-d -t 10.0.0.7:80 -r 10.0.0.9:80").unwrap()),
            None
        );
    }

    #[test]
    fn edit_undone_while_stopped_is_not_restored() {
        let first = "-e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 0";
        let found = |apply_edit: &[&str]| {
            let mut m = start(&[]);
            for line in apply_edit {
                self::apply_edit(&mut m, line);
            }
            planned_table(&m)
        };
        assert_eq!(table(&start_from(&[first], 2, &found(&["-e V 10.0.0.1 -w 0"]))), "1=0 2=2");
        assert_eq!(
            table(&start_from(&[first], 2, &found(&[]))),
            "1=2 2=2",
            "the configured weight was restored"
        );
        assert_eq!(
            table(&start_from(&[first], 3, &found(&["-e V 10.0.0.1 -w 0"]))),
            "1=2 2=2",
            "the configured weight has changed"
        );
        let (deleted, added) =
            ("-d -t 10.0.0.100:80 -r 10.0.0.1:80", "-a -t 10.0.0.100:80 -r 10.0.0.9:80 -g -w 1");
        assert_eq!(table(&start_from(&[deleted, added], 2, &found(&[]))), "1=2 2=2");
        let found = found(&["-d V 10.0.0.1:80", "-a V 10.0.0.9 -w 1"]);
        assert_eq!(table(&start_from(&[deleted, added], 2, &found)), "2=2 9=1");
    }

    #[test]
    fn edits_survive_restart_until_config_changes() {
        let lines =
            ["-e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 0", "-a -t 10.0.0.100:80 -r 10.0.0.9:80 -g -w 1"];
        let mut m = start(&lines);
        assert_eq!(table(&m), "1=0 2=2 9=1");
        assert!(m.services.manual_edits().map(|(op, _)| op.to_string()).eq(lines));
        let mut reload = |file: &str| {
            let next = NextConfig::new(&m.current(), config(file));
            m.reload(next, 2, Time::ZERO);
            table(&m)
        };
        assert_eq!(reload(&FILE.replace("MORE", "delay_loop 9")), "1=0 2=2 9=1");
        assert_eq!(reload(&FILE.replace("MORE", "").replace("weight 2", "weight 3")), "1=3 2=3 9=1");
        let more = "real_server 10.0.0.9 80 {\n weight 4\n }";
        assert_eq!(reload(&FILE.replace("MORE", more)), "1=2 2=2 9=4");
    }
}
