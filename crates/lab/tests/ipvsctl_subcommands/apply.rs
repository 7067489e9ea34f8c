//! `ipvsctl apply` and `-R`: pruning and normalization.

use lab::Lab;

use crate::Cluster;

#[test]
fn prune_refuses_input_without_services() {
    let cluster = Cluster::new("-s rr");
    let director = &cluster.director;
    let before = director.ok("ipvsadm -Sn");
    director.write("/run/typo.conf", "virtual_servre 192.168.15.111 80 {\n}\nglobal_defs {\n}\n");
    for command in [
        "ipvsctl apply --prune /etc/passwd",
        "ipvsctl apply --prune /run/typo.conf",
        "ipvsadm -Ln | ipvsctl apply --prune -",
        "ipvsctl apply --prune - </dev/null",
        "echo 'include /nosuch/*.conf' | ipvsctl apply --prune -",
        "ipvsctl export -f keepalived /nosuch | ipvsctl apply --prune -",
    ] {
        let refused = director.sh(command);
        assert_eq!((refused.status, refused.stdout.as_str()), (2, ""), "{command}: {refused}");
        assert_eq!(director.ok("ipvsadm -Sn"), before, "{command}");
    }
    director.sh("ipvsctl apply --prune --allow-empty - </dev/null");
    assert_eq!(director.ok("ipvsadm -Sn"), "");
}

#[test]
fn apply_normalizes_direct_routing_port() {
    let director = Lab::new().host("d100", &["192.168.15.100/21"]);
    let json = r#"{"services": [{"protocol": "tcp", "address": "192.168.15.111", "port": 443,
        "servers": [{"address": "192.168.15.102", "port": 8080}]}]}"#;
    let apply = director.input("ipvsctl apply -", json);
    assert_eq!(apply.status, 0, "{apply}");
    assert!(director.ok("ipvsadm -Sn").contains("-r 192.168.15.102:443 -g -w 1"));
    let same = director.sh("ipvsctl -Sn | ipvsctl diff --prune -");
    assert_eq!((same.status, same.stdout.as_str()), (0, ""), "{same}");
    assert_eq!(director.input("ipvsctl diff --prune -", json).status, 0);
}
