//! examples/scripts/copy-director.sh. The story `recommended` runs it with a real sshd.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use lab::{Daemon, SECONDS, bin, source};

use crate::site::{FILE, Site, WEB, web};

const FOREIGN: &str = "-A -t 10.0.0.200:80 -s rr\n";
/// A stand-in for ssh, whose host is the PID of a lab host. With a negative `$CUT`, the copy loses that many bytes.
/// With `CUT=stderr`, its messages cannot be written, as after the loss of the connection.
const SSH: &str = r#"#!/bin/bash
shift 2
input=$(cat)
[[ $input = *'{ receive '* ]] && case $CUT in
  -*) input=${input:0:CUT};;
  stderr) exec 2>/dev/full;;
esac
exec nsenter --target "$1" --all sh -c "$2" <<<"$input"
"#;

/// Runs the script, and returns whether it has succeeded and what it has printed.
fn copy_with(from: u32, to: u32, cut: &str) -> (bool, String) {
    let directory = std::env::temp_dir().join(format!("ssh-{from}-{to}"));
    fs::create_dir_all(&directory).expect("a directory");
    fs::write(directory.join("ssh"), SSH).expect("a script");
    fs::set_permissions(directory.join("ssh"), fs::Permissions::from_mode(0o755)).expect("a mode");
    let commands = bin("ipvsctl").with_file_name("");
    let output = Command::new(source("examples/scripts/copy-director.sh"))
        .args([from, to].map(|pid| pid.to_string()))
        .env("PATH", format!("{}:{}:/usr/sbin:/usr/bin:/sbin:/bin", directory.display(), commands.display()))
        .env("CUT", cut)
        .stdin(Stdio::null())
        .output()
        .expect("the script");
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).expect("text"))
}

#[track_caller]
fn copy(from: &Site, to: &Site) -> String {
    let (has_succeeded, said) = copy_with(from.director.pid(), to.director.pid(), "");
    assert!(has_succeeded, "{said}");
    said
}

fn director(rules: &str, options: &str) -> (Site, Daemon) {
    let site = Site::new(rules);
    let daemon = site.watch(options);
    (site, daemon)
}

#[test]
fn table_and_drains_are_copied_and_other_services_stay() {
    let (mut from, _first) = director(&web(&[(1, 1), (2, 2), (3, 3)]), "");
    let (to, _second) = director(&(web(&[(1, 1), (2, 1)]) + "-A -t 10.0.0.100:81 -s rr\n"), "--rise 2");
    from.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.4 -w 4"));
    from.director.ok("tcpcheck drain 10.0.0.2:80");
    from.director.ok("tcpcheck drain 10.0.0.4 --now");
    from.director.ok("ipvsadm -A -t 10.0.0.201:80");
    from.fail(3);
    from.expect(&[(1, 1), (2, 0)]);
    to.director.input("ipvsadm -R", FOREIGN);
    to.director.ok("tcpcheck drain 10.0.0.1 10.0.0.2");

    let said = copy(&from, &to);
    for line in [
        "remove rule -A -t 10.0.0.100:81 -s rr",
        "add    rule -a -t 10.0.0.100:80 -r 10.0.0.3:80 -g -w 3",
        "add    drain 10.0.0.4 now",
        "remove option tcpcheck --rise=2",
    ] {
        assert!(said.lines().any(|said| said == line), "{said}");
    }
    let rules = web(&[(1, 1), (2, 2), (3, 3), (4, 4)]);
    assert_eq!([from.director.read(FILE), to.director.read(FILE)], [rules.clone(), rules.clone()]);
    assert_eq!(to.saved(), rules + FOREIGN);
    assert_eq!(to.weights(), [(1, 1), (2, 0), (3, 3)]);
    let drains = |site: &Site| site.director.tcpcheck_status().compared.map(|state| state.drains);
    assert_eq!(drains(&to), drains(&from));
    assert!(!copy(&from, &to).contains("Changes"));
}

#[test]
fn evacuation_is_copied() {
    let sticky = format!("-A {WEB} -p 3600\n-a {WEB} -r 10.0.0.1\n-a {WEB} -r 10.0.0.2\n");
    let [(from, _first), (to, _second)] = [(); 2].map(|()| director(&sticky, ""));
    from.director.ok("tcpcheck drain 10.0.0.2 --evacuate --wait 10s");

    assert!(copy(&from, &to).contains("add    evacuation 10.0.0.2"));
    assert_eq!(to.weights(), [(1, 1)]);
    assert_eq!(to.director.tcpcheck_status().evacuated, ["10.0.0.2"]);
    assert!(!copy(&from, &to).contains("Changes"));
}

#[test]
fn unsaved_edit_of_the_target_is_undone_and_can_be_restored() {
    let [(from, _first), (to, _second)] = [(); 2].map(|()| director(&web(&[(1, 1)]), ""));
    let commented = format!("# web\n{}", web(&[(1, 1)]));
    to.director.write(FILE, &commented);
    to.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.2"));
    let said = copy(&from, &to);
    copy(&from, &to);
    assert_eq!((to.saved(), to.director.read(&format!("{FILE}~"))), (web(&[(1, 1)]), commented));
    let (_, restore) = said.lines().find_map(|line| line.split_once("the previous table: ")).expect(&said);
    assert_eq!(to.director.sh(restore).status, 0);
    to.expect(&[(1, 1), (2, 1)]);
}

