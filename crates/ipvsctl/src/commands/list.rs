//! `ipvsctl list`: prints the table, timeouts and sync daemons.

use std::io::{self, BufWriter, Write};

use lvs_core::ipvs::table::Server;
use lvs_core::rule::{Dialect, Numeric};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::table_file::SnapshotDocument;

use crate::error::Failure;
use crate::ipvsadm::list::{Columns, Layout, Print, daemon, heading};
use crate::output::{Results, written};
use crate::snapshot::Snapshot;

/// The options of `list`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Print JSON, which 'apply' and 'diff' can read (see list.schema.json)
    #[arg(long)]
    json: bool,
}

/// Reads the IPVS state and prints it.
pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    let snapshot = Snapshot::read(&mut Client::open()?)?;
    if args.json {
        let services: Vec<_> = snapshot.entries.iter().map(|e| (&e.service, &e.servers[..])).collect();
        json(&SnapshotDocument::new(snapshot.info, snapshot.timeouts, &snapshot.daemons, &services))?;
    } else {
        Results::print(
            &text(&snapshot).map_err(|_| Failure::Refused("a value cannot be printed".to_owned()))?,
        );
    }
    Ok(0)
}

fn json(document: &SnapshotDocument<'_>) -> Result<(), Failure> {
    let mut out = BufWriter::with_capacity(64 * 1024, Results::stream());
    let done = serde_json::to_writer_pretty(&mut out, document).map_err(io::Error::from);
    written(done.and_then(|()| writeln!(out)).and_then(|()| out.flush()))
}

/// Returns the effective upper and lower thresholds, or `None` if the server has no limit.
fn thresholds(server: &Server) -> Option<(u32, u32)> {
    let upper = server.upper;
    // The default lower threshold is three quarters of the upper one, rounded up.
    let lower = if server.lower == 0 { upper - upper / 4 } else { server.lower };
    (upper != 0).then_some((upper, lower))
}

/// Formats the table in the columns of -Ln with any thresholds, followed by the timeouts and sync daemons.
fn text(s: &Snapshot) -> Result<String, std::fmt::Error> {
    use std::fmt::Write;
    let layout =
        Layout { columns: Columns::TunInfo, exact: true, dialect: Dialect::Ours, formatter: &Numeric };
    let mut out = String::new();
    heading(&mut out, s.info)?;
    layout.titles(&mut out)?;
    for entry in &s.entries {
        layout.service(&mut out, &entry.service)?;
        for server in &entry.servers {
            layout.server(&mut out, &entry.service.key, server)?;
            if let Some((upper, lower)) = thresholds(&server.server) {
                writeln!(out, "       at most {upper} connections, again below {lower}")?;
            }
        }
    }
    let t = s.timeouts;
    writeln!(out, "timeouts: tcp {} s, tcp after fin {} s, udp {} s", t.tcp, t.tcp_fin, t.udp)?;
    s.daemons.iter().try_for_each(|d| daemon(&mut out, d))?;
    Ok(out)
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::table::Forward;

    use super::*;

    #[test]
    fn lower_threshold_defaults_to_three_quarters() {
        let of = |upper, lower| thresholds(&Server { upper, lower, ..Server::new(Forward::Masq, 1) });
        assert_eq!([of(0, 0), of(100, 20), of(100, 0)], [None, Some((100, 20)), Some((100, 75))]);
        // The kernel resumes below 7.5 connections, that is, below 8.
        assert_eq!([of(10, 0), of(1, 0)], [Some((10, 8)), Some((1, 1))]);
    }
}
