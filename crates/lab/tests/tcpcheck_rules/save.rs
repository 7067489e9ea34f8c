//! `ipvsctl save` merges the table's edits into the file, or leaves the file as it was.

use lab::{Host, SECONDS};

use crate::site::{FILE, Site, WEB, web};

const FOREIGN: &str = "-A -t 10.0.0.200:80 -s rr\n-a -t 10.0.0.200:80 -r 10.0.0.4:80 -m -w 1\n";

#[track_caller]
fn assert_refused(host: &Host, command: &str, file: &str, reason: &str) {
    let before = host.read(file);
    let save = host.sh(&format!("{command} {file}"));
    assert!(save.status == 1 && save.stderr.contains(reason), "{save}");
    assert_eq!(host.read(file), before);
}

#[test]
fn command_that_status_advises_saves_failed_and_drained_servers() {
    let mut site = Site::new(&web(&[(1, 1), (2, 2), (3, 3)]));
    let daemon = site.watch("");
    site.fail(2);
    site.director.ok("tcpcheck drain 10.0.0.3");
    site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -w 7"));
    site.expect(&[(1, 7), (2, 0), (3, 0)]);
    let status = site.director.run("tcpcheck status").stdout;
    let command = status.rsplit('\'').nth(1).expect("a quoted command");
    for _ in 0..2 {
        let save = site.director.run(command);
        assert_eq!(save.stdout, format!("saved 1 service with 3 real servers to {FILE}\n"), "{save}");
        assert_eq!(save.stderr, "");
        assert_eq!(site.director.read(FILE), web(&[(1, 7), (2, 2), (3, 3)]));
        assert_eq!(site.director.tcpcheck_status().unsaved_changes, Some(0));
    }

    daemon.kill();
    site.director.write(FILE, "damaged\n");
    site.director.ok("ipvsctl save");
    assert_eq!(site.director.read(FILE), web(&[(1, 7), (2, 2), (3, 3)]));
}

#[test]
fn first_save_creates_the_directory_and_omits_the_services_of_kubernetes() {
    let host = Site::new("").director;
    host.ok("ip link add kube-ipvs0 type dummy");
    host.ok("ip address add 10.0.0.200/32 dev kube-ipvs0");
    let node_port = FOREIGN.replace("200:80", "101:30080");
    host.input("ipvsadm -R", &(web(&[(1, 1)]) + FOREIGN + &node_port));
    let save = host.run("ipvsctl save");
    for service in ["10.0.0.200:80", "10.0.0.101:30080"] {
        assert!(save.status == 0 && save.stderr.contains(&format!("{service} of kube-proxy")), "{save}");
    }
    assert_eq!(host.read("/etc/lvs/rules"), web(&[(1, 1)]));
}

#[test]
fn omitted_service_and_unapplied_line_are_named() {
    let site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("");
    site.director.input("ipvsadm -R", FOREIGN);
    site.director.write(FILE, &web(&[(1, 1), (2, 5)]));
    let save = site.director.run("ipvsctl save");
    assert!(save.stderr.contains("-t 10.0.0.200:80 of another program"), "{save}");
    assert!(save.stderr.contains("-r 10.0.0.2:80 -g -w 5"), "{save}");
    assert_eq!(site.director.read(FILE), web(&[(1, 1), (2, 5)]));

    let advice = format!("ipvsctl -Sn | grep 10.0.0.200 >>{FILE} && tcpcheck reload && ipvsctl save");
    assert_eq!(site.director.sh(&advice).status, 0);
    assert_eq!(site.director.read(FILE), web(&[(1, 1), (2, 5)]) + FOREIGN);
}

#[test]
fn comments_names_and_unapplied_lines_stay() {
    let rules = format!("# The shop\n-A {WEB} -s wrr\n\n  -a {WEB} -r web1 -w 1   # rack 7\n");
    let site = Site::new(&rules);
    let host = &site.director;
    host.write("/etc/hosts", "10.0.0.1 web1\n");
    let _daemon = site.watch("");

    let unapplied = format!("{rules}-a {WEB} -r 10.0.0.2 -w 7\n");
    host.write(FILE, &unapplied);
    host.write("/etc/hosts", "10.0.0.3 web1\n");
    host.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -w 2"));
    for _ in 0..2 {
        host.ok("ipvsctl save");
        assert_eq!(host.read(FILE), unapplied.replace("-w 1", "-w 2"));
        assert_eq!(host.read(&format!("{FILE}~")), unapplied);
    }

    // The admin's second edit of a line is no conflict with the first.
    host.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -w 3"));
    host.ok("ipvsctl save");
    assert_eq!(site.weights(), [(1, 3)]);
    host.ok("tcpcheck reload");
    assert_eq!(site.weights(), [(2, 7), (3, 3)]);
}

