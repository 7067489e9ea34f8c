//! `ipvsctl check` and `export`, compared with what the kernel and keepalived accept.

use lab::Lab;

use crate::Cluster;

#[test]
fn check_validates_routes_and_timeouts() {
    let cluster = Cluster::new("-s rr");
    let director = &cluster.director;
    director.ok("ip route add 10.1.0.0/16 via 192.168.15.50");
    let rules = "-A -t 192.168.15.111:80 -s rr -p 300\n\
        -a -t 192.168.15.111:80 -r 192.168.15.102 -g\n\
        -a -t 192.168.15.111:80 -r 10.1.0.5 -g\n\
        -a -t 192.168.15.111:80 -r 192.168.15.100 -g\n\
        -a -t 192.168.15.111:80 -r 172.16.0.1 -g\n";
    let before = director.ok("ipvsadm -Sn");
    let found = director.input("ipvsctl check -", rules);
    assert_eq!(found.status, 0, "{found}");
    let codes = |text: &str| -> Vec<String> {
        let lines = text.lines().filter(|l| l.starts_with("standard input:") && l.ends_with(']'));
        lines
            .map(|l| format!("{} {}", l.split(':').nth(1).unwrap_or(""), l.rsplit('[').next().unwrap_or("")))
            .collect()
    };
    assert_eq!(codes(&found.stdout), ["3 not-connected]", "4 own-address]", "5 no-route]"], "{found}");
    director.ok("ipvsadm --set 299 0 0");
    let found = director.input(
        "ipvsctl check --strict -",
        "-A -t 192.168.15.111:80 -s rr -p 300\n-a -t 192.168.15.111:80 -r 192.168.15.102\n",
    );
    assert_eq!(
        (found.status, codes(&found.stdout)),
        (1, vec!["1 persistence-timeout]".to_owned()]),
        "{found}"
    );
    assert_eq!(director.ok("ipvsadm -Sn"), before, "a check changes nothing");
}

/// The kernel rejects whatever `check` reports as an error. It may accept what causes only a warning.
#[test]
fn check_reports_what_the_kernel_rejects() {
    let director = Lab::new().host("d100", &["192.168.15.100/21", "fd00::100/64"]);
    for (server, code) in [
        ("224.0.0.5", "[bad-server]"),
        ("0.0.0.0", "[bad-server]"),
        ("255.255.255.255", "[bad-server]"),
        ("fd00::5", "[other-family]"),
    ] {
        let json = format!(
            r#"{{"services": [{{"protocol": "tcp", "address": "192.168.15.111", "port": 443, "servers": [{{"address": "{server}"}}]}}]}}"#
        );
        let found = director.input("ipvsctl check -", &json);
        assert!(found.status == 2 && found.stdout.contains(code), "{found}");
        let refused = director.input("ipvsctl apply --rollback -", &json);
        assert!(refused.status == 1 && refused.stderr.contains("FAILED"), "{server}: {refused}");
    }
    for (name, status) in [("nosuch", 0), ("abcdefghijklmnop", 2)] {
        let json = format!(
            r#"{{"services": [{{"mark": 5, "scheduler": "{name}", "servers": [{{"address": "192.168.15.7"}}]}}]}}"#
        );
        let found = director.input("ipvsctl check --no-host -", &json);
        assert!(found.status == status && found.stdout.contains("[unknown-scheduler]"), "{found}");
        assert_eq!(director.input("ipvsctl apply --rollback -", &json).status, 1, "{name}");
    }
}

#[test]
fn exported_config_passes_keepalived_test() {
    let director = Lab::new().host("d100", &["192.168.15.100/21"]);
    director.write("/run/k.conf", lab::fixtures::example_cluster::CONFIG);
    let exported = director.ok("ipvsctl export -f keepalived /run/k.conf");
    assert!(exported.contains("real_server"), "{exported}");
    director.write("/run/e.conf", &exported);
    let validation = director.sh("keepalived -t -f /run/e.conf 2>&1");
    assert_eq!((validation.status, validation.stdout.as_str()), (0, ""), "{validation}");
}
