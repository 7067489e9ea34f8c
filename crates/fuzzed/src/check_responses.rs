//! Fuzzes the parsers of health check responses: HTTP, DNS, SMTP and UDP.

use std::net::Ipv4Addr;

use lvs_core::addr::Endpoint;
use lvs_core::conf::At;
use lvs_core::conf::model::{Dns, DnsType, ReplyByte};
use lvs_core::sys::socket::tcp::Dial;
use tcpcheck::checks::datagram::dns::DnsCheck;
use tcpcheck::checks::datagram::udp::Reply;
use tcpcheck::checks::http::Response;
use tcpcheck::checks::smtp;

/// Parses an HTTP response, both at once and in pieces.
pub fn http(bytes: &[u8]) {
    let parse = |piece_size: usize| {
        let mut response = Response::new(true);
        for piece in bytes.chunks(piece_size) {
            response.push(piece, false).ok()?;
        }
        response.push(&[], true).ok()?;
        assert!(response.is_complete(), "a response at EOF is complete or invalid");
        assert!(response.body.len() <= bytes.len());
        Some((response.status, response.digests(), response.body, response.truncation))
    };
    let at_once = parse(usize::MAX);
    if let Some(in_pieces) = parse(1 + bytes.len() / 64) {
        assert_eq!(Some(in_pieces), at_once);
    }
}

/// Parses the input as a response to DNS_CHECK, SMTP_CHECK and UDP_CHECK.
pub fn check_responses(bytes: &[u8]) {
    let dns = Dns { kind: At::assumed(DnsType::A), name: At::assumed("www.example.com".to_owned()) };
    let dns = DnsCheck::new(Dial::to(Endpoint::new(Ipv4Addr::LOCALHOST, 53)), &dns);
    if let Ok(dns) = dns {
        let query_id = bytes.first_chunk().map_or(0, |n| u16::from_be_bytes(*n));
        assert_eq!(
            dns.validate(query_id.wrapping_add(1), bytes),
            None,
            "a response with another query ID is ignored"
        );
        if let Some(Err(why)) = dns.validate(query_id, bytes) {
            assert!(bytes.len() >= 12 && why.to_string().ends_with(" for www.example.com"));
        }
    }
    if let Ok(Some(reply)) = smtp::Reply::read(bytes) {
        assert!(reply.code < 1000 && reply.length <= bytes.len());
        // The reply ends at its last byte, whatever follows.
        assert_eq!(smtp::Reply::read(&bytes[..reply.length]), Ok(Some(reply.clone())));
        assert_eq!(smtp::Reply::read(&bytes[..reply.length - 1]), Ok(None));
    }
    let begins = bytes.iter().take(8).map(|b| ReplyByte { value: *b, mask: 0xff }).collect();
    let wanted = Reply { prefix: begins, length: (0, bytes.len()) };
    assert_eq!(wanted.validate(bytes, bytes.len()), Ok(()), "a reply matches its own prefix");
    assert!(wanted.validate(bytes, bytes.len() + 1).is_err());
}
