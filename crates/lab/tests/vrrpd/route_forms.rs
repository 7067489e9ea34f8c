//! The forms of routes and rules, and reloads that change them, compared with keepalived.

use lab::fixtures::vrrp_routers::{FILE, Program, VRRPD, file, router};
use lab::{Daemon, Host, SECONDS, bin, wait};

const ROUTES: [&str; 17] = [
    "10.1.0.0/16 dev ens192",
    "dev ens192 10.2.0.0/16 gw 192.168.15.1 add",
    "src 192.168.15.111 to 10.3.0.0/16 via 192.168.15.1 table uplink protocol static",
    "10.4.0.0/16 via 192.168.15.1 or 192.168.15.2 metric 4",
    "10.5.0.0/16 table 6909 nexthop via 10.77.0.1 dev ens192 onlink weight 3 nexthop via 192.168.15.2 table 7",
    "10.6.0.0/16 dev ens192 tos 16 scope link priority 12 mtu lock 1000 hoplimit 100 advmss 101 rtt 102 rttvar 1s \
     reordering 104 window 105 cwnd 106 ssthresh lock 107 rto_min 300ms initcwnd 109 initrwnd 110 features ecn \
     quickack 1 congctl reno fastopen_no_cookie 1",
    "10.7.0.0/16 via 192.168.15.1 protocol static no_track",
    "10.8.0.0/16 via 192.168.15.1",
    "10.8.0.0/16 via 192.168.15.2 append",
    "10.8.0.0/16 via 192.168.15.3",
    "blackhole 10.9.0.0/16",
    "local 10.10.0.0/16 dev lo scope host",
    "default6 via fe80::1 dev ens192 metric 7",
    "default via inet6 2001:db8::9 dev ens192 table 9",
    "2001:db8:1::/48 via 2001:db8::1 dev ens192 pref high",
    "2001:db8:2::/48 nexthop via 2001:db8::1 dev ens192 weight 2 nexthop via 2001:db8::2 dev ens192",
    "prohibit 2001:db8:3::/48",
];

const RULES: [&str; 7] = [
    "from 10.1.0.1/16 table uplink",
    "not fwmark 24/12 iif ens192 oif lo tos 16 lookup 6909 order 20",
    "uidrange 1-5 ipproto UDP sport 10-20 dport 30-30 table 5 priority 21",
    "table main suppress_prefixlength 0 priority 22",
    "to 10.2.0.0/16 goto 40 priority 23",
    "from 10.3.0.0/16 type prohibit priority 24",
    "fwmark 5 table 5 priority 25 inet6",
];

fn config(routes: &[&str], rules: &[&str]) -> String {
    file(
        100,
        &format!("virtual_routes {{\n{}\n}}\nvirtual_rules {{\n{}\n}}", routes.join("\n"), rules.join("\n")),
    )
}

/// Returns the routes and rules in the kernel's order, except those that the kernel creates.
fn shown(host: &Host) -> Vec<String> {
    let text =
        host.ok(&["sh", "-c", "for f in -4 -6; do ip -d $f rule; ip -d -o $f route show table all; done"]);
    text.lines().filter(|line| !line.contains("proto kernel")).map(str::to_owned).collect()
}

fn start_drop_in(host: &Host) -> Daemon {
    host.ok(&["ln", "-s", &bin("vrrpd").display().to_string(), "/run/keepalived"]);
    host.spawn(&format!("/run/keepalived -n -l -f {FILE}"))
}

#[test]
fn every_form_is_installed_as_by_keepalived() {
    let [theirs, ours] = [Program::Keepalived, Program::Vrrpd].map(|program| {
        let host = router(&config(&ROUTES, &RULES));
        host.ok("mkdir -p /etc/iproute2");
        host.write("/etc/iproute2/rt_tables", "254 main\n100 uplink\n");
        let before = shown(&host);
        let daemon = if program == Program::Vrrpd { start_drop_in(&host) } else { program.start(&host) };
        wait(20 * SECONDS, &format!("{program:?}: all routes and rules"), || {
            shown(&host).len() == before.len() + ROUTES.len() + RULES.len()
        });
        let as_master = shown(&host);
        assert_eq!(daemon.stop(10 * SECONDS), 0);
        if matches!(program, Program::Vrrpd) {
            assert_eq!(shown(&host), before);
        }
        as_master
    });
    assert_eq!(ours, theirs);
}

