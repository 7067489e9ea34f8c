//! `vrrpd handover` from a running keepalived.

use lab::fixtures::vrrp_routers::holds;
use lab::{SECONDS, wait};

use crate::{BINARIES, host};

/// The host is also a real server, and the terminal hangs up during the handover.
#[test]
fn handover_with_vip_on_lo_leaves_no_rule() {
    let host = host();
    host.ok("ip address add 192.168.15.111/32 dev lo");
    let table = "-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r 192.168.15.102:80 -g\n";
    host.load_rules(table);
    let keepalived = host.spawn(&format!("{} -n -l -P", BINARIES[0]));
    wait(20 * SECONDS, "keepalived to hold the VIP", || holds(&host));
    host.write("/run/end", "while ! test -e /run/go; do sleep 0.1; done; kill $(cat /run/keepalived.pid)");
    let handover = host.spawn("vrrpd handover sh /run/end");
    let has_rule = || host.ok("ip rule").contains("from 192.168.15.111 ");
    wait(20 * SECONDS, "the handover's policy routing rule", has_rule);
    handover.signal(lab::Signal::SIGHUP);
    host.write("/run/go", "");
    assert_eq!(handover.wait_for_exit(20 * SECONDS), 0, "{}", handover.log());
    assert!(!has_rule() && !holds(&host), "{}", handover.log());
    assert_eq!(keepalived.wait_for_exit(20 * SECONDS), 0);
}
