//! Ownership and repair of the IPVS table across restarts and external changes.

use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK, two_servers};
use lab::{SECONDS, Signal, wait};

use crate::Sampler;

#[test]
fn restart_and_sigkill_keep_healthy_servers() {
    let director = Director::new(&two_servers(""));
    let (_a, b) = (director.serve(1001), director.serve(1002));
    let watch = director.watch("");
    director.expect(&[1, 2]);
    b.kill();
    director.expect(&[1]);

    let sampler = Sampler::start(&director.host);
    assert_eq!(watch.stop(5 * SECONDS), 0);
    director.expect(&[1]);
    for _ in 0..3 {
        let watch = director.watch("");
        lab::pause(SECONDS / 2);
        watch.kill();
    }
    let watch = director.watch("");
    watch.signal(Signal::SIGHUP);
    watch.wait_for_line("reloaded", 5 * SECONDS);
    wait(10 * SECONDS, "enough samples", || sampler.samples().len() > 30);
    for sample in sampler.samples() {
        assert!(sample.contains("-r 10.0.0.1:80 -g -w 1"), "the healthy server stays in the table: {sample}");
        assert!(!sample.contains("-r 10.0.0.2:80"), "the failed server stays removed: {sample}");
    }
    let _b = director.serve(1002);
    director.expect(&[1, 2]);
}

#[test]
fn resync_restores_own_services_and_keeps_foreign_ones() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let watch = director.watch("--resync 0.5");
    director.expect(&[1, 2]);
    let before = director.table();

    for clears in [
        &["-C"][..],
        &["-D -t 10.0.0.100:80"],
        &["-d -t 10.0.0.100:80 -r 10.0.0.1", "-d -t 10.0.0.100:80 -r 10.0.0.2"],
    ] {
        let restored = watch.log().matches("restored: -a").count() + 2;
        // Use one shell command, so that no resync runs between the changes.
        director.host.sh(&clears
            .iter()
            .map(|line| format!("ipvsadm {line}"))
            .collect::<Vec<_>>()
            .join(" && "));
        wait(5 * SECONDS, "both servers to be restored", || {
            watch.log().matches("restored: -a").count() >= restored
        });
    }
    assert_eq!(director.table(), before);

    director.host.ok("ipvsadm -A -t 10.0.0.200:80 -s rr");
    let lines = watch.lines().len();
    lab::pause(SECONDS * 3 / 2);
    assert!(director.table().contains("10.0.0.200:80"));
    assert_eq!(watch.lines().len(), lines, "a foreign service is not logged: {}", watch.log());
}

/// Between two runs the table gains foreign services and unconfigured real servers, and loses some of the daemon's
/// own entries.
#[test]
fn restart_repairs_own_services_in_changed_table() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let port = |port: u16| two_servers("").replace("10.0.0.100 80", &format!("10.0.0.100 {port}"));
    director.host.write(FILE, &(80..83).map(port).collect::<String>());
    let lines = || director.table().lines().map(str::to_owned).collect::<Vec<_>>();
    let watch = director.watch("");
    wait(10 * SECONDS, "three services with two servers each", || lines().len() == 9);
    let own = lines();
    watch.kill();

    let external_changes = "-D -t 10.0.0.100:81\n-d -t 10.0.0.100:82 -r 10.0.0.2:80\n-a -t 10.0.0.100:80 -r 10.0.0.9:80 -g\n\
                  -e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 7\n-E -t 10.0.0.100:82 -s wlc\n";
    let others =
        |n: u16| format!("-A -t 10.0.0.200:{n} -s rr\n-a -t 10.0.0.200:{n} -r 10.0.0.9:{n} -g -w 1\n");
    let others: String = (1000..1100).map(others).collect();
    let restored = director.host.input("ipvsadm -R", &(external_changes.to_owned() + &others));
    assert_eq!(restored.status, 0, "{restored}");
    let mut want: Vec<_> = own.iter().cloned().chain(others.lines().map(str::to_owned)).collect();
    want.sort();
    assert_ne!(lines(), want);

    let sampler = Sampler::start(&director.host);
    let watch = director.watch("--clear-on-exit");
    wait(10 * SECONDS, "the daemon's services are restored and foreign ones are kept", || lines() == want);
    for sample in sampler.samples() {
        assert!(sample.contains("-r 10.0.0.2:80 -g -w 1"), "the healthy server stays in the table: {sample}");
    }
    assert_eq!(watch.stop(5 * SECONDS), 0);
    let rest = lines();
    assert_eq!(rest.len(), 200, "foreign services are kept");
    assert!(rest.iter().all(|line| line.contains("10.0.0.200:")), "{rest:?}");
}

#[test]
fn unconfigured_service_is_removed_on_reload_and_restart() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let two = two_servers("") + &two_servers("").replace("10.0.0.100 80", "10.0.0.100 81");
    let three = two.clone() + &two_servers("").replace("10.0.0.100 80", "10.0.0.100 82");
    director.host.write(FILE, &three);
    let watch = director.watch("");
    director.host.ok("ipvsadm -A -t 10.0.0.200:80 -s rr");
    wait(5 * SECONDS, "all three services are in the table", || {
        director.table().matches("-A -t 10.0.0.100").count() == 3
    });
    director.host.write(FILE, &two);
    watch.signal(Signal::SIGHUP);
    wait(5 * SECONDS, "two services remain", || director.table().matches("-A -t 10.0.0.100").count() == 2);
    watch.kill();
    director.host.write(FILE, &two_servers(""));
    let watch = director.watch("--clear-on-exit");
    wait(5 * SECONDS, "one service remains", || director.table().matches("-A -t 10.0.0.100").count() == 1);
    assert_eq!(watch.stop(5 * SECONDS), 0);
    assert_eq!(director.table(), "-A -t 10.0.0.200:80 -s rr\n", "foreign services are kept");
}

#[test]
fn table_needs_capability_and_has_one_owner() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let without_capability =
        director.host.run(&format!("setpriv --bounding-set=-net_admin --inh-caps=-net_admin {TCPCHECK}"));
    assert_eq!(without_capability.status, 1, "{without_capability}");
    assert!(without_capability.stderr.contains("CAP_NET_ADMIN"), "{without_capability}");
    assert_eq!(director.table(), "");

    let watch = director.watch("");
    let second = director.host.run(TCPCHECK);
    assert_eq!(second.status, 1, "{second}");
    assert!(second.stderr.contains("tcpcheck (process "), "{second}");
    director.expect(&[1, 2]);
    watch.kill();
    director.watch("");
}
