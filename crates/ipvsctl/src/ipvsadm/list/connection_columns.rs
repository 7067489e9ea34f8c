//! `-Lc`: the connection table. It comes from /proc/net/ip_vs_conn, because netlink has no request for it.

use std::borrow::Cow;
use std::fmt::{self, Write};
use std::io::BufReader;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::{Connection, PATH, next_line, parse};
use lvs_core::ipvs::table::Protocol;
use lvs_core::rule::{List, Spelling};
use lvs_core::sys::file;
use lvs_core::text::printable;

use crate::ipvsadm::exit_status::{ExitError, MISSING};
use crate::ipvsadm::invocation::Invocation;
use crate::ipvsadm::list::reverse_dns::{self, Lookups, Reader};
use crate::ipvsadm::list::traverse::check_format;
use crate::ipvsadm::program_name::ProgramName;
use crate::rule_tokenizer::truncated;

const TITLES: &str = "IPVS connection entries\n\
                      pro expire state       source             virtual            destination";
/// ipvsadm's line buffer size. It reads longer lines in pieces.
const LINE_BUFFER_BYTES: usize = 255;

/// Prints the connection table, including persistence engine data with --persistent-conn.
pub(crate) fn run(s: &mut Invocation, list: &List) -> Result<(), ExitError> {
    let fail = |e| ExitError::new(MISSING, format!("{PATH}: {e}"));
    let formatter =
        reverse_dns::spelling(s.program, list.numeric, Reader::Human, || lookups().map_err(fail))?;
    let text = s.out.text();
    text.push_str(TITLES);
    text.push_str(if list.persistent_conn { "        pe name          pe_data\n" } else { "\n" });
    let mut lines = BufReader::new(file::open(PATH).map_err(fail)?);
    let mut line = Vec::new();
    while let Some(line) = next_line(&mut lines, &mut line).map_err(fail)? {
        if s.out.has_failed() {
            break;
        }
        if let Some(c) = parse(truncated(&shown(&line, s.program), LINE_BUFFER_BYTES)) {
            check_format(print(s.out.text(), &c, list.persistent_conn, formatter.as_ref()))?;
            s.out.flush_if_full();
        }
    }
    Ok(())
}

/// Escapes control characters, which clients can inject through engine data. When invoked as ipvsadm, nothing is
/// escaped.
fn shown(line: &str, program: ProgramName) -> Cow<'_, str> {
    if program.emulates_ipvsadm() { line.into() } else { printable(line) }
}

fn lookups() -> std::io::Result<Lookups> {
    let mut all = Lookups::default();
    let (mut lines, mut line) = (BufReader::new(file::open(PATH)?), Vec::new());
    while let Some(line) = next_line(&mut lines, &mut line)? {
        if let Some(c) = parse(&line) {
            for e in [c.client, c.virtual_service, c.server] {
                all.add(protocol(&c), e);
            }
        }
    }
    Ok(all)
}

fn protocol(c: &Connection<'_>) -> Option<Protocol> {
    match c.protocol {
        "TCP" => Some(Protocol::Tcp),
        "UDP" => Some(Protocol::Udp),
        "SCTP" => Some(Protocol::Sctp),
        _ => None,
    }
}

fn print(out: &mut String, c: &Connection<'_>, engines: bool, formatter: &dyn Spelling) -> fmt::Result {
    let protocol = protocol(c);
    let expires = format!("{:02}:{:02}", c.expires / 60, c.expires % 60);
    write!(out, "{:<3} {expires:<6} {:<11} ", c.protocol, c.state)?;
    column(out, formatter, protocol, c.client, 18)?;
    column(out, formatter, protocol, c.virtual_service, 18)?;
    match c.engine.filter(|_| engines) {
        Some((name, data)) => {
            column(out, formatter, protocol, c.server, 16)?;
            writeln!(out, "{name:<18} {data}")
        }
        None => {
            formatter.endpoint(out, protocol, c.server)?;
            out.write_char('\n')
        }
    }
}

fn column(
    out: &mut String,
    formatter: &dyn Spelling,
    protocol: Option<Protocol>,
    e: Endpoint,
    width: usize,
) -> fmt::Result {
    let start = out.len();
    formatter.endpoint(out, protocol, e)?;
    while out.len() < start + width {
        out.push(' ');
    }
    out.write_char(' ')
}

#[cfg(test)]
mod tests;
