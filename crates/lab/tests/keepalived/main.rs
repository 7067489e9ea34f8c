//! vrrpd invoked as keepalived, for software that starts and signals keepalived and reads its files. The tests act as
//! such software, against keepalived first and then against vrrpd.

mod abilities;
mod auth_ah;
mod balancing;
mod command_line;
mod config_test;
mod confinement;
mod daemonize;
mod dump_parsers;
mod handover;
mod monitoring;
mod pid_files;
mod processes;
mod provisional_checks;
mod rtnl_lock;
mod script_environment;
mod script_privileges;
mod separate_units;
mod stalls;
mod stop;
mod systemd_service;

use lab::fixtures::vrrp_routers::{file, router};
use lab::{Host, bin};

/// The paths of keepalived and of the symlink to vrrpd that each test creates.
const BINARIES: [&str; 2] = ["/usr/sbin/keepalived", "/run/bin/keepalived"];
const CONF: &str = "/etc/keepalived/keepalived.conf";

/// Creates a host with the symlink, a private /tmp and a default configuration.
fn host() -> Host {
    let host = router("");
    prepare(&host, &file(100, ""));
    host
}

fn prepare(host: &Host, conf: &str) {
    host.ok("mount -t tmpfs tmpfs /tmp");
    host.ok("mkdir -p /run/bin /run/keepalived /etc/keepalived");
    host.ok(&["ln", "-s", &bin("vrrpd").display().to_string(), BINARIES[1]]);
    host.write(CONF, conf);
}

/// Reads a PID file. Returns `None` if it is missing or incomplete.
fn pid(host: &Host, path: &str) -> Option<u32> {
    host.try_read(path)?.strip_suffix('\n')?.parse().ok()
}

/// Reads a file below /proc/PID, with NUL bytes replaced by spaces.
fn read_proc(host: &Host, pid: u32, what: &str) -> String {
    host.try_read(&format!("/proc/{pid}/{what}")).unwrap_or_default().replace('\0', " ")
}

const PID: &str = "/run/keepalived.pid";
const VRRP_PID: &str = "/run/vrrp.pid";
