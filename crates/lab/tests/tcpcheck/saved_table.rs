//! A saved table as the daemon's configuration: which rules it accepts, and how its servers are checked.

use lab::SECONDS;
use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK};

const WEB: &str = "-A -t 10.0.0.100:80 -s rr
                   -a -t 10.0.0.100:80 -r 10.0.0.1
                   -a -t 10.0.0.100:80 -r 10.0.0.2\n";

#[test]
fn whatever_was_saved_is_loaded_unchanged() {
    let director = Director::new(
        "-A -f 7 -s rr  # a comment
         -a -f 7 -r 10.0.0.1:80 -g
         -a -f 7 -r 10.0.0.1:443 -g -w 0
         -a -f 7 -r 10.0.0.2 -m -w 2147483647
         -A -f 4294967294 -6 -p 5 -M 64
         -a -f 4294967294 -6 -r 10.0.0.1:80 -i --tun-type gue --tun-port 9 --tun-remcsum
         -A -t 10.0.0.100:0 -p -M 0.0.0.0
         -a -t 10.0.0.100:0 -r 10.0.0.1 -i --tun-type gre
         -A -u [fd00::100]:53 -s mh -b mh-port,mh-fallback -o
         -a -u [fd00::100]:53 -r [fd00::1]:0 -m
         -A --sctp-service 10.0.0.100:80 -b flag-3\n",
    );
    let host = &director.host;
    host.sh(&format!("ipvsctl -R <{FILE}"));
    let table = director.table();
    for save in ["ipvsctl -Sn", "ipvsadm -Sn", "ipvsctl -S", "ipvsctl list --json"] {
        host.sh(&format!("{save} >{FILE} && ipvsctl -C"));
        let watch = director.watch("");
        assert_eq!(director.table(), table, "{save}: {}", watch.log());
        watch.stop(5 * SECONDS);
    }
    let _watch = director.watch("");
    host.ok("ipvsctl -e -f 7 -r 10.0.0.1:80 -w 3");
    assert!(director.table().contains("-f 7 -r 10.0.0.1:80 -g -w 3"), "the edit finds its server");
}

#[test]
fn start_skips_bad_rules_and_reload_refuses_them() {
    let director = Director::new("-A -f 7\n");
    let (host, _server) = (&director.host, director.serve(80));
    director.watch("").stop(5 * SECONDS);
    // Without this, the daemon would continue with the running table.
    host.ok(&["sh", "-c", "rm /run/lvs/rules-*.json"]);
    host.write(FILE, "-A -f 7x\n");
    assert_eq!(host.run(TCPCHECK).status, 2, "no rule is valid");

    host.write(
        FILE,
        &format!("-A -f 7x\n{WEB}-a -t 10.0.0.100:80 -r 10.0.0.2\n-A -t 10.0.0.100:1 -s typo\n"),
    );
    let watch = director.watch("");
    director.expect(&[1, 2]);
    for report in [".conf:1:", ".conf:5:", "typo"] {
        watch.wait_for_line(report, 5 * SECONDS);
    }
    assert!(director.table().contains("-A -f 7 "), "the service of a mistyped rule stays");
    let reload = host.run("tcpcheck reload");
    assert!(reload.status != 0 && reload.stderr.contains(".conf:5:"), "{reload}");

    director.reload(&watch, WEB, "reloaded");
    assert!(!director.table().contains("-A -f 7 "));
}

#[test]
fn check_option_decides_for_the_daemon_and_for_explain() {
    let director = Director::new(
        "-A -t 10.0.0.100:443
         -a -t 10.0.0.100:443 -r 10.0.0.1:1001 -m
         -a -t 10.0.0.100:443 -r 10.0.0.2:1002 -m
         -A -f 7
         -a -f 7 -r 10.0.0.9\n",
    );
    let host = &director.host;
    let _good = director.backends.serve(&["lab", "http", "1001", "200 OK", "tls"]);
    let _busy = director.backends.serve(&["lab", "http", "1002", "503 Busy", "tls"]);
    let watch = director
        .watch("--check https://10.0.0.100/healthz --check-host www.example.com --check dns://10.0.0.100");
    watch.wait_for_line("--check dns://10.0.0.100: the table has no service", SECONDS);
    watch.wait_for_line("10.0.0.2:1002 is down", 15 * SECONDS);

    let explained = host.ok("tcpcheck explain 10.0.0.1");
    assert!(explained.contains("GET /healthz") && explained.contains("Host: www.example.com"), "{explained}");
    assert!(explained.contains("it EXPIRED at 2001-01-01T00:00:00Z"), "{explained}");
    assert_eq!(host.run("tcpcheck explain 10.0.0.2").status, 1);
    host.sh(&format!("cp {FILE} /run/other && tcpcheck explain -f /run/other 10.0.0.2"));

    let status = host.tcpcheck_status();
    let checks =
        status.services.iter().flat_map(|service| &service.servers).flat_map(|server| &server.checks);
    let of_hosts: Vec<_> = checks.filter(|check| check.is_host_only).map(|check| &check.what).collect();
    assert_eq!(of_hosts, ["look for the host 10.0.0.9"]);
}

#[test]
fn explain_advises_options_that_make_a_redirect_pass() {
    let director = Director::new(WEB);
    let _server = director.backends.serve(&["lab", "http", "80", "302 Found"]);
    let watch = director.watch("--check http://10.0.0.100/#top --via rip");
    let advice = director.host.run("tcpcheck explain 10.0.0.1").stdout;
    for expected in ["GET / HTTP", "add --check-status 200-399", "--check VIP:PORT=URL"] {
        assert!(advice.contains(expected), "{advice}");
    }
    assert!(!advice.contains("status_code") && !advice.contains("virtualhost"), "{advice}");
    watch.stop(5 * SECONDS);

    let _watch =
        director.watch("--check 10.0.0.100:80=http://shop.example/ --check-status 200-399 --via rip");
    assert!(director.host.ok("tcpcheck explain 10.0.0.1").contains("Host: shop.example"));
}
