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
