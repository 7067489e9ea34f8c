//! Tests of HTTP request building, response parsing and page validation.

use lvs_core::addr::Endpoint;
use lvs_core::conf::At;
use lvs_core::conf::model::{Http, HttpVersion, Status, Url};
use lvs_core::sys::socket::tcp::Dial;
use md5::{Digest, Md5};

use super::*;

fn url(change: impl FnOnce(&mut Url)) -> Url {
    let mut url = Url {
        path: At::assumed("/health".to_owned()),
        digest: None,
        status: Vec::new(),
        virtualhost: None,
        regex: None,
        regex_no_match: At::assumed(false),
        regex_options: Vec::new(),
        regex_min_offset: At::assumed(0),
        regex_max_offset: None,
    };
    change(&mut url);
    url
}

fn page(change: impl FnOnce(&mut Url)) -> Page {
    let mut http = Http::new(Some(At::assumed("www.example".to_owned())));
    http.version = At::assumed(HttpVersion::V1_1);
    Page::new(&Dial::to(Endpoint::new(std::net::Ipv4Addr::LOCALHOST, 80)), &http, &url(change))
}

fn validated(page: &Page, raw_response: &str) -> Result<(), String> {
    page.validate(&Response::read(raw_response.as_bytes(), true).unwrap().unwrap()).map_err(|e| e.to_string())
}

#[test]
fn request_has_host_and_connection_close() {
    let request = page(|_| {}).request;
    assert_eq!(
        String::from_utf8(request).unwrap(),
        "GET /health HTTP/1.1\r\nHost: www.example\r\nUser-Agent: tcpcheck\r\nConnection: close\r\n\r\n"
    );
}

#[test]
fn default_accepts_2xx() {
    let page = page(|_| {});
    assert_eq!(validated(&page, "HTTP/1.1 204 No Content\r\n\r\n"), Ok(()));
    assert_eq!(
        validated(&page, "HTTP/1.0 503 Busy\r\n\r\nsorry"),
        Err("/health: HTTP status 503".to_owned())
    );
}

#[test]
fn digest_and_regex_validate_body() {
    let digest = page(|u| u.digest = Some(At::assumed(Md5::digest(b"fine\n").into())));
    assert_eq!(validated(&digest, "HTTP/1.0 200 OK\r\n\r\nfine\n"), Ok(()));
    assert!(validated(&digest, "HTTP/1.0 200 OK\r\n\r\nfine").unwrap_err().starts_with("/health: digest "));
    let with_regex = |change: fn(&mut Url)| {
        page(|u| {
            u.regex = Some(At::assumed("all (is )?well".to_owned()));
            change(u);
        })
    };
    let plain = with_regex(|_| {});
    assert!(validated(&plain, "HTTP/1.0 200 OK\r\n\r\nso all is well here").is_ok());
    assert!(validated(&plain, "HTTP/1.0 200 OK\r\n\r\nAll well").is_err());
    let caseless = with_regex(|u| u.regex_options = vec![At::assumed("caseless".to_owned())]);
    assert!(validated(&caseless, "HTTP/1.0 200 OK\r\n\r\nAll well").is_ok());
    let inverted = with_regex(|u| u.regex_no_match = At::assumed(true));
    assert!(validated(&inverted, "HTTP/1.0 200 OK\r\n\r\nall well").is_err());
    let late = with_regex(|u| u.regex_min_offset = At::assumed(3));
    assert!(validated(&late, "HTTP/1.0 200 OK\r\n\r\nall well").is_err());
    assert!(validated(&late, "HTTP/1.0 200 OK\r\n\r\nall well, all well").is_ok());
}

/// Each case gives the same result with PCRE2.
#[test]
fn regex_is_pcre_compatible() {
    let cases = [
        ("Hello(?= World)", "Hello World", true),
        ("Hello(?! World)", "Hello World", false),
        ("(?<=ok: )yes", "ok: yes", true),
        (r"(\w)\1", "hello", true),
        (r"(?i)HELLO.w\x6frld", "Hello World", true),
        (r"\bw\d{2}\s", "a w42\tb", true),
        ("^b", "a\nb", false),
        ("^well$", "well\n", true),
        ("^$", "well", false),
        ("^well$", "well\nor not\n", false),
    ];
    for (regex, body, matches) in cases {
        let pattern = Pattern::new(regex, &url(|_| {})).unwrap();
        assert_eq!(pattern.accepts(body.as_bytes()), Ok(matches), "{regex} in {body:?}");
    }
    let late = Pattern::new("b.", &url(|u| u.regex_min_offset = At::assumed(2))).unwrap();
    assert_eq!(late.accepts(b"\xffab\xfe"), Ok(true), "offsets count bytes");
    // The backtracking limit stops an exponential search.
    let slow = Pattern::new(r"^(a|aa)+\1c", &url(|_| {})).unwrap();
    assert!(slow.accepts(&[b'a'; 100]).unwrap_err().to_string().contains("backtracking"));
}

#[test]
fn invalid_regex_is_ignored() {
    let broken = |u: &mut Url| u.regex = Some(At::assumed("(".to_owned()));
    assert!(
        validate_regex(&url(broken)).unwrap_err().contains("parenthes"),
        "{:?}",
        validate_regex(&url(broken))
    );
    let page = page(broken);
    assert_eq!(validated(&page, "HTTP/1.0 200 OK\r\n\r\nfine"), Ok(()));
    assert!(validated(&page, "HTTP/1.0 503 Busy\r\n\r\nfine").is_err());
    let unusual = |u: &mut Url| {
        u.regex = Some(At::assumed("x".to_owned()));
        u.regex_options = vec![At::assumed("ungreedy".to_owned())];
    };
    assert_eq!(validate_regex(&url(unusual)), Err("regex_options ungreedy is not supported".to_owned()));
    assert_eq!(validate_regex(&url(|_| {})), Ok(()));
}

