//! When a start or reload replaces the running table with the file.

use lab::SECONDS;
use nix::sys::signal::Signal;

use crate::site::{FILE, Site, WEB, web};

fn add(site: &Site, server: u8) {
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.{server}"));
}

#[test]
fn edit_after_a_save_survives_a_reload_and_a_crash() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("");
    add(&site, 2);
    assert!(site.director.ok("tcpcheck status").contains("1 unsaved change"));
    site.director.write(FILE, &site.saved());
    let status = site.director.tcpcheck_status();
    assert_eq!(status.unsaved_changes, Some(0));
    assert_eq!(serde_json::json!(status.config)["changed_on_disk"], false);
    add(&site, 3);
    assert!(site.director.ok("tcpcheck reload").contains("1 unsaved change"));
    let dry_run = site.director.ok(&format!("tcpcheck watch --rules {FILE} --explain"));
    assert!(dry_run.contains("10.0.0.3") && !dry_run.contains("-d -t"), "{dry_run}");
    daemon.kill();
    let _daemon = site.watch("");
    assert_eq!(site.weights(), [(1, 1), (2, 1), (3, 1)]);
}

#[test]
fn no_kind_of_reload_drops_an_edit_and_a_save_keeps_both_changes() {
    let site = Site::new(&web(&[(1, 1)]));
    let (daemon, host) = (site.watch(""), &site.director);
    add(&site, 2);
    host.write(FILE, &web(&[(1, 5)]));

    daemon.signal(Signal::SIGHUP);
    daemon.wait_for_line("would drop 1 unsaved edit", 10 * SECONDS);
    for command in ["tcpcheck reload", "vrrpd reload --all"] {
        let reload = host.run(command);
        assert_eq!(reload.status, 1, "{reload}");
        for part in ["-r 10.0.0.2:80", "'ipvsctl save'", "--force"] {
            assert!(reload.stderr.contains(part), "{reload}");
        }
    }
    assert_eq!(site.weights(), [(1, 1), (2, 1)]);

    host.ok("ipvsctl save");
    host.ok("tcpcheck reload");
    assert_eq!(site.weights(), [(1, 5), (2, 1)]);
}

#[test]
fn file_that_has_the_edits_is_loaded_and_force_lasts_for_one_reload() {
    let site = Site::new(&web(&[(1, 1)]));
    let (_daemon, host) = (site.watch(""), &site.director);
    add(&site, 2);
    host.write(FILE, &web(&[(1, 5), (2, 1)]));
    host.ok("tcpcheck reload");
    assert_eq!(site.weights(), [(1, 5), (2, 1)]);

    for weight in [6, 7] {
        add(&site, 3);
        host.write(FILE, &web(&[(1, weight)]));
        assert_eq!(host.run("tcpcheck reload").status, 1);
        host.ok("vrrpd reload --all --force");
        assert_eq!(site.weights(), [(1, weight)]);
    }
}

#[test]
fn forced_reload_and_start_replace_the_table_and_report_the_dropped_edits() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("");
    add(&site, 2);
    site.director.write(FILE, &web(&[(1, 5)]));
    let reload = site.director.run("tcpcheck reload --force").to_string();
    assert!(reload.contains(&format!("dropped: -a {WEB} -r 10.0.0.2:80")), "{reload}");
    assert_eq!(site.weights(), [(1, 5)]);

    daemon.kill();
    add(&site, 3);
    site.director.write(FILE, &web(&[(1, 6)]));
    let daemon = site.watch("");
    assert!(daemon.log().contains(&format!("dropped: -a {WEB} -r 10.0.0.3:80")), "{}", daemon.log());
    assert_eq!(site.weights(), [(1, 6)]);
}

#[test]
fn backup_of_the_file_rolls_back_a_saved_edit() {
    let site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("");
    add(&site, 2);
    site.save();
    site.director.write(FILE, &web(&[(1, 1)]));
    site.director.ok("tcpcheck reload");
    assert_eq!(site.weights(), [(1, 1)]);
}

#[test]
fn unusable_file_never_replaces_the_table() {
    let site = Site::new(&web(&[(1, 1)]));
    let mut daemon = site.watch("");
    add(&site, 2);
    for damage in ["echo -a oops >>", ": >", "echo garbage >", "rm"] {
        site.director.sh(&format!("{damage} {FILE}"));
        assert_ne!(site.director.run("tcpcheck reload").status, 0, "{damage}");
        daemon.kill();
        daemon = site.watch("");
        assert_eq!(site.weights(), [(1, 1), (2, 1)], "{damage}");
    }
}

#[test]
fn first_start_needs_a_file_but_no_rules() {
    let site = Site::new("");
    assert_eq!(site.director.run("tcpcheck watch --rules /run/missing").status, 2);
    let _daemon = site.watch("");
    site.director.input("ipvsctl -R", &web(&[(1, 1)]));
    assert_eq!(site.director.tcpcheck_status().checks, 2, "a connection and a probe of the VIP");
    let second = site.director.run(&format!("tcpcheck watch --rules {FILE}"));
    assert!(second.status == 1 && second.stderr.contains("another"), "{second}");
}

#[test]
fn config_option_keeps_the_running_table_for_rules_and_discards_it_for_a_keepalived_conf() {
    let site = Site::new(&web(&[(1, 1)]));
    site.watch("").stop(5 * SECONDS);
    add(&site, 2);
    let conf = "virtual_server 10.0.0.100 80 {\nlb_algo wrr\nlb_kind DR\nprotocol TCP\nreal_server 10.0.0.1 80 {\n}\n}\n";

    for (file, servers) in [(web(&[(1, 1)]), &[(1, 1), (2, 1)][..]), (conf.to_owned(), &[(1, 1)])] {
        site.director.write(FILE, &file);
        let daemon = site.director.spawn(&format!("tcpcheck watch --ipvs --config {FILE}"));
        daemon.wait_for_line("watching", 10 * SECONDS);
        assert_eq!(site.saved(), web(servers), "{file}");
        daemon.stop(5 * SECONDS);
    }
}

#[test]
fn daemon_responds_while_a_read_of_the_file_hangs() {
    let site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("");
    add(&site, 2);
    let (pid, delay) = (site.director.ok("pidof tcpcheck"), "-e trace=read -e inject=read:delay_enter=60s");
    let strace = site.director.spawn(&format!("strace -f -p {} -P {FILE} {delay}", pid.trim()));
    strace.wait_for_line("attached", 10 * SECONDS);
    assert!(site.director.ok("tcpcheck status").contains("1 unsaved change"));
    site.director.ok("tcpcheck drain 10.0.0.2");
    assert_eq!(site.weights(), [(1, 1), (2, 0)]);
}
