//! A daemon that only observes, and another program that manages the same table.

use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK};
use lab::{SECONDS, Signal, wait};

use crate::{has_weight, lines, service};

#[test]
fn watch_without_ipvs_runs_no_notify_scripts() {
    let director = Director::new("");
    let scripts = "quorum_up /run/note\nquorum_down /run/note";
    let pipe = "global_defs {\nlvs_notify_fifo /run/changes\nlvs_notify_fifo_script /run/note\n}\n";
    director.host.write(FILE, &format!("{pipe}{}", service(80, scripts)));
    director.host.script("/run/note", "touch /run/noted");
    let exists = |file: &str| director.host.run(&format!("test -e {file}")).status == 0;
    let observer = director.host.spawn(&format!("tcpcheck watch --config {FILE}"));
    observer.wait_for_line("quorum gained", 5 * SECONDS);
    observer.signal(Signal::SIGHUP);
    observer.wait_for_line("reloaded", 5 * SECONDS);
    lab::pause(SECONDS / 2);
    assert!(!exists("/run/noted") && !exists("/run/changes"), "{}", observer.log());
    let _watch = director.watch("");
    wait(5 * SECONDS, "the daemon with --ipvs runs the script and creates the FIFO", || {
        exists("/run/noted") && exists("/run/changes")
    });
}

#[test]
fn competing_table_manager_is_reported() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("--resync 1s");
    wait(5 * SECONDS, "the service is in the table", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("cp /bin/sleep /run/ldirectord");
    let _other = director.host.spawn("/run/ldirectord 60");
    director.host.ok("ipvsadm -d -t 10.0.0.100:80 -r 10.0.0.1:80");
    watch.wait_for_line("warning: ldirectord (process ", 10 * SECONDS);
    wait(5 * SECONDS, "the server is restored", || has_weight(&director, "10.0.0.1:80", 1));
}

/// keepalived also starts while /run is full, and also refuses to start twice.
#[test]
fn full_disk_allows_start_and_reload_but_no_second_daemon() {
    let director = Director::new(&service(80, ""));
    director.host.ok("mkdir -p /run/lvs");
    director.host.ok("mount -t tmpfs -o size=64k tmpfs /run/lvs");
    director.host.sh("cat /dev/zero >/run/lvs/full");
    let watch = director.watch("");
    wait(5 * SECONDS, "the service is in the table", || lines(&director) == 3);
    director.host.write(FILE, &(service(80, "") + &service(81, "")));
    director.host.ok("tcpcheck reload");
    assert_eq!(lines(&director), 6);
    let second = director.host.run(TCPCHECK);
    assert!(second.status == 1 && second.stderr.contains("is /run full?"), "{second}");
    assert_eq!(watch.log().matches("a restart would forget").count(), 1, "{}", watch.log());

    director.host.ok("rm /run/lvs/full");
    watch.wait_for_line("can be written again", 5 * SECONDS);
    director.host.write(FILE, &service(81, ""));
    let second = director.host.run(TCPCHECK);
    assert!(second.status == 1 && second.stderr.contains(" already manages "), "{second}");
}
