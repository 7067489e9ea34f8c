//! Mistakes in the rules file and the drain file change nothing.

use lab::SECONDS;

use crate::site::{FILE, Site, web};

const OTHER: &str = "-A -t 10.0.0.100:8080 -s rr\n";

#[test]
fn service_that_a_typo_hides_stays_until_the_file_is_reloaded() {
    for (right, wrong) in [("-s wrr", "-s wrr --bogus"), (":80 ", ":8O ")] {
        let rules = web(&[(1, 1)]) + OTHER;
        let site = Site::new(&rules);
        let previous = site.director.spawn(&format!("tcpcheck watch --ipvs --config {FILE}"));
        previous.wait_for_line("watching", 10 * SECONDS);
        previous.stop(5 * SECONDS);
        // With --config, release 0.9.0 leaves its services in the kernel, but no running table.
        site.director.ok(&["sh", "-c", "rm /run/lvs/rules-*.json"]);
        site.director.write(FILE, &rules.replace(right, wrong));

        let _daemon = site.watch("--via rip");
        site.director.ok("ipvsctl -a -t 10.0.0.100:8080 -r 10.0.0.2");
        assert_eq!(site.director.tcpcheck_status().checks, 1);
        assert_eq!(site.weights(), [(1, 1)], "{wrong}");
        site.director.write(FILE, OTHER);
        site.director.ok("tcpcheck reload");
        assert_eq!(site.weights(), [], "{wrong}");
    }
}

#[test]
fn bad_drain_file_resumes_no_server() {
    let site = Site::new(&web(&[(1, 1), (2, 1), (3, 1)]));
    site.director.write("/run/drained", "10.0.0.1\n");
    let daemon = site.watch("--drain-file /run/drained");
    site.director.write("/run/drained", "10.0.0.1, 10.0.0.3\n10.0.0.2\n");
    let reload = site.director.run("tcpcheck reload");
    assert!(reload.status != 0 && reload.stderr.contains("/run/drained:1: '10.0.0.1, "), "{reload}");
    assert_eq!(site.weights(), [(1, 0), (2, 1), (3, 1)]);

    daemon.kill();
    let daemon = site.watch("--drain-file /run/drained");
    assert!(daemon.log().contains("/run/drained:1: "), "{}", daemon.log());
    assert_eq!(site.weights(), [(1, 0), (2, 0), (3, 1)]);

    site.director.sh("rm /run/drained; mkdir /run/drained");
    assert_ne!(site.director.run("tcpcheck reload").status, 0);
}

#[test]
fn reload_fails_if_the_kernel_lacks_a_scheduler_or_engine() {
    for option in ["--rules", "--ipvs --config"] {
        let site = Site::new(&web(&[(1, 1)]));
        let daemon = site.director.spawn(&format!("tcpcheck watch {option} {FILE}"));
        daemon.wait_for_line("watching", 10 * SECONDS);
        for (options, named) in [("-s wcl", "scheduler 'wcl'"), ("-s rr -p 60 --pe sap", "engine 'sap'")] {
            site.director.write(FILE, &web(&[(1, 2)]).replace("-s wrr", options));
            let reload = site.director.run("tcpcheck reload");
            assert!(reload.status != 0 && reload.stderr.contains(named), "{reload}");
            assert_eq!(site.saved(), web(&[(1, 1)]));
        }
        let rules = web(&[(1, 2)]).replace("-s wrr", "-s sed");
        site.director.write(FILE, &rules);
        site.director.ok("tcpcheck reload");
        assert_eq!(site.director.ok("ipvsadm -Sn"), rules);
    }
}
