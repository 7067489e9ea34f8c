//! `check` and `reload` cover the options in /etc/default/lvs-tools.

use lab::fixtures::units::{self, write_options};
use lab::{Daemon, Host, Lab, SECONDS, wait};
use lvs_protocol::checksums::Checksums;
use lvs_protocol::options_file::PATH;

use crate::site::{FILE, web, weights};
use crate::web_site::WebSite;

pub(crate) const CHECKS: &str = "--rules /run/rules --check http://10.0.0.100/healthz --timeout 1";
pub(crate) const ROUTER: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";

/// Starts both daemons, and waits until the director is master.
pub(crate) fn start(site: &WebSite) -> [Daemon; 2] {
    let daemons = [site.start(&units::command("tcpcheck")), units::start(&site.director, "vrrpd")];
    wait(20 * SECONDS, "the VIP", || site.director.holds("10.0.0.100"));
    daemons
}

fn checksums(host: &Host) -> Option<Checksums> {
    host.tcpcheck_status().compared.map(|state| state.checksums)
}

#[track_caller]
pub(crate) fn expect(host: &Host, command: &str, status: i32, text: &str) {
    let output = host.run(command);
    assert!(
        output.status == status && (output.stdout.contains(text) || output.stderr.contains(text)),
        "{output}"
    );
}

#[test]
fn reload_changes_vips_and_checks_without_a_failover() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    site.fail_page(2);
    site.expect(&[(1, 1), (2, 0)]);
    let (checker, router) = (checksums(host), host.vrrpd_status());

    let checks = CHECKS.replace("healthz", "healthz2") + " --retries 100";
    write_options(host, &checks, &format!("{ROUTER} --vip 10.0.0.200"));
    for command in ["tcpcheck reload", "vrrpd reload"] {
        expect(host, command, 0, "to apply it: lvs-apply");
    }
    assert!(!host.holds("10.0.0.200"));
    expect(host, "vrrpd reload --all", 0, "applied");
    assert!(host.holds("10.0.0.100") && host.holds("10.0.0.200"));
    assert_eq!(weights(host), [(1, 1), (2, 0)], "a failed server stays out");
    assert_ne!(checksums(host), checker);
    assert_ne!(host.vrrpd_status().options_checksum, router.options_checksum);
    expect(host, "tcpcheck explain 10.0.0.1:80", 0, "/healthz2");
    for command in ["tcpcheck reload", "vrrpd reload", "vrrpd reload --all"] {
        assert_eq!(host.run(command).stderr, "");
        assert!(host.holds("10.0.0.200"));
    }

    host.ok("tcpcheck drain --force 10.0.0.1");
    write_options(host, &CHECKS.replace("healthz", "always"), ROUTER);
    host.ok("vrrpd reload --all");
    site.expect(&[(1, 0), (2, 1)]);
    assert!(host.holds("10.0.0.100") && !host.holds("10.0.0.200"));
    let since = host.vrrpd_status().instances[0].since;
    assert!((since - router.instances[0].since).abs() < 1.0, "the master has changed its state");
}

#[test]
fn options_that_cannot_be_applied_change_nothing() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    let before = checksums(host);
    for (checks, router, exit_status, text) in [
        ("", "--vip 10.0.0.2000", 1, "lvs-tools:2:"),
        ("--retrys 3", "", 1, "did you mean '--retries'"),
        ("--retries 9 --rise 2", "--priority 9", 0, "--rise needs a restart"),
        ("", "--vip fd00::1", 0, "--vip needs a restart"),
    ] {
        write_options(host, &format!("{CHECKS} {checks}"), &format!("{router} {ROUTER} --vip 10.0.0.200"));
        expect(host, "vrrpd reload --all", exit_status, text);
        assert!(host.holds("10.0.0.100") && !host.holds("10.0.0.200"), "{text}");
    }

    host.write(FILE, "-A -t typo");
    write_options(host, &format!("{CHECKS} --retries 9"), ROUTER);
    expect(host, "vrrpd reload --all", 1, "typo");
    host.write(FILE, &web(&[(1, 5), (2, 1)]));
    write_options(host, &format!("{CHECKS} --check htp://10.0.0.100"), ROUTER);
    expect(host, "vrrpd reload --all", 1, "htp:// is unknown");
    assert_eq!(checksums(host), before);

    // Scripts reload the table, whatever the options are.
    host.ok("tcpcheck reload");
    site.expect(&[(1, 5), (2, 1)]);
}

#[test]
fn daemons_with_other_arguments_ignore_the_file() {
    let site = WebSite::new();
    write_options(&site.director, "--typo", &format!("{ROUTER} --vip 10.0.0.200"));
    let _tcpcheck = site.start(&format!("tcpcheck watch --ipvs {CHECKS}"));
    let _vrrpd = site.director.spawn(&format!("vrrpd {ROUTER}"));
    wait(20 * SECONDS, "the VIP", || site.director.holds("10.0.0.100"));
    let output = site.director.run("vrrpd reload --all");
    assert!(output.status == 0 && output.stderr.is_empty() && !site.director.holds("10.0.0.200"), "{output}");
    expect(&site.director, "vrrpd reload --all --strict", 1, "other options than VRRPD_OPTIONS");
}

