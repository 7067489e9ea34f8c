//! What a failed or killed roll leaves on the directors.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use lab::{SECONDS, pause, wait};

use crate::cluster::{Director, Files, Network, TEMPLATE_SYSCTL, VIP};

const ROLL: &str = "tcpcheck roll --grace 1s --settle 1s 10.0.0.1 --";

#[track_caller]
fn expect_evacuated(pair: &[Director; 2]) {
    for director in pair {
        wait(240 * SECONDS, "the end of the sysctl", || director.host.read(TEMPLATE_SYSCTL) == "0\n");
        assert!(!director.lists_first_server());
    }
}

#[test]
fn plain_drain_just_after_a_failed_roll_moves_no_sticky_client() {
    let network = Network::new();
    let pair = network.pair(&Files::sticky());
    let before = network.visit();

    assert_eq!(pair[0].host.run(&format!("{ROLL} false")).status, 1);
    pair[0].confirmed("tcpcheck drain 10.0.0.2");

    for (old, new) in before.iter().zip(network.visit()) {
        assert!(if old == "r1" { new == "r3" } else { new == *old }, "{old} became {new}");
    }
    expect_evacuated(&pair);
}

#[test]
fn roll_beside_a_plain_drain_is_refused_and_moves_no_sticky_client() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::sticky());
    let before = network.visit();
    master.confirmed("tcpcheck drain 10.0.0.2");

    let output = master.host.run(&format!("{ROLL} true"));

    assert!(output.status == 1 && output.stderr.contains("10.0.0.2:80 has weight 0"), "{output}");
    assert_eq!([master.drains(), backup.drains()], [["r2"]; 2]);
    assert_eq!(network.visit(), before);
}

#[test]
fn suspect_gets_no_new_clients_after_a_failed_roll() {
    let mut network = Network::new();
    // With so many retries, only the suspicion can take a server out.
    let tcpcheck = format!("{} --retries 100", Files::sticky().tcpcheck);
    let [master, _backup] = network.pair(&Files { tcpcheck, ..Files::sticky() });
    network.expect_servers(&["r1", "r2", "r3"]);
    assert_eq!(master.host.run(&format!("{ROLL} false")).status, 1);

    network.servers[1].1.clear();

    // The roll's server would otherwise keep the sysctl on for 30 s, and the suspect its weight.
    wait(5 * SECONDS, "the suspicion", || master.host.ok("ipvsadm -Sn").contains("10.0.0.2:80 -g -w 0"));
    assert_eq!(master.count_down(), 0);
}

#[test]
fn idle_clients_keep_a_stopped_rolls_server_until_another_has_weight_0() {
    for update in ["exit 255", "kill -KILL $PPID"] {
        let network = Network::new();
        let pair = network.pair(&Files::sticky());
        let (master, before) = (&pair[0], network.visit());
        master.host.script("/etc/update", update);

        master.host.run(&format!("{ROLL} /etc/update"));
        master.expect_drains(&["r1"]);
        pause(10 * SECONDS);
        master.confirmed("tcpcheck resume 10.0.0.1 --wait 20s");
        assert_eq!(network.visit(), before, "{update}");

        master.host.run(&format!("{ROLL} /etc/update"));
        master.host.ok("ipvsadm -e -t 10.0.0.100:80 -r 10.0.0.2 -g -w 0");
        expect_evacuated(&pair);
    }
}

#[test]
fn failed_rolls_server_leaves_when_it_is_down_and_the_sysctl_must_end() {
    let network = Network::new();
    let listener = network.servers[0].0.on_net(|| TcpListener::bind("0.0.0.0:81").expect("a socket"));
    let _other = network.servers[2].0.spawn("lab server r3 81");
    let rules = "-A -t 10.0.0.100:81 -s rr\n-a -t 10.0.0.100:81 -r 10.0.0.1 -g\n";
    let tcpcheck = Files::sticky().with("--reset-after 10m").tcpcheck;
    let [master, _backup] =
        network.pair(&Files { rules: Files::sticky().rules + rules, tcpcheck, ..Files::sticky() });
    let _open = (network.client.on_net(|| TcpStream::connect((VIP, 81)).expect("a connection")), listener);
    master.host.ok("ipvsctl -a -t 10.0.0.100:81 -r 10.0.0.3 -g");
    master.host.ok("tcpcheck resume 10.0.0.3 --wait 20s");
    network.expect_servers(&["r1", "r2", "r3"]);

    assert_eq!(master.host.run(&format!("{ROLL} false")).status, 1);
    network.servers[0].0.ok("ip address del 10.0.0.1/24 dev ens192");
    wait(30 * SECONDS, "the failure", || master.count_down() == 1);
    assert!(master.lists_first_server());
    master.host.ok("tcpcheck drain 10.0.0.2");

    wait(SECONDS, "the removal", || !master.lists_first_server());
    network.expect_servers(&["r2", "r3"]);
}

#[test]
fn director_without_vrrpd_does_not_evacuate_a_failed_rolls_server_of_a_mark() {
    let network = Network::new();
    let files = Files::new("-f 1", "-s rr -p 3600", "-g");
    let tcpcheck = format!("{} --check fwmark:1=:80", files.tcpcheck);
    let [master, backup] = network.pair(&Files { tcpcheck, ..files });
    master.daemons[1].kill();
    backup.daemons[1].kill();
    pause(10 * SECONDS);

    assert_eq!(master.host.run(&format!("{ROLL} false")).status, 1);
    pause(10 * SECONDS);

    master.expect_drains(&["r1"]);
    assert!(!master.daemons[0].log().contains("evacuated"), "{}", master.daemons[0].log());
}

