//! An SMTP server that prints the messages it receives.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv6Addr, TcpStream};
use std::time::Duration;

use anyhow::Result;

use crate::machine::wait::pause;
use crate::tools::tcp_server::listen;

/// The responses of the test SMTP server.
#[derive(Clone, Copy, Debug)]
pub struct Behavior<'a> {
    /// The greeting line.
    pub greeting: &'a str,
    /// The response to HELO and EHLO.
    pub hello: &'a str,
    /// The delay before the greeting and before the HELO response.
    pub pause: Duration,
}

impl Default for Behavior<'_> {
    fn default() -> Self {
        Self { greeting: "220 mailbox", hello: "250 good", pause: Duration::ZERO }
    }
}

/// Accepts email on `port` until the process is killed. Prints one line per message with the HELO name, sender,
/// recipients, subject and body.
///
/// # Errors
/// Fails if the port cannot be bound.
pub fn run(port: u16, behavior: Behavior<'_>) -> Result<()> {
    let ready = format!("listening on {port}");
    listen(&[(Ipv6Addr::UNSPECIFIED, port).into()], &ready, |client| handle_session(&client, behavior))
}

fn handle_session(client: &TcpStream, behavior: Behavior<'_>) -> Result<()> {
    let mut out = client.try_clone()?;
    let mut envelope = Vec::new();
    pause(behavior.pause);
    write!(out, "{}\r\n", behavior.greeting)?;
    let mut lines = BufReader::new(client).lines();
    while let Some(line) = lines.next().transpose()? {
        let (answer, word) = match line.split(' ').next().unwrap_or_default() {
            "DATA" => ("354 go on", None),
            "QUIT" => ("221 bye", None),
            "HELO" | "EHLO" => {
                pause(behavior.pause);
                (behavior.hello, line.split(' ').nth(1))
            }
            _ => ("250 good", line.split_once(":<").and_then(|(_, rest)| rest.split('>').next())),
        };
        envelope.extend(word.map(str::to_owned));
        out.write_all(format!("{answer}\r\n").as_bytes())?;
        if line == "DATA" {
            let text: Vec<String> = lines.by_ref().map_while(Result::ok).take_while(|l| l != ".").collect();
            writeln!(std::io::stdout().lock(), "{}: {}", envelope.join(" "), summarize(&text.join("\n")))?;
            out.write_all(b"250 taken\r\n")?;
        }
    }
    Ok(())
}

/// Returns the subject and body of a message. A folded subject is unfolded (RFC 5322, section 2.2.3).
fn summarize(mail: &str) -> String {
    let (head, body) = mail.split_once("\n\n").unwrap_or((mail, ""));
    let head = head.replace("\n ", " ");
    let subject = head.lines().find_map(|l| l.strip_prefix("Subject: ")).unwrap_or_default();
    format!("{subject} {}", body.trim())
}
