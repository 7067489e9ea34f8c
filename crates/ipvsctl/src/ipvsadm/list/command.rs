//! Selects and prints the listing that `-L` asks for.

use std::fmt::{self, Write};

use lvs_core::ipvs::ServiceState;
use lvs_core::ipvs::plan::Daemon;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::rule::{self, List, Spelling};

use super::{Columns, Layout, Reader, connection_columns, each, heading, reverse_dns};
use crate::ipvsadm::exit_status::{ExitError, MISSING};
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::list::reverse_dns::Lookups;
use crate::ipvsadm::list::traverse::check_format;
use crate::ipvsadm::refusal::NO_SUCH_SERVICE;

/// Prints the listing that the options select.
pub(crate) fn run(s: &mut Invocation, list: &List) -> Result<(), ExitError> {
    if list.connections {
        return connection_columns::run(s, list);
    }
    if list.timeouts {
        let t = s.client.timeouts()?;
        let text = s.out.text();
        return check_format(writeln!(text, "Timeout (tcp tcpfin udp): {} {} {}", t.tcp, t.tcp_fin, t.udp));
    }
    if list.daemons {
        let all = s.client.daemons()?;
        let text = s.out.text();
        return check_format(all.iter().try_for_each(|d| daemon(text, d)));
    }
    table(s, list)
}

pub(crate) fn daemon(out: &mut dyn Write, d: &Daemon) -> fmt::Result {
    write!(out, "{} sync daemon (mcast={}, syncid={}", rule::role(d.role), d.interface, d.sync_id)?;
    write!(out, ", maxlen={}", d.max_len)?;
    if let Some(group) = d.group {
        write!(out, ", group={group}")?;
    }
    writeln!(out, ", port={}, ttl={})", d.port, d.ttl)
}

fn table(s: &mut Invocation, list: &List) -> Result<(), ExitError> {
    let services = match &list.service {
        Some(key) => {
            let missing = || {
                ExitError::new(
                    MISSING,
                    format!("{key}: no such service (-Ln lists them) [{NO_SUCH_SERVICE}]"),
                )
            };
            vec![s.client.service(key)?.ok_or_else(missing)?]
        }
        None => services(s)?,
    };
    let formatter = spelling(s, list.numeric, Reader::Human, &services)?;
    let layout = Layout {
        columns: Columns::of(list),
        exact: list.exact,
        dialect: s.program.dialect(),
        formatter: formatter.as_ref(),
    };
    let text = s.out.text();
    if list.service.is_none() {
        check_format(heading(text, s.info))?;
    }
    check_format(layout.titles(text))?;
    each(s, &services, !list.no_sort, &layout)
}

/// Reads all services in the kernel's order.
pub(crate) fn services(s: &mut Invocation) -> Result<Vec<ServiceState>, ExitError> {
    // Unused capacity is never touched, and reserving it avoids reallocations.
    let mut all = Vec::with_capacity(1024);
    s.client.services(|state| all.push(state))?;
    Ok(all)
}

/// Returns the address formatter for a table listing, resolving names unless `numeric` is set.
pub(crate) fn spelling(
    s: &mut Invocation,
    numeric: bool,
    reader: Reader,
    services: &[ServiceState],
) -> Result<Box<dyn Spelling>, ExitError> {
    reverse_dns::spelling(s.program, numeric, reader, || lookups(s, services))
}

fn lookups(s: &mut Invocation, services: &[ServiceState]) -> Result<Lookups, ExitError> {
    let mut all = Lookups::default();
    for state in services {
        let protocol = rule::protocol(&state.key);
        if let ServiceKey::Addr { vip, .. } = state.key {
            all.add(protocol, vip);
        }
        s.servers(&state.key, |server| all.add(protocol, server.endpoint))?;
    }
    Ok(all)
}
