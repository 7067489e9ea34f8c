//! Notify scripts, the notify FIFO, systemd notifications and rule events.

use lab::fixtures::tcpcheck_director::{Director, FILE, two_servers};
use lab::{SECONDS, Signal};
use lvs_core::sys::clock;

#[test]
fn rule_events_build_table_through_ipvsadm() {
    let director = Director::new(&two_servers("sorry_server 10.0.0.9 80"));
    let a = director.serve(1001);
    let mirror = director.host.spawn(&[
        "sh",
        "-c",
        &format!("tcpcheck watch --events rules --config {FILE} | while read -r l; do ipvsadm $l; done"),
    ]);
    director.expect(&[1]);
    a.kill();
    director.expect(&[9]);
    let _b = director.serve(1002);
    director.expect(&[2]);
    assert!(mirror.running());
}

#[test]
fn systemd_and_fifo_are_notified() {
    let director = Director::new(&two_servers(""));
    let (_a, b) = (director.serve(1001), director.serve(1002));
    let text = format!("global_defs {{\nlvs_notify_fifo /run/changes\n}}\n{}", two_servers("quorum 2"));
    director.host.write(FILE, &text);
    let host = &director.host;
    let manager = host.serve("lab print-datagrams /run/notify");
    let watch = host.spawn(&[
        "env",
        "NOTIFY_SOCKET=/run/notify",
        "WATCHDOG_USEC=400000",
        "tcpcheck",
        "watch",
        "--ipvs",
        "--config",
        FILE,
    ]);
    manager.wait_for_line("READY=1", 5 * SECONDS);
    manager.wait_for_line("STATUS=2 of 2 real servers up, 1 virtual server", 5 * SECONDS);
    manager.wait_for_line("WATCHDOG=1", 5 * SECONDS);
    let pipe = host.spawn("cat /run/changes");
    let failed_at = clock::now();
    b.kill();
    pipe.wait_for_line_after(failed_at, "RS [10.0.0.2]:tcp:80 [10.0.0.100]:tcp:80 DOWN", 10 * SECONDS);
    pipe.wait_for_line_after(failed_at, "VS [10.0.0.100]:tcp:80 DOWN", 5 * SECONDS);
    let notified = "STATUS=1 of 2 real servers up, 1 virtual server, 1 without quorum";
    manager.wait_for_line_after(failed_at, notified, 5 * SECONDS);
    let recovered_at = clock::now();
    let _b = director.serve(1002);
    pipe.wait_for_line_after(recovered_at, "VS [10.0.0.100]:tcp:80 UP", 10 * SECONDS);
    manager.wait_for_line_after(recovered_at, "STATUS=2 of 2 real servers up, 1 virtual server", 5 * SECONDS);
    // The status is updated after a reload adds a service, although no server changed state.
    let more = text.clone() + &two_servers("").replace("10.0.0.100 80", "10.0.0.100 81");
    host.write(FILE, &more);
    let reload = clock::now();
    watch.signal(Signal::SIGHUP);
    for notified in ["RELOADING=1", "READY=1", "STATUS=4 of 4 real servers up, 2 virtual servers"] {
        manager.wait_for_line_after(reload, notified, 5 * SECONDS);
    }
    assert_eq!(watch.stop(5 * SECONDS), 0);
    manager.wait_for_line_after(reload, "STOPPING=1", 5 * SECONDS);
    assert_eq!(host.sh("test -p /run/changes").status, 0, "the FIFO is kept for its reader");
}
