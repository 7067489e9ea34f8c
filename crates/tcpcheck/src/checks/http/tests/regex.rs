//! Tests of `regex`.

use super::*;
use crate::checks::http::parse_response::CONTEXT_BYTES;

/// Searches a body window by window.
fn accepts(pattern: &Pattern, body: &[u8]) -> Result<bool, HttpError> {
    let mut response = Response::new(false);
    let head = format!(
        "HTTP/1.1 200 OK\r\nSet-Cookie: a\r\nX-Role: primary\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    response.push(head.as_bytes(), false)?;
    for window in body.chunks(WINDOW_BYTES) {
        response.push(window, false)?;
        if let Some(accepted) = pattern.accepts(&response)? {
            return Ok(accepted);
        }
        response.slide_window();
        assert!(response.body.len() <= 2 * CONTEXT_BYTES);
    }
    panic!("no verdict on a complete response");
}

#[test]
fn edges_of_a_window_neither_hide_nor_create_a_match() {
    for edge in [0, 1, 2].map(|n| WINDOW_BYTES - n * CONTEXT_BYTES) {
        for start in [edge - 4, edge - 2, edge, edge + 1] {
            let mut body = vec![b'.'; WINDOW_BYTES + 100];
            body[start..][..4].copy_from_slice(b"word");
            let matches = |regex, from: usize, to: usize| {
                let url = url(|url| {
                    url.regex_min_offset = At::assumed(from as u32);
                    url.regex_max_offset = Some(At::assumed(to as u32));
                });
                accepts(&Pattern::new(regex, &url).unwrap(), &body).unwrap()
            };
            assert!(matches("word", start, start), "{start}");
            assert!(!matches("word", start + 1, body.len()) && !matches("word", 0, start - 1), "{start}");
            assert!(!matches("^word", 0, body.len()) && !matches("word$", 0, body.len()), "{start}");
        }
    }
}

#[test]
fn header_counts_only_if_the_regex_names_it() {
    for (regex, matches) in [
        ("X-Role: primary", true),
        ("X-Role: standby", false),
        ("200 OK", true),
        ("OK", false),
        ("ok", false),
    ] {
        assert_eq!(accepts(&Pattern::new(regex, &url(|_| {})).unwrap(), b"failed"), Ok(matches), "{regex}");
    }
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
        assert_eq!(accepts(&pattern, body.as_bytes()), Ok(matches), "{regex} in {body:?}");
    }
    let late = Pattern::new("b.", &url(|u| u.regex_min_offset = At::assumed(2))).unwrap();
    assert_eq!(accepts(&late, b"\xffab\xfe"), Ok(true), "offsets count bytes");
    // The backtracking limit stops an exponential search.
    let slow = Pattern::new(r"^(a|aa)+\1c", &url(|_| {})).unwrap();
    assert!(accepts(&slow, &[b'a'; 100]).unwrap_err().to_string().contains("backtracking"));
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
