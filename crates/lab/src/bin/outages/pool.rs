//! A proxy's pool of open connections. It has no timeout, so it replaces a connection only after a reset.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use lab::fixtures::example_cluster::VIP;
use lab::tools::app_server::NAME_REQUEST;
use lab::{Host, SECONDS, pause};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::site::MAX_OUTAGE;

const SIZE: usize = 10;
const RECONNECT_DELAY: Duration = Duration::from_millis(100);

pub(crate) struct Pool {
    host: Host,
    service: SocketAddr,
    connections: Vec<TcpStream>,
}

impl Pool {
    /// Opens the connections, and uses each once.
    pub(crate) fn open(host: &Host) -> Result<Self> {
        let service = SocketAddr::new(VIP.parse()?, 443);
        let mut connections = Vec::new();
        for _ in 0..SIZE {
            connections.push(host.on_net(|| connect(service))?);
        }
        Ok(Self { host: host.clone(), service, connections })
    }

    /// Sends a request on each connection, and returns the time from the fault until all have a response.
    pub(crate) fn outage(&self, failed_at: Time) -> Duration {
        self.host.on_net(|| {
            thread::scope(|scope| {
                for connection in &self.connections {
                    scope.spawn(move || self.use_or_replace(connection, failed_at + MAX_OUTAGE));
                }
            });
        });
        clock::now().since(failed_at)
    }

    fn use_or_replace(&self, connection: &TcpStream, deadline: Time) {
        if request(connection, MAX_OUTAGE).is_ok() {
            return;
        }
        while clock::now() < deadline && connect(self.service).is_err() {
            pause(RECONNECT_DELAY);
        }
    }
}

fn connect(service: SocketAddr) -> Result<TcpStream> {
    let connection = TcpStream::connect_timeout(&service, SECONDS)?;
    request(&connection, SECONDS)?;
    Ok(connection)
}

fn request(mut connection: &TcpStream, timeout: Duration) -> Result<()> {
    connection.set_read_timeout(Some(timeout))?;
    connection.write_all(NAME_REQUEST)?;
    ensure!(connection.read(&mut [0; 64])? > 0, "the server closed the connection");
    Ok(())
}
