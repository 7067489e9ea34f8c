//! The control socket and the other runtime files: permissions, timeouts and deletion.

use lab::fixtures::tcpcheck_director::{Director, TCPCHECK};
use lab::{SECONDS, Signal, wait};

use crate::{has_weight, service};

#[test]
fn deleted_runtime_files_are_recreated() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    director.host.ok("tcpcheck drain 10.0.0.1:80");
    director.host.sh("ls /run/lvs >/run/before; rm -rf /run/lvs");
    let files = || director.host.sh("ls /run/lvs").stdout;
    wait(5 * SECONDS, "all runtime files are recreated", || files() == director.host.read("/run/before"));
    director.host.ok("tcpcheck status");
    let second = director.host.run(TCPCHECK);
    assert!(second.status == 1 && second.stderr.contains(" already manages "), "{second}");
    watch.kill();
    let _watch = director.watch("");
    assert!(has_weight(&director, "10.0.0.1:80", 0), "{}", director.table());
}

#[test]
fn timed_out_command_is_not_executed_later() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    watch.signal(Signal::SIGSTOP);
    let drain = director.host.run_for("tcpcheck drain 10.0.0.1:80", 10 * SECONDS);
    assert!(drain.status == 1 && drain.stderr.contains("does not answer within"), "{drain}");
    watch.signal(Signal::SIGCONT);
    let status = director.host.ok("tcpcheck status");
    assert!(!status.contains("drained") && has_weight(&director, "10.0.0.1:80", 1), "{status}");
}

#[test]
fn unprivileged_users_can_only_query() {
    let director = Director::new(&service(80, ""));
    let _watch = director.watch("");
    let unprivileged = "setpriv --reuid 65534 --clear-groups --inh-caps=-all tcpcheck";
    for action in ["status", "metrics"] {
        director.host.ok(&format!("{unprivileged} {action}"));
    }
    let drain = director.host.run(&format!("{unprivileged} drain 10.0.0.1"));
    assert_eq!((drain.status, drain.stdout.as_str()), (1, ""), "{drain}");
    assert!(drain.stderr.contains("only root and the daemon's user may run this command"), "{drain}");
    assert!(has_weight(&director, "10.0.0.1:80", 1));
}
