//! The commands run as root on a host that has other users, and they must survive any input.

mod inotify;
mod limits;
mod modes;
mod paths;
mod secrets;
mod strict;
mod unreadable_table;

use lab::Host;

/// The prefix that runs a command as an ordinary user.
const AS_USER: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups";

/// Runs a shell script as root, in /run/t. In the script, `user COMMAND` runs a command as an ordinary user.
#[track_caller]
fn shell(host: &Host, script: &str) -> String {
    let prelude = format!("set -e; mkdir -p /run/t; cd /run/t; user() {{ {AS_USER} \"$@\"; }}");
    host.ok(&["bash", "-c", &format!("{prelude}\n{script}")])
}
