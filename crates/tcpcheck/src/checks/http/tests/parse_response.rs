//! Tests of response parsing.

use super::*;

#[test]
fn partial_response_needs_more_bytes() {
    let cases = [
        ("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nwell", "well"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nwe\r\n2;x=y\r\nll\r\n0\r\n\r\n", "well"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nwell\r\n0\r\nX: 1\r\n\r\n", "well"),
    ];
    for (raw_response, body) in cases {
        for truncation in 0..raw_response.len() {
            let read = parse(&raw_response.as_bytes()[..truncation], false).unwrap();
            assert!(read.is_none(), "{truncation} bytes of {raw_response:?}");
        }
        assert_eq!(parse(raw_response.as_bytes(), false).unwrap().unwrap().body, body.as_bytes());
    }
    let open = b"HTTP/1.0 200 OK\r\n\r\nwell";
    assert!(parse(open, false).unwrap().is_none(), "the body ends when the connection closes");
    assert_eq!(parse(open, true).unwrap().unwrap().body, &b"well"[..]);
}

/// keepalived behaves the same way, except for 1xx responses; the lab's tcpcheck_keepalived.rs compares both.
#[test]
fn malformed_headers_are_tolerated() {
    let many = "X-Many: 1\r\n".repeat(300);
    for unusual in [
        "X-Folded: a\r\n\tb: c\r\n",
        "X-Blank : a\r\n",
        "no header\r\n",
        "X-Bytes: \u{1}\0\u{7f}\u{ff}\r\n",
        &many,
    ] {
        let raw_response = format!("HTTP/1.1 200 OK\r\n{unusual}Content-Length : 4\r\n\r\nwell");
        let read = parse(raw_response.as_bytes(), false).unwrap().unwrap();
        assert_eq!((read.status, &*read.body), (200, &b"well"[..]), "{unusual:?}");
    }
    let early = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n";
    assert!(parse(early.as_bytes(), false).unwrap().is_none());
    assert_eq!(validated(&page(|_| {}), &format!("{early}HTTP/1.1 200 OK\r\n\r\n")), Ok(()));
    assert_eq!(validated(&page(|_| {}), "HTTP/1.0 200\n\nwell"), Ok(()));
    let broken = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n";
    assert_eq!(validated(&page(|_| {}), broken), Ok(()));
    let with_regex = page(|u| u.regex = Some(At::assumed("well".to_owned())));
    assert_eq!(validated(&with_regex, broken), Err("/health: a broken chunk after 0 bytes".to_owned()));
}

#[test]
fn unusual_status_lines_are_tolerated() {
    for line in ["HTTP/2 200", "HTTP/1.2 200 OK", "HTTP/1.1 200OK", "HTTP/1.1 200\tOK"] {
        assert_eq!(validated(&page(|_| {}), &format!("{line}\r\n\r\n")), Ok(()), "{line:?}");
    }
}

#[test]
fn non_http_input_is_an_error() {
    for bytes in
        [&b"SSH-2.0-OpenSSH\r\n"[..], b"SSH", b"\0\0\0", b"HTTP/1.1\r\n\r\n", b"HTTP/1.1  200 OK\r\n\r\n"]
    {
        assert!(parse(bytes, false).is_err(), "{bytes:?}");
    }
    assert_eq!(parse(b"", true).unwrap_err(), HttpError::NoResponse);
    let huge = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\nx";
    assert!(parse(huge, true).unwrap().is_some());
}

#[test]
fn response_without_a_body_ends_with_its_headers() {
    for status in [204, 304] {
        let head = format!("HTTP/1.1 {status} X\r\nTransfer-Encoding: chunked\r\n\r\n");
        let response = parse(head.as_bytes(), false).unwrap().expect("complete");
        assert_eq!((response.status, response.truncation), (status, None));
    }
}

#[test]
fn chunks_may_end_with_bare_line_feeds() {
    let bytes = b"HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n2\nok\n1\n!\n0\n\n";
    assert_eq!(&*parse(bytes, false).unwrap().expect("complete").body, b"ok!");
}

#[test]
fn response_may_arrive_byte_by_byte() {
    let bytes =
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nwe\r\n02;x=y\r\nll\r\n0\r\nX: 1\r\n\r\n";
    let mut response = Response::new(true);
    for byte in bytes {
        assert!(!response.is_complete());
        response.push(&[*byte], false).unwrap();
    }
    assert!(response.is_complete() && response.body == b"well");
    assert_eq!(response.digests(), parse(bytes, false).unwrap().unwrap().digests());
}
