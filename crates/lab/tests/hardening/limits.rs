//! Endless and oversized input is refused with bounded memory and output.

use lab::Lab;

use crate::shell;

#[test]
fn endless_input_is_refused() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    host.write("/run/checks.conf", &lab::fixtures::tcpcheck_director::two_servers(""));
    for (command, reason) in [
        ("tcpcheck - </dev/zero", "more than 16 MiB"),
        ("vrrpd snmp </dev/zero", "more than 64 KiB"),
        ("tcpcheck watch --config /run/checks.conf --drain-file /dev/zero", "more than 4 MiB"),
        ("yes -- -A | ipvsctl -R", "1000 lines are invalid"),
        ("yes -- -A | head -c 1M | ipvsctl check --no-host --json -", "1000 lines are invalid"),
    ] {
        let output = shell(&host, &format!("ulimit -v 300000; {command} >out 2>&1 || true; tail -n 1 out"));
        assert!(output.contains(reason), "{command}: {output}");
    }
}
