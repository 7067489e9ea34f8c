use std::collections::BTreeSet;

use super::*;
use crate::storm::plan::config::jobs::options;
use crate::storm::plan::job_site::{JOB_KNOBS, OPTION_KNOBS, TIMING_KNOBS};
use crate::storm::plan::site::SITE_KNOBS;
use crate::storm::plan::{JobSite, SiteOp};

fn schedules(mode: Mode) -> impl Iterator<Item = Schedule> {
    (0..300).map(move |seed| generate(mode, seed, 14))
}

#[test]
fn each_seed_has_its_own_reproducible_schedule() {
    let texts = || schedules(Mode::Cluster).map(|schedule| schedule.to_string()).collect::<BTreeSet<_>>();
    assert_eq!(texts().len(), 300);
    assert_eq!(texts(), texts());
}

#[test]
fn seeds_cover_every_value_of_every_setting() {
    let all: Vec<_> = [Mode::Vrrp, Mode::Cluster, Mode::Rules].into_iter().flat_map(schedules).collect();
    for knob in KNOBS {
        for value in knob.values {
            assert!(all.iter().any(|s| s.settings.text(knob.name) == *value), "{}={value}", knob.name);
        }
    }
}

#[test]
fn compared_sites_cover_every_value_and_operation() {
    let all: Vec<_> = schedules(Mode::Diff).chain(schedules(Mode::DiffCluster)).collect();
    for knob in SITE_KNOBS.iter().filter(|knob| knob.name != "compare") {
        for value in knob.values {
            assert!(all.iter().any(|s| s.settings.text(knob.name) == *value), "{}={value}", knob.name);
        }
    }
    for op in SiteOp::ALL {
        let mut steps = all.iter().flat_map(|schedule| &schedule.steps);
        assert!(steps.any(|step| step.action == Action::Site(*op, Director::D1)), "{op}");
    }
}

#[test]
fn seeds_cover_every_action() {
    let name = |step: Step| step.action.to_string().split(' ').next().unwrap().to_owned();
    let names: BTreeSet<_> = schedules(Mode::Cluster).flat_map(|s| s.steps).map(name).collect();
    let expected = "cable clear corrupt cut drain fill flush free freeze hup join kill link reboot release reload \
                    repair replug resume script service set start stop thaw undrain weight";
    assert_eq!(Vec::from_iter(names).join(" "), expected);
}

#[test]
fn planned_schedules_contain_no_faults() {
    let steps: Vec<_> =
        schedules(Mode::Cluster).filter(|s| s.settings.is_on("planned")).flat_map(|s| s.steps).collect();
    assert!(!steps.is_empty());
    for Step { action, .. } in steps {
        let is_planned = match action {
            Action::Set(setting) => !setting.knob.disruptive,
            Action::Daemon(op, ..) => !matches!(op, DaemonOp::Kill | DaemonOp::Freeze),
            Action::Drain(_, _, mode) => mode == DrainMode::Graceful,
            Action::Host(HostOp::Flush, _)
            | Action::Release(..)
            | Action::Resume(..)
            | Action::Undrain(..) => true,
            _ => false,
        };
        assert!(is_planned, "{action}");
    }
}

#[test]
fn endurance_rounds_keep_daemons_running_and_restore_the_configuration() {
    let baseline: Settings = "layout=dr has.B=1".parse().unwrap();
    for seed in 0..50 {
        let mut settings = baseline.clone();
        for step in endurance_round(&baseline, seed, 40) {
            match step.action {
                Action::Set(setting) => settings.set(setting),
                Action::Daemon(DaemonOp::Stop | DaemonOp::Kill, ..) | Action::Host(HostOp::Reboot, _) => {
                    panic!("seed {seed}: {}", step.action)
                }
                _ => {}
            }
        }
        assert_eq!(settings, baseline);
    }
}

#[test]
fn every_site_and_every_kind_of_job_occurs() {
    let all: Vec<_> = (1..=150).map(|seed| generate(Mode::Jobs, seed, JOB_INCIDENTS)).collect();
    for knob in JOB_KNOBS.iter().chain(TIMING_KNOBS).chain(OPTION_KNOBS).filter(|knob| knob.name != "jobs") {
        for value in knob.values {
            assert!(all.iter().any(|s| s.settings.text(knob.name) == *value), "{}={value}", knob.name);
        }
    }

    let name = |step: &Step| step.action.to_string().split(' ').nth(1).unwrap().to_owned();
    let names: BTreeSet<_> = all.iter().flat_map(|schedule| &schedule.steps).map(name).collect();
    assert_eq!(
        Vec::from_iter(names).join(" "),
        "apply crash drain edit evacuate hang kill other reboot release restart resume roll save script sysctl vanish"
    );
}

#[test]
fn sites_have_no_option_each_way_out_and_a_keepalived_peer() {
    let sites: Vec<_> =
        (1..=150).map(|seed| JobSite(generate(Mode::Jobs, seed, JOB_INCIDENTS).settings)).collect();
    let both = |site| {
        [Program::Tcpcheck, Program::Vrrpd].map(|program| options(site, Director::D1, program)).join(" ")
    };
    let is_bare = |site| both(site) == "--rules /etc/lvs/rules --interface ens192 --vrid 51 --vip 10.0.0.100";

    for has_peer in [false, true] {
        assert!(sites.iter().any(|site| is_bare(site) && site.runs_keepalived(Director::D2) == has_peer));
    }
    for way_out in [
        "--via rip",
        "--no-share-drains",
        "--no-sync-connections",
        "--no-follow-checks",
        "--interval 6s",
        "--reset-after never",
    ] {
        assert!(sites.iter().any(|site| both(site).contains(way_out)), "{way_out}");
    }
}
