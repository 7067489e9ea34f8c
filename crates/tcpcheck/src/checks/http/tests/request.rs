//! Tests of request building.

use super::*;

#[test]
fn request_has_host_and_connection_close() {
    let request = page(|_| {}).request;
    assert_eq!(
        String::from_utf8(request).unwrap(),
        "GET /health HTTP/1.1\r\nHost: www.example\r\nUser-Agent: tcpcheck\r\nConnection: close\r\n\r\n"
    );
}

#[test]
fn token_is_sent_and_changes_the_digest_but_is_not_shown() {
    let [old, new] = ["old", "new"].map(|token| page(|url| url.path.value = format!("/?token={token}")));
    assert!(new.request.starts_with(b"GET /?token=new "));
    assert_ne!(lvs_protocol::plan::digest(&old), lvs_protocol::plan::digest(&new));

    let error = new.validate(&Response::new(false), &Ok(None)).unwrap_err();
    assert_eq!(error.to_string(), "/?token=***: HTTP status 0");
}
