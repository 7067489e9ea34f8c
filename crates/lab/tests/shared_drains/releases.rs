//! A director with an earlier release that has the option. `LVS_LAB_RELEASED=DIRECTORY` names its programs.

use std::path::PathBuf;

use lab::fixtures::units;
use lab::{SECONDS, wait};

use crate::cluster::{Director, Files, Network, TEMPLATE_SYSCTL, evacuation};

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
