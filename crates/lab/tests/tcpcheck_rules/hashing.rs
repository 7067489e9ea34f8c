//! The schedulers `sh` and `mh`, whose choice of a server depends on the flags and on the order of the kernel's list.

use lab::{SECONDS, wait};

use crate::site::{FILE, Site, WEB, web};

const SCHEDULERS: [&str; 2] = ["sh", "mh"];

#[test]
fn service_has_the_fallback_flag_while_a_server_has_weight_0() {
    for scheduler in SCHEDULERS {
        let rules = |weight| web(&[(1, weight), (2, 1)]).replace("wrr", scheduler);
        let site = Site::new(&rules(1));
        let _daemon = site.watch("");

        for weight in [0, 1] {
            site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -g -w {weight}"));
            wait(5 * SECONDS, &format!("the flags of {scheduler} for weight {weight}"), || {
                site.director.ok("ipvsadm -Sn").contains("fallback") == (weight == 0)
            });
            assert_eq!(site.saved(), rules(weight));
        }
    }
}

#[test]
fn added_server_has_the_same_place_as_after_a_reboot() {
    for scheduler in SCHEDULERS {
        let rules = |servers| web(servers).replace("wrr", scheduler);
        let listing = |site: &Site| site.director.ok("ipvsadm -Ln --nosort");
        let site = Site::new(&rules(&[(2, 1), (3, 1)]));
        let daemon = site.watch("");
        let grown = rules(&[(2, 1), (3, 1), (1, 1)]);
        site.director.write(FILE, &grown);
        site.director.ok("tcpcheck reload");

        let rebooted = Site::new(&grown);
        let _its_daemon = rebooted.watch("");

        assert_eq!(listing(&site), listing(&rebooted));
        assert!(!daemon.log().contains("another process"), "{}", daemon.log());
    }
}

#[test]
fn server_that_a_script_adds_again_returns_to_its_place() {
    let site = Site::new(&web(&[(1, 1), (2, 1), (3, 1)]).replace("wrr", "sh"));
    let _daemon = site.watch("");
    let listing = || site.director.ok("ipvsadm -Ln --nosort");
    let before = listing();

    site.director.input("ipvsadm -R", &format!("-d {WEB} -r 10.0.0.1\n-a {WEB} -r 10.0.0.1 -g\n"));

    wait(30 * SECONDS, "the previous order", || listing() == before);
}
