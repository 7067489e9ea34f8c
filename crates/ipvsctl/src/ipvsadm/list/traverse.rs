//! Walks through the kernel's table service by service, for `-L` and `-S`.

use std::fmt;

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::{ServerState, ServiceState};

use crate::ipvsadm::exit_status::{ExitError, MISSING};
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::list::sort_order;

/// Converts a formatting error to an exit error. Formatting into a `String` does not fail in practice.
pub(crate) fn check_format(result: fmt::Result) -> Result<(), ExitError> {
    result.map_err(|_| ExitError::new(MISSING, "a value cannot be printed"))
}

/// Writes the lines of services and servers.
pub(crate) trait Print {
    fn service(&self, out: &mut String, state: &ServiceState) -> fmt::Result;
    fn server(&self, out: &mut String, key: &ServiceKey, server: &ServerState) -> fmt::Result;
}

/// Reads and prints one service at a time, so that only its servers are in memory.
pub(crate) fn each(
    s: &mut Invocation,
    services: &[ServiceState],
    sort: bool,
    print: &dyn Print,
) -> Result<(), ExitError> {
    let order = if sort { sort_order::services(services) } else { (0..).take(services.len()).collect() };
    let mut servers: Vec<ServerState> = Vec::new();
    for i in order {
        let state = &services[i as usize];
        servers.clear();
        s.servers(&state.key, |server| servers.push(server))?;
        let order = if sort { sort_order::servers(&servers) } else { (0..).take(servers.len()).collect() };
        check_format(print.service(s.out.text(), state))?;
        for i in order {
            check_format(print.server(s.out.text(), &state.key, &servers[i as usize]))?;
            s.out.flush_if_full();
        }
        s.out.flush_if_full();
        if s.out.has_failed() {
            break;
        }
    }
    Ok(())
}
