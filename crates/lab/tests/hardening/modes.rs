//! File modes, process names and printed commands do not depend on what other users control.

use lab::fixtures::tcpcheck_director::{Director, TCPCHECK, two_servers};
use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Lab, SECONDS, wait};

use crate::{AS_USER, shell};

#[test]
fn modes_in_run_do_not_depend_on_the_umask() {
    let host = router(&file(100, ""));
    host.write("/run/checks.conf", &two_servers(""));
    for umask in ["0", "077"] {
        let start = |line: &str| host.spawn(&["sh", "-c", &format!("umask {umask}; exec {line}")]);
        let daemons = [start(VRRPD), start(TCPCHECK)];
        wait(10 * SECONDS, "the VIP and both state files exist", || {
            holds(&host) && host.sh("ls /run/vrrpd/*.json /run/lvs/*.json").status == 0
        });
        shell(&host, &format!("umask {umask}; rs-prep up 10.1.0.1"));
        let listing = host.ok(&["find", "/run/vrrpd", "/run/lvs", "/run/rs-prep", "-printf", "%m %y %p\\n"]);
        for line in listing.lines().filter(|line| !line.contains("/.")) {
            let expected = if line.ends_with("lock") { &["600 f"][..] } else { &["755 d", "644 f", "666 s"] };
            assert!(expected.iter().any(|start| line.starts_with(start)), "umask {umask}: {line}");
        }
        for daemon in daemons {
            daemon.stop(10 * SECONDS);
        }
        shell(&host, "rs-prep down --all; rm -r /run/vrrpd /run/lvs /run/rs-prep");
    }
}

#[test]
fn unprivileged_process_named_keepalived_does_not_undo_a_manual_drain() {
    let director = Director::new(&two_servers(""));
    let host = &director.host;
    let _servers = [1001, 1002].map(|port| director.serve(port));
    shell(host, "cp /bin/sleep keepalived");
    let _impostor = host.spawn(&format!("{AS_USER} /run/t/keepalived 60"));
    let watch = director.watch("--resync 1");
    director.expect(&[1, 2]);
    host.ok("ipvsadm -e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 0");
    watch.wait_for_line("keeps weight 0", 10 * SECONDS);
    assert!(director.table().contains("-r 10.0.0.1:80 -g -w 0"), "{}", watch.log());
}

#[test]
fn suggested_command_treats_the_path_as_one_argument() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    shell(&host, "echo '#!/bin/sh' >'my up.sh;touch ran'; ln -s 'my up.sh;touch ran' up.sh");
    host.write("/run/t/a.conf", &file(100, "notify_master /run/t/up.sh"));
    let report = host.run("vrrpd check /run/t/a.conf").stdout;
    let (_, advice) = report.split_once("try: ").expect("a suggested command");
    let command = &advice[..advice.find("ran'").expect("a quoted path") + 4];
    shell(&host, &format!("{command}; test -x up.sh; test ! -e ran"));
}
