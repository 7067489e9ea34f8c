//! The restrictions of containers and security policies, under which keepalived runs.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{Host, SECONDS, bin, wait};
use nix::libc;

use super::{BINARIES, CONF, host};

/// Moves all pid files into a volume.
const MOVED: &str = "-n -l -p /tmp/volume/p -r /tmp/volume/vrrp.pid -c /tmp/volume/c";
const AS_USER: &str = "setpriv --reuid 65532 --regid 65532 --clear-groups";
const ROUTE: &str = "virtual_routes {\n 10.9.0.0/16 dev ens192\n }";
/// A virtual server needs tcpcheck, which has no file capabilities.
const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n lb_algo rr\n lb_kind DR\n protocol TCP\n real_server 192.168.15.2 80 {\n }\n}\n";

fn serves(host: &Host) -> bool {
    holds(host)
        && host.ok("ip route").contains("10.9.0.0/16")
        && host.ok("ipvsctl -Sn").contains("192.168.15.2:80")
}

#[test]
fn runs_as_a_user_with_file_capabilities_and_a_read_only_run() {
    let host = host();
    host.write(CONF, &(file(100, ROUTE) + SERVICE));
    host.ok(&format!("chmod 644 {CONF}"));
    host.ok("mkdir -m 777 /tmp/volume");
    host.ok("mkdir /tmp/bin");
    for name in ["vrrpd", "tcpcheck"] {
        // The user may have no access to the build directory.
        host.ok(&format!("touch /tmp/bin/{name}"));
        host.ok(&format!("mount --bind {} /tmp/bin/{name}", bin(name).display()));
    }
    host.ok("mount -o remount,bind,ro /run");
    for keepalived in BINARIES {
        host.ok(&format!("cp {keepalived} /tmp/bin/keepalived"));
        host.ok("setcap cap_net_admin,cap_net_raw=ep /tmp/bin/keepalived");
        let daemon = host.spawn(&format!("{AS_USER} /tmp/bin/keepalived {MOVED}"));
        wait(30 * SECONDS, keepalived, || serves(&host));
        if keepalived == BINARIES[1] {
            assert!(
                host.ok(&format!("{AS_USER} /tmp/bin/vrrpd status --socket vrrp.pid")).contains("MASTER")
            );
            assert!(host.run(&format!("{AS_USER} /tmp/bin/tcpcheck status")).stdout.contains("192.168.15.2"));
        }
        assert_eq!(daemon.stop(30 * SECONDS), 0, "{}", daemon.log());
        assert!(!holds(&host));
        host.ok("rm /tmp/bin/keepalived");
    }
}

#[test]
fn vmac_ignores_foreign_arp_with_a_read_only_proc_sys() {
    let host = host();
    host.write(CONF, &file(100, "use_vmac"));
    host.ok("mount -o bind,ro /proc/sys /proc/sys");
    let arp_ignore = |name| host.ok(&format!("cat /proc/sys/net/ipv4/conf/{name}/arp_ignore"));
    let daemon = host.spawn(&format!("{} -n -l", BINARIES[1]));
    wait(20 * SECONDS, "the VIP", || host.ok("ip -o -4 address").contains("192.168.15.111"));
    assert_eq!(["vrrp.51", "ens192"].map(arp_ignore), ["1\n"; 2], "{}", daemon.log());
    assert_eq!(daemon.stop(20 * SECONDS), 0);
    assert_eq!(arp_ignore("ens192"), "0\n");
}

/// keepalived's SELinux policy denies `capset`. A seccomp filter stands in for it.
#[test]
fn runs_if_it_may_not_drop_capabilities() {
    let host = host();
    let (capset, deny, allow) =
        (libc::SYS_capset, libc::SECCOMP_RET_ERRNO | libc::EACCES as u32, libc::SECCOMP_RET_ALLOW);
    let without_capset = format!(
        "import ctypes, os, struct, sys\n\
         code = [(0x20, 0, 0, 0), (0x15, 0, 1, {capset}), (6, 0, 0, {deny}), (6, 0, 0, {allow})]\n\
         rules = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *rule) for rule in code))\n\
         assert ctypes.CDLL(None).prctl(22, 2, struct.pack('HP', len(code), ctypes.addressof(rules))) == 0\n\
         os.execv(sys.argv[1], sys.argv[1:])\n"
    );
    host.write("/tmp/without_capset.py", &without_capset);
    let daemon = host.spawn(&format!("/usr/bin/python3 /tmp/without_capset.py {} -n -l", BINARIES[1]));
    daemon.wait_for_line("cannot drop capabilities", 20 * SECONDS);
    wait(20 * SECONDS, "the VIP", || holds(&host));
}

#[test]
fn cleanup_uses_the_options_of_the_killed_daemon() {
    let host = host();
    host.write("/etc/site.conf", &file(100, ""));
    host.write(CONF, &file(100, "").replace("15.111", "15.112"));
    host.ok("ip address add 192.168.15.112/32 dev ens192");
    let keepalived = format!("{} -f /etc/site.conf -r /run/site.pid", BINARIES[1]);
    let daemon = host.spawn(&format!("{keepalived} -n -l"));
    wait(20 * SECONDS, "the VIP", || holds(&host));
    host.ok("pkill -STOP -x keepalived");
    host.ok("pkill -KILL -x vrrpd");
    daemon.kill();
    wait(20 * SECONDS, "the cleanup", || {
        host.run(&format!("{keepalived} --cleanup")).stdout.contains("removed")
    });
    assert!(!holds(&host));
    assert!(host.ok("ip -o address").contains("192.168.15.112"), "the default file is not in use");
}
