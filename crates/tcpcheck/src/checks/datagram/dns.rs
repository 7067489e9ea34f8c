//! DNS_CHECK: builds the query and validates the response.

use std::hash::{BuildHasher, RandomState};

use lvs_core::conf::model::{Dns, DnsType};
use lvs_core::sys::socket::tcp::Dial;
use lvs_core::time::Time;
use simple_dns::{CLASS, Name, Packet, PacketFlag, QCLASS, QTYPE, Question, RCODE, TYPE, header_buffer};

const REFUSED: &str = "REFUSED";

/// Why a DNS_CHECK cannot be built, or why its response fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DnsError {
    /// The configured name is not a valid domain name.
    #[error(
        "'{0}' is not a valid domain name: each label needs 1 to 63 characters, and the name at most 253"
    )]
    InvalidName(String),
    /// The server returned an error. Holds the response code as text, and the queried name.
    #[error("{0} for {1}")]
    ResponseCode(String, String),
}

/// The parameters of a DNS_CHECK.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DnsCheck {
    /// The name server.
    pub dial: Dial,
    /// The domain name to query.
    pub name: String,
    /// The encoded query, with transaction ID 0.
    pub(crate) query: Vec<u8>,
}

impl DnsCheck {
    /// Builds the check from a DNS_CHECK block.
    ///
    /// # Errors
    /// Fails if the name is not a valid domain name.
    pub fn new(dial: Dial, dns: &Dns) -> Result<Self, DnsError> {
        let name = dns.name.value.clone();
        let has_no_empty_label =
            name == "." || name.strip_suffix('.').unwrap_or(&name).split('.').all(|part| !part.is_empty());
        let query = query(&name, *dns.kind)
            .ok()
            .filter(|_| has_no_empty_label)
            .ok_or_else(|| DnsError::InvalidName(name.clone()))?;
        Ok(Self { dial, name, query })
    }

    /// Returns the encoded query with this transaction ID.
    pub(crate) fn query(&self, id: u16) -> Vec<u8> {
        let mut query = self.query.clone();
        query[..2].copy_from_slice(&id.to_be_bytes());
        query
    }

    /// Validates a datagram as the response to the query with ID `id`. Returns `None` if it is not that response.
    /// NOERROR passes even without records, because the name exists.
    pub fn validate(&self, id: u16, response: &[u8]) -> Option<Result<(), DnsError>> {
        let is_ours = header_buffer::id(response).ok()? == id
            && header_buffer::has_flags(response, PacketFlag::RESPONSE).ok()?;
        let why = match header_buffer::rcode(response).ok().filter(|_| is_ours)? {
            RCODE::NoError => return Some(Ok(())),
            RCODE::FormatError => "FORMERR".to_owned(),
            RCODE::ServerFailure => "SERVFAIL".to_owned(),
            RCODE::NameError => "NXDOMAIN".to_owned(),
            RCODE::NotImplemented => "NOTIMP".to_owned(),
            RCODE::Refused => REFUSED.to_owned(),
            _ => format!("error {}", response[3] & 0xf),
        };
        Some(Err(DnsError::ResponseCode(why, self.name.clone())))
    }

    /// Returns true if this reason for a failure says that the server refused the query.
    pub(crate) fn is_refusal(&self, reason: &str) -> bool {
        reason == DnsError::ResponseCode(REFUSED.to_owned(), self.name.clone()).to_string()
    }
}

fn query(name: &str, kind: DnsType) -> simple_dns::Result<Vec<u8>> {
    let kind = match kind {
        DnsType::A => TYPE::A,
        DnsType::Ns => TYPE::NS,
        DnsType::Cname => TYPE::CNAME,
        DnsType::Soa => TYPE::SOA,
        DnsType::Mx => TYPE::MX,
        DnsType::Txt => TYPE::TXT,
        DnsType::Aaaa => TYPE::AAAA,
    };
    let mut packet = Packet::new_query(0);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    let question = Question::new(Name::new(name)?, QTYPE::TYPE(kind), QCLASS::CLASS(CLASS::IN), false);
    packet.questions.push(question);
    packet.build_bytes_vec()
}

/// Returns an unpredictable DNS transaction ID, so that off-path hosts cannot forge the response.
pub(crate) fn transaction_id(now: Time) -> u16 {
    RandomState::new().hash_one(now.as_nanos()) as u16
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use lvs_core::addr::Endpoint;
    use lvs_core::conf::At;

    use super::*;

    fn check(name: &str) -> Result<DnsCheck, DnsError> {
        let dial = Dial::to(Endpoint::new(Ipv4Addr::LOCALHOST, 53));
        DnsCheck::new(dial, &Dns { kind: At::assumed(DnsType::Aaaa), name: At::assumed(name.to_owned()) })
    }

    #[test]
    fn query_wire_format() {
        let query = check("www.example.com").unwrap().query(0x1234);
        let wire = b"\x12\x34\x01\x00\x00\x01\0\0\0\0\0\0\x03www\x07example\x03com\0\x00\x1c\0\x01";
        assert_eq!(query, wire);
        assert_eq!(&check(".").unwrap().query(1)[12..], [0, 0, 28, 0, 1], "the root");
        assert!(check(&"a".repeat(64)).unwrap_err().to_string().contains("is not a valid domain name"));
    }

    #[test]
    fn error_names_the_rcode() {
        let check = check("www.example.com").unwrap();
        let response = |flags: u16| {
            let mut response = check.query(7);
            response[2..4].copy_from_slice(&flags.to_be_bytes());
            response
        };
        assert_eq!(check.validate(7, &response(0x8180)), Some(Ok(())));
        assert_eq!(check.validate(8, &response(0x8180)), None, "another transaction ID");
        assert_eq!(check.validate(7, &response(0x0100)), None, "a query, not a response");
        assert_eq!(check.validate(7, &response(0x8180)[..11]), None, "cut off");
        let wrong = |flags| check.validate(7, &response(flags)).unwrap().unwrap_err().to_string();
        assert_eq!(wrong(0x8183), "NXDOMAIN for www.example.com");
        assert_eq!(wrong(0x8185), "REFUSED for www.example.com");
        assert_eq!(wrong(0x818b), "error 11 for www.example.com");
    }
}
