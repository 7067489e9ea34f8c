//! Tests of `status_code` and `digest`, and of truncated responses.

use super::*;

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
