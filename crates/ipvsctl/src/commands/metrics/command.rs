//! The options and entry point of `metrics`.

use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use lvs_core::sys::file::write_output;
use lvs_core::sys::netlink::ipvs::Client;

use crate::commands::metrics::definitions::render;
use crate::error::Failure;
use crate::output::Results;
use crate::snapshot::Snapshot;

/// Paths that mean standard output. It must not be replaced even if it is redirected to a file.
const STANDARD_OUTPUT: [&[u8]; 2] = [b"-", b"/dev/stdout"];

/// The options of `metrics`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Replace FILE atomically, for node_exporter's textfile collector; - is standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// Reads the table and writes its metrics.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    let text = render(&Snapshot::read(&mut Client::open()?)?);
    match args.output.as_deref() {
        Some(path) if !STANDARD_OUTPUT.contains(&path.as_os_str().as_bytes()) => {
            write_output(path, text.as_bytes()).map_err(|e| Failure::File(path.display().to_string(), e))?;
        }
        _ => Results::print(&text),
    }
    Ok(0)
}

#[cfg(test)]
mod tests;
