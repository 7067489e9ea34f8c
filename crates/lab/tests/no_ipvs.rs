//! Commands that need IPVS explain how to load it, and a floating IP works without it. The runner boots this binary on a
//! kernel without IPVS.

use lab::fixtures::doctor_cluster::assert_healthy;
use lab::fixtures::vrrp_routers::{routers, wait_for_master};
use lab::{Host, Lab, SECONDS, pause, wait};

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

#[test]
fn floating_ip_keeps_its_priority_and_is_healthy() {
    let [master, backup] = &routers([""; 2]);
    let _servers = [master, backup].map(|host| host.serve("lab server web 80"));
    let vrrpd = "vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111";
    let _first = master.spawn(vrrpd);
    wait_for_master([master, backup], 0);
    let _second = backup.spawn(vrrpd);
    let advertised = || Some(backup.vrrpd_status_or_default().instances.first()?.peers.first()?.priority);
    wait(20 * SECONDS, "an advertisement", || advertised().is_some());

    // A director's results would be stale after a minute.
    pause(70 * SECONDS);

    assert_eq!(advertised(), Some(100));
    for host in [master, backup] {
        assert_eq!(host.vrrpd_status().instances[0].priority, 100);
        assert_healthy(host, &[]);
    }
}
