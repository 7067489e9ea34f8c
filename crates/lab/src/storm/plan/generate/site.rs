//! Generates a site that is played on both keepalived and lvs-tools.
//!
//! The player waits for the effects of each step, so the steps have no delays and the results do not depend on races.

use std::time::Duration;

use crate::rng::Rng;
use crate::storm::plan::UpDown::{Down, Up};
use crate::storm::plan::settings::{Knob, all_knobs};
use crate::storm::plan::site::SITE_KNOBS;
use crate::storm::plan::{
    Action, DaemonOp, Director, HostOp, Layout, Node, Program, Schedule, Setting, Settings, SiteOp, Step,
    Tracking,
};

/// The settings of other schedules that a site varies too.
#[rustfmt::skip]
const SHARED: &[&str] = &[
    "has.B", "has.C", "crossed", "vmac.A", "vmac.B", "vmac.C", "moving-vip", "prefix", "group", "nopreempt", "unicast",
    "version", "track",
];
#[rustfmt::skip]
const IPVS_ONLY: &[&str] = &[
    "weight.s1", "has.s3", "second-port", "scheduler", "persistence", "inhibit", "sorry", "quorum", "sync",
    "own-server", "standalone", "udp", "ipv6", "hash", "order", "check", "alpha", "omega", "restored", "original",
];

pub(super) fn generate(layouts: &[&'static str], seed: u64, incidents: usize) -> Schedule {
    let mut rng = Rng::new(seed);
    let mut settings: Settings =
        format!("compare=1 layout={}", rng.pick(layouts)).parse().expect("valid settings");
    for knob in varied_knobs(&settings) {
        // Most real sites have few features.
        if !SHARED.contains(&knob.name) || matches!(knob.name, "prefix" | "track") || rng.one_in(2) {
            settings.set(Setting { knob, value: rng.pick(knob.values) });
        }
    }
    if settings.services().iter().any(|service| service.vip.addr.is_ipv6()) {
        settings.set("has.C=1".parse().expect("a valid setting"));
    }
    let mut current = settings.clone();
    let actions = (0..incidents).flat_map(|_| incident(&mut rng, &mut current));
    Schedule { settings, steps: actions.map(|action| Step { delay: Duration::ZERO, action }).collect() }
}

fn varied_knobs(settings: &Settings) -> Vec<&'static Knob> {
    let is_varied = |knob: &&Knob| match knob.name {
        "compare" => false,
        // With direct routing, the real servers have the VIP too, so they never answer a check that comes from it.
        "bindto" => settings.layout() == Layout::Nat,
        "tunnel" => settings.layout() == Layout::Direct,
        "target" => matches!(settings.layout(), Layout::Direct | Layout::Nat),
        name if IPVS_ONLY.contains(&name) => settings.layout() != Layout::Vrrp,
        name => SHARED.contains(&name) || SITE_KNOBS.contains(knob),
    };
    all_knobs().filter(is_varied).collect()
}

fn incident(rng: &mut Rng, settings: &mut Settings) -> Vec<Action> {
    // d1 is usually the master.
    let d = rng.pick(&[Director::D1, Director::D1, Director::D1, Director::D2]);
    let daemon = |op| Action::Daemon(op, d, Program::Vrrpd);
    let site = |op| Action::Site(op, d);
    let cable = |state| Action::Cable(Node::Director(d), state);
    // An aborted master with IPVS connections leaves its VIPs, which doc/differences.md lists as worse than keepalived.
    let abort = if settings.layout() == Layout::Vrrp { site(SiteOp::Abort) } else { daemon(DaemonOp::Stop) };
    let mut choices = vec![
        vec![daemon(DaemonOp::Stop), daemon(DaemonOp::Start)],
        vec![abort, daemon(DaemonOp::Start)],
        vec![site(SiteOp::Orphan), daemon(DaemonOp::Start)],
        vec![site(SiteOp::Restart)],
        vec![daemon(DaemonOp::Kill)],
        vec![daemon(DaemonOp::Hup)],
        vec![site(SiteOp::Test), site(SiteOp::Dump)],
        vec![site(SiteOp::Publish)],
        vec![site(rng.pick(&[SiteOp::Publish, SiteOp::Uninstall]))],
        vec![site(SiteOp::Reapply)],
        vec![site(rng.pick(&[SiteOp::DeleteVip, SiteOp::AddVip, SiteOp::DeleteRoutes]))],
        vec![Action::Link(d, Down), Action::Link(d, Up)],
        vec![cable(Down), cable(Up)],
        vec![Action::Host(HostOp::Replug, d)],
    ];
    if settings.tracking() != Tracking::Off {
        choices.extend(vec![vec![Action::Script(d, Down), Action::Script(d, Up)]; 4]);
    }
    if settings.layout() != Layout::Vrrp {
        let server = rng.pick(settings.servers());
        choices.extend(vec![vec![Action::Service(server, Down), Action::Service(server, Up)]; 6]);
        for weight in [Some(0), Some(7), None] {
            let edit = Action::Weight(d, server, weight);
            choices.extend([vec![edit.clone(), daemon(DaemonOp::Hup)], vec![edit, site(SiteOp::Restart)]]);
        }
    }
    if rng.one_in(4) { reconfigure(rng, settings) } else { choices.swap_remove(rng.below(choices.len())) }
}

/// Changes one setting, and reloads the backup and then the master.
fn reconfigure(rng: &mut Rng, settings: &mut Settings) -> Vec<Action> {
    // The directors would not understand each other between the two reloads.
    let may_change = |knob: &&Knob| !knob.readers.is_empty() && !matches!(knob.name, "unicast" | "version");
    let mut knobs: Vec<_> = varied_knobs(settings).into_iter().filter(may_change).collect();
    knobs.extend(SITE_KNOBS.iter().filter(|knob| knob.name == "route").cycle().take(4));
    let knob = rng.pick(&knobs);
    let others: Vec<_> = knob.values.iter().copied().filter(|v| *v != settings.text(knob.name)).collect();
    let setting = Setting { knob, value: rng.pick(&others) };
    settings.set(setting);
    let reload = |director| Action::Daemon(DaemonOp::Hup, director, Program::Vrrpd);
    vec![Action::Set(setting), reload(Director::D2), reload(Director::D1)]
}
