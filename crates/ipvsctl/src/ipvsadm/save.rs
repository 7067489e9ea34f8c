//! `-S`: the table as rule lines.

use std::fmt::{self, Write};

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::{ServerState, ServiceState};
use lvs_core::rule::{self, Style};

use crate::ipvsadm::exit_status::ExitError;
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::list::{self, Print, Reader};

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

/// Prints the rule that creates each service and server.
pub(crate) fn run(s: &mut Invocation, numeric: bool) -> Result<(), ExitError> {
    let services = list::services(s)?;
    let formatter = list::spelling(s, numeric, Reader::Restore, &services)?;
    let lines = RuleLines(Style { dialect: s.program.dialect(), spell: formatter.as_ref() });
    list::each(s, &services, true, &lines)
}
