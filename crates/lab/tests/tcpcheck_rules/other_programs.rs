//! The running table beside the services of other programs.

use lab::{SECONDS, Signal, pause};

use crate::site::{FILE, Site, WEB, web};

const FOREIGN: &str = "-A -t 10.0.0.200:80 -s rr\n-a -t 10.0.0.200:80 -r 10.0.0.4:80 -g -w 1\n";
/// A connection and a probe of the VIP.
const CHECKS_PER_SERVER: usize = 2;

/// Saves an edit together with a foreign service, and makes another edit.
fn save_and_edit(site: &Site) {
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.2"));
    site.save();
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.3"));
}

#[test]
fn edit_after_a_save_with_a_foreign_service_survives_a_restart() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("");
    site.director.input("ipvsadm -R", FOREIGN);
    save_and_edit(&site);
    daemon.kill();
    let _daemon = site.watch("");
    assert_eq!(site.weights(), [(1, 1), (2, 1), (3, 1)]);
    let status = site.director.tcpcheck_status();
    assert_eq!((status.checks, status.unsaved_changes), (4 * CHECKS_PER_SERVER, Some(1)));
}

#[test]
fn saved_service_of_another_tcpcheck_is_not_loaded() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("");
    site.director.write("/run/foreign", FOREIGN);
    let other = site.director.spawn("tcpcheck watch --ipvs --config /run/foreign");
    other.wait_for_line("watching", 10 * SECONDS);
    save_and_edit(&site);
    assert!(site.director.read(FILE).ends_with(FOREIGN));
    assert!(site.director.ok("tcpcheck reload").contains("another tcpcheck manages it"));
    daemon.kill();
    let _daemon = site.watch("");
    assert_eq!(site.weights(), [(1, 1), (2, 1), (3, 1)]);
    assert_eq!(site.director.tcpcheck_status().checks, 3 * CHECKS_PER_SERVER);
}

#[test]
fn save_and_start_warn_about_the_services_of_kubernetes() {
    for (program, interface) in [("kube-proxy", "kube-ipvs0"), ("kube-router", "kube-dummy-if")] {
        let site = Site::new("");
        site.director.ok(&format!("ip link add {interface} type dummy"));
        site.director.ok(&format!("ip address add 10.0.0.200/32 dev {interface}"));
        site.director.input("ipvsadm -R", &(web(&[(1, 1)]) + FOREIGN));
        let warning = format!("1 service of {program}");
        let save = site.director.sh(&format!("ipvsctl -Sn >{FILE}"));
        assert!(save.status == 0 && save.stderr.contains(&warning), "{save}");
        let daemon = site.watch("");
        assert!(daemon.log().contains(&warning), "{}", daemon.log());

        let save = site.director.sh(&format!("ipvsctl -Sn | grep -F ' 10.0.0.100:' >{FILE}"));
        assert_eq!((save.stderr, site.director.read(FILE)), (String::new(), web(&[(1, 1)])));
    }
}

#[test]
fn thresholds_and_method_of_the_original_ipvsadm_last() {
    let site = Site::new(&web(&[(1, 1), (2, 2), (3, 3)]));
    let _daemon = site.watch("");
    site.director.ok("tcpcheck drain 10.0.0.2");
    let mut rules = site.saved();
    for (before, edit, after) in [
        ("1:80 -g -w 1", "1 -g -w 1 -x 500 -y 100", "1:80 -g -w 1 -x 500 -y 100"),
        ("2:80 -g -w 2", "2 -g -w 0 -x 9", "2:80 -g -w 2 -x 9"),
        ("3:80 -g -w 3", "3 -m -w 3", "3:80 -m -w 3"),
    ] {
        site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.{edit}"));
        rules = rules.replace(before, after);
        assert_eq!(site.saved(), rules);
    }
    assert_eq!(site.weights(), [(1, 1), (2, 0), (3, 3)]);
    assert!(site.director.ok("ipvsadm -Ln --thresholds").contains(" 500 "));
}

#[test]
fn edit_of_the_original_ipvsadm_after_a_piped_save_survives_a_reload() {
    let site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("--resync 1h");
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.2"));
    site.director.tcpcheck_status();
    site.director.write(FILE, &site.saved());
    site.director.ok(&format!("ipvsadm -a {WEB} -r 10.0.0.3"));
    site.director.ok("tcpcheck reload");
    assert_eq!(site.weights(), [(1, 1), (2, 1), (3, 1)]);
}

#[test]
fn failure_in_one_service_undoes_no_outside_edit_in_another() {
    const DNS: &str = "-u 10.0.0.100:53";
    let dns = |servers: &[(u8, u32)]| web(servers).replace(WEB, DNS).replace(":80", ":53");
    let mut site = Site::new(&(web(&[(1, 1), (2, 1)]) + &dns(&[(1, 1), (2, 1)])));
    let daemon = site.watch("--resync 1h");

    site.director.ok(&format!("ipvsadm -d {WEB} -r 10.0.0.1"));
    site.director.ok(&format!("ipvsadm -d {DNS} -r 10.0.0.1"));
    site.director.ok(&format!("ipvsadm -e {DNS} -r 10.0.0.2 -g -w 5"));
    site.fail(1);
    daemon.wait_for_line("10.0.0.1:80 is down", 10 * SECONDS);

    assert_eq!(site.saved(), web(&[(2, 1)]) + &dns(&[(2, 5)]));
}

#[test]
fn restart_undoes_no_outside_edit() {
    for source in ["--rules", "--ipvs --config"] {
        let site = Site::new(&web(&[(1, 1), (2, 1), (3, 1)]));
        let watch = || {
            let daemon =
                site.director.spawn(&format!("tcpcheck watch {source} {FILE} --interval 1 --resync 1h"));
            daemon.wait_for_line("watching", 10 * SECONDS);
            daemon
        };

        let daemon = watch();
        site.director.ok(&format!("ipvsadm -d {WEB} -r 10.0.0.1"));
        site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -g -w 0"));
        site.director.ok(&format!("ipvsadm -a {WEB} -r 10.0.0.4 -g"));
        daemon.stop(5 * SECONDS);
        let _daemon = watch();

        // A server that counts as down would return with its first check.
        pause(5 * SECONDS);
        assert_eq!(site.weights(), [(2, 0), (3, 1), (4, 1)], "{source}");
    }
}

#[test]
fn weight_that_is_restored_during_a_restart_lasts() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch("");
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 0"));
    daemon.stop(5 * SECONDS);
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.1 -g -w 1"));

    let _daemon = site.watch("");

    assert_eq!((site.weights(), site.saved()), (vec![(1, 1), (2, 1)], web(&[(1, 1), (2, 1)])));
}

#[test]
fn outside_edit_just_after_one_of_ipvsctl_lasts() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch("--resync 1h");

    // The daemon finds both edits at once.
    daemon.signal(Signal::SIGSTOP);
    site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -g -w 5"));
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -g -w 0"));
    daemon.signal(Signal::SIGCONT);
    daemon.wait_for_line("weight 1 to 5", 10 * SECONDS);

    assert_eq!((site.weights(), site.saved()), (vec![(1, 5), (2, 0)], web(&[(1, 5), (2, 0)])));
}