#[test]
fn edited_file_of_the_source_is_named_and_kept() {
    let [(from, _first), (to, _second)] = [(); 2].map(|()| director(&web(&[(1, 1)]), ""));
    let (edited, backup) = (web(&[(1, 1), (2, 1)]), format!("{FILE}~"));
    from.director.write(FILE, &edited);
    let said = copy(&from, &to);
    assert!(said.contains(&format!("{FILE} has edits")) && said.contains(&backup), "{said}");
    assert_eq!(from.director.read(&backup), edited);
}

#[test]
fn typo_in_the_options_does_not_stop_a_copy() {
    let (from, _first) = director(&web(&[(1, 1), (2, 2)]), "");
    let (to, _second) = director(&web(&[(1, 1)]), "");
    for (site, vip) in [(&from, "10.0.0.100"), (&to, "10.0.0.99")] {
        let options = format!(
            "TCPCHECK_OPTIONS=\"--rules {FILE} --intervall 1\nVRRPD_OPTIONS=\"--v3\r\n\t--vip\t{vip}\r\n\"\n"
        );
        site.director.ok("mkdir -p /etc/default");
        site.director.write("/etc/default/lvs-tools", &options);
    }
    let said = copy(&from, &to);
    assert!(said.contains("add    option vrrpd --vip=10.0.0.100"), "{said}");
    assert_eq!(to.weights(), [(1, 1), (2, 2)]);
}

#[test]
fn new_server_that_is_drained_never_gets_a_weight() {
    let (from, _first) = director(&web(&[(1, 1), (2, 5)]), "");
    let (to, daemon) = director(&web(&[(1, 1)]), "--events rules");
    from.director.ok("tcpcheck drain 10.0.0.2");
    copy(&from, &to);
    assert_eq!((to.saved(), to.weights()), (web(&[(1, 1), (2, 5)]), vec![(1, 1), (2, 0)]));
    daemon.wait_for_line("-r 10.0.0.2:80 -g -w 0", 10 * SECONDS);
    assert!(!daemon.log().contains("-r 10.0.0.2:80 -g -w 5"), "{}", daemon.log());
}

#[test]
fn director_that_reverts_edits_gets_the_table_too() {
    let (from, _first) = director(&web(&[(1, 1), (2, 2)]), "--announce lo");
    let (to, _second) = director(&web(&[(1, 1)]), "--announce lo");
    copy(&from, &to);
    to.expect(&[(1, 1), (2, 2)]);
}

#[test]
fn failures_change_nothing_and_the_copy_can_be_repeated() {
    let (from, _first) = director(&web(&[(1, 1), (2, 2)]), "");
    let (to, _second) = director(&web(&[(1, 1)]), "");
    let (empty, daemon) = director("", "");
    let (from_pid, to_pid, empty_pid) = (from.director.pid(), to.director.pid(), empty.director.pid());
    let assert_refused = |from, cut, why: &str| {
        let (has_succeeded, said) = copy_with(from, to_pid, cut);
        assert!(!has_succeeded && said.contains(why), "{said}");
        assert_eq!((to.saved(), to.director.read(FILE)), (web(&[(1, 1)]), web(&[(1, 1)])));
    };
    assert_refused(empty_pid, "", "has no real server");
    assert_refused(u32::MAX, "", "cannot read");
    assert_refused(from_pid, "-60", "is incomplete");
    copy(&from, &empty);
    assert_eq!(empty.weights(), [(1, 1), (2, 2)]);
    daemon.stop(5 * SECONDS);
    assert_refused(empty_pid, "", "must run this release");
    copy(&from, &to);
    assert_eq!(to.weights(), [(1, 1), (2, 2)]);
}

#[test]
fn copy_finishes_although_its_messages_are_lost() {
    let rules = web(&[(1, 1), (2, 2)]);
    let [(from, _first), (to, _second)] = [director(&rules, ""), director(&web(&[(1, 1)]), "")];
    let (_, said) = copy_with(from.director.pid(), to.director.pid(), "stderr");
    assert_eq!((to.saved(), to.director.read(FILE)), (rules.clone(), rules), "{said}");
}

#[test]
fn copies_with_busybox_keep_every_backup() {
    let [(from, _first), (to, _second)] = [(); 2].map(|()| director(&web(&[(1, 1)]), ""));
    let replace_tools = to.director.sh("for tool in awk cp cut grep id mv realpath sed sync; do
            mount --bind $(command -v busybox) $(command -v $tool) || exit
        done");
    assert_eq!(replace_tools.status, 0, "{replace_tools}");
    for weight in 2..=4 {
        from.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -w {weight}"));
        copy(&from, &to);
        assert_eq!(to.director.read(FILE), web(&[(1, weight)]));
    }
    for (suffix, weight) in [("~.~1~", 1), ("~.~2~", 2), ("~", 3)] {
        for backup in [format!("{FILE}{suffix}"), format!("{FILE}.running{suffix}")] {
            assert_eq!(to.director.read(&backup), web(&[(1, weight)]), "{backup}");
        }
    }
}
