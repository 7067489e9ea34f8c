//! The `lab` helper program: test servers and clients that run inside lab hosts. `USAGE` lists the subcommands.

use std::io::Write;
use std::net::{Ipv6Addr, SocketAddr};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lab::tools::http_server::Behavior;
use lab::tools::smtp_server;
use lab::tools::traffic::ClientProtocol;
use lvs_core::addr::Mac;

const USAGE: &str = "usage: lab SUBCOMMAND
  init NAME                                    run as process 1 of a host
  server NAME PORT|ADDRESS:PORT...             send NAME to each client
  app NAME PORT[=WHAT]...                      pass health checks of any type, and send NAME on request
  keep-alive NAME PORT                         pass HTTPS checks, send NAME on request, and keep the connection
  echo NAME PORT                               echo each line, prefixed with NAME
  http PORT STATUS [tls|cut|chunked]           serve one web page
  smtp PORT [GREETING HELLO SECONDS]           accept email and print it
  udp PORT [ANSWER]                            receive datagrams and optionally reply
  get ADDRESS:PORT [PROTOCOL]                  send one request (timeout 1 s)
  client ADDRESS:PORT [--from A,B..|NETWORK] [--rate N] [--timeout MS] [--protocol PROTOCOL]
                                               send requests at a steady rate
  echo-client ADDRESS:PORT [FROM]              keep one connection to 'lab echo' busy
  arp-flood ADDRESS INTERFACE RATE [MAC FROM]  send ARP requests or neighbor solicitations
  print-datagrams PATH                         print sd_notify messages
  occupy-sockets NAME...                       occupy abstract Unix socket names
PROTOCOL is 'banner' for 'lab server', and 'tcp' or 'udp' for 'lab app'.";

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match run(&words.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // A write error on stderr cannot be reported.
            let _ = writeln!(std::io::stderr().lock(), "lab: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(words: &[&str]) -> Result<()> {
    match words {
        ["init", name] => lab::machine::init::run(name),
        ["server", name, ports @ ..] => {
            let services: Result<Vec<_>> = ports.iter().map(|p| service(p)).collect();
            lab::tools::tcp_server::run(name, &services?)
        }
        ["app", name, ports @ ..] => {
            let ports = ports.iter().map(|port| port.parse()).collect::<Result<Vec<_>>>()?;
            lab::tools::app_server::run(name, &ports)
        }
        ["keep-alive", name, port] => lab::tools::keep_alive_server::run(name, port.parse()?),
        ["get", service] => get(service, ClientProtocol::Banner),
        ["get", service, client_protocol] => {
            get(service, ClientProtocol::named(client_protocol).context("PROTOCOL")?)
        }
        ["echo", name, port] => lab::tools::echo::serve(name, service(port)?),
        ["echo-client", service] => lab::tools::echo::talk(address(service)?, None),
        ["echo-client", service, from] => {
            lab::tools::echo::talk(address(service)?, Some(from.parse().context("FROM")?))
        }
        ["arp-flood", target, device, rate, syn @ ..] => arp_flood(target, device, rate, syn),
        ["http", port, status] => lab::tools::http_server::run(port.parse()?, status, Behavior::Plain),
        ["http", port, status, "tls"] => lab::tools::http_server::run(port.parse()?, status, Behavior::Tls),
        ["http", port, status, "cut"] => lab::tools::http_server::run(port.parse()?, status, Behavior::Cut),
        ["http", port, status, "chunked"] => {
            lab::tools::http_server::run(port.parse()?, status, Behavior::Chunked)
        }
        ["udp", port] => lab::tools::udp_server::run(port.parse()?, None),
        ["udp", port, answer] => lab::tools::udp_server::run(port.parse()?, Some(answer)),
        ["smtp", port] => smtp_server::run(port.parse()?, smtp_server::Behavior::default()),
        ["smtp", port, greeting, hello, seconds] => {
            let pause = Duration::from_secs(seconds.parse().context("SECONDS")?);
            smtp_server::run(port.parse()?, smtp_server::Behavior { greeting, hello, pause })
        }
        ["print-datagrams", path] => lab::tools::unix_sockets::print_datagrams(path),
        ["occupy-sockets", names @ ..] => lab::tools::unix_sockets::occupy_names(names),
        ["client", service, options @ ..] => client(service, options),
        _ => bail!(USAGE),
    }
}

fn arp_flood(target: &str, device: &str, rate: &str, syn: &[&str]) -> Result<()> {
    let syn = match syn {
        [] => None,
        [mac, from] => {
            let bytes: Vec<u8> = mac.split(':').filter_map(|b| u8::from_str_radix(b, 16).ok()).collect();
            Some((Mac(bytes.try_into().ok().context("a MAC")?), from.parse().context("an address")?))
        }
        _ => bail!("arp-flood ADDRESS INTERFACE RATE [MAC FROM]"),
    };
    let (target, rate) = (target.parse().context("an address")?, rate.parse().context("a rate")?);
    lab::tools::arp_flood::run(&lab::tools::arp_flood::ArpFlood { target, device, rate, syn })
}

fn get(service: &str, client_protocol: ClientProtocol) -> Result<()> {
    let name =
        lab::tools::traffic::request(address(service)?, None, Duration::from_secs(1), client_protocol)?;
    Ok(writeln!(std::io::stdout().lock(), "{name}")?)
}

fn client(service: &str, options: &[&str]) -> Result<()> {
    let (mut from, mut rate, mut timeout, mut client_protocol) =
        (Vec::new(), 30, 200, ClientProtocol::Banner);
    for pair in options.chunks(2) {
        match pair {
            ["--from", list] => from = lab::tools::traffic::addresses(list).context("--from")?,
            ["--rate", number] => rate = number.parse().context("--rate")?,
            ["--timeout", millis] => timeout = millis.parse().context("--timeout")?,
            ["--protocol", word] => client_protocol = ClientProtocol::named(word).context("--protocol")?,
            _ => bail!("client: invalid option: {}", pair.join(" ")),
        }
    }
    lab::tools::traffic::run(address(service)?, &from, rate, Duration::from_millis(timeout), client_protocol)
}

/// Parses `PORT` (all addresses) or `ADDRESS:PORT`.
fn service(text: &str) -> Result<SocketAddr> {
    text.parse().map(|port: u16| (Ipv6Addr::UNSPECIFIED, port).into()).or_else(|_| address(text))
}

fn address(text: &str) -> Result<SocketAddr> {
    text.parse().with_context(|| format!("{text}: not ADDRESS:PORT"))
}
