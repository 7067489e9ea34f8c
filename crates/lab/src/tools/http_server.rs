//! A single-page HTTP and HTTPS server for testing health checks.

use std::io::{Read, Write};
use std::net::{Ipv6Addr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rustls::crypto::ring;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::tools::tcp_server::listen;

const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The response delay of the path `/slow`.
const SLOW_PAGE_DELAY: Duration = Duration::from_secs(2);

/// How the test web server sends its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    /// Sends the whole page over plain HTTP.
    Plain,
    /// Sends the whole page over TLS.
    Tls,
    /// Sends only half of the announced `Content-Length`.
    Cut,
    /// Sends the page in two chunks.
    Chunked,
}

/// Responds to every request on `port` with `status` until the process is killed. The path `/host` returns the
/// request's `Host` header.
///
/// # Errors
/// Fails if the port cannot be bound.
pub fn run(port: u16, status: &str, behavior: Behavior) -> Result<()> {
    let config = if behavior == Behavior::Tls { Some(config()?) } else { None };
    let ready = format!("serves {status} on {port}");
    listen(&[(Ipv6Addr::UNSPECIFIED, port).into()], &ready, |c| serve(c, status, behavior, config.as_ref()))
}

pub(super) fn serve(
    client: TcpStream,
    status: &str,
    behavior: Behavior,
    config: Option<&Arc<ServerConfig>>,
) -> Result<()> {
    client.set_read_timeout(Some(READ_TIMEOUT))?;
    let Some(config) = config else { return answer(client, status, behavior) };
    let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(config))?, client);
    answer(&mut stream, status, behavior)?;
    stream.conn.send_close_notify();
    Ok(stream.flush()?)
}

/// Returns a TLS configuration whose certificate is self-signed, expired and issued for another host.
pub(super) fn config() -> Result<Arc<ServerConfig>> {
    let mut params = rcgen::CertificateParams::new(vec!["elsewhere.example".to_owned()])?;
    params.not_after = rcgen::date_time_ymd(2001, 1, 1);
    let key = rcgen::KeyPair::generate()?;
    let certificate = params.self_signed(&key)?;
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
        )?;
    Ok(Arc::new(config))
}

fn answer(mut stream: impl Read + Write, status: &str, behavior: Behavior) -> Result<()> {
    let (mut request, mut buffer) = (Vec::new(), [0; 1024]);
    while !request.ends_with(b"\r\n\r\n") {
        match stream.read(&mut buffer)? {
            0 => break,
            n => request.extend_from_slice(&buffer[..n]),
        }
    }
    let request = String::from_utf8_lossy(&request);
    if request.starts_with("GET /slow ") {
        crate::pause(SLOW_PAGE_DELAY);
    }
    let host = request.lines().find_map(|l| l.strip_prefix("Host: ")).unwrap_or_default();
    let page = if request.starts_with("GET /host ") { host } else { "page" };
    let length = (page.len() + 1) * if behavior == Behavior::Cut { 2 } else { 1 };
    let (coding, page) = match behavior {
        Behavior::Chunked => ("Transfer-Encoding: chunked".to_owned(), chunks(page)),
        _ => (format!("Content-Length: {length}"), format!("{page}\n")),
    };
    // Use a single write, because keepalived's matching depends on how the response is segmented.
    let answer = format!("HTTP/1.1 {status}\r\n{coding}\r\nConnection: close\r\n\r\n{page}");
    Ok(stream.write_all(answer.as_bytes())?)
}

/// Encodes a page as two chunks. The second contains only the final newline.
fn chunks(page: &str) -> String {
    format!("{:x}\r\n{page}\r\n1\r\n\n\r\n0\r\n\r\n", page.len())
}
