//! `vrrpd snmp`: serves snmpd's `pass_persist` protocol on standard input and output.

use std::io::{self, BufRead, Read};
use std::process::ExitCode;
use std::time::Duration;

use lvs_core::sys::clock;
use nix::net::if_::if_nametoindex;

use super::client::read;
use super::output::{print, print_error};
use crate::compat;
use crate::compat::snmp_mib::{self, Objects};

/// Reads one line from snmpd. Returns `None` at the end of the input, or after reporting a line that is too long and setting
/// `status`.
fn snmp_line(status: &mut ExitCode) -> Option<String> {
    const MAX_LINE_BYTES: usize = 64 << 10;
    let mut line = String::new();
    let length = io::stdin().lock().take(MAX_LINE_BYTES as u64 + 1).read_line(&mut line).ok()?;
    if length > MAX_LINE_BYTES {
        print_error(
            "standard input: a line has more than 64 KiB; 'vrrpd snmp' expects snmpd's pass_persist requests",
        );
        *status = ExitCode::from(2);
        return None;
    }
    line.lines().next().map(str::to_owned)
}

/// `vrrpd snmp`: answers requests until snmpd closes the input.
pub(super) fn serve(socket: &str) -> ExitCode {
    // An SNMP walk requests each object separately.
    const CACHE_LIFETIME: Duration = Duration::from_secs(1);
    let version = compat::VERSION.lines().next().unwrap_or_default();
    let (mut objects, mut until) = (Objects::new(), clock::now());
    let mut status = ExitCode::SUCCESS;
    let mut lines = std::iter::from_fn(|| snmp_line(&mut status)).fuse();
    while let Some(request) = lines.next() {
        let answer = match request.as_str() {
            "PING" => "PONG\n".to_owned(),
            "get" | "getnext" => {
                let oid = lines.next().unwrap_or_default();
                if until <= clock::now() {
                    // Without a vrrpd there are no objects.
                    let index = |name: &str| if_nametoindex(name).ok();
                    objects = read(socket).map(|r| snmp_mib::objects(&r, version, index)).unwrap_or_default();
                    until = clock::now() + CACHE_LIFETIME;
                }
                snmp_mib::answer(&objects, &request, &oid)
            }
            "set" => {
                lines.by_ref().take(2).for_each(drop);
                "not-writable\n".to_owned()
            }
            // An empty line ends the session.
            _ => break,
        };
        if print(&answer).is_err() {
            break;
        }
    }
    status
}
