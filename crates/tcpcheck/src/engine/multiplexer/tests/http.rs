//! Tests of HTTP_GET against real servers.

use std::os::unix::net::UnixStream;

use lvs_core::sys::poll::Interest;

use super::*;

/// Starts a server that sends these responses, one per connection, and returns its port.
fn pages(answers: Vec<&'static str>) -> u16 {
    slow_pages(None, answers)
}

/// Starts a server like [`pages`] that waits for `pause` before each response.
fn slow_pages(pause: Option<Duration>, answers: Vec<&'static str>) -> u16 {
    use std::io::{Read, Write};
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = [0; 1024];
            let n = stream.read(&mut request).unwrap();
            assert!(request[..n].ends_with(b"\r\n\r\n"));
            // The client sends nothing while it waits for the response.
            if pause.is_some() {
                stream.set_read_timeout(pause).unwrap();
                assert_eq!(stream.read(&mut request).unwrap_err().kind(), io::ErrorKind::WouldBlock);
            }
            // Send the response in two pieces.
            let (a, b) = answer.split_at(answer.len() / 2);
            stream.write_all(a.as_bytes()).unwrap();
            stream.flush().unwrap();
            stream.write_all(b.as_bytes()).unwrap();
        }
    });
    port
}

#[test]
fn all_pages_must_pass_in_order() {
    let get = |port: u16| {
        let urls = "url {\npath /a\n}\nurl {\npath /b\nstatus_code 404\n}";
        run_check(&format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 5\n{urls}\n}}"))
    };
    let (ok, missing) =
        ("HTTP/1.0 200 OK\r\n\r\nfine", "HTTP/1.0 404 Not Found\r\nContent-Length: 0\r\n\r\n");
    assert!(matches!(get(pages(vec![ok, missing])), Outcome::Pass { .. }));
    assert_eq!(get(pages(vec![ok, ok])), Outcome::Fail(Reason::HttpStatus("/b".into(), 200)));
    assert_eq!(get(pages(vec![missing])), Outcome::Fail(Reason::HttpStatus("/a".into(), 404)));
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    assert_eq!(get(closed), Outcome::Fail(Reason::Refused));
}

/// Percona's clustercheck under xinetd responds and closes without reading the request. Data that the client sends
/// after the close causes a reset.
#[test]
fn response_before_request_is_accepted() {
    let page = "HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nsynced.\n";
    for (check, answer) in [
        ("HTTP_GET {\nurl {\npath /\nregex synced\n}", page),
        ("SMTP_CHECK {", "220 mail\r\n250 hello\r\n221 bye\r\n"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                io::Write::write_all(&mut stream.unwrap(), answer.as_bytes()).unwrap();
            }
        });
        let check = format!("{check}\nconnect_port {port}\nconnect_timeout 5\n}}");
        for _ in 0..200 {
            let outcome = run_check(&check);
            assert!(matches!(outcome, Outcome::Pass { .. }), "{check}: {outcome:?}");
        }
    }
}

#[test]
fn timeout_applies_per_page() {
    let ok = "HTTP/1.0 200 OK\r\n\r\nfine";
    let port = slow_pages(Some(Duration::from_millis(1200)), vec![ok, ok]);
    let urls = "url {\npath /a\n}\nurl {\npath /b\n}";
    let outcome = run_check(&format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 2\n{urls}\n}}"));
    assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
}

#[test]
fn missing_response_times_out() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let check = format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 0.2\nurl {{\npath /\n}}\n}}");
    assert_eq!(run_check(&check), Outcome::Fail(Reason::SlowPage));
}

#[test]
fn slow_regex_fails_only_its_own_check() {
    let page = format!("HTTP/1.0 200 OK\r\n\r\n{}", r#"{"id":1,"name":"abc"},"#.repeat(14_000));
    let port = pages(vec![page.leak()]);
    let outcome = run_check(&format!(
        "HTTP_GET {{\nconnect_port {port}\nconnect_timeout 1\nurl {{\npath /a\nregex \"(?=.*UP)(?!.*DOWN)\"\n}}\n}}"
    ));
    // The engine returned on time although the search needs minutes.
    assert!(
        matches!(&outcome, Outcome::Fail(Reason::Answer(why)) if why.contains("regex takes longer")),
        "{outcome:?}"
    );
}

#[test]
fn stale_events_do_not_fail_a_running_search() {
    let page = format!("HTTP/1.0 200 OK\r\n\r\n{}last words", "<p>text</p>\n".repeat(300_000));
    let port = pages(vec![page.leak()]);
    let mut engine = engine_with(&format!(
        "HTTP_GET {{\nconnect_port {port}\nconnect_timeout 60\nurl {{\nregex words\n}}\n}}"
    ));
    let (always_readable, _) = UnixStream::pair().unwrap();
    engine.poll.add(&always_readable, 0, Interest::Read).unwrap();
    let outcome = until(&mut engine, 1).remove(&0).unwrap();
    assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
}

#[test]
fn large_page_is_judged_to_its_end() {
    use md5::{Digest, Md5};
    let body = "<p>text</p>\n".repeat(300_000) + "last words";
    let digest = hex::encode(Md5::digest(&body));
    for rest in [
        format!("\r\n{body}"),
        format!("Content-Length: {}\r\n\r\n{body}", body.len()),
        format!("Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{body}\r\n0\r\n\r\n", body.len()),
    ] {
        let port = pages(vec![&*format!("HTTP/1.1 200 OK\r\n{rest}").leak(); 3]);
        let get = |lines: &str| {
            run_check(&format!(
                "HTTP_GET {{\nconnect_port {port}\nconnect_timeout 60\nurl {{\n{lines}\n}}\n}}"
            ))
        };
        assert!(matches!(get(&format!("digest {digest}\nregex ^<p>")), Outcome::Pass { .. }));
        assert!(matches!(get("regex words"), Outcome::Pass { .. }));
        let why = "/: the response body fails the regex check".to_owned();
        assert_eq!(get("regex words\nregex_no_match"), Outcome::Fail(Reason::Answer(why)));
    }
}