#[test]
fn check_validates_the_options_before_the_first_start() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.write(FILE, &web(&[(1, 1)]));
    write_options(host, CHECKS, ROUTER);
    expect(host, "tcpcheck check", 0, "with 1 real server");
    expect(host, "vrrpd check --strict", 0, "0 errors");

    write_options(host, &format!("{CHECKS} --retrys 3"), &format!("{ROUTER} --vip 10.0.0.200/24"));
    host.ok(&format!("cp {PATH} /run/candidate"));
    for file in ["", "/run/candidate"] {
        expect(host, &format!("tcpcheck check {file}"), 2, "did you mean '--retries'");
        expect(host, &format!("vrrpd check --json {file}"), 2, "\"line\":2");
    }
    expect(host, &format!("tcpcheck check {FILE}"), 0, "0 errors");

    // A named file may be meant for another host.
    write_options(host, "--rules /run/missing", &ROUTER.replace("ens192", "missing"));
    for daemon in ["tcpcheck", "vrrpd"] {
        expect(host, &format!("{daemon} check"), 2, "missing");
        expect(host, &format!("{daemon} check {PATH}"), 0, "1 warning");
    }
    expect(host, &format!("vrrpd {}", ROUTER.replace("ens192", "missing")), 1, "('ip link' lists them)");
}

#[test]
fn each_check_validates_what_its_daemon_would_run() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /etc/keepalived");
    host.write("/etc/keepalived/keepalived.conf", &lab::fixtures::vrrp_routers::file(100, ""));
    host.write(FILE, "-A -u 10.0.0.100:53\n-a -u 10.0.0.100:53 -r 10.0.0.1\n-A -f 1\n-a -f 1 -r 10.0.0.1\n");
    let checks = format!("--rules {FILE} --check dns://10.0.0.100");
    write_options(host, &checks, "--follow-checks");
    expect(host, "vrrpd check", 0, "keepalived.conf: 0 errors");
    expect(host, "tcpcheck check", 1, "-f 1 gets no TCP check");
    write_options(host, &format!("{checks} --check fwmark:1=:80"), "--follow-checks");
    expect(host, "tcpcheck check", 0, "rules: 0 errors");
    host.write(FILE, &(host.read(FILE) + "-a -f 1 -r 10.0.0.2 -w heavy\n"));
    expect(host, "tcpcheck check", 2, "rules:5:");
}

#[test]
fn check_finds_the_configuration_however_the_options_name_it() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.write("/run/broken.conf", "vrrp_instance A {\ninterface ens192\n}\n");
    for text in
        ["OPTIONS=--config /run/broken.conf\nVRRPD_OPTIONS=-v\n", "VRRPD_OPTIONS=-f/run/broken.conf\n"]
    {
        host.write(PATH, text);
        expect(host, "vrrpd check", 2, "broken.conf:1:");
    }
}

#[test]
fn check_and_start_warn_about_an_implied_port() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.nic("inner", &["10.1.0.2/24"]);
    host.write(FILE, "-A -t 10.0.0.100:80\n-a -t 10.0.0.100:80 -r 10.1.0.5:8080 -m\n");
    let checks = format!("--rules {FILE} --check 10.0.0.100:80=http:///healthz");
    let warning = "requests port 80, but 10.1.0.5 serves port 8080";
    write_options(host, &checks, ROUTER);
    expect(host, "tcpcheck check --options --strict", 1, warning);
    host.spawn(&format!("tcpcheck watch {checks}")).wait_for_line(warning, 10 * SECONDS);
}

#[test]
fn vip_in_another_subnet_goes_to_that_interface_without_a_warning() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.nic("inner", &["10.1.0.2/24"]);
    write_options(host, "", &format!("{ROUTER} --vip 10.1.0.1"));
    expect(host, "vrrpd check --options --strict", 0, "0 warnings");
    let _vrrpd = units::start(host, "vrrpd");
    wait(20 * SECONDS, "both VIPs", || host.holds("10.0.0.100") && host.has_address("inner", "10.1.0.1/32"));
}

#[test]
fn host_without_systemd_may_have_shell_syntax_in_the_file() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /etc/keepalived");
    host.write("/etc/keepalived/keepalived.conf", &lab::fixtures::vrrp_routers::file(100, ""));
    for line in ["export VRRPD_OPTIONS=-v", "VRRPD_OPTIONS=\"--config $FILE\"", "VRRPD_OPTIONS=-v # for now"]
    {
        host.write(PATH, line);
        expect(host, "vrrpd check", 0, "keepalived.conf: 0 errors");
        expect(host, "vrrpd check --options", 0, "not validated");
        expect(host, &format!("vrrpd check {PATH}"), 2, "systemd");
    }
}

