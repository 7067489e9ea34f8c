//! `genhash`: prints the MD5 digest of a page, for the `digest` keyword.

use std::ffi::OsString;
use std::net::IpAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{anyhow, bail};
use clap::Parser;
use lvs_core::addr::Endpoint;
use lvs_core::conf::At;
use lvs_core::conf::model::{Http, HttpVersion, Status, Url};
use lvs_core::sys::clock;
use lvs_core::sys::output::{print, print_error, usage};
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::tcp::{Dial, Source};
use lvs_core::time::parse_duration;

use crate::checks::http::fetch::Fetch;
use crate::checks::http::tls::Tls;
use crate::checks::http::{HttpCheck, Response};
use crate::checks::outcome::{Outcome, Progress};

/// The program name that selects this command.
pub(crate) const NAME: &str = "genhash";

/// Print the MD5 digest of a page, for the digest keyword of HTTP_GET and SSL_GET
#[derive(Debug, Parser)]
#[command(name = NAME, args_override_self = true, after_help = "Example: genhash -s 192.168.15.109 -p 80 -u /health")]
struct Args {
    /// Address of the server
    #[arg(short, long, value_name = "ADDRESS")]
    server: IpAddr,
    /// Port of the server
    #[arg(short, long)]
    port: u16,
    /// Path of the page
    #[arg(short, long, value_name = "PATH")]
    url: String,
    /// Connect with TLS
    #[arg(short = 'S', long)]
    use_ssl: bool,
    /// Send the virtual host in the TLS handshake
    #[arg(short = 'I', long)]
    use_sni: bool,
    /// Value of the Host header
    #[arg(short = 'V', long, value_name = "HOST")]
    use_virtualhost: Option<String>,
    /// HTTP version; 1.0c is 1.0 with 'Connection: close'
    #[arg(short = 'P', long, value_parser = ["1.0", "1.0c", "1.1"], default_value = "1.0", ignore_case = true)]
    protocol: String,
    /// Firewall mark of the connection
    #[arg(short = 'm', long, value_name = "MARK", default_value_t = 0)]
    fwmark: u32,
    /// Time limit
    #[arg(short, long, value_name = "SECONDS", default_value = "5", value_parser = parse_duration)]
    timeout: Duration,
    /// Also print the response
    #[arg(short, long)]
    verbose: bool,
}

/// Runs `genhash` with these arguments, including the program name. Every error exits with status 1.
pub(crate) fn run(args: &[OsString]) -> ExitCode {
    match Args::try_parse_from(args).map(|args| output(&args).and_then(|text| Ok(print(&text)?))) {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(e)) => {
            print_error(NAME, e);
            ExitCode::FAILURE
        }
        Err(e) => {
            usage(NAME, &e.to_string(), e.use_stderr());
            ExitCode::from(u8::from(e.use_stderr()))
        }
    }
}

fn output(args: &Args) -> anyhow::Result<String> {
    let check = Arc::new(check(args));
    let response = fetch(&check, args.timeout).map_err(|e| anyhow!("{}: {e}", check.dial.to))?;
    // keepalived includes the chunk size lines, and tcpcheck accepts that too.
    let [as_received, _] = response.digests().unwrap_or_default();
    let digest = hex::encode(as_received);
    let body = if response.offset == 0 { &response.body[..] } else { b"(the body is too large to print)" };
    let bytes = [&response.head, body].concat();
    let shown =
        if args.verbose { String::from_utf8_lossy(&bytes).replace('\r', "") + "\n" } else { String::new() };
    Ok(format!("{shown}{digest}\n"))
}

/// Builds a check that sends the request and accepts every status.
fn check(args: &Args) -> HttpCheck {
    let mut http = Http::new(args.use_virtualhost.clone().map(At::assumed));
    if args.use_sni {
        // Send the name as a configuration file does, with any trailing dot.
        http.sni_name.clone_from(&http.virtualhost);
    }
    http.version = At::assumed(match args.protocol.as_str() {
        "1.0" => HttpVersion::V1_0,
        "1.1" => HttpVersion::V1_1,
        _ => HttpVersion::V1_0Close,
    });
    let status = vec![At::assumed(Status { from: 0, to: u16::MAX })];
    http.urls.push(Url { path: At::assumed(args.url.clone()), status, ..Url::default() });
    let dial = Dial::to(Endpoint::new(args.server, args.port))
        .from(Source { mark: args.fwmark, ..Source::default() });
    HttpCheck::new(dial, &http, args.use_ssl.then(Tls::anonymous))
}

fn fetch(check: &Arc<HttpCheck>, timeout: Duration) -> anyhow::Result<Response> {
    let (mut fetch, mut poll, end) =
        (Fetch::begin(check)?.with_digests(), Poll::new()?, clock::now() + timeout);
    poll.add(&fetch, 0, Interest::Write)?;
    let mut events = Vec::new();
    while clock::now() < end {
        poll.wait(Some(end), &mut events)?;
        match events.first().map(|_| fetch.ready(Duration::ZERO)) {
            Some(Progress::Done(Outcome::Pass { .. })) => return Ok(fetch.response().clone()),
            Some(Progress::Done(Outcome::Fail(why) | Outcome::Unknown(why))) => bail!("{why}"),
            Some(Progress::Watch(interest)) => poll.modify(&fetch, 0, interest)?,
            _ => {}
        }
    }
    bail!("timed out")
}
