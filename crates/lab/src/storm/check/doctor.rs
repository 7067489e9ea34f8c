//! The verdict of `lvs-doctor` must agree with the model of the cluster, and with what its clients experience.

use serde_json::Value;

use super::{Expected, Invariant, Snapshot, Violation, table};
use crate::storm::plan::{Instance, Layout, Node};

/// The doctor's report on one host.
pub(crate) struct Diagnosis {
    pub(crate) node: Node,
    /// The output of `lvs-doctor --json`.
    pub(crate) report: Value,
    /// True if the configuration was rewritten after one of the host's daemons read it.
    pub(crate) has_unread_config: bool,
}

impl Diagnosis {
    /// Returns a violation for the first problem or missing check that is not true of the converged cluster.
    pub(crate) fn check_no_alarm(&self, expected: &Expected) -> Option<Violation> {
        let violation = |what: String| Invariant::Doctor.violated(format!("{} reports {what}", self.node));
        let (Some(problems), Some(unknown)) =
            (self.report["problems"].as_array(), self.report["unknown"].as_array())
        else {
            return Some(violation("nothing".to_owned()));
        };
        let runs_keepalived =
            matches!(self.node, Node::Director(id) if expected.settings.runs_keepalived(id));
        let untrue = problems.iter().filter(|problem| !self.is_true(expected, problem));
        let unchecked = unknown.iter().filter(|check| !(runs_keepalived && check["subject"] == "keepalived"));
        untrue
            .chain(unchecked)
            .next()
            .map(|found| violation(format!("{}: {}", found["code"], found["cause"])))
    }

    fn is_true(&self, expected: &Expected, problem: &Value) -> bool {
        let settings = &expected.settings;
        let (code, subject) = (problem["code"].as_str().unwrap_or_default(), &problem["subject"]);
        // Real servers have a route to the one client, but no default route.
        if code == "no-gateway" {
            return settings.servers().iter().any(|server| settings.host_of(*server) == self.node);
        }
        let Node::Director(director) = self.node else { return false };
        let mut services = settings.services().into_iter();
        match code {
            "config-changed" => self.has_unread_config,
            "conn_tab_bits" => settings.get::<u32>("closed") > 0,
            "changed-by-hand" => expected.may_be_edited(director),
            // The doctor runs after all drains have ended.
            "directors-differ" => settings.directors().iter().any(|id| expected.may_be_edited(*id)),
            "quorum-lost" => services.any(|service| {
                *subject == service.to_string() && table::may_lack_quorum(expected, director, service)
            }),
            // `--follow-checks`, after an edit that leaves the VIP without a server.
            "tracker-failed" if settings.layout() == Layout::Rules => services
                .filter(|service| service.vip.addr == Instance::A.vip())
                .all(|service| table::may_lack_quorum(expected, director, service)),
            "no-usable-server" => services.any(|service| {
                *subject == service.to_string() && table::may_lack_servers(expected, director, service)
            }),
            // The IPv6 service may be configured without its VRRP instance.
            "vip-not-moved" | "no-holder" => {
                let mut moved = settings.instances().into_iter().flat_map(|instance| settings.vips(instance));
                services.any(|service| *subject == service.vip.addr.to_string())
                    && settings.layout() != Layout::Announce
                    && moved.all(|vip| *subject != vip.addr.to_string())
            }
            // keepalived confirms nothing.
            "sync-unconfirmed" => {
                settings.has_sync() && settings.directors().iter().any(|id| settings.runs_keepalived(*id))
            }
            _ => false,
        }
    }
}

/// Describes a VIP or a service that cannot serve any client, given the snapshots of a converged cluster.
pub(crate) fn outage(expected: &Expected, snapshots: &[Snapshot]) -> Option<String> {
    let settings = &expected.settings;
    let holders = |vip| snapshots.iter().filter(move |snapshot| !snapshot.placements(vip).is_empty());
    let unheld =
        settings.instances().into_iter().map(Instance::vip).find(|vip| holders(*vip).next().is_none());
    let unserved = settings.services().into_iter().find(|service| {
        let entries =
            holders(service.vip.addr).filter_map(|holder| holder.table.services.get(&service.key()));
        entries.flat_map(|entry| entry.servers.values()).all(|server| server.weight == 0)
    });
    unheld
        .map(|vip| format!("no director has {vip}"))
        .or(unserved.map(|service| format!("{service} has no usable server")))
}

/// Returns a violation unless one of the hosts reports a critical problem during `outage`.
pub(crate) fn check_alarm(outage: &str, mut diagnoses: impl Iterator<Item = Diagnosis>) -> Option<Violation> {
    let is_reported = diagnoses.any(|diagnosis| diagnosis.report["status"] == "critical");
    Invariant::Doctor.require(is_reported, || format!("no host reports that {outage}"))
}
