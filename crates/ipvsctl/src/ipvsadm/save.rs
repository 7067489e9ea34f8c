//! `-S`: the table as rule lines.

use std::fmt::{self, Write};

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::{ServerState, ServiceState, Stats};
use lvs_core::rule::{self, Style};
use lvs_core::sys::output::stdout;
use lvs_protocol::kubernetes;
use lvs_protocol::running_table::Store;
use nix::libc::{S_IFMT, S_IFREG};
use nix::sys::stat::fstat;

use crate::ipvsadm::exit_status::ExitError;
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::list::{self, Print, Reader};
use crate::output::print_error;
use crate::running_table;

struct RuleLines<'a>(Style<'a>);

impl Print for RuleLines<'_> {
    fn service(&self, out: &mut String, state: &ServiceState) -> fmt::Result {
        rule::add_service(out, self.0, &state.key, &state.service)?;
        out.write_char('\n')
    }

    fn server(&self, out: &mut String, key: &ServiceKey, server: &ServerState) -> fmt::Result {
        rule::add_server(out, self.0, key, server.endpoint, &server.server)?;
        out.write_char('\n')
    }
}

/// Prints the rule that creates each service and server, including those that tcpcheck withholds from the kernel.
pub(crate) fn run(s: &mut Invocation, numeric: bool) -> Result<(), ExitError> {
    if !Store::exists() {
        let services = list::services(s)?;
        return print(s, numeric, &services);
    }
    let table = running_table::views::as_edited(&mut s.client)?;
    let mut services = Vec::new();
    for (key, entry) in &table.services {
        services.push(ServiceState { key: *key, service: entry.service.clone(), stats: Stats::default() });
    }
    s.listed = Some(table);
    let result = print(s, numeric, &services);
    s.listed = None;
    s.out.flush();
    running_table::detect_save();
    result
}

fn print(s: &mut Invocation, numeric: bool, services: &[ServiceState]) -> Result<(), ExitError> {
    let formatter = list::spelling(s, numeric, Reader::Restore, services)?;
    let lines = RuleLines(Style { dialect: s.program.dialect(), spell: formatter.as_ref() });
    list::each(s, services, true, &lines)?;
    if !s.program.emulates_ipvsadm() && is_output_a_file() {
        let keys: Vec<_> = services.iter().map(|service| service.key).collect();
        if let Some(warning) = kubernetes::warning(&keys) {
            print_error(s.program.name(), format_args!("warning: {warning}"));
        }
    }
    Ok(())
}

/// Returns false for a terminal, which saves nothing, and for a pipe, whose reader may select the rules.
fn is_output_a_file() -> bool {
    fstat(stdout()).is_ok_and(|status| status.st_mode & S_IFMT == S_IFREG)
}
