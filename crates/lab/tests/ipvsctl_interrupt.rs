//! `ipvsctl apply` and `-R`, interrupted by a signal.
//!
//! scripts/lab/runner gives this file the real clock. On the virtual one, all changes can fit between two timer ticks.

use lab::{Daemon, Host, Lab, SECONDS, Signal, pause};

/// Returns enough rules that an apply can be interrupted midway.
fn many_rules() -> String {
    let mut rules = String::new();
    for service in 1..=100 {
        rules += &format!("-A -t 10.9.0.{service}:80 -s rr\n");
        for server in 1..=200 {
            rules += &format!("-a -t 10.9.0.{service}:80 -r 10.8.{service}.{server}:80 -m -w 1\n");
        }
    }
    rules
}

/// Signals a command once it has added the first of [`many_rules`]. It runs in short steps, so that it cannot finish first.
fn interrupt_midway(director: &Host, command: &Daemon, signal: Signal) {
    command.signal(Signal::SIGSTOP);
    while director.run("ipvsadm -Ln -t 10.9.0.1:80").status != 0 {
        assert!(command.running(), "{}", command.log());
        command.signal(Signal::SIGCONT);
        pause(SECONDS / 200);
        command.signal(Signal::SIGSTOP);
    }
    command.signal(signal);
    command.signal(Signal::SIGCONT);
}

#[test]
fn interrupted_apply_reports_progress_and_rolls_back() {
    let director = Lab::new().host("d100", &["192.168.15.100/21"]);
    director.ok("ipvsadm -A -t 192.168.15.111:80 -s rr");
    let before = director.ok("ipvsadm -Sn");
    director.write("/run/many.rules", &many_rules());
    for (signal, option) in [(Signal::SIGINT, ""), (Signal::SIGTERM, " --no-rollback")] {
        let apply = director.spawn(&format!("ipvsctl apply{option} /run/many.rules"));
        interrupt_midway(&director, &apply, signal);
        assert_eq!(apply.wait_for_exit(60 * SECONDS), 1);
        let keeps_changes = !option.is_empty();
        let last =
            if keeps_changes { "completed changes were kept" } else { "rolled back: the table is as it was" };
        apply.wait_for_line(last, 60 * SECONDS);
        let log = apply.log();
        assert!(log.contains(&format!("ended by {signal}: ")) && log.contains("\n  not done  -"), "{signal}");
        if keeps_changes {
            let done = log.matches("\n  done ").count();
            assert_eq!(
                director.ok("ipvsadm -Sn").lines().count(),
                done + 1,
                "the table contains exactly the completed changes"
            );
        } else {
            assert_eq!(director.ok("ipvsadm -Sn"), before);
        }
    }
}

#[test]
fn interrupted_restore_leaves_no_service_without_scheduler() {
    let director = Lab::new().host("d100", &["192.168.15.100/21"]);
    director.write("/run/many.rules", &many_rules().replace("-s rr", "-s mh"));
    let restore = director.spawn(&["sh", "-c", "exec ipvsctl -R </run/many.rules"]);
    interrupt_midway(&director, &restore, Signal::SIGTERM);
    restore.wait_for_exit(60 * SECONDS);
    let saved = director.ok("ipvsadm -Sn");
    assert!(saved.contains("-s mh") && !saved.contains("-s none"), "{saved}");
}
