//! nginx, and HTTP clients of the service 10.0.1.100:80.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};

use lab::{Daemon, Host, SECONDS, pause, wait};
use lvs_core::sys::clock;

pub(crate) fn start_nginx(host: &Host) -> Daemon {
    let nginx = host.spawn("nginx -e stderr -c /etc/site.conf");
    wait(10 * SECONDS, "nginx listens", || host.on_net(|| TcpStream::connect("127.0.0.1:80").is_ok()));
    nginx
}

pub(crate) fn connect() -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&([10, 0, 1, 100], 80).into(), 3 * SECONDS)?;
    stream.set_read_timeout(Some(5 * SECONDS))?;
    Ok(stream)
}

/// Fetches a page. Returns false if the server closed the connection before it responded.
pub(crate) fn get(mut stream: &TcpStream, path: &str) -> io::Result<bool> {
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: site\r\n\r\n").as_bytes())?;
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        match reader.read_line(&mut head) {
            Ok(0) => return Ok(false),
            Err(e) if e.kind() == io::ErrorKind::ConnectionReset => return Ok(false),
            other => other?,
        };
    }
    assert!(head.starts_with("HTTP/1.1 200"), "{head}");
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")).expect(&head);
    reader.read_exact(&mut vec![0; length.parse().expect(&head)]).map(|()| true)
}

/// Sends requests until `stop` is set, and returns their number. Like a browser, it retries only on a reused connection.
pub(crate) fn browse(path: &str, keep_alive: bool, stop: &AtomicBool) -> usize {
    let (mut reused, mut count, deadline) = (None, 0, clock::now() + 300 * SECONDS);
    while !stop.load(Ordering::Relaxed) {
        assert!(clock::now() < deadline, "the deployment did not end");
        count += 1;
        if !reused.as_ref().is_some_and(|stream| get(stream, path).expect(path)) {
            let stream = connect().expect(path);
            assert!(get(&stream, path).expect(path), "no response for {path}");
            reused = keep_alive.then_some(stream);
        }
        pause(SECONDS / 10);
    }
    count
}
