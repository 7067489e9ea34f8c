//! Protects a message with drains as its instance protects an advertisement. No I/O.
//!
//! ```text
//! message | password tag (8) | the trailer of auth_hmac (28), if the instance signs
//! ```
//!
//! The tag is the start of an HMAC-SHA256 of the message. Its key is the password of `auth_type PASS` or `AH`, or is empty.

use std::net::IpAddr;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::message::DrainMessage;
use crate::config::Spec;
use crate::peers::comparison::sockets::Path;
use crate::peers::control::set_frame_size;
use crate::protocol::auth_hmac::{AuthError, Authenticator, Clocks};
use crate::protocol::packet::Auth;

const TAG_BYTES: usize = 8;
/// The size field of the IPVS header ends here. It depends on the trailer, so neither the tag nor the signature covers it.
const UNPROTECTED_BYTES: usize = 4;

/// Why a message is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Reject {
    #[error("its TTL is not that of an advertisement")]
    Ttl,
    #[error("the sender has another VRRP password")]
    Password,
    #[error(transparent)]
    Signature(#[from] AuthError),
}

/// Fails unless an advertisement with this TTL would be accepted on `path`.
pub(super) fn check_ttl(spec: &Spec, path: &Path, ttl: Option<u8>) -> Result<(), Reject> {
    let ttl = ttl.ok_or(Reject::Ttl)?;
    let is_accepted = match path {
        Path::Group(_) => ttl == u8::MAX,
        Path::Peer(_, address) => {
            let mut peers = spec.advert_filter.peers.iter();
            peers.any(|peer| peer.addr == *address && (peer.min_ttl..=peer.max_ttl).contains(&ttl))
        }
    };
    if is_accepted { Ok(()) } else { Err(Reject::Ttl) }
}

/// Returns the datagram of a message.
pub(super) fn seal(message: &DrainMessage, spec: &Spec, auth: &mut Authenticator, clocks: Clocks) -> Vec<u8> {
    let mut bytes = message.encode();
    let tag = password_mac(spec, &bytes[UNPROTECTED_BYTES..]).finalize().into_bytes();
    bytes.extend(&tag[..TAG_BYTES]);

    let trailer = auth.sign_datagram(spec.auth_hmac.as_ref(), &bytes[UNPROTECTED_BYTES..], clocks);
    bytes.extend(trailer);
    set_frame_size(&mut bytes);
    bytes
}

/// Authenticates a datagram, whose first `length` bytes are a message from `director`.
pub(super) fn open(
    datagram: &[u8],
    (director, length): (IpAddr, usize),
    spec: &Spec,
    auth: &mut Authenticator,
    clocks: Clocks,
) -> Result<(), Reject> {
    let (tagged, trailer) = datagram.split_at_checked(length + TAG_BYTES).ok_or(Reject::Password)?;
    let (message, tag) = tagged.split_at(length);
    if password_mac(spec, &message[UNPROTECTED_BYTES..]).verify_truncated_left(tag).is_err() {
        return Err(Reject::Password);
    }

    Ok(auth.admit_datagram(
        spec.auth_hmac.as_ref(),
        &tagged[UNPROTECTED_BYTES..],
        trailer,
        director,
        clocks,
    )?)
}

