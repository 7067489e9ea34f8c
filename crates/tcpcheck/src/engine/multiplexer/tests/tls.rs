//! Tests of SSL_GET against real TLS servers.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ProtocolVersion, ServerConfig, ServerConnection, StreamOwned, SupportedProtocolVersion};

use lvs_core::sys::clock;

use super::{Engine, run_check, until};
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks;
use crate::config::options::Options;

type Tls = StreamOwned<ServerConnection, TcpStream>;

/// Starts a server with an expired certificate for another host. `answer` handles each connection.
fn server(versions: &[&'static SupportedProtocolVersion], answer: impl Fn(Tls) + Send + 'static) -> u16 {
    let mut params = rcgen::CertificateParams::new(vec!["elsewhere.example".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(2001, 1, 1);
    let key = rcgen::KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
        )
        .unwrap();
    let config = Arc::new(config);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let connection = ServerConnection::new(Arc::clone(&config)).unwrap();
            answer(StreamOwned::new(connection, stream.unwrap()));
        }
    });
    port
}

fn check(port: u16, more: &str) -> Outcome {
    run_check(&format!("SSL_GET {{\nconnect_port {port}\nconnect_timeout 5\n{more}\n}}"))
}

fn request(stream: &mut Tls) -> String {
    let mut text = vec![0; 1024];
    let n = stream.read(&mut text).unwrap();
    text.truncate(n);
    String::from_utf8(text).unwrap()
}

const ALL: &[&SupportedProtocolVersion] = rustls::ALL_VERSIONS;

#[test]
fn tls_1_2_and_1_3_work_with_invalid_certificate() {
    for (version, number) in [
        (&rustls::version::TLS12, ProtocolVersion::TLSv1_2),
        (&rustls::version::TLS13, ProtocolVersion::TLSv1_3),
    ] {
        let port = server(&[version], move |mut stream| {
            let text = request(&mut stream);
            assert_eq!(stream.conn.protocol_version(), Some(number));
            let status = if text.starts_with("GET /a ") { "200 OK" } else { "404 Not Found" };
            write!(stream, "HTTP/1.1 {status}\r\nContent-Length: 4\r\n\r\nfine").unwrap();
            // The client sends close_notify before it closes the connection.
            assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
        });
        let pass = check(port, "url {\npath /a\n}\nurl {\npath /b\nstatus_code 404\n}");
        assert!(matches!(pass, Outcome::Pass { .. }), "{number:?}: {pass:?}");
        let fail = check(port, "url {\npath /b\n}");
        assert_eq!(fail, Outcome::Fail(Reason::HttpStatus("/b".into(), 404)));
    }
}

#[test]
fn sni_is_sent_only_if_configured() {
    let (names, received) = std::sync::mpsc::channel();
    let port = server(ALL, move |mut stream| {
        let text = request(&mut stream);
        let host = text.lines().find_map(|l| l.strip_prefix("Host: ")).unwrap().to_owned();
        names.send((stream.conn.server_name().map(str::to_owned), host)).unwrap();
        stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nfine").unwrap();
        stream.conn.send_close_notify();
        stream.flush().unwrap();
    });
    let names_sent = |more: &str| {
        let outcome = check(port, more);
        assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
        received.recv().unwrap()
    };
    let page = "url {\npath /\n}";
    let here = format!("127.0.0.1:{port}");
    assert_eq!(names_sent(page), (None, here.clone()));
    assert_eq!(names_sent(&format!("virtualhost www.example\n{page}")), (None, "www.example".to_owned()));
    assert_eq!(
        names_sent(&format!("enable_sni\nvirtualhost www.example\n{page}")),
        (Some("www.example".to_owned()), "www.example".to_owned())
    );
    assert_eq!(names_sent(&format!("enable_sni\n{page}")), (None, here), "no virtualhost is configured");
    assert_eq!(
        names_sent(&format!("sni_name tls.example\nvirtualhost www.example\n{page}")),
        (Some("tls.example".to_owned()), "www.example".to_owned())
    );
}

#[test]
fn missing_close_notify_is_tolerated() {
    let port = server(ALL, |mut stream| {
        request(&mut stream);
        stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nfine").unwrap();
    });
    let outcome = check(port, "url {\npath /\nregex ^fine$\n}");
    assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
}

#[test]
fn a_large_page_is_read_whole() {
    const SIZE: usize = 300_000;
    let port = server(ALL, |mut stream| {
        request(&mut stream);
        write!(stream, "HTTP/1.0 200 OK\r\nContent-Length: {SIZE}\r\n\r\n").unwrap();
        stream.write_all(&vec![b'x'; SIZE - 4]).unwrap();
        stream.write_all(b"last").unwrap();
        let _ = stream.read(&mut [0; 1]);
    });
    let outcome = check(port, "url {\npath /\nregex last\n}");
    assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
}

/// Starts a server that reads once, sends `text` without TLS, and closes the connection.
fn plaintext_server(text: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let _ = stream.read(&mut [0; 1024]);
        stream.write_all(text.as_bytes()).unwrap();
    });
    port
}

#[test]
fn non_tls_server_fails_and_silent_server_times_out() {
    let failure = |port: u16| match check(port, "url {\npath /\n}") {
        Outcome::Fail(Reason::Answer(why)) => why,
        other => panic!("{other:?}"),
    };
    for text in ["HTTP/1.0 400 Bad Request\r\n\r\n", ""] {
        let why = failure(plaintext_server(text));
        assert!(why.starts_with("TLS: "), "{why}");
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let late = format!("SSL_GET {{\nconnect_port {port}\nconnect_timeout 0.2\nurl {{\npath /\n}}\n}}");
    assert_eq!(run_check(&late), Outcome::Fail(Reason::SlowPage));
    drop(silent);
    assert_eq!(check(port, "url {\npath /\n}"), Outcome::Fail(Reason::Refused));
}

#[test]
fn unreadable_client_certificate_is_inconclusive() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("real_server {} {{", listener.local_addr().unwrap().to_string().replace(':', " "));
    let text = format!(
        "SSL {{\ncertificate /no/such.pem\n}}\nvirtual_server 10.0.0.1 443 {{\nprotocol TCP\n{server}\n\
         SSL_GET {{\nurl {{\npath /\n}}\n}}\n}}\n}}\n"
    );
    let (config, _) = lvs_core::conf::parse(
        "f",
        text.as_bytes(),
        &mut lvs_core::conf::NoFiles,
        &lvs_core::conf::Env::default(),
    );
    let why = build_checks::tls_warning(&config).unwrap();
    assert!(why.starts_with("SSL_GET: /no/such.pem: No such file"), "{why}");
    let key = build_checks::configured_checks(&config, &Options::default()).remove(0).key;
    let mut engine = Engine::new(1).unwrap();
    engine.set_task(0, key.task, key.schedule.timeout);
    engine.schedule(0, clock::now());
    let outcome = until(&mut engine, 1).remove(&0).unwrap();
    assert!(matches!(outcome, Outcome::Unknown(_)), "{outcome:?}");
}