/// Asked to delete one of these lines, the kernel would take the similar one that precedes it.
#[test]
fn a_reload_removes_exactly_the_lines_that_are_gone() {
    let routes = ["10.1.0.0/16 dev ens192 via 192.168.15.1", "10.2.0.0/16 via 192.168.15.1 mtu 1400"];
    let rules = ["from 10.1.0.0/16 table 5 priority 20"];
    let more_routes =
        ["10.1.0.0/16 dev ens192", "10.2.0.0/16 via 192.168.15.1", "10.3.0.0/16 via 192.168.15.1"];
    let moved = "src 192.168.15.111 10.3.0.0/16 via 192.168.15.1";
    let host = router(&config(&[&routes[..], &[moved]].concat(), &rules));
    let before = shown(&host);
    let daemon = host.spawn(VRRPD);
    wait(20 * SECONDS, "all routes and rules", || shown(&host).len() == before.len() + 4);
    let expected = shown(&host);
    let reload = |routes: &[&str], rules: &[&str]| {
        host.write(FILE, &config(routes, rules));
        host.ok("vrrpd reload");
    };
    reload(&more_routes, &rules);
    reload(&[more_routes.as_slice(), &routes].concat(), &[rules[0], "table 5 priority 20"]);
    assert_eq!(shown(&host).len(), before.len() + 7, "{}", daemon.log());
    reload(&[&routes[..], &[moved]].concat(), &rules);
    assert_eq!(shown(&host), expected, "{}", daemon.log());
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(shown(&host), before);
}

#[test]
fn an_interface_may_be_named_like_an_option() {
    let names = ["inet", "inet6", "gw", "or", "nexthop", "proto", "protocol", "no_track", "dev"];
    let routes = names.map(|name| format!("10.1.0.0/16 dev {name} metric 7"));
    let rules = names.map(|name| format!("iif {name} table 5 priority 20"));
    let host = router(&config(&routes.each_ref().map(String::as_str), &rules.each_ref().map(String::as_str)));
    for name in names {
        host.ok(&format!("ip link add name {name} up link ens192 type macvlan"));
    }
    let _daemon = host.spawn(VRRPD);
    for name in names {
        wait_for(&host, "-4 route", &format!("10.1.0.0/16 dev {name} proto 18 metric 7"));
        wait_for(&host, "-4 rule", &format!("iif {name} lookup 5 proto 18"));
    }
}

#[test]
fn routes_that_were_written_for_ip_are_installed() {
    let routes = [
        "198.51.100.0/24 dev ens192",
        "203.0.113.0/24 via 198.51.100.1 dev ens192",
        "10.1.0.0/16 tos 10 dev ens192",
        "default via inet6 fe80::1 dev ens192",
    ];
    for is_drop_in in [false, true] {
        let host = router(&config(&routes, &[]));
        let before = shown(&host);
        let daemon = if is_drop_in { start_drop_in(&host) } else { host.spawn(VRRPD) };
        wait_for(&host, "-4 route", routes[1]);
        wait_for(&host, "-4 route", "10.1.0.0/16 tos 0x10");
        wait_for(&host, if is_drop_in { "-6 route" } else { "-4 route" }, "fe80::1 dev ens192");
        assert_eq!(daemon.stop(10 * SECONDS), 0);
        assert_eq!(shown(&host), before);
    }
}

fn wait_for(host: &Host, list: &str, line: &str) {
    wait(20 * SECONDS, line, || host.ok(&format!("ip -N {list}")).contains(line));
}
