//! Reloads: their log messages, the `reload` command, and running out of memory.

use lab::fixtures::tcpcheck_director::{Director, FILE};
use lab::{SECONDS, wait};

use crate::{assert_logged, has_weight, lines, service};

#[test]
fn reload_logs_problems_and_changes() {
    let director = Director::new(&(service(80, "") + &service(81, "")));
    let watch = director.watch("");
    wait(5 * SECONDS, "both services are in the table", || lines(&director) == 6);
    let other = service(80, "").replacen("weight 1", "weight 5", 1) + &service(82, "lb_algo nonsense");
    director.reload(&watch, &other, "reloaded");
    assert_logged(
        &watch,
        &[
            "'nonsense' is not a known scheduler",
            "10.0.0.100:81: removed, with 2 real servers",
            "10.0.0.100:82: added, with 2 real servers",
            "10.0.0.100:80: real server 10.0.0.1:80 changed: weight 1 to 5",
        ],
    );
    assert!(has_weight(&director, "10.0.0.1:80", 5));
    watch.kill();
    director.host.write(FILE, &service(80, ""));
    let watch = director.watch("");
    wait(5 * SECONDS, "only one service remains", || lines(&director) == 3);
    assert_logged(&watch, &["-t 10.0.0.100:82: no longer in the file, removed"]);
}

#[test]
fn reload_command_waits_and_reports_result() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    director.host.write(FILE, &(service(80, "") + &service(81, "")));
    let done = director.host.run("tcpcheck reload");
    assert_eq!((done.status, done.stdout), (0, format!("{FILE} reloaded\n")));
    assert_eq!(lines(&director), 6, "the new configuration is already applied");
    director.host.write(FILE, &service(80000, ""));
    let refused = director.host.run("tcpcheck reload");
    assert!(refused.status == 1 && refused.stderr.contains("80000"), "{refused}");
    assert!(refused.stderr.contains("the old configuration stays active"), "{refused}");
    assert_eq!(lines(&director), 6);
    let unprivileged =
        director.host.run("setpriv --reuid 65534 --clear-groups --inh-caps=-all tcpcheck reload");
    assert!(unprivileged.status == 1 && unprivileged.stderr.contains("only root"), "{unprivileged}");
    watch.stop(10 * SECONDS);
    let none = director.host.run("tcpcheck reload");
    assert!(none.status == 1 && none.stderr.contains("no tcpcheck daemon listens at"), "{none}");

    // A systemd unit reloads a daemon with a custom socket through MAINPID.
    director.host.write(FILE, &service(80, ""));
    let watch = director.watch("--socket /run/own");
    assert_eq!(director.host.sh("MAINPID=$(pidof tcpcheck) tcpcheck reload").status, 0);
    watch.wait_for_line("reloaded", 5 * SECONDS);
}

/// An allocation failure would abort the daemon and stop all health checks.
#[test]
fn reload_without_enough_memory_keeps_old_config() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    let many: String = (1..=500).map(|port| service(port, "")).collect();
    director.host.write(FILE, &many);
    let mut refused = 0;
    // The limits range from too little for parsing to enough for everything.
    for more in [1, 8, 18, 24, 1000] {
        let limit = "pid=$(pidof tcpcheck); size=$(awk '/VmSize/ { print $2 }' /proc/$pid/status)";
        let limit = format!("{limit}; prlimit --pid $pid --as=$(((size + {more} * 1024) * 1024)):unlimited");
        assert_eq!(director.host.sh(&limit).status, 0);
        let reload = director.host.run("tcpcheck reload");
        assert!(watch.running(), "with {more} MiB: {reload}");
        if reload.status != 0 {
            assert!(
                reload.stderr.contains("the old configuration stays") && lines(&director) == 3,
                "{reload}"
            );
            refused += 1;
        }
    }
    assert!((1..5).contains(&refused) && lines(&director) == 1500, "{refused} refused\n{}", watch.log());
}
