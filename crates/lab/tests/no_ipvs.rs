//! Commands that need IPVS explain how to load it. The runner boots this binary on a kernel without IPVS.

use lab::{Host, Lab};

/// Asserts that a command exits with `status`, names the module and prints nothing on standard output.
#[track_caller]
fn assert_reports_missing_ipvs(host: &Host, line: &str, status: i32) {
    let output = host.run(line);
    assert_eq!(output.status, status, "{output}");
    assert!(output.stderr.contains("modprobe ip_vs"), "{output}");
    assert_eq!(output.stdout, "", "{output}");
}

#[test]
fn the_kernel_has_no_ipvs() {
    let host = Lab::new().bare_host("d");
    assert_eq!(host.sh("modprobe ip_vs").status, 1);
    assert_eq!(host.sh("test -e /proc/net/ip_vs").status, 1);
}

#[test]
fn ipvsctl_reports_missing_ipvs() {
    let host = Lab::new().bare_host("d");
    host.write("/run/rules", "-A -t 10.0.0.9:80 -s rr\n");
    assert_reports_missing_ipvs(&host, "ipvsctl list", 1);
    assert_reports_missing_ipvs(&host, "ipvsctl apply /run/rules", 1);
    // diff uses status 1 for differences, so its errors have status 2.
    assert_reports_missing_ipvs(&host, "ipvsctl diff /run/rules", 2);
    for line in ["ipvsctl -A -t 10.0.0.9:80 -s rr", "ipvsctl -Ln", "ipvsctl -C"] {
        // The exit status must equal ipvsadm's.
        assert_reports_missing_ipvs(&host, line, host.run(&line.replace("ipvsctl", "ipvsadm")).status);
    }
}

#[test]
fn tcpcheck_watch_reports_missing_ipvs() {
    let host = Lab::new().bare_host("d");
    host.write("/run/keepalived.conf", lab::fixtures::example_cluster::CONFIG);
    assert_reports_missing_ipvs(&host, "tcpcheck watch --config /run/keepalived.conf --ipvs", 1);
}
