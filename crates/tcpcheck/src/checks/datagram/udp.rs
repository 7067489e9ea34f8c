//! UDP_CHECK: the payload to send and the validation of the reply.

use lvs_core::conf::model::{ReplyByte, Udp};
use lvs_core::sys::socket::tcp::Dial;
use lvs_core::time::Time;

/// The parameters of a UDP_CHECK.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UdpCheck {
    /// The destination and the source settings.
    pub dial: Dial,
    /// The bytes to send. Without a payload, each attempt sends different bytes.
    pub payload: Option<Vec<u8>>,
    /// The required reply. Without one, only an ICMP error fails the check.
    pub reply: Option<Reply>,
}

/// The requirements for the reply to a UDP_CHECK.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reply {
    /// The expected prefix. A shorter reply is compared up to its length.
    pub prefix: Vec<ReplyByte>,
    /// The minimum and maximum length of the reply in bytes.
    pub length: (usize, usize),
}

/// Why the reply to a UDP_CHECK fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyError {
    /// The reply is too short or too long. Holds the actual, minimum and maximum length in bytes.
    #[error("an answer of {0} bytes, not {1} to {2}")]
    Length(usize, usize, usize),
    /// The byte at this position, counted from 1, has this unexpected value.
    #[error("a wrong answer: byte {0} is {1:02x}")]
    Byte(usize, u8),
}

impl UdpCheck {
    /// Builds the check from a UDP_CHECK block.
    pub fn new(dial: Dial, udp: &Udp) -> Self {
        let reply = udp.reply.as_ref().map(|prefix| {
            // keepalived ignores the length limits if no reply content is specified.
            let any = prefix.is_empty();
            let length =
                if any { (0, usize::MAX) } else { (*udp.min_reply as usize, *udp.max_reply as usize) };
            Reply { prefix: prefix.value.clone(), length }
        });
        Self { dial, payload: udp.payload.as_ref().map(|p| p.value.clone()), reply }
    }
}

impl Reply {
    /// Validates a reply, given its first bytes and total length.
    ///
    /// # Errors
    /// Fails if the length is out of range or a byte differs from the expected prefix.
    pub fn validate(&self, prefix: &[u8], length: usize) -> Result<(), ReplyError> {
        let (min, max) = self.length;
        if !(min..=max).contains(&length) {
            return Err(ReplyError::Length(length, min, max));
        }
        let differs = |(_, (got, want)): &(usize, (&u8, &ReplyByte))| *got & want.mask != want.value;
        match prefix.iter().zip(&self.prefix).enumerate().find(differs) {
            Some((n, (got, _))) => Err(ReplyError::Byte(n + 1, *got)),
            None => Ok(()),
        }
    }
}

/// Returns the payload of a check that configures none. It differs with each attempt.
pub(crate) fn default_payload(now: Time) -> [u8; 8] {
    now.as_nanos().to_be_bytes()
}
