//! The generic netlink client for the IPVS table of the current network namespace.

use std::collections::HashSet;
use std::hash::Hash;
use std::io::{self, BufRead, BufReader};
use std::process::{self, Stdio};

use neli::consts::genl::{CtrlAttr, CtrlCmd};
use neli::consts::nl::{GenlId, NlmF};
use neli::genl::{Genlmsghdr, GenlmsghdrBuilder};
use nix::errno::Errno;

use super::{Netlink, NetlinkError, Request};
use crate::addr::Family;
use crate::ipvs::load::BATCH;
use crate::ipvs::load::{self, Loaded, Ops, Stop};
use crate::ipvs::plan::{Daemon, Op, Timeouts};
use crate::ipvs::table::{ServiceEntry, ServiceKey, Table};
use crate::ipvs::wire::uapi::{self, Command};
use crate::ipvs::wire::{decode, encode};
use crate::ipvs::{Info, Ipvs, IpvsError, ServerState, ServiceState, proc_ip_vs};
use crate::nlattr::{attr, built, parse, serialize};
use crate::sys::file;
use crate::sys::process::permission_hint::permission_hint;
use crate::sys::process::privileged_launcher;

/// The services of the network namespace that this thread is in, in the kernel's order.
const LISTING: &str = "/proc/thread-self/net/ip_vs";

/// The reason why a [`Client`] cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The kernel has no IPVS, and loading the module failed for this reason.
    #[error(
        "this kernel has no IPVS loaded, and 'modprobe ip_vs' failed: {0}; \
         load it as root on the host ('modprobe ip_vs'; a container cannot), or use a kernel that has CONFIG_IP_VS"
    )]
    NoIpvs(String),
    /// The netlink socket or the family lookup failed.
    #[error("cannot talk to the kernel over netlink: {0}")]
    Netlink(NetlinkError),
}

/// A connection to the kernel's IPVS.
pub struct Client {
    netlink: Netlink,
    family: u16,
}

impl Client {
    /// Connects to IPVS over generic netlink, and loads the `ip_vs` module if necessary.
    pub fn open() -> Result<Self, OpenError> {
        let mut netlink = Netlink::generic().map_err(|e| OpenError::Netlink(e.into()))?;
        let family = match find_family(&mut netlink) {
            Err(e) if e.errno == Errno::ENOENT => {
                let loaded = load_module();
                find_family(&mut netlink).map_err(|_| {
                    OpenError::NoIpvs(loaded.map_or_else(|e| e.to_string(), |()| "no effect".to_owned()))
                })?
            }
            other => other.map_err(OpenError::Netlink)?,
        };
        Ok(Self { netlink, family })
    }

    /// Returns the IPVS version and the size of the connection table.
    pub fn info(&mut self) -> Result<Info, IpvsError> {
        self.query(Command::GetInfo)?.as_deref().and_then(decode::info).ok_or_else(malformed_response)
    }

    /// Returns the connection timeouts.
    pub fn timeouts(&mut self) -> Result<Timeouts, IpvsError> {
        self.query(Command::GetConfig)?.as_deref().and_then(decode::timeouts).ok_or_else(malformed_response)
    }

    /// Calls `each` with every service, once, in the kernel's order.
    pub fn services(&mut self, each: impl FnMut(ServiceState)) -> Result<(), IpvsError> {
        let dump = || {
            let mut services = Vec::new();
            self.dump(Command::GetService, None, |body| services.extend(decode::service(body)))
                .map(|()| services)
        };
        without_repeats(dump, |service| service.key)?.into_iter().for_each(each);
        Ok(())
    }

    /// Returns a service, or `None` if it does not exist.
    pub fn service(&mut self, key: &ServiceKey) -> Result<Option<ServiceState>, IpvsError> {
        let request = encode::request(Command::GetService, Some(key));
        match self.netlink.request(self.family, NlmF::empty(), &request) {
            Ok(response) => Ok(response.as_deref().and_then(decode::service)),
            Err(e) if e.errno == Errno::ESRCH => Ok(None),
            Err(e) => Err(read_error(&e)),
        }
    }

