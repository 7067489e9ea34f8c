//! What a site can observe while the daemon stops.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{SECONDS, wait};

use crate::{BINARIES, CONF, VRRP_PID, host, pid, read_proc};

const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n protocol TCP\n lb_kind DR\n real_server 192.168.15.102 80 {\n }\n}\n";

/// vrrpd is suspended, so that it holds the VIP for as long as the test needs.
#[test]
fn table_stays_until_vip_has_left() {
    let host = host();
    host.write(CONF, &(file(100, "") + SERVICE));
    let has_table = || host.ok("ipvsadm -Sn").contains("192.168.15.102");
    for stop in ["kill $(cat keepalived.pid)", "kill $(cat *.pid)", "kill -9 $(cat keepalived.pid)"] {
        let parent = host.spawn(&format!("{} -n -l", BINARIES[1]));
        wait(20 * SECONDS, "the VIP and the table", || holds(&host) && has_table());
        let vrrpd = pid(&host, VRRP_PID).unwrap_or_default();
        host.ok(&format!("kill -STOP {vrrpd}"));
        wait(20 * SECONDS, "vrrpd to be suspended", || {
            read_proc(&host, vrrpd, "status").contains("(stopped)")
        });
        host.ok(&["sh", "-c", &format!("cd /run; {stop}")]);
        wait(20 * SECONDS, "a pending SIGTERM for vrrpd", || {
            read_proc(&host, vrrpd, "status").contains("ShdPnd:\t0000000000004000")
        });
        // tcpcheck handles its signals before it answers.
        host.ok("tcpcheck status");
        assert!(has_table(), "{stop}: {}", parent.log());
        host.ok(&format!("kill -CONT {vrrpd}"));
        wait(20 * SECONDS, "both children to exit", || host.run("pgrep -x vrrpd|tcpcheck").status == 1);
        assert!(!holds(&host) && !has_table(), "{stop}: {}", parent.log());
        parent.wait_for_exit(20 * SECONDS);
    }
}
