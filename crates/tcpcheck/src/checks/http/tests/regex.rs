//! Tests of `regex`.

use super::*;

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