#[test]
fn killed_roll_lets_an_open_connection_finish_and_then_leaves_no_sysctl() {
    let network = Network::new();
    let listener = network.servers[0].0.on_net(|| TcpListener::bind("0.0.0.0:81").expect("a socket"));
    let rules = "-A -t 10.0.0.100:81 -s rr -p 5\n-a -t 10.0.0.100:81 -r 10.0.0.1 -g\n";
    let _other = network.servers[1].0.spawn("lab server r2 81");
    let pair = network.pair(&Files { rules: Files::sticky().rules + rules, ..Files::sticky() });
    let mut client = network.client.on_net(|| TcpStream::connect((VIP, 81)).expect("a connection"));
    let is_client = |stream: &TcpStream| stream.peer_addr().ok() == client.local_addr().ok();
    let mut server = listener.incoming().flatten().find(is_client).expect("the client's connection");
    for director in &pair {
        director.host.ok("ipvsctl -a -t 10.0.0.100:81 -r 10.0.0.2 -g");
    }
    pair[0].confirmed("tcpcheck resume 10.0.0.2 --wait 20s");

    let roll = pair[0].host.spawn("tcpcheck roll 10.0.0.1 -- true");
    roll.wait_for_line("waiting for 1 connection", 30 * SECONDS);
    roll.kill();
    pause(90 * SECONDS);

    server.set_read_timeout(Some(5 * SECONDS)).expect("a timeout");
    client.write_all(b"?").expect("an open connection");
    server.read_exact(&mut [0]).expect("the client's byte");

    drop((client, server));
    expect_evacuated(&pair);
}

#[test]
fn open_connection_of_a_failed_roll_does_not_make_weight_0_move_other_clients() {
    let network = Network::new();
    let listener = network.servers[0].0.on_net(|| TcpListener::bind("0.0.0.0:81").expect("a socket"));
    let _other = network.servers[2].0.spawn("lab server r3 81");
    let rules = "-A -t 10.0.0.100:81 -s rr -p 3600\n-a -t 10.0.0.100:81 -r 10.0.0.1 -g\n";
    let pair = network.pair(&Files { rules: Files::sticky().rules + rules, ..Files::sticky() });
    let _open = (network.client.on_net(|| TcpStream::connect((VIP, 81)).expect("a connection")), listener);
    for director in &pair {
        director.host.ok("ipvsctl -a -t 10.0.0.100:81 -r 10.0.0.3 -g");
    }
    pair[0].confirmed("tcpcheck resume 10.0.0.3 --wait 20s");
    let before = network.visit();

    assert_eq!(pair[0].host.run(&format!("{ROLL} false")).status, 1);
    pause(41 * SECONDS);
    assert_eq!(pair[0].host.read(TEMPLATE_SYSCTL), "2\n");
    pair[0].host.ok("ipvsadm -e -t 10.0.0.100:80 -r 10.0.0.2 -g -w 0");
    wait(SECONDS / 2, "the end of the sysctl", || pair[0].host.read(TEMPLATE_SYSCTL) == "0\n");

    assert!(pair[0].host.ok("ipvsadm -Sn").contains("-r 10.0.0.1:81"));
    for (old, new) in before.iter().zip(network.visit()) {
        assert!(old == "r1" || new == *old, "{old} became {new}");
    }
}

#[test]
fn drain_on_the_backup_leaves_the_server_to_its_roll() {
    for files in [Files::plain(), Files::sticky()] {
        let network = Network::new();
        let [master, backup] = network.pair(&files);
        assert_eq!(master.host.run(&format!("{ROLL} false")).status, 1);

        let stamps = || backup.host.sh("grep -o 'drain_stamps[^}]*' /run/lvs/tcpcheck-*.json").stdout;
        let before = stamps();
        let output = backup.confirmed("tcpcheck drain 10.0.0.1");
        assert!(output.stderr.contains("still belongs to a roll"), "{output}");
        assert!(
            before.contains("10.0.0.1") && stamps() == before,
            "a newer stamp could undo the master's drain"
        );

        let output = master.host.run_for(&format!("{ROLL} true"), 60 * SECONDS);
        assert_eq!(output.status, 0, "{output}");
        assert!(backup.drains().is_empty() && backup.lists_first_server());
    }
}

#[test]
fn drain_on_the_master_takes_the_server_from_its_running_roll() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    master.host.script("/etc/update", "tcpcheck drain $1");

    let output = master.host.run_for(&format!("{ROLL} /etc/update"), 60 * SECONDS);

    assert!(output.status == 1 && output.stderr.contains("someone else has drained it"), "{output}");
    assert_eq!([master.drains(), backup.drains()], [["r1"]; 2]);
}

#[test]
fn drain_on_the_master_takes_the_server_from_a_failed_roll() {
    let network = Network::new();
    let pair = network.pair(&Files::plain());
    assert_eq!(pair[0].host.run(&format!("{ROLL} false")).status, 1);
    for director in &pair {
        director.confirmed("tcpcheck drain 10.0.0.1");
    }

    assert_eq!(pair[0].host.run(&format!("{ROLL} true")).status, 1);
    assert_eq!(pair.each_ref().map(Director::drains), [["r1"]; 2]);
}
