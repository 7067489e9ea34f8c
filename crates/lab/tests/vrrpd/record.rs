//! `--record` on a full disk.

use lab::SECONDS;
use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};

#[test]
fn recording_stops_cleanly_on_full_disk() {
    let host = router(&file(100, ""));
    host.ok("mkdir /run/small");
    host.ok("mount -t tmpfs -o size=8k small /run/small");
    let daemon = host.spawn(&format!("{VRRPD} --record /run/small/record"));
    daemon.wait_for_line("recording stopped: cannot write the file: No space left on device", 60 * SECONDS);
    let record = host.read("/run/small/record");
    assert!(record.len() > 4000 && record.ends_with("}\n"), "{record}");
    assert!(holds(&host));
    daemon.kill();
    let flush =
        host.run("setpriv --reuid nobody --clear-groups vrrpd flush --config /etc/vrrp.conf --socket x");
    assert!(flush.status == 1 && flush.stderr.contains("run this as root"), "{flush}");
}
