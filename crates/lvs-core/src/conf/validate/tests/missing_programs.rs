//! Findings about scripts that cannot be run.

use super::{instance, reported};
use crate::conf::Host;

#[test]
fn missing_check_program_warns() {
    let text = "virtual_server 10.0.0.1 80 {\nprotocol TCP\nreal_server 10.0.0.2 80 {\nMISC_CHECK {\nmisc_path \"/a/b c\"\n}\n}\n}\n";
    let missing = |program: &str| {
        let refused = [(program.to_owned(), format!("{program}: cannot be run: No such file"))].into();
        Host { refused, ..Host::default() }
    };
    assert_eq!(
        reported(text, Some(missing("/a/b")), true),
        [
            "5 no-program: /a/b: cannot be run: No such file: this health check is disabled and treats real_server 10.0.0.2:80 as up"
        ]
    );
    assert_eq!(reported(text, Some(missing("/a")), true), Vec::<String>::new());
}

#[test]
fn unrunnable_tracked_and_notify_scripts_warn() {
    let refused = |p: &str| (p.to_owned(), format!("{p}: cannot be run: No such file"));
    let host = || Host {
        interfaces: ["eth0".to_owned()].into(),
        refused: ["/no/a", "/no/b", "/no/c"].map(refused).into(),
        ..Host::default()
    };
    let script = |name: &str, program: &str| format!("vrrp_script {name} {{\nscript {program}\n}}\n");
    let text = script("chk", "/no/a")
        + &script("unused", "/no/b")
        + &instance("notify_master /no/b\ntrack_script {\nchk\n}")
        + "vrrp_sync_group G {\ngroup {\nV\n}\nnotify /no/c\n}\n";
    assert_eq!(
        reported(&text, Some(host()), true),
        [
            "2 no-program: /no/a: cannot be run: No such file: vrrp_script chk is disabled, and the instances that track it ignore it",
            "4 untracked-script: nothing tracks vrrp_script unused: it never runs, and cannot move the VIP",
            "12 no-program: /no/b: cannot be run: No such file: this notify script will not run",
            "17 group-of-one: G has one member, so keepalived 2.1.5 ignores its notify scripts. They run here",
            "21 no-program: /no/c: cannot be run: No such file: this notify script will not run",
        ]
    );
}

#[test]
fn program_permission_is_checked_per_user() {
    let why = "there is no group 'nosuch'";
    let host = Host {
        interfaces: ["eth0".to_owned()].into(),
        refused: [("/bin/true nobody nosuch".to_owned(), why.to_owned())].into(),
        ..Host::default()
    };
    let script =
        |name: &str, user: &str| format!("vrrp_script {name} {{\nscript /bin/true\nuser {user}\n}}\n");
    let tracks = instance("track_script {\nsound\nrefused\n}");
    let text = script("sound", "nobody") + &script("refused", "nobody nosuch") + &tracks;
    let reported = reported(&text, Some(host), true);
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert!(reported[0].contains("vrrp_script refused is disabled"), "{reported:?}");
}