    /// Calls `each` with every real server of a service, in the kernel's order. A missing service has no servers.
    pub fn servers(&mut self, key: &ServiceKey, mut each: impl FnMut(ServerState)) -> Result<(), IpvsError> {
        let family = key.family();
        self.dump(Command::GetDest, Some(key), |body| each_server(body, family, &mut each))
    }

    /// Returns the running sync daemons.
    pub fn daemons(&mut self) -> Result<Vec<Daemon>, IpvsError> {
        let mut daemons = Vec::new();
        self.dump(Command::GetDaemon, None, |body| daemons.extend(decode::daemon(body)))?;
        Ok(daemons)
    }

    /// Applies at most [`BATCH`] operations in one write and calls `on_error` with the index of each that failed. After
    /// an `Err`, it is unknown which were applied.
    pub fn write(&mut self, ops: &[Op], mut on_error: impl FnMut(usize, IpvsError)) -> Result<(), IpvsError> {
        let request = |op| Request { kind: self.family, flags: NlmF::empty(), body: encode::op(op) };
        let batch: Vec<Request> = ops.iter().map(request).collect();
        let report = |i: usize, e: NetlinkError| {
            on_error(i, with_permission_hint(IpvsError::of(&ops[i], e.errno as i32)));
        };
        self.netlink.send_batch(&batch, report).map_err(|e| read_error(&e))
    }

    fn query(&mut self, command: Command) -> Result<Option<Vec<u8>>, IpvsError> {
        let request = encode::request(command, None);
        self.netlink.request(self.family, NlmF::empty(), &request).map_err(|e| read_error(&e))
    }

    fn dump(
        &mut self,
        command: Command,
        key: Option<&ServiceKey>,
        mut each: impl FnMut(&[u8]),
    ) -> Result<(), IpvsError> {
        let request = encode::request(command, key);
        self.netlink.dump(self.family, &request, |m| each(m.body)).map(|_| ()).map_err(|e| read_error(&e))
    }
}

impl Ipvs for Client {
    fn read(&mut self) -> Result<Table, IpvsError> {
        let mut services = Vec::new();
        self.services(|s| services.push(s))?;
        let mut table = Table::default();
        for ServiceState { key, service, .. } in services {
            let mut servers = Vec::new();
            self.servers(&key, |s| servers.push((s.endpoint, s.server)))?;
            table.services.insert(key, ServiceEntry { service, servers: servers.into_iter().collect() });
        }
        Ok(table)
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let mut results = vec![Ok(()); ops.len()];
        for (chunk, out) in ops.chunks(BATCH).zip(results.chunks_mut(BATCH)) {
            if let Err(broken) = self.write(chunk, |i, e| out[i] = Err(e)) {
                out.fill(Err(broken));
            }
        }
        results
    }

    fn load(&mut self, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        load::fast(self, ops, stop)
    }

    fn listed(&mut self) -> Vec<ServiceKey> {
        // A netlink dump takes ten times as long. The list only speeds up a load, so a failure is harmless.
        let Ok(listing) = file::open(LISTING) else { return Vec::new() };
        let lines = BufReader::new(listing).lines().map_while(Result::ok);
        let names = lines.filter_map(|line| match proc_ip_vs::parse(&line)? {
            proc_ip_vs::Line::Service(name) => Some(name),
            proc_ip_vs::Line::Server(..) => None,
        });
        names.map(|name| name.key_in(Family::Inet)).collect()
    }
}

