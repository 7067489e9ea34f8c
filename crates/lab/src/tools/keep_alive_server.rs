//! A server that keeps its connections open, like a web server with keep-alive.
//!
//! One thread serves all clients, because starting a thread is slow in user-mode Linux. Only health checks get their own.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv6Addr, TcpListener, TcpStream};
use std::sync::Arc;

use anyhow::{Context, Result};
use lvs_core::sys::poll::{Interest, Poll};

use crate::tools::app_server::NAME_REQUEST;
use crate::tools::http_server::{self, Behavior};

const LISTENER: u64 = 0;

/// Responds to each [`NAME_REQUEST`] with `name`, and to HTTPS checks with status 200, until the process is killed.
///
/// # Errors
/// Fails if the port cannot be bound.
pub fn run(name: &str, port: u16) -> Result<()> {
    let tls = http_server::config()?;
    let listener =
        TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).with_context(|| format!("port {port}"))?;
    let mut poll = Poll::new()?;
    poll.add(&listener, LISTENER, Interest::Read)?;
    writeln!(std::io::stdout().lock(), "{name} is listening")?;

    let (mut clients, mut events) = (BTreeMap::<u64, TcpStream>::new(), Vec::new());
    let mut last_token = LISTENER;
    loop {
        poll.wait(None, &mut events)?;
        for event in &events {
            if event.token == LISTENER {
                let (client, _) = listener.accept()?;
                last_token += 1;
                poll.add(&client, last_token, Interest::Read)?;
                clients.insert(last_token, client);
                continue;
            }
            let Some(mut client) = clients.remove(&event.token) else { continue };
            let mut request = [0; NAME_REQUEST.len()];
            if matches!(client.peek(&mut request), Ok(0) | Err(_)) {
                continue;
            }
            if request != *NAME_REQUEST {
                poll.remove(&client)?;
                let tls = Arc::clone(&tls);
                std::thread::spawn(move || http_server::serve(client, "200 OK", Behavior::Tls, Some(&tls)));
            } else if client.read_exact(&mut request).is_ok() && client.write_all(name.as_bytes()).is_ok() {
                clients.insert(event.token, client);
            }
        }
    }
}
