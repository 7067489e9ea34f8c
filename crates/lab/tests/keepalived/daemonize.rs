//! Daemonizing: what the command releases, where its pid files are, and which capabilities it keeps.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{SECONDS, wait};

use super::{BINARIES, CONF, host, pid, read_proc};

#[test]
fn daemon_releases_the_callers_output_and_working_directory() {
    for keepalived in BINARIES {
        let host = host();
        let line = format!("cd /etc/keepalived && {keepalived} -P -l -f keepalived.conf 2>&1 | cat");
        assert_eq!(host.run_for(&["sh", "-c", &line], 20 * SECONDS).status, 0, "{keepalived}");
        wait(20 * SECONDS, keepalived, || holds(&host));
        let parent = pid(&host, "/run/keepalived.pid").expect("a pid file");
        assert_eq!(host.ok(&format!("readlink /proc/{parent}/cwd")), "/\n", "{keepalived}");
        if keepalived == BINARIES[1] {
            // CAP_DAC_OVERRIDE and CAP_DAC_READ_SEARCH.
            let status = read_proc(&host, parent, "status");
            assert!(status.contains("CapPrm:\t00000000000000e6"), "{status}");
        }
        host.ok(&format!("kill {parent}"));
        wait(20 * SECONDS, "the VIP to be removed", || !holds(&host));
    }
}

#[test]
fn each_network_namespace_has_its_own_pid_files() {
    for keepalived in BINARIES {
        let host = host();
        for name in ["one", "two"] {
            host.ok(&format!("ip netns add {name}"));
            host.ok(&format!("ip -n {name} link add ens192 type veth peer name other"));
        }
        host.write("/run/two.conf", &format!("net_namespace two\n{}", file(100, "")));
        host.ok(&format!("{keepalived} -P -s one -f {CONF}"));
        host.ok(&format!("{keepalived} -P -f /run/two.conf"));
        for name in ["one", "two"] {
            let pid_of = |file: &str| pid(&host, &format!("/run/keepalived/{name}/{file}.pid"));
            wait(20 * SECONDS, &format!("{keepalived} in {name}"), || {
                let inside = host.ok(&format!("ip netns pids {name}"));
                pid_of("vrrp").is_some_and(|child| inside.lines().any(|line| line == child.to_string()))
            });
            host.ok(&format!("kill {}", pid_of("keepalived").expect("a pid file")));
        }
    }
}
