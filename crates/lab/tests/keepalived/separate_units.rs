//! The options that systemd passes to the separate units, which replace keepalived.service.

use lab::fixtures::systemd::{self, BIN_DIR, installed};
use lab::fixtures::vrrp_routers::{holds, router};
use lab::{Host, SECONDS, bin, wait};
use lvs_protocol::options_file::{Daemon, PATH, words_in};

/// Options files, in which `@` stands for the variable.
const FILES: [&str; 15] = [
    "@=first\n  @ = a  'b c' \"d e\" \n#@=comment\n;@=comment\nexport @=shell\nno assignment\n",
    "@=\"a \\\n  b\\\nc\n d\"\n",
    "@=a \\\n b\\ c\\\\ d # comment",
    "@=\"a b\" # comment\n",
    "@='a \\\n \"b c\"' \"d\" 'e'\n",
    r#"@="a\"b c\" \$d $HOME \e \\\\f '' 'g\'h' %H 'open end""#,
    "@=\"a b\"\r\nOTHER=c\r\n",
    "@=\"a\nOTHER=\"b c\"\n",
    "OTHER=\"a\n@=\"b c\"\n",
    "@=a\n@=\n",
    "@=\"a\r\n  b\r\n\tc\td\"\r\n",
    "@=\"a \t\n  b\" \t\n",
    "@=\"a \\\r\n  b \\ \n  c\"",
    "\u{feff}@=\"a\n  b\"\n",
    "\u{feff}# comment\n@=\"a\n# b\n  c\"\n",
];

#[track_caller]
fn ok(host: &Host, line: &str) -> String {
    let output = systemd::run(host, line);
    assert_eq!(output.status, 0, "{output}");
    output.stdout
}

#[test]
fn options_are_read_as_systemd_does_and_a_typo_does_not_stop_the_cleanup() {
    let host = router("");
    systemd::prepare(&host);
    host.ok(&format!("mkdir -p {BIN_DIR} /etc/systemd/system/vrrpd.service.d"));
    host.ok(&format!("ln -s {} {BIN_DIR}/vrrpd", bin("vrrpd").display()));
    host.script("/etc/print-words", "for word; do printf '%s|' \"$word\"; done >/etc/words");
    for (name, text) in [
        ("vrrpd.service", installed(include_str!("../../../../systemd/vrrpd.service"))),
        ("vrrpd.service.d/site.conf", "[Service]\nEnvironment=\"OPTIONS=--interface ens192\"\n".to_owned()),
        (
            "words.service",
            format!(
                "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\nEnvironmentFile={PATH}\n\
                 ExecStart=/etc/print-words $VRRPD_OPTIONS\n"
            ),
        ),
    ] {
        host.write(&format!("/etc/systemd/system/{name}"), &text);
    }
    let _systemd = systemd::boot(&host, "basic.target");
    systemd::wait_until_up(&host);
    reload_and_crash(&host);

    for text in FILES.map(|text| text.replace('@', "VRRPD_OPTIONS")) {
        host.write(PATH, &text);
        ok(&host, "systemctl start words");
        let of_systemd = host.read("/etc/words");
        assert_eq!(
            words_in(&text, Daemon::Vrrpd),
            Vec::from_iter(of_systemd.split_terminator('|')),
            "{text}"
        );
    }
}

/// Runs a floating IP whose options are partly in an override of the unit, and partly in keepalived's file.
fn reload_and_crash(host: &Host) {
    let set = |more: &str| {
        host.write("/etc/default/keepalived", &format!("VRRPD_OPTIONS=\"--vip 192.168.15.111 {more}\"\n"));
    };
    let holds_second = || host.holds("192.168.15.112");
    for typo in ["--vrid 51 --vip 192.168.15.1122", "--vird 51"] {
        set("--vrid 51");
        assert!(
            ok(host, &format!("{BIN_DIR}/vrrpd check && systemctl restart vrrpd")).contains("VRRPD_OPTIONS")
        );
        wait(20 * SECONDS, "the VIP", || holds(host));
        set("--vrid 51 --vip 192.168.15.112");
        ok(host, &format!("{BIN_DIR}/vrrpd reload --all"));
        assert!(holds_second());

        set(typo);
        ok(host, &format!("! {BIN_DIR}/vrrpd check --options && systemctl reload vrrpd"));
        ok(host, "kill -KILL $(systemctl show -p MainPID --value vrrpd)");
        wait(20 * SECONDS, "the cleanup", || !holds(host) && !holds_second());
    }
}

#[test]
fn sandbox_lets_tcpcheck_set_only_the_sysctls_of_reset_after() {
    let host = router("");
    systemd::prepare(&host);
    let sandbox = include_str!("../../../../systemd/sandbox/tcpcheck.conf");
    host.ok("mkdir -p /etc/systemd/system");
    host.write(
        "/etc/systemd/system/set@.service",
        &format!("{sandbox}Type=oneshot\nExecStart=/bin/sh -c 'echo 1 >/proc/sys/net/ipv4/vs/%i'\n"),
    );
    let _systemd = systemd::boot(&host, "basic.target");
    systemd::wait_until_up(&host);

    for name in ["expire_nodest_conn", "expire_quiescent_template"] {
        ok(&host, &format!("systemctl start set@{name}"));
        assert_eq!(ok(&host, &format!("cat /proc/sys/net/ipv4/vs/{name}")), "1\n");
    }
    assert_ne!(systemd::run(&host, "systemctl start set@sloppy_tcp").status, 0);
}
