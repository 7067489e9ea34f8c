//! A script can do under our units what it can do under keepalived's.

use lab::fixtures::systemd::{self, installed};
use lab::fixtures::vrrp_routers::file;
use lab::{Host, SECONDS, bin, wait};

use super::CONF;
use super::systemd_service::debian;

/// A script that records its privileges, mounts a file system, and leaves a background process running. It can be found
/// only through the daemon's `PATH`.
const PROBE: &str = r#"
out=/etc/probe/$1
grep -E '^(CapEff|CapBnd|NoNewPrivs|Seccomp):' /proc/self/status >$out.new
mkdir -p /run/$1.volume && mount -t tmpfs tmpfs /run/$1.volume
(timeout 100 sh -c 'until test -e /etc/probe/stopped; do sleep 0.2; done' && echo alive >&2 && touch $out.alive) &
mv $out.new $out
"#;

const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n protocol TCP\n quorum_up \"probe tcpcheck\"\n alpha\n delay_loop 1\n\
                       real_server 192.168.15.102 80 {\n MISC_CHECK {\n misc_path /bin/true\n }\n }\n}\n";

/// Asserts that scripts have the same privileges under the vrrpd and tcpcheck units as under keepalived's. The host
/// must run systemd and have vrrpd in the directory `bin_dir`.
pub(super) fn check_units(host: &Host, bin_dir: &str) {
    host.ok(&format!("ln -s {} {bin_dir}/tcpcheck", bin("tcpcheck").display()));
    host.script(&format!("{bin_dir}/probe"), PROBE);
    let instance = file(100, "notify_master \"probe vrrpd\"");
    host.write(CONF, &format!("global_defs {{\n script_user root\n}}\n{instance}{SERVICE}"));
    let path = format!("[Service]\nEnvironment=PATH={bin_dir}:/usr/sbin:/usr/bin:/sbin:/bin\n");
    for (name, unit) in [
        ("keepalived", debian()),
        ("vrrpd", installed(include_str!("../../../../systemd/vrrpd.service"))),
        ("tcpcheck", installed(include_str!("../../../../systemd/tcpcheck.service"))),
    ] {
        host.write(&format!("/etc/systemd/system/{name}.service"), &(unit + &path));
    }
    assert_eq!(systemd::run(host, "systemctl daemon-reload").status, 0);
    let original = probe(host, "keepalived");
    assert_eq!(probe(host, "vrrpd tcpcheck"), original);
    host.write("/etc/probe/stopped", "");
    wait(20 * SECONDS, "both background processes to outlive the daemons", || {
        host.run("ls /etc/probe/vrrpd.alive /etc/probe/tcpcheck.alive").status == 0
    });
}

/// Starts and stops the units, and returns the privileges that both scripts had.
fn probe(host: &Host, units: &str) -> String {
    let ok = |line: &str| {
        let output = systemd::run(host, line);
        assert_eq!(output.status, 0, "{line}: {output}");
    };
    ok(&format!("rm -rf /etc/probe && mkdir /etc/probe && systemctl start {units}"));
    let read = || host.run("cat /etc/probe/vrrpd /etc/probe/tcpcheck");
    wait(60 * SECONDS, &format!("the scripts of {units}"), || read().status == 0);
    ok(&format!("umount /run/vrrpd.volume /run/tcpcheck.volume && systemctl stop {units}"));
    read().stdout
}
