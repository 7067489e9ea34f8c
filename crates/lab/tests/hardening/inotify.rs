//! The daemons poll their files if other programs have used up root's inotify instances or watches.

use std::fs;

use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, router};
use lab::{SECONDS, wait};

const SERVICE: &str = "
track_file broken {
    file /run/broken
}
track_file maintenance {
    file /run/maintenance
}
virtual_server 192.168.15.111 80 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 192.168.15.109 80 {
        FILE_CHECK {
            track_file broken
            weight 0
        }
    }
}
";
const TRACKER: &str = "
track_file {
    maintenance weight 0
}";

/// Sets a limit of the whole kernel to 0 until it is dropped.
struct ExhaustedLimit {
    path: String,
    old_value: String,
}

impl ExhaustedLimit {
    fn new(sysctl: &str) -> Self {
        let path = format!("/proc/sys/{}", sysctl.replace('.', "/"));
        let old_value = fs::read_to_string(&path).expect("the sysctl exists");
        fs::write(&path, "0").expect("the sysctl is writable");
        Self { path, old_value }
    }
}

impl Drop for ExhaustedLimit {
    fn drop(&mut self) {
        fs::write(&self.path, &self.old_value).expect("the sysctl is writable");
    }
}

#[test]
fn daemons_warn_once_and_poll_their_files() {
    if !fs::read_to_string("/proc/cpuinfo").is_ok_and(|cpu| cpu.contains("User Mode Linux")) {
        return lab::skip("outside a guest, the limits would affect this machine's own programs");
    }

    for sysctl in ["fs.inotify.max_user_instances", "fs.inotify.max_user_watches"] {
        let _limit = ExhaustedLimit::new(sysctl);
        let host = router(&(file(100, TRACKER) + SERVICE));
        let tcpcheck = host.spawn(&format!("tcpcheck watch --ipvs --config {FILE}"));
        tcpcheck.wait_for_line("watching", 10 * SECONDS);
        let vrrpd = host.spawn(&format!("{VRRPD} --follow-checks"));
        wait(10 * SECONDS, "the VIP", || holds(&host));

        host.ok("rm -r /run/lvs");
        tcpcheck.wait_for_line("deleted by another process: recreated", 10 * SECONDS);

        for (value, is_down) in [("1", true), ("0", false)] {
            host.write("/run/broken", value);
            wait(10 * SECONDS, "vrrpd to follow the check", || {
                host.ok("vrrpd status").contains("no real server is reached") == is_down
            });
        }

        host.write("/run/maintenance", "1");
        wait(10 * SECONDS, "vrrpd to follow its tracked file", || !holds(&host));

        for log in [tcpcheck.log(), vrrpd.log()] {
            assert_eq!(log.matches(sysctl).count(), 1, "{log}");
        }
    }
}
