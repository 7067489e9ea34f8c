//! Every command rejects an empty configuration, and an invalid block does not hide the others.

use lab::fixtures::tcpcheck_director::two_servers;
use lab::fixtures::vrrp_routers::{file, router};

#[test]
fn new_host_is_reported_as_not_configured() {
    let host = router("");
    for command in ["vrrpd check", "tcpcheck check", "ipvsctl check", "tcpcheck watch"] {
        let output = host.run(command);
        assert_eq!(output.status, 2, "{output}");
        assert!(output.stderr.contains("not configured as a director"), "{output}");
    }
}

#[test]
fn empty_config_fails_and_invalid_instance_does_not_hide_services() {
    let host = router("");
    for command in ["vrrpd check", "tcpcheck check", "ipvsctl check"] {
        let output = host.run(&format!("{command} --strict /etc/vrrp.conf"));
        assert_eq!(output.status, 2, "{output}");
    }
    let broken = file(100, "").replace("router_id 51", "router_id 999");
    host.write("/etc/vrrp.conf", &(broken + &two_servers("")));
    let output = host.run("ipvsctl export -f rules /etc/vrrp.conf");
    assert_eq!((output.status, output.stdout.lines().count()), (0, 3), "{output}");
}
