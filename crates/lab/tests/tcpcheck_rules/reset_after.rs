//! `--reset-after`: a failed server gets weight 0, and loses its connections only if it stays down.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;

use lab::fixtures::units::write_options;
use lab::{Daemon, Host, SECONDS, pause, wait};

use crate::options_file::{CHECKS, ROUTER, start};
use crate::site::{FILE, NEVER, Site, web, weights};
use crate::web_site::{WATCH, WebSite, serve_pages};

const SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_nodest_conn";
pub(crate) const TEMPLATE_SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_quiescent_template";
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
    host.ok(&["cat", SYSCTL]).trim() != "0"
}

/// Returns the values of `expire_nodest_conn` and `expire_quiescent_template`.
fn sysctls(host: &Host) -> [bool; 2] {
    [SYSCTL, TEMPLATE_SYSCTL].map(|path| host.read(path).trim() != "0")
}

#[track_caller]
fn expect_sysctls(host: &Host, expected: [bool; 2]) {
    wait(30 * SECONDS, &format!("the sysctls {expected:?}"), || sysctls(host) == expected);
}

/// Returns a site whose director holds the VIP. With `is_sticky`, its service is persistent.
pub(crate) fn site_with_vip(is_sticky: bool) -> WebSite {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    if is_sticky {
        site.director.write(FILE, &web(&[(1, 1), (2, 1)]).replace("-s wrr", "-s wrr -p 600"));
    }
    site
}

