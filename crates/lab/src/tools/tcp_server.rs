//! A TCP server that identifies itself by name, and the accept loop that the other test servers share.

use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use anyhow::{Context, Result};

/// Sends `name` to each client until the process is killed. `[::]:PORT` accepts both IPv4 and IPv6.
///
/// # Errors
/// Fails if an address cannot be bound.
pub fn run(name: &str, services: &[SocketAddr]) -> Result<()> {
    let ports: Vec<u16> = services.iter().map(SocketAddr::port).collect();
    listen(services, &format!("{name} serves {ports:?}"), |mut c| Ok(c.write_all(name.as_bytes())?))
}

/// Binds the addresses, prints `ready`, and handles each client in its own thread so that none blocks another.
pub(super) fn listen(
    services: &[SocketAddr],
    ready: &str,
    answer: impl Fn(TcpStream) -> Result<()> + Sync,
) -> Result<()> {
    let bind = |service: &SocketAddr| TcpListener::bind(service).with_context(|| service.to_string());
    let listeners = services.iter().map(bind).collect::<Result<Vec<_>>>()?;
    writeln!(std::io::stdout().lock(), "{ready}")?;
    let answer = &answer;
    thread::scope(|scope| {
        for listener in &listeners {
            scope.spawn(move || {
                for client in listener.incoming().flatten() {
                    // Errors are ignored, since clients may disconnect at any time.
                    scope.spawn(move || answer(client));
                }
            });
        }
    });
    Ok(())
}
