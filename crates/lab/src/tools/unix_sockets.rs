//! Unix socket helpers: a receiver for `sd_notify` messages, and a process that occupies abstract socket names.

use std::io::Write;

use anyhow::Result;

/// Prints each message received on a Unix datagram socket, such as the `sd_notify` messages of a daemon.
///
/// # Errors
/// Fails if the socket cannot be bound.
pub fn print_datagrams(path: &str) -> Result<()> {
    let socket = std::os::unix::net::UnixDatagram::bind(path)?;
    writeln!(std::io::stdout().lock(), "listening on {path}")?;
    let mut bytes = [0; 4096];
    loop {
        let n = socket.recv(&mut bytes)?;
        writeln!(std::io::stdout().lock(), "{}", String::from_utf8_lossy(&bytes[..n]))?;
    }
}

/// Binds abstract Unix socket names and never accepts a connection.
///
/// # Errors
/// Fails if a name is in use.
pub fn occupy_names(names: &[&str]) -> Result<()> {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::{SocketAddr, UnixListener};

    let bind = |name: &&str| UnixListener::bind_addr(&SocketAddr::from_abstract_name(name)?);
    let _held = names.iter().map(bind).collect::<Result<Vec<_>, _>>()?;
    writeln!(std::io::stdout().lock(), "holds {}", names.join(" "))?;
    loop {
        std::thread::park();
    }
}
