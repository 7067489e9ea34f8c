//! The routes and rules that vrrpd has installed for one instance or for the static configuration.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::addr::Prefix;
use lvs_core::routing::{Entry, Object, Resolved};
use lvs_core::sys::rtnl::Rtnl;

use crate::config::IpLine;
use crate::host::error::{HostError, log_attempt};
use crate::host::reconciler::change_order::Operation;
use crate::host::reconciler::desired_state::{DesiredState, Presence};

#[derive(Clone, Debug, PartialEq, Eq)]
enum Status {
    New,
    /// The previous run of vrrpd may have installed the route or rule.
    Inherited,
    /// Installed, and the only route with its destination and metric. If someone replaces it, theirs stays in effect.
    Alone,
    /// Installed, possibly in front of or behind another route.
    Beside,
    /// An identical route or rule without vrrpd's protocol number existed already. It is never removed.
    Foreign,
    Failed(HostError),
}

/// The result of an attempt to install a route or rule.
struct Addition {
    status: Status,
    /// True if the kernel lacked the entry.
    is_new: bool,
}

struct Record {
    line: IpLine,
    status: Status,
    /// What has to be removed. Names may mean something else by then.
    installed: Option<Resolved>,
}

/// The state of each route and rule that an owner has tried to install.
#[derive(Default)]
pub(in crate::host) struct InstalledLines {
    records: BTreeMap<Entry, Record>,
    /// The kernel's rules, which are read at most once per pass.
    rules: Option<Vec<Resolved>>,
    /// The next pass verifies all entries, even those with `no_track`.
    checks_all: bool,
    /// The next pass retries the entries that have failed.
    retries_failed: bool,
}

impl InstalledLines {
    /// Notes a static route or rule that the previous run recorded.
    pub(in crate::host) fn inherit(&mut self, line: &IpLine) {
        let record = Record { line: line.clone(), status: Status::Inherited, installed: None };
        self.records.insert(line.entry.clone(), record);
    }

    /// Makes the next pass verify all entries, even those with `no_track`.
    pub(in crate::host) fn request_full_check(&mut self) {
        self.checks_all = true;
    }

    /// Makes the next pass retry the entries that have failed.
    pub(in crate::host) fn request_retry(&mut self) {
        self.retries_failed = true;
    }

    /// Returns the operations that lead to `desired`. With `is_check`, they also verify what is installed. New entries
    /// are added before old ones are removed, unless the kernel might confuse them.
    pub(in crate::host) fn plan(&mut self, desired: &DesiredState, is_check: bool) -> Vec<Operation> {
        self.rules = None;
        let checks_all = std::mem::take(&mut self.checks_all);
        let retries_failed = std::mem::take(&mut self.retries_failed) || checks_all || is_check;
        let is_checked = |line: &IpLine| checks_all || (is_check && !line.no_track);
        let kept: BTreeSet<&Entry> = desired.kept_ip_lines().iter().map(|line| &line.entry).collect();
        let mut obsolete: Vec<&Entry> = self.records.keys().filter(|entry| !kept.contains(entry)).collect();
        let remove = |entry: &Entry| Operation::RemoveIpLine(Box::new(entry.clone()));
        let mut operations = Vec::new();
        for (index, line) in
            desired.ip_lines.iter().enumerate().filter(|_| desired.presence == Presence::Present)
        {
            match self.status(line) {
                Status::New => {
                    operations
                        .extend(obsolete.iter().copied().filter(|old| old.overlaps(&line.entry)).map(remove));
                    obsolete.retain(|old| !old.overlaps(&line.entry));
                }
                Status::Alone | Status::Beside | Status::Foreign if !is_checked(line) => continue,
                Status::Failed(_) if !retries_failed => continue,
                _ => {}
            }
            operations.push(Operation::AddIpLine(index));
        }
        operations.extend(obsolete.into_iter().rev().map(remove));
        operations
    }

    /// Installs a route or rule unless it exists. Returns true if it had gone missing and is back.
    pub(in crate::host) fn install(&mut self, owner: &str, line: &IpLine, rtnl: &mut Rtnl) -> bool {
        let record = self.records.remove(&line.entry);
        let (before, mut installed) = record.map_or((Status::New, None), |r| (r.status, r.installed));
        let result = self.add(line, &before, &mut installed, rtnl);
        let is_restored = matches!(before, Status::Alone | Status::Beside)
            && matches!(result, Ok(Addition { is_new: true, .. }));
        let status = result.map_or_else(Status::Failed, |addition| addition.status);
        log_attempt(owner, line, before.error(), status.error());
        self.records.insert(line.entry.clone(), Record { line: line.clone(), status, installed });
        is_restored
    }

    /// Installs a route or rule, and updates `installed`. Adding a route is also the test for its
    /// existence, because listing a large routing table would delay advertisements.
    fn add(
        &mut self,
        line: &IpLine,
        before: &Status,
        installed: &mut Option<Resolved>,
        rtnl: &mut Rtnl,
    ) -> Result<Addition, HostError> {
        let new = rtnl.resolve(&line.entry)?;
        if let Some(old) = installed.take_if(|old| *old != new) {
            rtnl.remove_entry(&old)?;
        }

        let is_rule = line.object == Object::Rule;
        if is_rule && self.rules.is_none() {
            self.rules = Some(rtnl.rules()?);
        }
        let is_known_rule = is_rule && self.rules.iter().flatten().any(|found| new.is_rule(found));
        let added = if is_known_rule { None } else { Self::add_to_kernel(&new, before, rtnl)? };

        let is_new = added.is_some();
        let is_ours = line.is_marked() || installed.is_some() || *before == Status::Inherited;
        let status = match added {
            Some(status) => status,
            None if *before == Status::Alone => Status::Alone,
            None if is_ours => Status::Beside,
            None => return Ok(Addition { status: Status::Foreign, is_new }),
        };

        if is_rule && !is_known_rule {
            self.rules.get_or_insert_default().push(new.clone());
        }
        *installed = Some(new);
        Ok(Addition { status, is_new })
    }

