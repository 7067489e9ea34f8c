//! Help, error messages, warnings and name resolution.

use std::time::Duration;

use lab::{Host, Lab, SECONDS, wait};
use lvs_core::sys::clock;

use crate::host;

#[test]
fn help_and_version_need_no_privileges() {
    let host = host();
    for option in ["-h", "--help", "-v", "--version"] {
        let output =
            host.run(&format!("setpriv --reuid 65534 --clear-groups --inh-caps=-all ipvsctl {option}"));
        assert_eq!((output.status, output.stderr.as_str()), (0, ""), "{output}");
        assert!(output.stdout.contains("ipvsctl"), "{output}");
    }
    let output = host.run("setpriv --reuid 65534 --clear-groups --inh-caps=-all ipvsctl -Ln");
    assert_eq!(output.status, 2, "{output}");
    assert!(output.stderr.contains("CAP_NET_ADMIN"), "{output}");
}

/// With an unresponsive name server, ipvsadm would wait ten seconds for each address.
#[test]
fn dns_timeout_is_one_second_in_total() {
    let host = host();
    host.write("/etc/resolv.conf", "nameserver 10.0.0.77\n");
    host.write("/etc/hosts", "127.0.0.1 localhost\n10.0.0.12 twelve.example\n");
    // A static neighbor entry makes the queries vanish without an ICMP error.
    host.ok("ip neigh add 10.0.0.77 lladdr 02:00:00:00:00:77 dev ens192");
    host.ok("ipvsctl -A -t 10.0.0.9:80 -s rr");
    for n in 10..15 {
        host.ok(&format!("ipvsctl -a -t 10.0.0.9:80 -r 10.0.0.{n}"));
    }
    let reported =
        "ipvsctl: 5 names were not answered within 1 s and are shown as numbers; -n asks for none\n";
    for (command, twelve) in
        [("ipvsctl -L", "-> twelve.example:http"), ("ipvsctl -S", "-r twelve.example:http")]
    {
        // On a busy guest the second may pass before the resolvable name is looked up, so retry.
        wait(60 * SECONDS, command, || {
            let start = clock::now();
            let output = host.run(command);
            let took = clock::now().since(start);
            assert!(output.status == 0 && output.stderr.contains("not answered within 1 s"), "{output}");
            assert!(took > Duration::from_millis(900) && took < 5 * SECONDS, "{took:?}");
            let shown = ["10.0.0.9:http", twelve, "10.0.0.14:http"].iter().all(|s| output.stdout.contains(s));
            shown && output.stderr == reported
        });
    }
}