#[test]
fn line_that_both_have_changed_is_saved_only_by_force() {
    let site = Site::new(&web(&[(1, 1)]));
    let (_daemon, host) = (site.watch(""), &site.director);
    host.write(FILE, &format!("# The shop\n{}", web(&[(1, 5), (2, 1)])));
    host.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -w 2"));

    for reason in ["10.0.0.1:80 -g -w 5", "--force"] {
        assert_refused(host, "ipvsctl save", FILE, reason);
    }
    assert_eq!(host.try_read(&format!("{FILE}~")), None);

    let save = host.run("ipvsctl save --force");
    assert!(save.status == 0 && save.stderr.contains("-r 10.0.0.2:80"), "{save}");
    assert_eq!(host.read(FILE), format!("# The shop\n{}", web(&[(1, 2)])));
}

#[test]
fn comments_stay_without_a_running_table() {
    let commented = format!("-a {WEB} -r 10.0.0.2 -g  # rack 7\n");
    let rules = web(&[(1, 1)]) + &commented;
    let host = Site::new(&rules).director;
    host.load_rules(&rules);
    host.ok(&format!("ipvsctl -d {WEB} -r 10.0.0.2"));
    host.ok(&format!("ipvsctl save {FILE}"));
    assert_eq!(host.read(FILE), format!("{}# {commented}", web(&[(1, 1)])));
}

#[test]
fn file_keeps_its_mode_owner_and_link() {
    let host = Site::new("").director;
    host.input("ipvsctl -R", &web(&[(1, 1)]));
    let save =
        host.sh("cd /run && chown 12:34 rules && chmod 660 rules && ln -s rules link && ipvsctl save link");
    assert_eq!(save.status, 0, "{save}");
    assert_eq!(host.read(FILE), web(&[(1, 1)]));
    assert_eq!(host.ok("stat -c %A,%u,%g /run/rules /run/link"), "-rw-rw----,12,34\nlrwxrwxrwx,0,0\n");
}

#[test]
fn file_keeps_its_acl() {
    let host = Site::new("").director;
    host.input("ipvsctl -R", &web(&[(1, 1)]));
    host.ok(&format!("setfacl -m u:4711:rw,g::r,o::- {FILE}"));
    let before = host.ok(&format!("getfacl {FILE}"));
    host.ok(&format!("ipvsctl save {FILE}"));
    assert_eq!((host.read(FILE), host.ok(&format!("getfacl {FILE}"))), (web(&[(1, 1)]), before));
}

#[test]
fn file_does_not_gain_the_default_acl_of_its_directory() {
    let (host, file) = (Site::new("").director, "/run/shared/rules");
    host.input("ipvsctl -R", &web(&[(1, 1)]));
    host.ok("install -D -m 660 /dev/null /run/shared/rules");
    host.ok("setfacl -d -m u:4711:rw /run/shared");
    let before = host.ok(&format!("getfacl {file}"));
    host.ok(&format!("ipvsctl save {file}"));
    assert_eq!((host.read(file), host.ok(&format!("getfacl {file}"))), (web(&[(1, 1)]), before));
}

#[test]
fn full_disk_missing_privilege_and_kill_leave_the_old_file() {
    let (host, file) = (Site::new("").director, "/run/disk/rules");
    host.input("ipvsctl -R", &web(&[(1, 1), (2, 1)]));
    host.ok("mkdir /run/disk");
    host.ok("mount -t tmpfs -o size=4k none /run/disk");
    host.write(file, &web(&[(1, 1)]));
    assert_refused(&host, "ipvsctl save", file, "No space left");
    assert_eq!(host.ok("ls -A /run/disk"), "rules\n");

    host.ok("mount -o remount,size=1m /run/disk");
    assert_refused(&host, "setpriv --bounding-set -net_admin ipvsctl save", file, "CAP_NET_ADMIN");
    // SIGXFSZ kills the process in the middle of its write.
    assert_ne!(host.sh(&format!("prlimit --core=0 --fsize=50 ipvsctl save {file}")).status, 0);
    assert_eq!(host.read(file), web(&[(1, 1)]));
    host.ok(&format!("ipvsctl save {file}"));
}