    /// Returns the status of the entry if the kernel has added it.
    fn add_to_kernel(new: &Resolved, before: &Status, rtnl: &mut Rtnl) -> Result<Option<Status>, HostError> {
        let is_alone = rtnl.add_entry(new, true)?;
        if is_alone {
            return Ok(Some(Status::Alone));
        }
        // The existing route is ours, or a replacement that must stay in effect.
        if *before == Status::Alone {
            return Ok(None);
        }

        let is_beside = rtnl.add_entry(new, false)?;
        Ok(is_beside.then_some(Status::Beside))
    }

    /// Removes a route or rule, or passes it on to another owner that needs it.
    pub(in crate::host) fn remove(
        &mut self,
        owner: &str,
        entry: &Entry,
        heir: Option<&mut Self>,
        rtnl: &mut Rtnl,
    ) {
        let Some(record) = self.records.remove(entry) else { return };
        let Some(installed) = &record.installed else { return };
        if let Some(heir) = heir {
            heir.records.insert(entry.clone(), record);
            return;
        }
        self.rules.iter_mut().for_each(|rules| rules.retain(|found| !installed.is_rule(found)));
        if let Err(e) = rtnl.remove_entry(installed) {
            log::error!("{owner}: cannot remove {}: {e}", record.line);
        }
    }

    /// Notes that a route was deleted and not replaced, so that ours is restored even if the host has another one by then.
    pub(in crate::host) fn on_deleted(&mut self, destinations: &BTreeSet<Prefix>) {
        for record in self.records.values_mut().filter(|record| record.status == Status::Alone) {
            if record.line.entry.route_destination().is_some_and(|to| destinations.contains(&to)) {
                record.status = Status::Beside;
            }
        }
    }

    fn status(&self, line: &IpLine) -> &Status {
        self.records.get(&line.entry).map_or(&Status::New, |record| &record.status)
    }

    /// Returns why a route or rule could not be installed.
    pub(in crate::host) fn error(&self, line: &IpLine) -> Option<&HostError> {
        self.status(line).error()
    }

    pub(in crate::host) fn has_failed(&self) -> bool {
        self.records.values().any(|record| record.status.error().is_some())
    }

    /// Returns the routes and rules that vrrpd has installed or is about to install.
    pub(in crate::host) fn owned<'a>(
        &'a self,
        desired: &'a DesiredState,
    ) -> impl Iterator<Item = &'a IpLine> {
        let lines = self.records.values().map(|record| &record.line).chain(&desired.ip_lines);
        lines.filter(|line| *self.status(line) != Status::Foreign)
    }
}

impl Status {
    fn error(&self) -> Option<&HostError> {
        if let Self::Failed(error) = self { Some(error) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::routes_and_rules::tests::route;

    /// Returns the operations for an owner that has installed `old`, as `+INDEX` and `-LINE`.
    fn plan(old: &[&str], new: &[&str], presence: Presence, is_check: bool) -> Vec<String> {
        let mut lines = InstalledLines::default();
        old.iter().for_each(|text| lines.inherit(&route(text)));
        lines.records.values_mut().for_each(|record| record.status = Status::Alone);
        let ip_lines = new.iter().map(|text| route(text)).collect();
        let desired = DesiredState { presence, ip_lines, ..DesiredState::default() };
        let describe = |operation| match operation {
            Operation::AddIpLine(index) => format!("+{index}"),
            Operation::RemoveIpLine(entry) => {
                format!("-{}", old.iter().find(|t| route(t).entry == *entry).unwrap())
            }
            other => panic!("{other:?}"),
        };
        lines.plan(&desired, is_check).into_iter().map(describe).collect()
    }

    #[test]
    fn an_old_route_is_removed_first_only_if_the_new_one_has_its_destination() {
        let (old, new) =
            (["default dev a", "10.1.0.0/16 dev a"], ["10.2.0.0/16 dev a", "src 10.0.0.1 0.0.0.0/0 dev a"]);
        assert_eq!(
            plan(&old, &new, Presence::Present, false),
            ["+0", "-default dev a", "+1", "-10.1.0.0/16 dev a"]
        );
    }

    #[test]
    fn another_notation_changes_nothing() {
        let (old, new) = (["default dev a"], ["dev a to 0.0.0.0/0 table main metric 0"]);
        assert_eq!(plan(&old, &new, Presence::Present, false), [""; 0]);
        assert_eq!(plan(&old, &new, Presence::Present, true), ["+0"]);
    }

    #[test]
    fn only_a_master_installs_routes() {
        let (old, new) = (["default dev a"], ["default dev a", "10.2.0.0/16 dev a"]);
        assert_eq!(plan(&old, &new, Presence::Lingering, true), [""; 0]);
        assert_eq!(plan(&old, &new, Presence::Imminent, true), ["-default dev a"]);
    }
}
