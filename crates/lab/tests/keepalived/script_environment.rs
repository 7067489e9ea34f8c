//! What scripts and FIFO readers find when they run.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{SECONDS, wait};

use crate::{BINARIES, CONF, host};

#[test]
fn fifo_belongs_to_the_script_user_and_umask_applies() {
    let host = host();
    host.script("/run/bin/reader", "read line <$1; echo $(umask) $(stat -c '%U %a' $1) >/tmp/seen");
    for (umask, expected) in [("", "0177 nobody 600\n"), ("umask IWGRP | IROTH", "0024 nobody 640\n")] {
        let fifo = "vrrp_notify_fifo /run/fifo\n vrrp_notify_fifo_script /run/bin/reader";
        host.write(
            CONF,
            &format!("global_defs {{\n script_user nobody\n {umask}\n {fifo}\n}}\n{}", file(100, "")),
        );
        for keepalived in BINARIES {
            host.ok("rm -f /run/fifo /tmp/seen");
            let parent = host.spawn(&format!("{keepalived} -n -l"));
            wait(20 * SECONDS, &format!("{expected} from {keepalived}"), || {
                host.run("cat /tmp/seen").stdout == expected
            });
            assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        }
    }
}

#[test]
fn a_failing_check_without_a_shebang_costs_no_vip() {
    for keepalived in BINARIES {
        let host = host();
        host.write("/etc/check", "exit 1\n");
        host.ok("chmod 755 /etc/check");
        let script = "global_defs {\n script_user root\n}\nvrrp_script c {\n script /etc/check\n}\n";
        host.write(CONF, &(script.to_owned() + &file(100, "track_script {\n c\n }")));
        let daemon = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        if keepalived == BINARIES[1] {
            daemon.wait_for_line("its first line is not #!", 20 * SECONDS);
        }
    }
}

#[test]
fn a_check_that_keepalived_misses_in_the_path_counts_once_it_has_succeeded() {
    for keepalived in BINARIES {
        let host = host();
        host.ok("mkdir -m 777 /tmp/up");
        let config = format!(
            "global_defs {{\n script_user nobody\n}}\nvrrp_script c {{\n script \"rm /tmp/up/vrrp\"\n}}\n{}\
             virtual_server 10.9.0.1 80 {{\n lb_kind DR\n protocol TCP\n delay_loop 1\n real_server 10.9.0.2 80 {{\n\
             MISC_CHECK {{\n warmup 0\n misc_path \"rm /tmp/up/misc\"\n}}\n}}\n}}\n",
            file(100, "track_script {\n c\n }")
        );
        host.write(CONF, &config);
        let daemon = host.spawn(&format!("{keepalived} -n -l"));
        let has_server = || host.ok("ipvsadm -Sn").contains("-r 10.9.0.2");
        wait(20 * SECONDS, keepalived, || holds(&host) && has_server());
        if keepalived == BINARIES[1] {
            daemon.wait_for_line("counted as passed until it succeeds", 20 * SECONDS);
            assert!(has_server());
            // Each of these files lets one run succeed.
            host.ok("touch /tmp/up/vrrp /tmp/up/misc");
            wait(20 * SECONDS, "the next failures count", || !holds(&host) && !has_server());
        }
    }
}

#[test]
fn files_are_created_in_the_directory_of_another_user() {
    for keepalived in BINARIES {
        let host = host();
        host.ok("install -d -o nobody -m 755 /run/app");
        let blocks = "global_defs {\n vrrp_notify_fifo /run/app/events\n}\ntrack_file f {\n file /run/app/unready\n init_file 1\n}\n";
        host.write(CONF, &(blocks.to_owned() + &file(100, "track_file {\n f weight 0\n }")));
        let daemon = host.spawn(&format!("{keepalived} -n -l"));
        daemon.wait_for_line("FAULT", 20 * SECONDS);
        wait(20 * SECONDS, "the FIFO", || host.run("test -p /run/app/events").status == 0);
        host.write("/run/app/unready", "0\n");
        wait(20 * SECONDS, keepalived, || holds(&host));
    }
}

#[test]
fn scripts_see_their_configured_names_and_wait_for_a_slow_predecessor() {
    let host = host();
    host.script("/etc/common", "[ $0 = /etc/master ] || sleep 4; echo $0 >>/run/names");
    host.sh("ln -s common /etc/master; ln -s common /etc/backup");
    // The election takes 3.6 s.
    host.write(CONF, &file(100, "notify_master /etc/master\n notify_backup /etc/backup").replace("0.1", "1"));
    let _daemon = host.spawn(&format!("{} -n -l", BINARIES[1]));
    wait(20 * SECONDS, "both scripts", || {
        host.try_read("/run/names").is_some_and(|text| text.lines().count() == 2)
    });
    assert_eq!(host.read("/run/names"), "/etc/backup\n/etc/master\n");
}