#[test]
fn save_that_would_lose_the_configuration_is_refused() {
    let host = Site::new(&web(&[(1, 1)])).director;
    assert_refused(&host, "ipvsctl save", FILE, "the table is empty");

    host.ok(&format!("ipvsctl apply {FILE}"));
    host.write("/run/k.conf", &host.ok("ipvsctl export --format keepalived"));
    assert_refused(&host, "ipvsctl save", "/run/k.conf", "not a saved table");

    let daemon = host.spawn("tcpcheck watch --ipvs --config /run/k.conf");
    daemon.wait_for_line("watching", 10 * SECONDS);
    assert_refused(&host, "ipvsctl save", FILE, "ipvsctl export --format rules /run/k.conf");
}

#[test]
fn rules_file_is_replaced_if_damaged_but_not_if_it_is_a_keepalived_conf() {
    let site = Site::new(&web(&[(1, 1)]));
    let (_daemon, host) = (site.watch(""), &site.director);
    let conf = host.ok("ipvsctl export --format keepalived");

    for text in [&conf, &format!("---\n{conf}"), "@a include a.conf\n"] {
        host.write(FILE, text);
        assert_refused(host, "ipvsctl save", FILE, "it is a keepalived.conf");
        assert_eq!(host.run("ipvsctl save").status, 1);
        assert_eq!(host.read(FILE), text);
    }

    host.write(FILE, "damaged\n");
    host.ok("ipvsctl save");
    assert_eq!(host.read(FILE), web(&[(1, 1)]));
}

#[test]
fn save_keeps_and_names_a_line_that_the_daemon_has_skipped() {
    let typo = format!("-a {WEB} -r 10.0.0.2 -g -w one\n");
    let site = Site::new(&(web(&[(1, 1)]) + &typo));
    let _daemon = site.watch("");
    let save = site.director.run("ipvsctl save");
    assert!(save.status == 0 && save.stderr.contains(&typo), "{save}");
    assert!(site.director.read(FILE).ends_with(&typo));
}

#[test]
fn first_save_writes_the_file_that_the_options_name() {
    let host = Site::new("").director;
    host.write("/etc/default/lvs-tools", "TCPCHECK_OPTIONS=\"--rules /etc/site.rules\"\n");
    host.input("ipvsctl -R", &web(&[(1, 1)]));
    host.ok("ipvsctl save");
    assert_eq!(host.read("/etc/site.rules"), web(&[(1, 1)]));
}

#[test]
fn unapplied_deletion_stays_under_any_name_of_the_rules_file() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    let (_daemon, host) = (site.watch(""), &site.director);
    host.ok("ln -s rules /run/link");
    for name in ["", "rules", "link"] {
        host.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.3"));
        host.write(FILE, &web(&[(1, 1)]));
        let save = host.sh(&format!("cd /run && ipvsctl save {name}"));
        assert!(save.status == 0 && save.stderr.ends_with(&format!("-d {WEB} -r 10.0.0.2:80\n")), "{save}");
        assert_eq!(host.read(FILE), web(&[(1, 1), (3, 1)]));
        host.ok(&format!("ipvsctl -d {WEB} -r 10.0.0.3"));
        host.ok("ipvsctl save --force");
    }

    host.write("/run/copy", &web(&[(1, 1)]));
    for script in [
        "ipvsctl save /run/copy".to_owned(),
        format!("ipvsctl -a {WEB} -r 10.0.0.4 && ipvsctl save"),
        format!("sed -i /10.0.0.4/d {FILE} && ipvsctl -d {WEB} -r 10.0.0.4 && ipvsctl save"),
        format!("rm {FILE} && ipvsctl save"),
    ] {
        let save = host.sh(&script);
        assert!(save.status == 0 && save.stderr.is_empty(), "{save}");
    }
    assert_eq!(host.read("/run/copy"), web(&[(1, 1), (2, 1)]));
}

#[test]
fn dropped_timeouts_are_named_with_the_commands_that_keep_them() {
    let site = Site::new("");
    let host = &site.director;
    host.input("ipvsctl -R", &web(&[(1, 1)]));
    let with_defaults = host.ok("ipvsctl list --json");
    host.write(FILE, &with_defaults);
    assert_eq!(host.run(&format!("ipvsctl save {FILE}")).stderr, "");

    host.write(FILE, &with_defaults.replace("900", "7500"));
    let _daemon = site.watch("");
    let save = host.run("ipvsctl save");
    assert!(save.status == 0 && save.stderr.contains("timeouts"), "{save}");
    for command in save.stderr.split('\'').skip(1).step_by(2) {
        host.ok(command);
    }
    host.ok("tcpcheck reload");
    assert!(host.ok("ipvsctl -L --timeout").contains("7500 120 300"));
}