/// Repeats a dump until it lists no item twice.
///
/// Since Linux 7.1 the kernel rehashes its service table shortly after it has grown or shrunk. A dump resumes by position, so
/// one that spans a rehash repeats some services and misses as many. The kernel does not flag that; the repeats are the only sign.
fn without_repeats<T, K: Eq + Hash, E>(
    mut dump: impl FnMut() -> Result<Vec<T>, E>,
    key: impl Fn(&T) -> K,
) -> Result<Vec<T>, E> {
    // Another process that keeps adding services causes repeats too, so the last attempt is accepted.
    const MAX_ATTEMPTS: usize = 8;
    let mut attempts = 0;
    loop {
        let mut items = dump()?;
        let (listed, mut seen) = (items.len(), HashSet::with_capacity(items.len()));
        items.retain(|item| seen.insert(key(item)));
        attempts += 1;
        if items.len() == listed || attempts == MAX_ATTEMPTS {
            return Ok(items);
        }
    }
}

fn each_server(body: &[u8], family: Family, each: &mut impl FnMut(ServerState)) {
    if let Some(server) = decode::server(body, family) {
        each(server);
    }
}

/// Asks the generic netlink controller for the message type of IPVS.
fn find_family(netlink: &mut Netlink) -> Result<u16, NetlinkError> {
    let request = GenlmsghdrBuilder::default()
        .cmd(CtrlCmd::Getfamily)
        .version(uapi::VERSION)
        .attrs([attr(CtrlAttr::FamilyName, uapi::FAMILY)].into_iter().collect());
    let response =
        netlink.request(GenlId::Ctrl.into(), NlmF::empty(), &serialize(&built(request.build())))?;
    let response: Option<Genlmsghdr<CtrlCmd, CtrlAttr>> = response.as_deref().and_then(parse);
    let id = response.and_then(|r| r.attrs().get_attr_handle().get_attr_payload_as(CtrlAttr::FamilyId).ok());
    id.ok_or(NetlinkError::of(Errno::ENOENT))
}

#[derive(Debug, thiserror::Error)]
enum ModprobeError {
    #[error("/sbin/modprobe: {0}")]
    Spawn(io::Error),
    /// Holds modprobe's error output.
    #[error("{0}")]
    Failed(String),
}

/// Runs `modprobe ip_vs`.
fn load_module() -> Result<(), ModprobeError> {
    // A daemon's own threads may not load modules.
    let run = privileged_launcher::run(|| {
        process::Command::new("/sbin/modprobe").args(["--", "ip_vs"]).stdin(Stdio::null()).output()
    });
    let output = run.map_err(ModprobeError::Spawn)?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(ModprobeError::Failed(stderr.trim().trim_start_matches("modprobe: ").replace('\n', "; ")))
}

fn malformed_response() -> IpvsError {
    IpvsError { errno: 0, text: "the kernel's answer is not understood".to_owned() }
}

fn read_error(e: &NetlinkError) -> IpvsError {
    let text = match e.errno {
        Errno::EPERM => "permission denied: the IPVS table needs CAP_NET_ADMIN".to_owned(),
        _ => format!("netlink: {e}"),
    };
    with_permission_hint(IpvsError { errno: e.errno as i32, text })
}

/// Appends a hint to a permission error.
fn with_permission_hint(error: IpvsError) -> IpvsError {
    if error.errno != Errno::EPERM as i32 {
        return error;
    }
    IpvsError { text: format!("{}; {}", error.text, permission_hint()), ..error }
}

#[cfg(test)]
mod tests {
    use super::without_repeats;

    #[test]
    fn dump_that_spans_a_rehash_is_repeated() {
        let mut dumps = [vec![1, 2, 1], vec![3, 1, 2]].into_iter();
        assert_eq!(without_repeats(|| dumps.next().ok_or(()), |n| *n), Ok(vec![3, 1, 2]));
    }

    #[test]
    fn table_that_never_settles_is_listed_without_repeats() {
        assert_eq!(without_repeats(|| Ok::<_, ()>(vec![1, 2, 1]), |n| *n), Ok(vec![1, 2]));
    }
}