/// Opens one connection to each server, from two clients.
pub(crate) fn connect_to_both(site: &WebSite) -> (Host, [TcpStream; 2]) {
    let other = site.lab.host("other", &["10.0.0.51/24"]);
    let connect = |host: &Host| host.on_net(|| TcpStream::connect("10.0.0.100:80").expect("a connection"));
    let pool = [connect(&site.client), connect(&other)];
    assert_eq!(errors(&pool), []);
    (other, pool)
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
pub(crate) fn errors(pool: &[TcpStream]) -> Vec<ErrorKind> {
    pool.iter().filter_map(|stream| Some(request(stream).err()?.kind())).collect()
}

#[test]
fn pool_keeps_its_connections_until_the_time_is_over() {
    for is_sticky in [false, true] {
        let site = site_with_vip(is_sticky);
        let daemon = site.start(&format!("{WATCH} --reset-after 10s"));
        let (_other, pool) = connect_to_both(&site);
        let rules = site.director.ok("ipvsctl -Sn");
        assert_eq!(sysctls(&site.director), [false, false]);

        site.fail_page(2);
        site.expect(&[(1, 1), (2, 0)]);
        expect_sysctls(&site.director, [true, is_sticky]);
        assert_eq!(errors(&pool), []);

        daemon.wait_for_line("resetting the connections of 10.0.0.2:80", 15 * SECONDS);
        site.expect(&[(1, 1)]);
        expect_sysctls(&site.director, [false, false]);
        assert_eq!(errors(&pool), [ErrorKind::ConnectionReset]);
        assert_eq!(site.director.ok("ipvsctl -Sn"), rules);
        assert!(!daemon.log().contains("net.ipv4.vs"), "{}", daemon.log());
    }
}

#[test]
fn never_removes_a_failed_server_at_once_and_leaves_the_sysctls_alone() {
    let site = site_with_vip(true);
    let daemon = site.start(&format!("{WATCH} {NEVER}"));
    let (_other, pool) = connect_to_both(&site);

    site.fail_page(2);
    daemon.wait_for_line("10.0.0.2:80 is down", 10 * SECONDS);
    assert_eq!((weights(&site.director), sysctls(&site.director)), (vec![(1, 1)], [false, false]));

    // The kernel revives the connections of a server that returns.
    pause(40 * SECONDS);
    site.repair_page(2);
    site.expect(&[(1, 1), (2, 1)]);
    assert_eq!(errors(&pool), []);
}

#[test]
fn server_that_its_agent_rejects_is_reset_at_once_unless_a_time_is_given() {
    for (option, listed, expected) in [
        ("", &[(1, 1)][..], &[ErrorKind::ConnectionReset][..]),
        ("--reset-after 30s", &[(1, 1), (2, 0)], &[]),
    ] {
        let site = site_with_vip(false);
        let check = "--check 10.0.0.100:80=http://:9200/healthz";
        let daemon = site.start(&format!("tcpcheck watch --rules {FILE} --interval 1 {check} {option}"));
        let (_other, pool) = connect_to_both(&site);

        site.fail_page(2);
        daemon.wait_for_line("10.0.0.2:80 is down", 10 * SECONDS);

        assert_eq!(weights(&site.director), listed, "{option}");
        assert_eq!(errors(&pool), expected, "{option}");
    }
}

#[test]
fn sysctls_end_with_the_fault_even_after_a_kill_unless_the_admin_has_set_them() {
    let site = site_with_vip(true);
    let command = format!("{WATCH} --reset-after 10m");
    let mut daemon = site.start(&command);
    let (_other, pool) = connect_to_both(&site);

    for is_set in [false, true] {
        for path in [SYSCTL, TEMPLATE_SYSCTL] {
            site.director.ok(&["sh", "-c", &format!("echo {} >{path}", u8::from(is_set))]);
        }
        site.fail_page(2);
        site.expect(&[(1, 1), (2, 0)]);
        expect_sysctls(&site.director, [true, true]);

        daemon.kill();
        daemon = site.start(&command);
        site.expect(&[(1, 1), (2, 0)]);
        assert_eq!(sysctls(&site.director), [true, true]);

        site.repair_page(2);
        site.expect(&[(1, 1), (2, 1)]);
        pause(10 * SECONDS);
        assert_eq!(sysctls(&site.director), [is_set, is_set]);
        assert_eq!(errors(&pool), []);
    }
}

#[test]
fn failure_does_not_move_the_sticky_clients_of_a_drained_server() {
    let site = site_with_vip(true);
    let daemon = site.start(&format!("{WATCH} --reset-after 10m"));
    let _connections = connect_to_both(&site);
    let (spare, _) = site.lab.real_server("r3", &["10.0.0.3/24"], "10.0.0.100", &[]);
    let _nginx = serve_pages(&spare);
    site.director.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.3 -g");
    site.expect(&[(1, 1), (2, 1), (3, 1)]);

    site.director.ok("tcpcheck drain 10.0.0.1");
    site.fail_page(2);

    daemon.wait_for_line("resetting the connections of 10.0.0.2:80", 30 * SECONDS);
    site.expect(&[(1, 0), (3, 1)]);
    assert!(!sysctls(&site.director)[1]);
}

#[test]
fn borrowed_sysctl_ends_before_a_drain_or_reload_returns() {
    for command in ["tcpcheck drain 10.0.0.1", "tcpcheck reload"] {
        // The daemon rests after reading the counters, and the more services it has, the longer.
        let others: String = (1..=1000).map(|port| format!("-A -t 10.0.0.200:{port} -p 600\n")).collect();
        let rules = |weight| web(&[(1, weight), (2, 1), (3, 1)]).replace("-s wrr", "-s wrr -p 600") + &others;
        let site = site_with_vip(true);
        let host = &site.director;
        let (spare, _) = site.lab.real_server("r3", &["10.0.0.3/24"], "10.0.0.100", &[]);
        let _nginx = serve_pages(&spare);

        host.write(FILE, &rules(1));
        let _daemon = site.start(&format!("{WATCH} --reset-after 10m"));
        host.ok("tcpcheck drain 10.0.0.3");
        let _connections = connect_to_both(&site);
        host.ok("tcpcheck resume 10.0.0.3 --wait 20s");
        site.fail_page(2);
        expect_sysctls(host, [true, true]);

        host.write(FILE, &rules(0));
        host.ok(command);

        assert_eq!(host.read(TEMPLATE_SYSCTL), "0\n", "{command}");
    }
}

#[test]
fn sysctl_is_borrowed_until_another_program_gives_weight_0_to_a_sticky_server() {
    let foreign = "-A -t 10.0.0.100:81 -p 600\n-a -t 10.0.0.100:81 -r 10.0.0.1 -g\n";
    for port in [80, 81] {
        let site = site_with_vip(true);
        site.director.input("ipvsadm -R", foreign);
        let daemon = site.start(&format!("{WATCH} --reset-after 10m --resync 1h"));
        let (_other, pool) = connect_to_both(&site);
        site.fail_page(2);
        expect_sysctls(&site.director, [true, true]);

        // The sysctl does not affect the sticky client of a server that has a weight.
        let attempt = || TcpStream::connect_timeout(&([10, 0, 0, 100], 81).into(), SECONDS);
        drop(site.client.on_net(attempt));
        pause(5 * SECONDS);
        assert_eq!((errors(&pool), sysctls(&site.director)), (vec![], [true, true]));

        site.director.ok(&format!("ipvsadm -e -t 10.0.0.100:{port} -r 10.0.0.1 -g -w 0"));
        daemon.wait_for_line("resetting the connections of 10.0.0.2:80", 5 * SECONDS);
        assert!(!sysctls(&site.director)[1]);
    }
}

#[test]
fn deleted_server_loses_its_connections_only_if_it_does_not_return() {
    for program in ["ipvsctl", "ipvsadm"] {
        let site = site_with_vip(true);
        let _daemon = site.start(WATCH);
        let (_other, pool) = connect_to_both(&site);
        let server = "-t 10.0.0.100:80 -r 10.0.0.2";

        site.director.ok(&format!("{program} -d {server}"));
        pause(3 * SECONDS);
        site.director.ok(&format!("{program} -a {server} -g"));
        pause(20 * SECONDS);
        assert_eq!((errors(&pool), sysctls(&site.director)), (vec![], [false, false]), "{program}");

        site.director.ok(&format!("{program} -d {server}"));
        expect_sysctls(&site.director, [true, false]);
        assert_eq!(errors(&pool), [ErrorKind::ConnectionReset], "{program}");

        site.director.ok(&format!("{program} -a {server} -g"));
        expect_sysctls(&site.director, [false, false]);
    }
}

#[test]
fn rebuild_with_ipvsctl_resets_no_connection_during_a_drain() {
    let site = site_with_vip(false);
    let host = &site.director;
    let _daemon = site.start(WATCH);
    let (_other, pool) = connect_to_both(&site);
    host.ok("tcpcheck drain 10.0.0.1");
    expect_sysctls(host, [true, false]);

    host.ok(&["sh", "-ec", "ipvsctl -Sn >/run/saved; ipvsctl -C; sleep 0.2; ipvsctl -R </run/saved"]);

    site.expect(&[(1, 0), (2, 1)]);
    expect_sysctls(host, [true, false]);
    assert_eq!(errors(&pool), []);
}

#[test]
fn dead_server_with_weight_0_causes_no_reading_of_other_services() {
    const SERVICES: usize = 100;
    let others: String = (1..=SERVICES).map(|port| format!("-A -t 10.0.0.200:{port} -p 600\n")).collect();
    let mut site = Site::new(&(web(&[(1, 1), (2, 0)]).replace("-s wrr", "-s wrr -p 600") + &others));
    let daemon = site.watch("--resync 1h");
    site.fail(2);
    daemon.wait_for_line("10.0.0.2:80 is down", 10 * SECONDS);
    // This outlasts the time of --reset-after.
    pause(35 * SECONDS);

    let pid = site.director.ok("pidof tcpcheck");
    let strace = site.director.spawn(&format!("strace -f -p {} -e trace=sendto,sendmsg", pid.trim()));
    strace.wait_for_line("attached", 10 * SECONDS);
    pause(20 * SECONDS);

    let requests = strace.log().matches("nlmsg_type").count();
    assert!((1..SERVICES).contains(&requests), "{requests} requests:\n{}", strace.log());
    assert_eq!((site.weights(), sysctls(&site.director)), (vec![(1, 1), (2, 0)], [false, false]));
}

#[test]
fn deleted_server_loses_its_connections_despite_a_restart() {
    // The daemon is killed before the deletion, while the server may return, and while its connections expire.
    for delay in [None, Some(SECONDS), Some(20 * SECONDS)] {
        let site = site_with_vip(false);
        let daemon = site.start(WATCH);
        let (_other, pool) = connect_to_both(&site);

        if delay.is_none() {
            daemon.kill();
        }
        site.director.ok("ipvsctl -d -t 10.0.0.100:80 -r 10.0.0.2");
        if let Some(delay) = delay {
            pause(delay);
            daemon.kill();
        }
        let _daemon = site.start(WATCH);

        pause(10 * SECONDS);
        assert_eq!(errors(&pool), [ErrorKind::ConnectionReset], "{delay:?}");
    }
}

#[test]
fn restart_gives_no_clients_to_a_failed_server() {
    let rules = web(&[(1, 1), (2, 1)]);
    for (text, source, no_reset) in
        [(rules.as_str(), "--interval 1 --rules", NEVER), (KEEPALIVED_CONF, "--ipvs --config", "")]
    {
        let mut site = Site::new(text);
        let (plain, resetting) =
            (format!("{source} {FILE} {no_reset}"), format!("{source} {FILE} --reset-after 10s"));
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
    let _connections = connect_to_both(&site);
    host.ok("tcpcheck drain 10.0.0.1");

    for was_on in [false, true] {
        host.ok(&format!("sysctl -w net.ipv4.vs.expire_nodest_conn={}", u8::from(was_on)));
        for (option, expected) in [("", true), ("--reset-after 0", true), (NEVER, was_on)] {
            write_options(host, &format!("{CHECKS} {option}"), ROUTER);
            host.ok("lvs-apply");
            expect_sysctls(host, [expected, false]);
        }
    }
}

#[test]
fn roll_and_option_never_switch_the_sysctl_off_for_each_other() {
    let site = WebSite::new();
    let host = &site.director;
    let without_resets = format!("{CHECKS} {NEVER}");
    write_options(host, &without_resets, ROUTER);
    let _daemons = start(&site);
    let _connections = connect_to_both(&site);
    host.script("/etc/update", &format!("vrrpd reload --all && sleep 10 && grep -x 2 {SYSCTL}"));
    let roll = "tcpcheck roll --grace 1s --settle 1s 10.0.0.1 -- /etc/update";

    // A connection of another service makes the daemon need the sysctl beyond the roll.
    let backup = "-t 10.0.0.100:8080 -r 10.0.0.2:80 -m";
    host.write(FILE, &format!("{}-A -t 10.0.0.100:8080\n-a {backup}\n", host.read(FILE)));
    host.ok("tcpcheck reload");
    let attempt = || TcpStream::connect_timeout(&([10, 0, 0, 100], 8080).into(), SECONDS);
    drop(site.client.on_net(attempt));
    host.write(FILE, &host.read(FILE).replace(backup, &format!("{backup} -w 0")));

    write_options(host, CHECKS, ROUTER);
    host.ok(roll);
    pause(5 * SECONDS);
    assert!(is_sysctl_on(host));

    write_options(host, &without_resets, ROUTER);
    host.ok(roll);
    expect_sysctls(host, [false, false]);
}

#[test]
fn sysctl_stays_on_despite_other_programs() {
    let site = site_with_vip(false);
    let host = &site.director;
    let _first = site.start(WATCH);
    let _connections = connect_to_both(&site);
    host.ok("tcpcheck drain 10.0.0.1");
    expect_sysctls(host, [true, false]);

    host.write("/run/other.conf", &KEEPALIVED_CONF.replace("10.0.0.100", "10.0.0.200"));
    let _second = watch(host, "--ipvs --config /run/other.conf");
    assert!(is_sysctl_on(host));

    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=0");
    expect_sysctls(host, [true, false]);
}

#[test]
fn read_only_sysctls_cost_a_warning_each_and_strand_no_sticky_client() {
    let site = site_with_vip(true);
    site.director.ok("mount --bind -o ro /proc/sys /proc/sys");
    let daemon = site.start(&format!("{WATCH} --reset-after 10m"));
    let _connections = connect_to_both(&site);

    site.fail_page(2);
    site.expect(&[(1, 1)]);

    let log = daemon.log();
    for warning in ["sysctl -w net.ipv4.vs.expire_nodest_conn=1", "expire_quiescent_template is read-only"] {
        assert_eq!(log.matches(warning).count(), 1, "{log}");
    }
    assert!(!log.contains("resetting the connections"), "{log}");
    assert!(!site.director.tcpcheck_status().safeguards[0].is_active());
}

#[test]
fn capabilities_are_enough_to_reset_connections() {
    const CAPABILITIES: &str = "+net_admin,+net_raw";
    let site = site_with_vip(false);
    site.director.ok("install -d -o 65534 -g 65534 /run/lvs");
    site.director.ok(&format!("install {} /run/tcpcheck", lab::bin("tcpcheck").display()));
    let daemon = site.start(&format!(
        "setpriv --reuid 65534 --regid 65534 --clear-groups --inh-caps {CAPABILITIES} --ambient-caps {CAPABILITIES} \
         /run/{WATCH} --reset-after 5s"
    ));
    let (_other, pool) = connect_to_both(&site);

    site.fail_page(2);
    site.expect(&[(1, 1)]);

    assert_eq!(errors(&pool), [ErrorKind::ConnectionReset], "{}", daemon.log());
}

#[test]
fn weight_0_for_a_failed_server_outlasts_its_repair_unless_it_was_only_restored() {
    for (script, weight) in [
        ("ipvsadm -e -t 10.0.0.100:80 -r 10.0.0.2 -g -w 0", 0),
        ("ipvsadm -Sn >/run/table; ipvsadm -C; ipvsadm -R </run/table", 1),
    ] {
        let site = site_with_vip(false);
        let daemon = site.start(WATCH);
        let _clients = connect_to_both(&site);
        site.fail_page(2);
        site.expect(&[(1, 1), (2, 0)]);

        site.director.ok(&["sh", "-c", script]);
        site.repair_page(2);
        daemon.wait_for_line("10.0.0.2:80 is up", 10 * SECONDS);

        let expected = [(1, 1), (2, weight)];
        assert_eq!(weights(&site.director), expected, "{script}");
        assert_eq!(site.director.ok("ipvsctl -Sn"), web(&expected), "{script}");
    }
}

#[test]
fn deleted_service_resets_only_the_clients_of_servers_that_do_not_return() {
    let site = site_with_vip(false);
    let _daemon = site.start(WATCH);
    let (_other, pool) = connect_to_both(&site);

    site.director.ok("ipvsctl -D -t 10.0.0.100:80");
    pause(10 * SECONDS);
    assert_eq!(sysctls(&site.director), [true, false], "busy clients get a reset");
    site.director.input("ipvsctl -R", &web(&[(1, 1)]));

    // This outlasts the time for which the daemon waits for the rest of a restored table.
    pause(10 * SECONDS);
    assert_eq!(site.director.read("/proc/net/ip_vs_conn").matches("ESTABLISHED").count(), 2);
    assert_eq!(errors(&pool), [ErrorKind::ConnectionReset]);

    site.director.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.2 -g");
    expect_sysctls(&site.director, [false, false]);
}
