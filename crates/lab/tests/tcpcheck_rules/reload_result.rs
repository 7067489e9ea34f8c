//! `vrrpd reload --all --strict` fails if a change does not work.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;

use lab::fixtures::manual::block;
use lab::fixtures::units::{self, OPTIONS_FILE, write_options};
use lab::{Host, SECONDS, pause, wait};
use lvs_core::sys::clock;

use crate::options_file::{CHECKS, ROUTER, expect, start};
use crate::site::{FILE, web};
use crate::web_site::WebSite;

const PLAIN: &str = "vrrpd reload --all";
const STRICT: &str = "vrrpd reload --all --strict";

/// Expects a warning that fails only `--strict`, even after an earlier reload.
#[track_caller]
fn expect_warning(host: &Host, text: &str) {
    host.ok(PLAIN);
    expect(host, STRICT, 1, text);
}

fn request_page() -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&SocketAddr::from(([10, 0, 0, 100], 80)), 2 * SECONDS)?;
    stream.set_read_timeout(Some(2 * SECONDS))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

/// Makes a slip in the backup's options, follows the manual twice, and undoes the slip.
fn catch_slip(backup: &Host, edit: &str, warning: &str) {
    let commands = format!("set -e; {}", block("keepalived#maintain-the-cluster:1"));
    backup.ok(&["sed", "-i.before", edit, OPTIONS_FILE]);
    for _ in 0..2 {
        let output = backup.sh(&commands);
        assert!(output.status == 1 && output.stderr.contains(warning), "{output}");
    }
    expect(backup, "vrrpd is-master --wait 10s", 1, "BACKUP");
    backup.ok(&format!("mv {OPTIONS_FILE}.before {OPTIONS_FILE}"));
    backup.ok(&["sh", "-c", &commands]);
    wait(10 * SECONDS, "all servers", || backup.run("tcpcheck status").status == 0);
}

#[test]
fn manual_catches_slips_on_the_backup_and_loses_no_request() {
    let site = WebSite::new();
    let backup = &site.lab.host("backup", &["10.0.0.102/24"]);
    backup.write(FILE, &site.director.read(FILE));
    for host in [&site.director, backup] {
        write_options(host, CHECKS, ROUTER);
    }
    let _daemons = (start(&site), units::DIRECTOR.map(|unit| units::start(backup, unit)));
    thread::scope(|scope| {
        let admin = scope.spawn(|| {
            catch_slip(backup, "s/healthz/missing/", "HTTP status 404");
            catch_slip(backup, "s/--vip 10.0.0.100/--vip 10.0.0.10/", "the VIP 10.0.0.100 was removed");
        });
        while !admin.is_finished() {
            assert!(site.client.on_net(request_page).unwrap().contains("200 OK"));
            pause(SECONDS / 10);
        }
    });
    for host in [&site.director, backup] {
        wait(30 * SECONDS, "a healthy director", || host.run("lvs-doctor").status == 0);
    }
}

#[test]
fn vip_is_added_while_a_server_is_down_and_retired_with_its_service() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    site.server(1).ok("ip link set ens192 down");
    site.server(2).ok("rs-prep up 10.0.0.200");
    let rules = host.read(FILE);
    host.write(FILE, &(rules.replace(".100", ".200") + &rules));
    write_options(
        host,
        &format!("{CHECKS} --check http://10.0.0.200/"),
        &format!("{ROUTER} --vip 10.0.0.200"),
    );
    host.ok(STRICT);
    assert!(host.holds("10.0.0.200"));

    write_options(host, CHECKS, ROUTER);
    expect_warning(host, "still has the service 10.0.0.200:80");
    host.write(FILE, &rules);
    host.ok(STRICT);
}

#[test]
fn only_failures_of_changed_checks_count() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    site.fail_page(1);
    site.fail_page(2);
    wait(10 * SECONDS, "the outage", || host.run("tcpcheck status").status == 1);
    host.ok(STRICT);

    // The probes of this VIP get no response, as behind a firewall that admits only clients.
    let rules = host.read(FILE);
    let second = rules.replace(".100", ".200");
    host.write(FILE, &format!("{rules}{second}"));
    host.ok(STRICT);
    host.write(FILE, &format!("{rules}-A -t 10.0.0.100:81\n-a -t 10.0.0.100:81 -r 10.0.0.1\n"));
    expect_warning(host, "10.0.0.100:81: all real servers fail");
}

#[test]
fn added_server_ends_the_warning_only_by_passing_the_changed_check() {
    let site = WebSite::new();
    let host = &site.director;
    host.write(FILE, &web(&[(1, 1)]));
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    site.fail_page(1);
    site.fail_page(2);
    write_options(host, &CHECKS.replace("healthz", "healthz2"), ROUTER);
    expect(host, STRICT, 1, "HTTP status 503");

    host.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.2");
    expect(host, STRICT, 1, "HTTP status 503");
    site.server(2).ok("rm /run/unhealthy");
    wait(10 * SECONDS, "a strict reload to pass", || host.run(STRICT).status == 0);
}

#[test]
fn strict_skips_the_warmup_and_a_plain_reload_does_not_wait() {
    let site = WebSite::new();
    let host = &site.director;
    let configure = |page: &str| {
        let check = format!("HTTP_GET {{\nurl {{\npath /{page}\n}}\nwarmup 4000\n}}");
        let server = format!("real_server 10.0.0.1 80 {{\n{check}\n}}");
        host.write(
            "/run/conf",
            &format!("virtual_server 10.0.0.100 80 {{\nprotocol TCP\nlb_kind DR\n{server}\n}}\n"),
        );
    };
    configure("first");
    write_options(host, "--config /run/conf", "");
    let _daemon = units::start(host, "tcpcheck");
    configure("missing");
    let began = clock::now();
    host.ok(PLAIN);
    assert!(clock::now() - began < 3 * SECONDS);
    expect(host, STRICT, 1, "HTTP status 404");
    configure("second");
    host.ok(STRICT);
}

#[test]
fn strict_fails_until_all_options_are_in_effect() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let [tcpcheck, _vrrpd] = start(&site);
    let (checks, router) = (format!("{CHECKS} --rise 2"), format!("{ROUTER} --vip 10.0.0.200"));
    write_options(host, &checks, &router);
    expect(host, STRICT, 1, "the new VIP 10.0.0.200/32 lacks its checks");
    expect(host, PLAIN, 0, "--rise needs a restart");
    expect(host, STRICT, 1, "--rise needs a restart");
    let report = host.run("lvs-doctor --json");
    assert!(report.stdout.contains("restart tcpcheck") && !report.stdout.contains(PLAIN), "{report}");

    drop(tcpcheck);
    expect_warning(host, "tcpcheck is not running");
    let _tcpcheck = units::start(host, "tcpcheck");
    host.ok(STRICT);

    host.write(OPTIONS_FILE, &(host.read(OPTIONS_FILE) + "--vip 10.0.0.201\n"));
    expect_warning(host, "lvs-tools:3:1: systemd ignores this line");
    write_options(host, &checks, &format!("{router} --metrics-listen 9112"));
    expect_warning(host, "--metrics-listen needs a restart");
}
