//! Applies operations to the running table, and passes to the kernel what gives no clients to a withheld server.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};
use lvs_core::ipvs::{Ipvs, IpvsError};
use nix::libc::{EEXIST, ENOENT, ESRCH};

use super::{Withheld, rule_text};

/// The running table during an edit.
pub(super) struct Edit {
    pub table: Table,
    /// The rules before `-C`, while no service has been added since.
    pub cleared: Option<String>,
    pub withheld: Withheld,
}

impl Edit {
    /// Applies `ops`, with the results that they would have on a host without health checks.
    ///
    /// The exception is the addition of a server that the kernel does not list. It succeeds, as a script expects.
    pub(super) fn load(&mut self, kernel: &mut impl Ipvs, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        let mut owned: BTreeSet<_> = self.table.services.keys().copied().collect();
        let mut unlisted = self.unlisted_servers(kernel, ops);
        let mut sent = OpList::default();
        // For each operation, its index in `sent`.
        let mut positions = Vec::with_capacity(ops.count());
        for index in 0..ops.count() {
            let op = ops.at(index);
            if let Op::AddService(key, _) = op {
                owned.insert(key);
            }
            let is_owned = op.service().is_some_and(|key| owned.contains(key));
            let for_kernel = if is_owned { self.for_kernel(op) } else { Some(op) };
            positions.push(for_kernel.is_some().then_some(sent.count()));
            if let Some(op) = for_kernel {
                sent.push(op);
            }
        }
        let Loaded { refused, stopped } = kernel.load(&sent, stop);
        let mut errors: BTreeMap<_, _> = refused.into_iter().collect();
        let (mut refused, mut left) = (Vec::new(), Vec::new());
        for (index, position) in positions.into_iter().enumerate() {
            let mut op = ops.at(index);
            if let (None, Op::AddServer(key, endpoint, server)) = (position, &op) {
                if unlisted.remove(&(*key, *endpoint)) && self.has_server(key, endpoint) {
                    op = Op::EditServer(*key, *endpoint, *server);
                }
            }

            let result = match (position, &stopped) {
                (_, Some((unsent, _))) if position.is_none_or(|at| unsent.binary_search(&at).is_ok()) => {
                    left.push(index);
                    continue;
                }
                (Some(at), _) => self.follow_kernel(&op, errors.remove(&at)),
                (None, _) if self.owns(&op) => self.record(&op),
                // The `-A` before it has failed, so the service is missing or belongs to another program.
                (None, _) => kernel.apply(&[op]).remove(0),
            };
            if let Err(error) = result {
                refused.push((index, error));
            }
        }
        Loaded { refused, stopped: stopped.map(|(_, why)| (left, why)) }
    }

    /// Returns true if `op` concerns a service of the running table.
    pub(super) fn owns(&self, op: &Op) -> bool {
        op.service().is_some_and(|key| self.table.services.contains_key(key))
    }

    fn has_server(&self, key: &ServiceKey, endpoint: &Endpoint) -> bool {
        self.table.services.get(key).is_some_and(|entry| entry.servers.contains_key(endpoint))
    }

    /// Returns the servers that `ops` adds although the running table has them, and that the kernel lacks.
    fn unlisted_servers(&self, kernel: &mut impl Ipvs, ops: &dyn Ops) -> BTreeSet<(ServiceKey, Endpoint)> {
        let mut servers = BTreeSet::new();
        for index in 0..ops.count() {
            let Op::AddServer(key, endpoint, _) = ops.at(index) else { continue };
            if self.withheld.contains(&key, endpoint) && self.has_server(&key, &endpoint) {
                servers.insert((key, endpoint));
            }
        }
        if servers.is_empty() {
            return servers;
        }

        let Ok(listed) = kernel.read() else { return BTreeSet::new() };
        servers.retain(|(key, endpoint)| {
            listed.services.get(key).is_none_or(|entry| !entry.servers.contains_key(endpoint))
        });
        servers
    }

    /// Returns the form in which the kernel gets an operation on the running table, if it gets any.
    fn for_kernel(&self, op: Op) -> Option<Op> {
        match op {
            // The kernel refuses these thresholds, and supplies the error.
            Op::AddServer(.., server) if server.lower > server.upper => Some(op),
            Op::AddServer(key, endpoint, _) if self.withheld.contains(&key, endpoint) => None,
            Op::EditServer(key, endpoint, server) if self.withheld.contains(&key, endpoint) => {
                Some(Op::EditServer(key, endpoint, Server { weight: 0, ..server }))
            }
            Op::EditService(key, mut service) => {
                let mut servers = self.table.services.get(&key).into_iter().flat_map(|e| e.servers.keys());
                if servers.any(|endpoint| self.withheld.contains(&key, *endpoint)) {
                    service.enable_fallback();
                }
                Some(Op::EditService(key, service))
            }
            _ => Some(op),
        }
    }

