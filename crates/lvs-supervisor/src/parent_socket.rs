//! The control socket of the `keepalived` command's parent process. It speaks vrrpd's protocol, and accepts only a reload.
//!
//! Its name, `keepalived-NETNS-PID.ctl`, lets a client find it by network namespace or by process.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use lvs_core::runtime::daemon::control_socket::{self, LineServer};
use lvs_core::sys::run_dir::prepare;
use lvs_core::sys::{file, netns};
use lvs_protocol::vrrpd::run_dir;

const PREFIX: &str = "keepalived-";
const MAX_CLIENTS: usize = 32;
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Creates this process's socket, and removes those that killed processes have left in this network namespace.
pub(super) fn listen() -> io::Result<LineServer> {
    prepare(run_dir::shared())?;
    let prefix = own_prefix()?;
    for path in find(&prefix, ".ctl").into_iter().filter(|path| is_stale(path)) {
        let _ = file::remove(path); // Another parent may have been faster.
    }
    let name = format!("{prefix}{}.ctl", std::process::id());
    LineServer::listen(&run_dir::shared().join(name), 0o600, MAX_CLIENTS)
}

/// Returns the sockets of the running parents in this network namespace, or that of the process `pid`.
pub fn running(pid: Option<i32>) -> io::Result<Vec<PathBuf>> {
    let mut found = match pid {
        Some(pid) => find(PREFIX, &format!("-{pid}.ctl")),
        None => find(&own_prefix()?, ".ctl"),
    };
    found.retain(|path| !is_stale(path));
    Ok(found)
}

fn own_prefix() -> io::Result<String> {
    Ok(format!("{PREFIX}{}-", netns::name()?))
}

fn is_stale(path: &Path) -> bool {
    control_socket::request(path, "", PROBE_TIMEOUT).is_err_and(|e| e.kind() == ErrorKind::ConnectionRefused)
}

fn find(prefix: &str, suffix: &str) -> Vec<PathBuf> {
    let names =
        file::list_dir(run_dir::shared()).into_iter().flatten().filter_map(|name| name.into_string().ok());
    names
        .filter(|name| name.starts_with(prefix) && name.ends_with(suffix))
        .map(|name| run_dir::shared().join(name))
        .collect()
}
