//! Requests to the daemons' control sockets, in the released wire format.

use std::fs;
use std::time::Duration;

use lvs_core::runtime::daemon::control_socket;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::Host;
use crate::storm::check::Outcome;
use crate::storm::plan::Program;

pub(super) struct Reply {
    pub(super) outcome: Outcome,
    pub(super) text: String,
}

/// Sends a command such as `reload`, `release` or `drain`, with an optional argument.
pub(super) fn request(
    host: &Host,
    program: Program,
    command: &str,
    argument: Option<&str>,
    timeout: Duration,
) -> Reply {
    let (directory, line) = match (program, command) {
        (Program::Vrrpd, "status" | "reload") => ("/run/vrrpd", json!(command).to_string()),
        (Program::Vrrpd, _) => ("/run/vrrpd", json!({ command: argument }).to_string()),
        (Program::Tcpcheck, _) => {
            ("/run/lvs", argument.map_or(command.to_owned(), |a| format!("{command} {a}")))
        }
    };
    let files = fs::read_dir(host.path(directory)).into_iter().flatten().flatten();
    let Some(socket) =
        files.map(|file| file.path()).find(|path| path.extension().is_some_and(|e| e == "sock"))
    else {
        return Reply { outcome: Outcome::Refused, text: format!("no socket in {directory}") };
    };
    match control_socket::request(&socket, &line, timeout) {
        Err(error) => Reply { outcome: Outcome::Unknown, text: error.to_string() },
        Ok(text) if text.is_empty() => Reply { outcome: Outcome::Unknown, text },
        Ok(text) => {
            let is_accepted = match program {
                Program::Vrrpd => !text.starts_with("{\"refused\""),
                Program::Tcpcheck => text.starts_with("ok\n"),
            };
            Reply { outcome: if is_accepted { Outcome::Accepted } else { Outcome::Refused }, text }
        }
    }
}

/// Returns the list at a JSON pointer in a daemon's status, or `None` if the daemon does not answer or has no such list.
pub(super) fn status<T: DeserializeOwned>(
    host: &Host,
    program: Program,
    pointer: &str,
    timeout: Duration,
) -> Option<Vec<T>> {
    let reply = request(host, program, "status", None, timeout);
    let mut status: Value = serde_json::from_str(reply.text.trim_start_matches("ok\n")).ok()?;
    Some(serde_json::from_value(status.pointer_mut(pointer)?.take()).expect("the released status format"))
}
