//! `--reset-after`: a failed server gets weight 0, and loses its connections only if it stays down.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;

use lab::fixtures::units::write_options;
use lab::{Daemon, Host, SECONDS, wait};

use crate::options_file::{CHECKS, ROUTER, start};
use crate::site::{FILE, Site, web};
use crate::web_site::{WATCH, WebSite};

const SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_nodest_conn";
const KEEPALIVED_CONF: &str = "
virtual_server 10.0.0.100 80 {
    protocol TCP
    lb_kind DR
    delay_loop 1
    real_server 10.0.0.1 80 {
        TCP_CHECK {
        }
    }
    real_server 10.0.0.2 80 {
    }
}
";

fn is_sysctl_on(host: &Host) -> bool {
    host.ok(&["cat", SYSCTL]).trim() == "1"
}

fn watch(host: &Host, options: &str) -> Daemon {
    let daemon = host.spawn(&format!("tcpcheck watch {options}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    daemon
}

fn request(mut stream: &TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(10 * SECONDS))?;
    stream.write_all(b"HEAD / HTTP/1.1\r\nHost: site\r\n\r\n")?;
    match stream.read(&mut [0; 1024])? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(()),
    }
}

/// Sends a request on each connection, and returns the errors.
fn errors(pool: &[TcpStream]) -> Vec<ErrorKind> {
    pool.iter().filter_map(|stream| Some(request(stream).err()?.kind())).collect()
}

#[test]
fn pool_keeps_its_connections_until_the_time_is_over() {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    let daemon = site.start(&format!("{WATCH} --reset-after 10s"));
    let connect = || TcpStream::connect("10.0.0.100:80").expect("a connection");
    let pool = site.client.on_net(|| [connect(), connect()]);

    site.fail_page(2);
    site.expect(&[(1, 1), (2, 0)]);
    assert_eq!(errors(&pool), []);

    daemon.wait_for_line("resetting the connections of 10.0.0.2:80", 15 * SECONDS);
    site.expect(&[(1, 1)]);
    assert_eq!(errors(&pool), [ErrorKind::ConnectionReset]);
    assert_eq!(site.director.ok("ipvsctl -Sn"), web(&[(1, 1), (2, 1)]));
}

#[test]
fn restart_gives_no_clients_to_a_failed_server() {
    let rules = web(&[(1, 1), (2, 1)]);
    for (text, source) in [(rules.as_str(), "--interval 1 --rules"), (KEEPALIVED_CONF, "--ipvs --config")] {
        let mut site = Site::new(text);
        let (plain, resetting) = (format!("{source} {FILE}"), format!("{source} {FILE} --reset-after 10s"));
        let mut daemon = watch(&site.director, &resetting);
        site.fail(1);
        for weights in [&[(1, 0), (2, 1)][..], &[(2, 1)]] {
            site.expect(weights);
            daemon.kill();
            daemon = watch(&site.director, &resetting);
            assert_eq!(site.weights(), weights, "{source}");
        }

        site.repair(1);
        site.expect(&[(1, 1), (2, 1)]);
        site.fail(1);
        site.expect(&[(1, 0), (2, 1)]);
        daemon.kill();
        assert!(is_sysctl_on(&site.director));

        let _daemon = watch(&site.director, &plain);
        assert_eq!(site.weights(), [(2, 1)], "{source}");
        assert!(!is_sysctl_on(&site.director));
    }
}

#[test]
fn lvs_apply_adds_and_drops_the_option_and_restores_the_previous_value() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);

    for was_on in [false, true] {
        host.ok(&format!("sysctl -w net.ipv4.vs.expire_nodest_conn={}", u8::from(was_on)));
        for (option, expected) in [("--reset-after 30s", true), ("--reset-after 0", true), ("", was_on)] {
            write_options(host, &format!("{CHECKS} {option}"), ROUTER);
            host.ok("lvs-apply --strict");
            assert_eq!(is_sysctl_on(host), expected, "with '{option}'");
        }
    }
}

#[test]
fn roll_and_option_never_switch_the_sysctl_off_for_each_other() {
    let site = WebSite::new();
    let host = &site.director;
    write_options(host, CHECKS, ROUTER);
    let _daemons = start(&site);
    host.script("/etc/update", &format!("vrrpd reload --all && grep -x 1 {SYSCTL}"));
    let roll = "tcpcheck roll --settle 1s 10.0.0.1 -- /etc/update";

    write_options(host, &format!("{CHECKS} --reset-after 30s"), ROUTER);
    host.ok(roll);
    assert!(is_sysctl_on(host));

    write_options(host, CHECKS, ROUTER);
    host.ok(roll);
    wait(30 * SECONDS, "the previous value", || !is_sysctl_on(host));
}

#[test]
fn sysctl_stays_on_despite_other_programs() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    let host = &site.director;
    let _first = site.watch("--reset-after 30s");

    host.write("/run/other.conf", &KEEPALIVED_CONF.replace("10.0.0.100", "10.0.0.200"));
    let _second = watch(host, "--ipvs --config /run/other.conf");
    assert!(is_sysctl_on(host));

    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=0");
    wait(30 * SECONDS, "the sysctl", || is_sysctl_on(host));
}

#[test]
fn read_only_sysctl_costs_a_warning_with_the_command() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    site.director.ok("mount --bind -o ro /proc/sys /proc/sys");
    let log = site.watch("--reset-after 30s").log();
    assert_eq!(log.matches("sysctl -w net.ipv4.vs.expire_nodest_conn=1").count(), 1, "{log}");
}