    /// Updates the running table after the kernel has accepted `op` or rejected it with `error`.
    fn follow_kernel(&mut self, op: &Op, error: Option<IpvsError>) -> Result<(), IpvsError> {
        if let Some(error) = error {
            let changes_server = matches!(op, Op::EditServer(..) | Op::DelServer(..));
            let is_missing = error.errno == ESRCH || (error.errno == ENOENT && changes_server);
            return if is_missing && self.owns(op) { self.record(op) } else { Err(error) };
        }
        match op {
            // The running table has this service already if another program has cleared the kernel's table.
            Op::AddService(key, service) => {
                self.table.services.insert(*key, ServiceEntry::new(service.clone()));
                self.cleared = None;
            }
            Op::AddServer(key, endpoint, server) | Op::EditServer(key, endpoint, server) => {
                if let Some(entry) = self.table.services.get_mut(key) {
                    entry.servers.insert(*endpoint, *server);
                }
            }
            Op::Flush if !self.table.services.is_empty() => {
                self.cleared = Some(rule_text(&std::mem::take(&mut self.table)));
            }
            _ => drop(step(&mut self.table, op)),
        }
        Ok(())
    }

    /// Applies an operation to a service of the running table alone.
    fn record(&mut self, op: &Op) -> Result<(), IpvsError> {
        if step(&mut self.table, op) {
            return Ok(());
        }
        Err(IpvsError::of(op, if matches!(op, Op::AddServer(..)) { EEXIST } else { ENOENT }))
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::fake::Fake;

    use super::*;
    use crate::running_table::parse_rules;
    use crate::tcpcheck::rule_line;

    const SERVICE: &str = "-A -t 10.0.0.100:80 -s sh\n";
    const SERVER: &str = "-a -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 1\n";

    fn with_drained_server(rules: &str) -> Edit {
        let withheld = Withheld { drained: ["10.0.0.1".parse().unwrap()].into(), ..Withheld::default() };
        Edit { table: parse_rules(rules), cleared: None, withheld }
    }

    fn ops(lines: &str) -> Vec<Op> {
        lines.lines().map(|line| rule_line(line).unwrap()).collect()
    }

    #[test]
    fn service_of_another_program_gets_the_edit_and_stays_foreign() {
        let (mut edit, mut kernel) = (with_drained_server(""), Fake::new(parse_rules(SERVICE)));
        let rules = [SERVICE, SERVER].concat();
        let loaded = edit.load(&mut kernel, &ops(&rules), &mut || None);
        assert_eq!(loaded.refused.len(), 1);
        assert_eq!((rule_text(&kernel.table), edit.table), (rules, Table::default()));
    }

    #[test]
    fn withheld_server_can_be_added_exactly_if_the_kernel_does_not_list_it() {
        let (idle, heavy) = (SERVER.replace("-w 1", "-w 0"), SERVER.replace("-w 1", "-w 5"));
        for (listed, refused, result) in [("", vec![1], &heavy), (idle.as_str(), vec![0, 1], &idle)] {
            let in_kernel = [SERVICE, listed].concat();
            let mut kernel = Fake::new(parse_rules(&in_kernel));
            let mut edit = with_drained_server(&[SERVICE, &idle].concat());

            let loaded = edit.load(&mut kernel, &ops(&[&heavy, SERVER].concat()), &mut || None);

            assert_eq!(loaded.refused.iter().map(|(index, _)| *index).collect::<Vec<_>>(), refused);
            assert_eq!(rule_text(&edit.table), [SERVICE, result].concat());
            assert_eq!(rule_text(&kernel.table), in_kernel);
        }
    }

    #[test]
    fn interrupted_load_records_nothing_that_it_reports_as_not_done() {
        let (mut edit, mut kernel) = (with_drained_server(""), Fake::default());
        let loaded = edit.load(&mut kernel, &ops(&[SERVICE, SERVER].concat()), &mut || Some("stop".into()));
        assert_eq!(loaded.stopped, Some((vec![0, 1], "stop".into())));
        assert_eq!(edit.table, Table::default());
    }

    #[test]
    fn edit_of_a_service_keeps_the_fallback_of_a_drain_only_in_the_kernel() {
        let rules = [SERVICE, SERVER].concat();
        let (mut edit, mut kernel) = (with_drained_server(&rules), Fake::new(parse_rules(&rules)));
        edit.load(&mut kernel, &ops("-E -t 10.0.0.100:80 -s sh"), &mut || None);
        assert!(rule_text(&kernel.table).contains("sh-fallback"));
        assert_eq!(rule_text(&edit.table), rules);
    }
}