#[test]
fn script_of_the_site_may_source_the_file_beside_systemd() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /run/systemd/system");
    host.write(FILE, &web(&[(1, 1)]));
    write_options(host, "--rules $RULES", "--interface ens192 --vrid 51 --vip $VIP");
    for (name, arguments) in [("vrrpd", "$VRRPD_OPTIONS"), ("tcpcheck", "watch $TCPCHECK_OPTIONS")] {
        expect(host, &format!("{name} check"), 2, "does not expand variables");
        let script = format!("RULES={FILE} VIP=10.0.0.100; . {PATH}; exec {name} {arguments}");
        let _daemon = host.spawn(&["sh", "-c", &script]);
        wait(10 * SECONDS, "the daemon", || host.run(&format!("{name} metrics")).status == 0);
        expect(host, &format!("{name} check"), 0, "runs outside its unit");
    }
}

#[test]
fn check_of_the_rules_covers_the_errors_of_the_instance() {
    const CONF: &str = "/etc/keepalived/keepalived.conf";
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /etc/keepalived");
    host.write(FILE, &web(&[(1, 1)]));
    write_options(host, CHECKS, "--follow-checks");
    host.ok("tcpcheck check --strict");
    host.write(CONF, &lab::fixtures::vrrp_routers::file(100, "unknown_keyword"));
    host.ok("tcpcheck check --strict");
    host.write(CONF, "vrrp_instance A {\n");
    expect(host, "tcpcheck check", 2, "keepalived.conf:1:");
    for unused in [ROUTER, "--config /run/other.conf"] {
        write_options(host, CHECKS, unused);
        host.ok("tcpcheck check");
    }
}

#[test]
fn check_of_the_rules_accepts_an_instance_with_which_vrrpd_runs() {
    const CONF: &str = "/etc/keepalived/keepalived.conf";
    const AS_NOBODY: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups tcpcheck check";
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /etc/keepalived");
    host.write(FILE, &web(&[(1, 1)]));
    let instance = |lines| {
        format!("vrrp_instance A {{\ninterface ens192\nvirtual_ipaddress {{\n10.0.0.100\n}}\n{lines}\n")
    };

    write_options(host, CHECKS, "--tolerate-braces");
    host.write(CONF, &instance("virtual_router_id 51"));
    host.ok("tcpcheck check");
    host.write(CONF, &instance(""));
    expect(host, "tcpcheck check", 2, "missing-vrid");

    write_options(host, CHECKS, "--follow-checks");
    host.write("/etc/keepalived/private", "virtual_router_id 51\n");
    host.ok("chmod 600 /etc/keepalived/private");
    host.write(CONF, &instance("include private\n}"));
    host.ok(AS_NOBODY);
    host.write(CONF, &instance("include private"));
    expect(host, AS_NOBODY, 2, "missing-brace");
}

#[test]
fn options_without_the_intended_effect_get_only_a_note() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.write(FILE, &web(&[(1, 1)]));
    host.write("/run/instance.conf", &lab::fixtures::vrrp_routers::file(100, ""));
    let beside_a_file = "--config /run/instance.conf --v3 --priority=100";
    for (router, note) in [
        (beside_a_file, "--priority is ignored"),
        (&format!("{ROUTER} --vip 10.0.0.1"), "[vip-is-real-server]"),
        (&ROUTER.replace(".100", ".10"), "did you mean '--vip 10.0.0.100'"),
    ] {
        write_options(host, CHECKS, router);
        for subject in ["--options", PATH] {
            expect(host, &format!("vrrpd check --strict {subject}"), 0, note);
        }
    }
    host.write(FILE, &(host.read(FILE) + "-A -f 1\n"));
    expect(host, "vrrpd check --options", 0, "0 notes");
    host.spawn(&format!("vrrpd {beside_a_file}")).wait_for_line("--v3 is ignored", 10 * SECONDS);
}

#[test]
fn check_names_a_file_that_gives_the_daemon_no_options() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.ok("mkdir -p /etc/keepalived");
    host.write("/etc/keepalived/keepalived.conf", &lab::fixtures::vrrp_routers::file(100, ""));
    for (command, note) in [
        ("echo VRRPD_OPTIONS+=-v >", "'+='"),
        (r"printf 'VRRPD_OPTIONS=-v\nSITE=\351\n' >", "not UTF-8"),
        ("truncate -s 2M", "size limit"),
        ("mkdir", "[unreadable]"),
    ] {
        host.ok(&["sh", "-c", &format!("rm -f {PATH}; {command} {PATH}")]);
        expect(host, "vrrpd check", 0, note);
    }
}

#[test]
fn line_after_a_pasted_space_is_named_before_the_first_start() {
    let host = &Lab::new().host("director", &["10.0.0.101/24"]);
    host.write(FILE, &web(&[(1, 1)]));
    write_options(host, CHECKS, ROUTER);
    host.write(PATH, &host.read(PATH).replace("VRRPD", "\u{a0}VRRPD"));
    for command in ["vrrpd check", "lvs-apply -n"] {
        let output = host.run(command);
        let text = output.to_string();
        assert!(output.status == 2 && text.contains("lvs-tools:2:1") && text.contains("U+00A0"), "{text}");
    }
}
