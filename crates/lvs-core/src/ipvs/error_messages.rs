//! Error messages for operations that the kernel rejects.
//!
//! IPVS returns only an errno, whose meaning depends on the operation.

use std::net::IpAddr;

use crate::addr::Family;
use crate::ipvs::plan::Op;
use crate::ipvs::table::{ENGINES, SCHEDULERS, Service};

const EPERM: i32 = 1;
const ENOENT: i32 = 2;
const ESRCH: i32 = 3;
const ENOMEM: i32 = 12;
const EEXIST: i32 = 17;
const ENODEV: i32 = 19;
const EINVAL: i32 = 22;
const ERANGE: i32 = 34;
const EPROTONOSUPPORT: i32 = 93;
const EOPNOTSUPP: i32 = 95;
const EAFNOSUPPORT: i32 = 97;

/// Returns why `op` failed with `errno` and, where possible, what to try. The text is one line without a final period.
pub(crate) fn explain(op: &Op, errno: i32) -> String {
    match errno {
        EPERM => "permission denied: the IPVS table needs CAP_NET_ADMIN".to_owned(),
        ENOMEM => "the kernel is out of memory".to_owned(),
        EEXIST => exists(op),
        ESRCH => missing(op),
        ENOENT => not_found(op),
        EINVAL => invalid(op),
        ERANGE => out_of_range(op),
        ENODEV => match op {
            Op::StartDaemon(d) => format!("no interface '{}' in this network namespace", d.interface),
            _ => "no such device".to_owned(),
        },
        EPROTONOSUPPORT => "this kernel's IPVS does not balance that protocol".to_owned(),
        EAFNOSUPPORT => {
            "this kernel's IPVS does not know that address family (IPv6 may be switched off)".to_owned()
        }
        EOPNOTSUPP => "this kernel's IPVS does not support this operation".to_owned(),
        other => std::io::Error::from_raw_os_error(other).to_string(),
    }
}

fn exists(op: &Op) -> String {
    match op {
        Op::AddService(..) => "the service exists already (-E edits it)".to_owned(),
        Op::AddServer(..) => "the service has this real server already (-e edits it)".to_owned(),
        Op::StartDaemon(d) => format!("a {:?} daemon runs already", d.role).to_lowercase(),
        _ => "it exists already".to_owned(),
    }
}

fn missing(op: &Op) -> String {
    match op {
        Op::StopDaemon(role, _) => format!("no {role:?} daemon runs").to_lowercase(),
        _ => "no such service (-L lists them, -A adds one)".to_owned(),
    }
}

fn not_found(op: &Op) -> String {
    match op {
        Op::AddService(_, service) | Op::EditService(_, service) => unknown_module(service),
        _ => "the service has no such real server (-L lists them)".to_owned(),
    }
}

/// The kernel returns ENOENT for both an unknown scheduler and an unknown persistence engine. If only one of the two
/// names is a standard one, the other is reported as the cause.
fn unknown_module(service: &Service) -> String {
    let scheduler = &service.scheduler;
    let of_scheduler = format!(
        "scheduler '{scheduler}' is unknown or its module cannot be loaded (modprobe ip_vs_{scheduler})"
    );
    let is_standard = SCHEDULERS.contains(&scheduler.as_str());
    let with_choices = format!("{of_scheduler}; the schedulers are {}", SCHEDULERS.join(", "));
    let Some(engine) = &service.engine else {
        return if is_standard { of_scheduler } else { with_choices };
    };
    let of_engine = format!("persistence engine '{engine}'");
    match (is_standard, ENGINES.contains(&engine.as_str())) {
        (true, false) => format!(
            "{of_engine} is unknown or its module cannot be loaded (modprobe ip_vs_pe_{engine}); Linux has '{}'",
            ENGINES.join("', '")
        ),
        (false, true) => with_choices,
        _ => format!("{of_scheduler}, or {of_engine} (modprobe ip_vs_pe_{engine})"),
    }
}

fn invalid(op: &Op) -> String {
    match op {
        Op::AddServer(key, endpoint, _) | Op::EditServer(key, endpoint, _) => {
            mixed_families(key.family(), endpoint.addr).unwrap_or_else(|| bad_server(endpoint.addr))
        }
        Op::AddService(_, s) | Op::EditService(_, s) => {
            let mut text = "the kernel rejected a setting of the service as invalid".to_owned();
            if s.persistence.is_some() {
                text.push_str(" (netmask, prefix length or persistence timeout)");
            }
            if s.engine.is_some() {
                text.push_str("; a persistence engine needs -p");
            }
            text
        }
        Op::SetTimeouts(_) => "a timeout is out of the kernel's range".to_owned(),
        Op::StartDaemon(_) => "the kernel rejected a setting of the sync daemon (interface, group, maxlen), or the \
                               table has real servers of another address family than their service, which sync \
                               messages cannot name"
            .to_owned(),
        _ => "the kernel rejected the request as invalid".to_owned(),
    }
}

/// Explains the rejection of a server whose family differs from its service's. A sync message has one family per
/// connection, so the kernel (`ip_vs_genl_set_cmd`) never allows such a server together with a sync daemon.
fn mixed_families(service: Family, addr: IpAddr) -> Option<String> {
    let server = Family::of(addr);
    (server != service).then(|| {
        format!(
            "an {} real server of an {} service needs a tunnel (-i), and no sync daemon may run, whose messages cannot \
             name it (-L --daemon shows those that run, --stop-daemon ends one)",
            server.name(),
            service.name()
        )
    })
}

fn bad_server(addr: IpAddr) -> String {
    let is_not_unicast = match addr {
        IpAddr::V4(a) => a.is_multicast() || a.is_broadcast() || a.is_unspecified(),
        IpAddr::V6(a) => a.is_multicast() || a.is_unspecified(),
    };
    if is_not_unicast {
        format!("{addr} is not a unicast address")
    } else {
        format!(
            "the kernel does not take {addr} as a unicast or local address here: it may be a network's broadcast \
             address, or this network namespace has no routes (is lo up?)"
        )
    }
}

fn out_of_range(op: &Op) -> String {
    match op {
        Op::AddServer(_, _, s) | Op::EditServer(_, _, s) if s.lower > s.upper => {
            format!("lower threshold {} is above upper threshold {} (-y needs a larger -x)", s.lower, s.upper)
        }
        _ => "a weight or threshold is out of the kernel's range".to_owned(),
    }
}