fn password_mac(spec: &Spec, message: &[u8]) -> Hmac<Sha256> {
    let password = match (&spec.ah_key, &spec.advert_filter.auth) {
        (Some(key), _) => key.as_slice(),
        (None, Auth::Pass(password)) => password.as_slice(),
        (None, _) => &[],
    };
    Hmac::<Sha256>::new_from_slice(password).expect("HMAC accepts keys of any length").chain_update(message)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::conf::model::{AuthHmac, HmacKey, HmacMode};
    use lvs_core::time::Time;

    use super::super::message::tests::{entry, spec};
    use super::*;

    fn clocks(seconds: u64) -> Clocks {
        let elapsed = Duration::from_secs(seconds);
        Clocks { wall: Duration::from_secs(1_800_000_000) + elapsed, monotonic: Time::ZERO + elapsed }
    }

    fn with_password(password: [u8; 8]) -> Spec {
        let mut spec = spec(4);
        spec.advert_filter.auth = Auth::Pass(password);
        spec
    }

    fn with_hmac(mode: HmacMode, key: u8) -> Spec {
        let key = HmacKey::parse(&[key; 32]).unwrap();
        Spec { auth_hmac: Some(AuthHmac::new(1, key, mode, Some(Duration::from_secs(5)))), ..spec(4) }
    }

    fn datagram(sender: &Spec) -> Vec<u8> {
        let message = DrainMessage::new([10, 0, 0, 2].into(), sender, &[entry("fd00::5", 1); 40]);
        seal(&message, sender, &mut Authenticator::default(), clocks(0))
    }

    fn receive(
        datagram: &[u8],
        spec: &Spec,
        auth: &mut Authenticator,
        seconds: u64,
    ) -> Option<Result<(), Reject>> {
        let (message, length) = DrainMessage::decode(datagram)?;
        Some(open(datagram, (message.director, length), spec, auth, clocks(seconds)))
    }

    #[test]
    fn message_is_accepted_where_an_advertisement_would_be() {
        let with_ah = |key: &[u8]| Spec { ah_key: Some(key.to_vec()), ..spec(4) };
        let enforce = |key| with_hmac(HmacMode::Enforce, key);
        for (sender, receiver, expected) in [
            (spec(4), spec(4), Ok(())),
            (with_password(*b"secret\0\0"), with_password(*b"secret\0\0"), Ok(())),
            (spec(4), with_password(*b"secret\0\0"), Err(Reject::Password)),
            (with_password(*b"another\0"), with_password(*b"secret\0\0"), Err(Reject::Password)),
            (with_ah(b"secret"), with_ah(b"secret"), Ok(())),
            (spec(4), with_ah(b"secret"), Err(Reject::Password)),
            (enforce(1), enforce(1), Ok(())),
            (spec(4), with_hmac(HmacMode::Permissive, 1), Ok(())),
            (with_hmac(HmacMode::ReceiveOnly, 1), spec(4), Ok(())),
            (spec(4), enforce(1), Err(AuthError::Unsigned.into())),
            (enforce(1), spec(4), Err(AuthError::Unexpected.into())),
            (enforce(2), enforce(1), Err(AuthError::BadSignature(1).into())),
        ] {
            let bytes = datagram(&sender);
            assert!(
                bytes.len() <= 1232 && usize::from(u16::from_be_bytes([bytes[2], bytes[3]])) == bytes.len()
            );
            assert_eq!(receive(&bytes, &receiver, &mut Authenticator::default(), 0), Some(expected));
        }
    }

    #[test]
    fn signed_message_cannot_be_changed_or_replayed() {
        let (spec, mut auth) = (with_hmac(HmacMode::Enforce, 1), Authenticator::default());
        let bytes = datagram(&spec);
        for index in (UNPROTECTED_BYTES..bytes.len()).step_by(7) {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            // Anyone can compute the tag of an instance without a password.
            if let Some((_, length)) = DrainMessage::decode(&changed).filter(|(_, length)| index < *length) {
                let tag = password_mac(&spec, &changed[UNPROTECTED_BYTES..length]).finalize().into_bytes();
                changed[length..length + TAG_BYTES].copy_from_slice(&tag[..TAG_BYTES]);
            }
            assert_ne!(receive(&changed, &spec, &mut auth, 0), Some(Ok(())), "byte {index}");
        }

        assert_eq!(receive(&bytes, &spec, &mut auth, 0), Some(Ok(())));
        assert_eq!(receive(&bytes, &spec, &mut auth, 1), Some(Err(AuthError::Replayed.into())));
        let after_restart = receive(&bytes, &spec, &mut Authenticator::default(), 60);
        assert!(matches!(after_restart, Some(Err(Reject::Signature(AuthError::Stale { .. })))));
    }
}
