//! Findings about VRRP instances.

use super::{codes, instance, reported};
use crate::conf::Host;

#[test]
fn nopreempt_with_state_master_warns() {
    assert_eq!(
        reported(&instance("state MASTER\nnopreempt"), None, true),
        [
            "7 master-nopreempt: nopreempt has no effect with state MASTER: after a failure this router takes over again"
        ]
    );
}

#[test]
fn script_that_cannot_move_the_vip_warns() {
    let warnings = |weight: i32, lines: &str| {
        let text = format!("vrrp_script web {{\nscript /bin/true\nweight {weight}\n}}\n{}", instance(lines));
        let all = reported(&text, None, true);
        Vec::from_iter(all.iter().map(|line| line.split([' ', ':']).nth(1).unwrap().to_owned()))
    };
    assert_eq!(warnings(-20, "nopreempt\ntrack_script {\nweb\n}"), ["weight-no-failover"]);
    assert_eq!(warnings(0, "nopreempt\ntrack_script {\nweb\n}"), [""; 0]);
    assert_eq!(warnings(-20, "nopreempt\ntrack_script {\nweb weight 0\n}"), [""; 0]);
    assert_eq!(warnings(-20, "track_script {\nweb\n}"), [""; 0]);
    assert_eq!(warnings(0, ""), ["untracked-script"]);
}

#[test]
fn strict_rules_are_explained() {
    let text = format!(
        "global_defs {{\nvrrp_strict\n}}\n{}",
        instance("authentication {\nauth_type PASS\nauth_pass x\n}")
    );
    let codes: Vec<String> =
        reported(&text, None, true).iter().map(|l| l.split(':').next().unwrap().to_owned()).collect();
    assert_eq!(codes, ["4 strict-no-accept", "9 strict-auth"]);
}

#[test]
fn host_findings_need_host_facts() {
    let text = instance("authentication {\nauth_type PASS\nauth_pass x\n}");
    assert_eq!(reported(&text, None, true), Vec::<String>::new());
    let host = Host {
        interfaces: ["lo", "eth1"].map(str::to_owned).into(),
        exposed: ["f".to_owned()].into(),
        ..Host::default()
    };
    assert_eq!(
        reported(&text, Some(host), true),
        [
            "2 no-interface: this host has no interface eth0: vrrpd does not start without it, unless global_defs has dynamic_interfaces",
            "8 exposed-password: every user of this host can read the password in f",
        ]
    );
}

#[test]
fn password_over_eight_characters_warns() {
    let with = |password| instance(&format!("authentication {{\nauth_type PASS\nauth_pass {password}\n}}"));
    assert_eq!(codes(&with("12345678")), Vec::<String>::new());
    assert_eq!(codes(&with("123456789")), ["8 long-password"]);
}

#[test]
fn vrid_is_unique_per_interface() {
    let two = |second: &str| {
        format!(
            "{}{}",
            instance(""),
            instance("").replace("instance V", "instance W").replace("eth0", second)
        )
    };
    assert_eq!(codes(&two("eth1")), Vec::<String>::new());
    assert_eq!(codes(&two("eth0")), ["10 duplicate-vrid"]);
}

#[test]
fn default_priority_is_noted() {
    let text = instance("").replace("priority 9\n", "");
    assert_eq!(
        reported(&text, None, true),
        ["1 default-priority: vrrp_instance V has the default priority 100"]
    );
}

#[test]
fn fractions_of_a_second_need_version_3() {
    assert_eq!(
        reported(&instance("advert_int 0.5"), None, true),
        ["6 advert-interval: advert_int 0.5 becomes 1 s"]
    );
    assert_eq!(codes(&instance("advert_int 0.5\nversion 3")), Vec::<String>::new());
}

#[test]
fn vip_on_loopback_is_reported_as_not_announced() {
    let findings = reported(&instance("virtual_ipaddress_excluded {\n10.0.0.2 dev lo\n}"), None, false);
    assert_eq!(findings.len(), 1, "{findings:?}");
    assert!(findings[0].starts_with("7 vip-on-loopback: 10.0.0.2 is on lo"), "{findings:?}");
}

#[test]
fn undeliverable_email_warns() {
    let global = |lines: &str| format!("global_defs {{\n{lines}\n}}\n{}", instance("smtp_alert"));
    let to = "notification_email {\na@example.org\n}";
    let none = "no-mail: no email is sent: global_defs has no";
    assert_eq!(reported(&global(""), None, false), [format!("9 {none} notification_email")]);
    assert_eq!(reported(&global(to), None, false), [format!("3 {none} smtp_server")]);
    assert!(reported(&global(&format!("{to}\nsmtp_server ::1")), None, false).is_empty());
    assert!(reported(&instance("smtp_alert off"), None, false).is_empty());
}