/// keepalived behaves the same way; the lab's tcpcheck_keepalived.rs compares both.
#[test]
fn truncated_page_is_validated_as_received() {
    let with_length = "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\npage\n";
    let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n64\r\npage\n";
    let digest = |body: &str| page(|u| u.digest = Some(At::assumed(Md5::digest(body).into())));
    for (raw_response, error) in [
        (with_length, "/health: the answer was cut: 5 of 100 bytes"),
        (chunked, "/health: the answer was cut after 5 bytes, before its last chunk"),
    ] {
        assert_eq!(validated(&page(|_| {}), raw_response), Ok(()));
        assert_eq!(validated(&digest("page\n"), raw_response), Ok(()));
        assert_eq!(validated(&digest("page and more"), raw_response), Err(error.to_owned()));
        let with_regex = page(|u| u.regex = Some(At::assumed("more".to_owned())));
        assert_eq!(validated(&with_regex, raw_response), Err(error.to_owned()));
    }
    let whole = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\npage\n";
    assert!(validated(&digest("other"), whole).unwrap_err().starts_with("/health: digest "));
}

#[test]
fn chunked_digest_may_be_raw_or_decoded() {
    let chunks = "4\r\nwell\r\n0\r\n\r\n";
    let raw_response = format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}");
    for (text, matches) in [("well", true), (chunks, true), ("ill", false)] {
        let page = page(|u| u.digest = Some(At::assumed(Md5::digest(text).into())));
        assert_eq!(validated(&page, &raw_response).is_ok(), matches, "{text:?}");
    }
}

#[test]
fn error_status_fails_regardless_of_body() {
    let with_503 = |page: &Page| validated(page, "HTTP/1.0 503 Busy\r\n\r\nfine\n");
    let digest = |u: &mut Url| u.digest = Some(At::assumed(Md5::digest(b"fine\n").into()));
    let regex = |u: &mut Url| u.regex = Some(At::assumed("fine".to_owned()));
    let absent = |u: &mut Url| {
        u.regex = Some(At::assumed("sorry".to_owned()));
        u.regex_no_match = At::assumed(true);
    };
    for content in [&digest as &dyn Fn(&mut Url), &regex, &absent] {
        assert_eq!(with_503(&page(content)), Err("/health: HTTP status 503".to_owned()));
        let wanted = page(|u| {
            content(u);
            u.status = vec![At::assumed(Status { from: 503, to: 503 })];
        });
        assert_eq!(with_503(&wanted), Ok(()), "status_code allows it");
    }
}

#[test]
fn partial_response_needs_more_bytes() {
    let cases = [
        ("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nwell", "well"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nwe\r\n2;x=y\r\nll\r\n0\r\n\r\n", "well"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nwell\r\n0\r\nX: 1\r\n\r\n", "well"),
    ];
    for (raw_response, body) in cases {
        for truncation in 0..raw_response.len() {
            let read = Response::read(&raw_response.as_bytes()[..truncation], false).unwrap();
            assert_eq!(read, None, "{truncation} bytes of {raw_response:?}");
        }
        assert_eq!(Response::read(raw_response.as_bytes(), false).unwrap().unwrap().body, body.as_bytes());
    }
    let open = b"HTTP/1.0 200 OK\r\n\r\nwell";
    assert_eq!(Response::read(open, false), Ok(None), "the body ends when the connection closes");
    assert_eq!(Response::read(open, true).unwrap().unwrap().body, &b"well"[..]);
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
        let read = Response::read(raw_response.as_bytes(), false).unwrap().unwrap();
        assert_eq!((read.status, &*read.body), (200, &b"well"[..]), "{unusual:?}");
    }
    let early = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n";
    assert_eq!(Response::read(early.as_bytes(), false), Ok(None));
    assert_eq!(validated(&page(|_| {}), &format!("{early}HTTP/1.1 200 OK\r\n\r\n")), Ok(()));
    assert_eq!(validated(&page(|_| {}), "HTTP/1.0 200\n\nwell"), Ok(()));
    let broken = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n";
    assert_eq!(validated(&page(|_| {}), broken), Ok(()));
    let with_regex = page(|u| u.regex = Some(At::assumed("well".to_owned())));
    assert_eq!(validated(&with_regex, broken), Err("/health: a broken chunk after 0 bytes".to_owned()));
}

#[test]
fn non_http_input_is_an_error() {
    for bytes in
        [&b"SSH-2.0-OpenSSH\r\n"[..], b"SSH", b"\0\0\0", b"HTTP/1.1\r\n\r\n", b"HTTP/1.1  200 OK\r\n\r\n"]
    {
        assert!(Response::read(bytes, false).is_err(), "{bytes:?}");
    }
    assert_eq!(Response::read(b"", true), Err(HttpError::NoResponse));
    let huge = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\nx";
    assert!(Response::read(huge, true).unwrap().is_some());
}

#[test]
fn response_without_a_body_ends_with_its_headers() {
    for status in [204, 304] {
        let head = format!("HTTP/1.1 {status} X\r\nTransfer-Encoding: chunked\r\n\r\n");
        let response = Response::read(head.as_bytes(), false).unwrap().expect("complete");
        assert_eq!((response.status, response.truncation), (status, None));
    }
}

#[test]
fn chunks_may_end_with_bare_line_feeds() {
    let bytes = b"HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n2\nok\n1\n!\n0\n\n";
    assert_eq!(&*Response::read(bytes, false).unwrap().expect("complete").body, b"ok!");
}
