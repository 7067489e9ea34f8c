//! `--quiescent`: a failed server gets weight 0, which is never mistaken for an edit.

use std::io::{Read, Write};
use std::net::TcpStream;

use lab::{SECONDS, pause};

use crate::site::{FILE, NEVER, Site, WEB, web};
use crate::web_site::{WATCH, WebSite};

const WARNING: &str = "--quiescent needs 1";

#[test]
fn server_that_fails_its_page_keeps_its_connections() {
    let site = WebSite::new();
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    site.director.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=1");
    let daemon = site.start(&format!("{WATCH} --quiescent"));
    let connect = || TcpStream::connect("10.0.0.100:80").expect("a connection");
    let streams = site.client.on_net(|| [connect(), connect()]);
    site.fail_page(2);
    site.expect(&[(1, 1), (2, 0)]);
    for mut stream in streams {
        let mut response = String::new();
        stream.set_read_timeout(Some(5 * SECONDS)).expect("a timeout");
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").expect("a request");
        stream.read_to_string(&mut response).expect("a response");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }
    site.fail_page(1);
    daemon.wait_for_line("quorum lost", 10 * SECONDS);
    site.expect(&[(1, 1), (2, 0)]);
    assert!(!daemon.log().contains(WARNING), "{}", daemon.log());
}

#[test]
fn weight_of_a_failed_server_is_no_edit() {
    let rules = |weight| web(&[(1, weight), (2, 1)]).replace("wrr", "sh");
    let mut site = Site::new(&rules(3));
    let daemon = site.watch("--quiescent --resync 1");
    assert!(daemon.log().contains(WARNING), "{}", daemon.log());
    assert!(daemon.log().contains("=1 && ipvsctl settings --persist"), "{}", daemon.log());
    site.fail(1);
    site.expect(&[(1, 0), (2, 1)]);
    assert!(site.director.ok("ipvsadm -Sn").contains("sh-fallback"));

    daemon.kill();
    let daemon = site.watch("--quiescent --resync 1");
    assert_eq!(site.weights(), [(1, 0), (2, 1)]);
    pause(4 * SECONDS);
    assert_eq!(site.saved(), rules(3));
    assert!(!daemon.log().contains("real server 10.0.0.1"), "{}", daemon.log());

    site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.1 -g -w 5"));
    assert_eq!((site.weights(), site.saved()), (vec![(1, 0), (2, 1)], rules(5)));
    site.director.ok(&format!("ipvsctl -E {WEB} -s sh -p"));
    site.expect(&[(2, 1)]);
    site.director.ok(&format!("ipvsctl -E {WEB} -s sh"));
    site.expect(&[(1, 0), (2, 1)]);
    site.repair(1);
    site.expect(&[(1, 5), (2, 1)]);
    assert_eq!(site.director.ok("ipvsadm -Sn"), rules(5));

    site.fail(1);
    site.expect(&[(1, 0), (2, 1)]);
    daemon.kill();
    let _without_the_option = site.watch(NEVER);
    assert_eq!(site.weights(), [(2, 1)]);
}

#[test]
fn keepalived_conf_is_refused() {
    let site = Site::new("virtual_server 10.0.0.100 80 {\nprotocol TCP\nreal_server 10.0.0.1 80 {\n}\n}\n");
    let output = site.director.run(&format!("tcpcheck watch --ipvs --config {FILE} --quiescent"));
    assert!(output.status == 2 && output.stderr.contains("inhibit_on_failure"), "{output}");
}

#[test]
fn sysctl_is_not_advised_with_by_vip() {
    let site = Site::new(&web(&[(1, 1), (2, 1)]));
    let log = site.watch("--quiescent --by-vip").log();
    assert!(!log.contains(WARNING), "{log}");
}
