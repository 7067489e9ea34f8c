//! `ipvsctl completions SHELL`: shell completion for subcommands and ipvsadm-style options, including the services and
//! servers in the kernel's table.

use lvs_core::runtime::cli::{Candidate, CompletionsArgs};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::help::for_completion;

use crate::error::Failure;
use crate::ipvsadm::option_completion::{complete, servers, services};
use crate::output::written;
use crate::snapshot::{Entry, entries};

/// Prints the completion script for a shell, or the candidates for the current argument.
pub(super) fn run(args: &CompletionsArgs) -> Result<u8, Failure> {
    let words: Vec<_> = args.words().iter().skip(1).map(|word| word.to_string_lossy()).collect();
    let done = if words.first().is_some_and(|word| word.starts_with('-')) {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        args.print_candidates(&complete(&words, table))
    } else {
        args.run(for_completion(super::command()))
    };
    written(done).map(|()| 0)
}

/// Reads the kernel's table. Returns an empty one on failure, such as missing privileges.
fn table() -> Vec<Entry> {
    Client::open().ok().and_then(|mut client| entries(&mut client).ok()).unwrap_or_default()
}

/// Returns the TCP services in the kernel's table.
pub(super) fn tcp_services() -> Vec<Candidate> {
    services(&table(), "-t")
}

/// Returns the UDP services in the kernel's table.
pub(super) fn udp_services() -> Vec<Candidate> {
    services(&table(), "-u")
}

/// Returns the firewall marks in the kernel's table.
pub(super) fn marks() -> Vec<Candidate> {
    services(&table(), "-f")
}

/// Returns the real servers of the services named on the command line, or else of all services.
pub(super) fn real_servers() -> Vec<Candidate> {
    let line: Vec<String> = std::env::args().collect();
    servers(&table(), &line.iter().map(String::as_str).collect::<Vec<_>>())
}
