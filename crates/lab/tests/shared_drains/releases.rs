//! A director with an earlier release that has the option. `LVS_LAB_RELEASED=DIRECTORY` names its programs.

use std::path::{Path, PathBuf};

use lab::fixtures::units;
use lab::{SECONDS, wait};

use crate::cluster::{Director, Files, Network, TEMPLATE_SYSCTL, distinct, evacuation};

const NODEST_SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_nodest_conn";

#[test]
fn drains_pass_between_releases_in_both_roles_and_survive_a_change_of_release() {
    let Some(release) = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from) else {
        return lab::skip("LVS_LAB_RELEASED is not set");
    };
    let network = Network::new();
    let mut new = Director::boot(&network.lab, 101, &Files::sticky()).start();
    new.wait_for_vip();
    let mut old = Director::boot(&network.lab, 102, &Files::sticky());
    old.daemons = units::DIRECTOR.map(|unit| units::start_from(&release, &old.host, unit)).into();
    new.wait_for_status("shared drains: with");
    let released = format!("{}/", release.display());

    for ((master, here), (backup, there)) in
        [((&new, ""), (&old, &*released)), ((&old, &released), (&new, ""))]
    {
        master.confirmed(&format!("{here}{}", evacuation(1)));
        backup.confirmed(&format!("{there}{}", evacuation(1)));
        assert!(!backup.lists_first_server());
        backup.confirmed(&format!("{there}tcpcheck resume 10.0.0.1"));

        let roll = |command| {
            master
                .host
                .run_for(&format!("{here}tcpcheck roll --settle 0 10.0.0.1 -- {command}"), 60 * SECONDS)
        };
        assert_eq!(roll("false").status, 1);
        backup.expect_drains(&["r1"]);
        assert_eq!(roll("true").status, 0);
        assert_eq!([master.drains(), backup.drains()], [[""; 0]; 2]);
        wait(10 * SECONDS, "the restored sysctl", || backup.host.read(TEMPLATE_SYSCTL) == "0\n");

        master.host.ok("vrrpd release --require-successor");
        master.host.ok("vrrpd resume");
    }

    // Each tcpcheck loads the other's state file, and runs beside the other's vrrpd.
    new.confirmed(&evacuation(1));
    for director in [&new, &old] {
        director.daemons[0].stop(10 * SECONDS);
    }
    new.daemons[0] = units::start_from(&release, &new.host, "tcpcheck");
    old.daemons[0] = units::start(&old.host, "tcpcheck");
    for director in [&new, &old] {
        director.expect_drains(&["r1"]);
        assert!(!director.lists_first_server());
    }
    old.confirmed("tcpcheck resume 10.0.0.1");
    new.confirmed(&evacuation(2));
}

/// Restarts the daemons of a backup with the programs of `release`, or with the current ones.
fn change_release(director: &mut Director, release: Option<&Path>) {
    for daemon in director.daemons.drain(..) {
        daemon.stop(10 * SECONDS);
    }
    for unit in units::DIRECTOR {
        director.daemons.push(match release {
            Some(directory) => units::start_from(directory, &director.host, unit),
            None => units::start(&director.host, unit),
        });
    }
    director.wait_for_status("shared drains: with");
}

#[test]
fn pair_changes_its_release_during_a_fault_and_after_a_failed_roll() {
    let Some(release) = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from) else {
        return lab::skip("LVS_LAB_RELEASED is not set");
    };
    for (before, after) in [(Some(&*release), None), (None, Some(&*release))] {
        let mut network = Network::new();
        let mut pair = network.pair(&Files::sticky());
        let change_both = |pair: &mut [Director; 2], release| {
            for index in [1, 0] {
                change_release(&mut pair[index], release);
                pair[1 - index].host.ok("vrrpd release --require-successor");
                pair[1 - index].host.ok("vrrpd resume");
            }
        };
        let roll = |master: &Director, release: Option<&Path>, command| {
            let program = release.unwrap_or(Path::new("")).join("tcpcheck");
            let line = format!("{} roll --settle 0 10.0.0.1 -- {command}", program.display());
            master.host.run_for(&line, 60 * SECONDS)
        };
        change_both(&mut pair, before);
        network.expect_servers(&["r1", "r2", "r3"]);

        assert_eq!(roll(&pair[0], before, "false").status, 1);
        network.servers[2].1.clear();
        wait(10 * SECONDS, "the fault", || pair.iter().all(|director| director.count_down() == 1));
        change_both(&mut pair, after);
        for director in &pair {
            director.expect_drains(&["r1"]);
            assert_eq!(director.count_down(), 1);
        }
        assert_eq!(distinct(network.visit()), ["r2"]);

        let _repaired = network.servers[2].0.serve("lab server r3 80");
        wait(10 * SECONDS, "the repair", || pair.iter().all(|director| director.count_down() == 0));
        let repeated = roll(&pair[0], after, "true");
        assert_eq!(repeated.status, 0, "{repeated}");
        for director in &pair {
            director.expect_drains(&[]);
            wait(60 * SECONDS, "the restored sysctls", || {
                [TEMPLATE_SYSCTL, NODEST_SYSCTL].iter().all(|path| director.host.read(path) == "0\n")
            });
        }
        network.expect_servers(&["r2"]);
    }
}
