//! A command that may not read the IPVS table says so, and concludes nothing from it.

use lab::fixtures::tcpcheck_director::{Director, two_servers};

use crate::AS_USER;

const WITHOUT_NET_ADMIN: &str = "setpriv --bounding-set=-net_admin --inh-caps=-net_admin";

#[test]
fn rs_prep_does_not_take_an_unreadable_table_for_an_empty_one() {
    let director = Director::new(&two_servers(""));
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let _servers = [1001, 1002].map(|port| director.serve(port));
    let _watch = director.watch("");
    director.expect(&[1, 2]);

    for (prefix, arguments, expected) in [
        (AS_USER, "probe 10.0.0.100", "CAP_NET_RAW"),
        (AS_USER, "probe 10.0.0.100 --port 80", "the IPVS table needs CAP_NET_ADMIN"),
        (WITHOUT_NET_ADMIN, "probe 10.0.0.100", "not checked: leak, announces: the real servers are unknown"),
        (AS_USER, "check 10.0.0.100", "not checked: own-table: permission denied"),
    ] {
        let output = director.host.run(&format!("{prefix} rs-prep {arguments}"));
        let text = format!("{}{}", output.stdout, output.stderr);
        assert!(text.contains(expected) && !text.contains("removed it"), "{output}");
    }
}
