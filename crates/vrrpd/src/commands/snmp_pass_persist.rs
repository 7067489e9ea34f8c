//! `vrrpd snmp`: serves snmpd's `pass_persist` protocol on standard input and output.

use std::io::{self, BufRead, Read};
use std::process::ExitCode;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::output::Results;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Client, Request};
use nix::net::if_::if_nametoindex;

use super::client::read;
use super::output::print_error;
use crate::compat::snmp_mib::{self, Objects};

const CACHE_LIFETIME: Duration = Duration::from_secs(1);
/// Large tables are cached for this many times as long as they took to read, so that a walk does not keep tcpcheck busy.
const READ_COST_FACTOR: u32 = 10;
const TCPCHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// The objects of one daemon. They are cached because an SNMP walk requests each object separately.
#[derive(Default)]
struct Cache {
    objects: Objects,
    until: Option<Time>,
}

impl Cache {
    /// Returns the objects. A daemon that does not respond has none.
    fn get(&mut self, read: impl FnOnce() -> Option<Objects>) -> &Objects {
        let start = clock::now();
        if self.until.is_none_or(|until| until <= start) {
            self.objects = read().unwrap_or_default();
            let now = clock::now();
            self.until = Some(now + CACHE_LIFETIME.max(now.since(start) * READ_COST_FACTOR));
        }
        &self.objects
    }
}

/// Queries tcpcheck for the virtual and real server tables.
fn server_tables() -> Option<String> {
    Client::all(TCPCHECK_TIMEOUT).next()?.send(&Request::Snmp).ok()
}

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
    let version = lvs_supervisor::VERSION.lines().next().unwrap_or_default();
    let index = |name: &str| if_nametoindex(name).ok();
    let read_vrrp = || read(socket).ok().map(|report| snmp_mib::objects(&report, version, index));
    let read_servers = || Some(snmp_mib::server_objects(&server_tables()?, version));
    let (mut vrrp, mut servers) = (Cache::default(), Cache::default());
    let mut status = ExitCode::SUCCESS;
    let mut lines = std::iter::from_fn(|| snmp_line(&mut status)).fuse();
    while let Some(request) = lines.next() {
        let answer = match request.as_str() {
            "PING" => "PONG\n".to_owned(),
            "get" | "getnext" => {
                let oid = lines.next().unwrap_or_default();
                // The server tables follow all of VRRP's objects.
                snmp_mib::answer(vrrp.get(read_vrrp), &request, &oid)
                    .or_else(|| snmp_mib::answer(servers.get(read_servers), &request, &oid))
                    .unwrap_or_else(|| "NONE\n".to_owned())
            }
            "set" => {
                lines.by_ref().take(2).for_each(drop);
                "not-writable\n".to_owned()
            }
            // An empty line ends the session.
            _ => break,
        };
        Results::print(&answer);
        if Results::is_closed() {
            break;
        }
    }
    status
}
