//! `ipvsctl connections`: prints the connection table in constant memory.

use std::io::{self, BufReader, BufWriter};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::{PATH, next_line, parse};
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use serde::Serialize;

use crate::error::Failure;
use crate::ipvsadm::{self, ProgramName};
use crate::output::{Results, json_line};

/// The options of `connections`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Connection<'a> {
    protocol: String,
    #[serde(with = "Address")]
    client: Endpoint,
    #[serde(with = "Address")]
    service: Endpoint,
    #[serde(with = "Address")]
    server: Endpoint,
    state: &'a str,
    expires: u64,
    engine: Option<&'a str>,
    engine_data: Option<&'a str>,
}

/// Serializes an endpoint with the keys of `list --json`.
#[derive(Serialize)]
#[serde(remote = "Endpoint")]
struct Address {
    #[serde(rename = "address")]
    addr: IpAddr,
    port: u16,
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    // This explains missing privileges or a missing module, as in the other subcommands.
    Client::open()?;
    if !args.json {
        return Ok(ipvsadm::run(ProgramName::Ipvsctl, &["-Lnc".to_owned()], super::help));
    }
    print_json().map_err(|e| Failure::File(PATH.to_owned(), e))?;
    Ok(0)
}

fn print_json() -> io::Result<()> {
    let (mut table, mut buffer) = (BufReader::new(file::open(PATH)?), Vec::new());
    let mut out = BufWriter::new(Results::stream());
    while !Results::is_closed() {
        let Some(line) = next_line(&mut table, &mut buffer)? else { break };
        let Some(entry) = parse(&line) else { continue };
        let (engine, engine_data) = entry.engine.unzip();
        let connection = Connection {
            protocol: entry.protocol.to_ascii_lowercase(),
            client: entry.client,
            service: entry.virtual_service,
            server: entry.server,
            state: entry.state,
            expires: entry.expires,
            engine,
            engine_data,
        };
        json_line(&mut out, &connection)?;
    }
    Ok(())
}