#[test]
fn errors_report_the_cause() {
    let host = host();
    host.ok("ipvsctl -A -t 10.0.0.9:80 -s rr");
    let cases = [
        ("-a -t 10.0.0.9:80 -r 224.0.0.1", "not a unicast address"),
        ("-A -t 10.0.0.9:81 -s roundrobin", "the schedulers are rr, wrr,"),
        ("-A -t 10.0.0.9:81 -s bogus", "scheduler 'bogus' is unknown or its module cannot be loaded"),
        (
            "-A -u 10.0.0.9:53 -s rr -p --pe nosuch",
            "9:53 -s rr -p 360 --pe nosuch: persistence engine 'nosuch' is unknown",
        ),
        ("-A -t 10.0.0.9:htpp", "has the port 'htpp'"),
        ("-A -t 10.0.0.9:80", "exists already"),
        ("-D -t 10.0.0.8:80", "no such service"),
        ("-d -t 10.0.0.9:80 -r 10.0.0.7", "no such real server"),
        ("-a -t 10.0.0.9:80 -r 10.0.0.7 -y 5", "lower threshold 5 is above upper threshold 0"),
        ("--start-daemon master --mcast-interface nope", "no interface 'nope'"),
        ("-L -t 10.0.0.8:80", "no such service"),
        ("-a -t 10.0.0.9:80", "which real server?"),
    ];
    for program in ["ipvsctl", "ipvsadm"] {
        let path = if program == "ipvsadm" { link(&host) } else { program.to_owned() };
        for (line, reason) in cases {
            let output = host.run(&format!("{path} {line}"));
            assert_ne!(output.status, 0, "{output}");
            assert!(
                output.stderr.starts_with(&format!("{program}: ")) && output.stderr.contains(reason),
                "{output}"
            );
        }
    }
    let output = host.input("ipvsctl -R", "-A -t 10.0.0.9:99 -s \x1b[1m\x07\n-A -t \x1b[31m\n");
    assert_eq!((output.status, output.stderr.lines().count()), (1, 2), "{output}");
    assert!(
        output.stderr.contains("'\\u001b[1m\\u0007'") && !output.stderr.contains(['\x1b', '\x07']),
        "{output}"
    );
    for full in ["-h", "--version", "apply --help"] {
        let output = host.run(&["bash", "-c", &format!("ipvsctl {full} >/dev/full")]);
        let reported = "ipvsctl: standard output: No space left on device (os error 28)\n";
        assert_eq!((output.status, output.stderr.as_str()), (1, reported), "{output}");
    }
    // Sync messages cannot represent a real server of another address family.
    host.ok("ipvsctl --start-daemon master --mcast-interface lo");
    let output = host.run("ipvsctl -a -t 10.0.0.9:80 -r fd00::7 -i");
    assert!(output.status == 255 && output.stderr.contains("no sync daemon may run"), "{output}");
    host.ok("ipvsctl --stop-daemon master");
    host.ok("ipvsctl -a -t 10.0.0.9:80 -r fd00::7 -i");
    let output = host.run("ipvsctl --start-daemon backup --mcast-interface lo");
    assert!(output.status == 255 && output.stderr.contains("another address family"), "{output}");
    let bare = Lab::new().bare_host("b");
    bare.ok("ip link set lo down");
    bare.ok("ipvsctl -A -t 10.0.0.9:80");
    let output = bare.run("ipvsctl -a -t 10.0.0.9:80 -r 10.0.0.7");
    assert!(output.stderr.contains("is lo up?"), "{output}");
}

/// Creates an `ipvsadm` symlink to ipvsctl in the host's /run and returns its path.
fn link(host: &Host) -> String {
    host.ok(&["ln", "-sf", &lab::bin("ipvsctl").display().to_string(), "/run/ipvsadm"]);
    "/run/ipvsadm".to_owned()
}

/// ipvsadm silently ignores a real server port with direct routing. Under its own name, ipvsctl warns.
#[test]
fn ignored_port_causes_warning() {
    let host = host();
    let ipvsadm = link(&host);
    host.ok("ipvsctl -A -t 10.0.0.9:443 -s rr");
    let line = "-a -t 10.0.0.9:443 -r 10.0.0.7:8443 -g";
    let warning = "port 8443 is written, but direct routing and tunnels cannot translate: packets arrive at port 443; let \
                the real server listen on the service's port, or use NAT (-m)\n";
    let table = "-A -t 10.0.0.9:443 -s rr\n-a -t 10.0.0.9:443 -r 10.0.0.7:443 -g -w 1\n";
    for (program, expected) in
        [("ipvsadm", String::new()), (&ipvsadm, String::new()), ("ipvsctl", format!("ipvsctl: {warning}"))]
    {
        let output = host.run(&format!("{program} {line}"));
        assert_eq!((output.status, output.stderr.as_str()), (0, expected.as_str()), "{output}");
        assert_eq!(host.ok("ipvsadm -Sn"), table);
        host.ok("ipvsctl -d -t 10.0.0.9:443 -r 10.0.0.7:443");
    }
    let restored = host.input("ipvsctl -R", &format!("\n{line}\n"));
    assert_eq!((restored.status, restored.stderr), (0, format!("ipvsctl: line 2: {warning}")));
    let rules = format!("-A -t 10.0.0.9:443 -s rr\n{line}\n");
    let applied = host.input("ipvsctl diff -", &rules);
    assert_eq!((applied.status, applied.stderr), (0, format!("ipvsctl: standard input:2: {warning}")));
    let json = r#"{"services": [{"protocol": "tcp", "address": "10.0.0.9", "port": 443, "scheduler": "rr",
        "servers": [{"address": "10.0.0.7", "port": 8443}]}]}"#;
    let applied = host.input("ipvsctl diff -", json);
    assert_eq!((applied.status, applied.stderr), (0, format!("ipvsctl: standard input:2: {warning}")));
}
