//! A pair with a director on the previous release, and its upgrade. `LVS_LAB_RELEASED=DIRECTORY` names its programs.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use lab::fixtures::units;
use lab::{SECONDS, pause, wait};

use crate::cluster::{Director, Files, Network, TEMPLATE_SYSCTL, distinct, evacuation};

const NODEST_SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_nodest_conn";

fn start_released(network: &Network, number: u8, release: &Path, files: &Files) -> Director {
    Director::boot(&network.lab, number, &files.for_release()).start_released(release)
}

#[test]
fn drains_pass_between_releases_in_both_roles_and_survive_an_upgrade() {
    let Some(release) = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from) else {
        return lab::skip("LVS_LAB_RELEASED is not set");
    };
    let network = Network::new();
    let new = Director::boot(&network.lab, 101, &Files::sticky()).start();
    new.wait_for_vip();
    let mut old = start_released(&network, 102, &release, &Files::sticky());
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

        master.host.ok("vrrpd release");
        master.host.ok("vrrpd resume");
    }

    // The new tcpcheck loads the state file of the released one, and runs beside the released vrrpd.
    new.confirmed(&evacuation(1));
    old.daemons[0].stop(10 * SECONDS);
    old.daemons[0] = units::start(&old.host, "tcpcheck");
    for director in [&new, &old] {
        director.expect_drains(&["r1"]);
        assert!(!director.lists_first_server());
    }
    old.confirmed("tcpcheck resume 10.0.0.1");
    new.confirmed(&evacuation(2));
}

fn start_released_pair(network: &Network, release: &Path, files: &Files) -> [Director; 2] {
    let master = start_released(network, 101, release, files);
    master.wait_for_vip();
    let pair = [master, start_released(network, 102, release, files)];
    for director in &pair {
        director.wait_for_status("shared drains: with");
    }
    pair
}

/// Restarts each director with the current programs while it is the backup. The first one is the master again afterwards.
fn upgrade(pair: &mut [Director; 2]) {
    for index in [1, 0] {
        let backup = &mut pair[index];
        for daemon in backup.daemons.drain(..) {
            daemon.stop(10 * SECONDS);
        }
        backup.daemons = units::DIRECTOR.map(|unit| units::start(&backup.host, unit)).into();
        backup.wait_for_status("shared drains: with");

        pair[1 - index].host.ok("vrrpd release");
        pair[1 - index].host.ok("vrrpd resume");
    }
}

#[track_caller]
fn expect_no_sysctl(pair: &[Director; 2]) {
    for director in pair {
        wait(240 * SECONDS, "the restored sysctls", || {
            [TEMPLATE_SYSCTL, NODEST_SYSCTL].iter().all(|path| director.host.read(path) == "0\n")
        });
    }
}

#[test]
fn pair_is_upgraded_during_a_fault_and_after_a_failed_roll() {
    let Some(release) = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from) else {
        return lab::skip("LVS_LAB_RELEASED is not set");
    };
    let mut network = Network::new();
    let mut pair = start_released_pair(&network, &release, &Files::sticky());
    let roll = |master: &Director, program: &Path, command| {
        let line = format!("{} roll --settle 0 10.0.0.1 -- {command}", program.display());
        master.host.run_for(&line, 60 * SECONDS)
    };
    network.expect_servers(&["r1", "r2", "r3"]);

    assert_eq!(roll(&pair[0], &release.join("tcpcheck"), "false").status, 1);
    network.servers[2].1.clear();
    wait(10 * SECONDS, "the fault", || pair.iter().all(|director| director.count_down() == 1));
    upgrade(&mut pair);
    for director in &pair {
        director.expect_drains(&["r1"]);
        assert_eq!(director.count_down(), 1);
    }
    assert_eq!(distinct(network.visit()), ["r2"]);

    let _repaired = network.servers[2].0.serve("lab server r3 80");
    wait(10 * SECONDS, "the repair", || pair.iter().all(|director| director.count_down() == 0));
    let repeated = roll(&pair[0], Path::new("tcpcheck"), "true");
    assert_eq!(repeated.status, 0, "{repeated}");
    for director in &pair {
        director.expect_drains(&[]);
    }
    expect_no_sysctl(&pair);
    network.expect_servers(&["r2"]);
}

/// Returns the name of the echo server at the other end of each connection.
fn echo(connections: &[TcpStream]) -> Vec<String> {
    let name = |mut stream: &TcpStream| {
        let mut line = String::new();
        stream.write_all(b"\n").expect("an open connection");
        BufReader::new(stream).read_line(&mut line).expect("a response");
        line.trim_end().to_owned()
    };
    connections.iter().map(name).collect()
}

#[test]
fn upgrade_keeps_the_connections_of_a_failed_server_and_of_a_failed_roll() {
    let Some(release) = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from) else {
        return lab::skip("LVS_LAB_RELEASED is not set");
    };
    let mut network = Network::new();
    let _echoes = [1, 2, 3].map(|n| network.servers[n - 1].0.serve(&format!("lab echo r{n} 81")));
    // The check has another port, so that a failed server still answers. The upgrade ends long before its reset.
    let files = Files::new("-t 10.0.0.100:81", "-s rr -p 3600", "-g");
    let files = files.with("--reset-after 10m --check 10.0.0.100:81=:80");
    let mut pair = start_released_pair(&network, &release, &files);
    let connections = network.connect(81);
    let servers = echo(&connections);
    assert_eq!(distinct(servers.clone()), ["r1", "r2", "r3"]);

    let roll = format!("{}/tcpcheck roll --grace 1s 10.0.0.1 -- false", release.display());
    assert_eq!(pair[0].host.run(&roll).status, 1);
    network.servers[2].1.clear();
    wait(10 * SECONDS, "the fault", || pair.iter().all(|director| director.count_down() == 1));
    upgrade(&mut pair);
    assert_eq!(echo(&connections), servers);

    // The time of a stopped roll ends meanwhile.
    pause(40 * SECONDS);
    let _repaired = network.servers[2].0.serve("lab server r3 80");
    wait(10 * SECONDS, "the repair", || pair.iter().all(|director| director.count_down() == 0));
    assert_eq!(echo(&connections), servers);

    drop(connections);
    expect_no_sysctl(&pair);
    assert_eq!(pair.each_ref().map(Director::drains), [["r1:81"]; 2]);
}
