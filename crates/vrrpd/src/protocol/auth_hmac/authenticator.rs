//! Applies an instance's `auth_hmac` settings to the advertisements that it sends and receives.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::conf::model::{AuthHmac, HmacKey, HmacMode};

use super::replay::{Clocks, Fresh, ReplayGuard, Sequence};
use super::trailer::{self, Signed, TRAILER_BYTES};

/// The reason why an advertisement failed authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    /// The advertisement is signed, but the instance has no `auth_hmac`.
    #[error("it is signed, but this instance has no auth_hmac block: add the sender's block here")]
    Unexpected,
    /// The advertisement is not signed, and the mode is `enforce`.
    #[error("it is not signed, and auth_hmac has mode enforce: use mode permissive until all routers sign")]
    Unsigned,
    /// The signature names a key ID that is not configured.
    #[error("it is signed with key {0}, which auth_hmac does not have here")]
    UnknownKey(u8),
    /// The signature does not match the key with this ID.
    #[error("its signature is wrong: key {0} of auth_hmac differs on the sender, or the packet is forged")]
    BadSignature(u8),
    /// The timestamp is outside `time_window`.
    #[error(
        "its signature is {offset_secs:+} s from this host's clock: the clocks differ, or the packet is replayed"
    )]
    Stale {
        /// The packet's timestamp minus the local time.
        offset_secs: i64,
        /// The sequence number of the packet.
        sequence: Sequence,
    },
    /// The sequence number is not higher than that of an earlier packet.
    #[error(
        "its signature is not newer than the sender's previous one: the packet is replayed or duplicated"
    )]
    Replayed,
}

/// The proof that a payload has passed [`Authenticator::verify`].
#[derive(Clone, Copy, Debug)]
pub struct Verified {
    fresh: Option<Fresh>,
    /// The payload is unsigned although the instance has `auth_hmac`.
    is_tolerated: bool,
}

impl Verified {
    /// Returns the number of bytes that follow the VRRP message.
    pub fn trailer_bytes(&self) -> usize {
        self.fresh.map_or(0, |_| TRAILER_BYTES)
    }
}

/// The signing and anti-replay state of one instance. It outlives reloads, so the settings are passed to each call.
#[derive(Debug, Default)]
pub struct Authenticator {
    replay: ReplayGuard,
    unsigned_accepted: u64,
}

impl Authenticator {
    /// Returns a function that signs the copies of one advertisement from `src`, each for its destination.
    ///
    /// The copies share a sequence number, so that the copy for one peer cannot be replayed to another.
    pub fn signer<'a>(
        &mut self,
        settings: Option<&'a AuthHmac>,
        src: IpAddr,
        clocks: fn() -> Clocks,
    ) -> impl Fn(&mut Vec<u8>, IpAddr) + use<'a> {
        let signature = self.next_signature(settings, clocks);
        move |message, dst| {
            if let Some((key, sequence)) = signature {
                trailer::append(message, key, sequence, src, dst);
            }
        }
    }

    /// Returns the trailer for a message that is no advertisement. It is empty if the instance does not sign.
    pub fn sign_datagram(&mut self, settings: Option<&AuthHmac>, message: &[u8], clocks: Clocks) -> Vec<u8> {
        match self.next_signature(settings, || clocks) {
            Some((key, sequence)) => trailer::for_datagram(message, key, sequence),
            None => Vec::new(),
        }
    }

    fn next_signature<'a>(
        &mut self,
        settings: Option<&'a AuthHmac>,
        clocks: impl FnOnce() -> Clocks,
    ) -> Option<((u8, &'a HmacKey), Sequence)> {
        let settings = settings.filter(|settings| settings.mode != HmacMode::ReceiveOnly)?;
        let key = (settings.active_key, settings.keys.get(&settings.active_key)?);
        Some((key, self.replay.next(settings.time_window, clocks())))
    }

    /// Authenticates a message of `sender` with the `trailer` from [`Self::sign_datagram`], and records the result.
    ///
    /// # Errors
    /// Fails if an advertisement with such a signature would be rejected.
    pub fn admit_datagram(
        &mut self,
        settings: Option<&AuthHmac>,
        message: &[u8],
        trailer: &[u8],
        sender: IpAddr,
        clocks: Clocks,
    ) -> Result<(), AuthError> {
        let signed = Signed::new(message, trailer);
        let result = self.check(settings, signed, Signed::is_datagram_signed_by, sender, || clocks);
        match result {
            Ok(verified) => _ = self.accept(verified),
            Err(error) => self.reject(sender, error),
        }
        result.map(drop)
    }

    /// Authenticates an IP payload from `src`. Nothing changes until the result is passed to [`Self::accept`].
    ///
    /// # Errors
    /// Fails if the packet must not take part in the election.
    pub fn verify(
        &self,
        settings: Option<&AuthHmac>,
        payload: &[u8],
        src: IpAddr,
        clocks: impl FnOnce() -> Clocks,
    ) -> Result<Verified, AuthError> {
        let signed = Signed::parse(payload, Family::of(src));
        self.check(settings, signed, |signed, key| signed.is_signed_by(key, src), src, clocks)
    }

    fn check<'a>(
        &self,
        settings: Option<&AuthHmac>,
        signed: Option<Signed<'a>>,
        is_signed_by: impl FnOnce(&Signed<'a>, &HmacKey) -> bool,
        src: IpAddr,
        clocks: impl FnOnce() -> Clocks,
    ) -> Result<Verified, AuthError> {
        let (settings, signed) = match (settings, signed) {
            (Some(settings), Some(signed)) => (settings, signed),
            (Some(settings), None) if settings.mode == HmacMode::Enforce => return Err(AuthError::Unsigned),
            (None, Some(_)) => return Err(AuthError::Unexpected),
            (_, None) => return Ok(Verified { fresh: None, is_tolerated: settings.is_some() }),
        };
        let id = signed.key_id();
        if !is_signed_by(&signed, settings.keys.get(&id).ok_or(AuthError::UnknownKey(id))?) {
            return Err(AuthError::BadSignature(id));
        }
        let fresh = self.replay.check(src, signed.sequence(), settings.time_window, clocks())?;
        Ok(Verified { fresh: Some(fresh), is_tolerated: false })
    }

    /// Records an advertisement that has passed all checks. Returns the sender's clock offset in seconds if it exceeds half of
    /// `time_window`.
    pub fn accept(&mut self, verified: Verified) -> Option<i64> {
        self.unsigned_accepted += u64::from(verified.is_tolerated);
        let fresh = verified.fresh?;
        self.replay.accept(fresh);
        fresh.skew_secs
    }

    /// Records a rejected advertisement, so that it stays rejected after a step of this host's clock.
    pub fn reject(&mut self, src: IpAddr, error: AuthError) {
        if let AuthError::Stale { sequence, .. } = error {
            self.replay.record_seen(src, sequence);
        }
    }

    /// Returns the number of unsigned advertisements that mode `enforce` would have rejected.
    pub fn unsigned_accepted(&self) -> u64 {
        self.unsigned_accepted
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::time::Time;

    use super::*;
    use crate::protocol::packet::{Auth, Packet, Version};

    fn settings(mode: HmacMode, id: u8, key: u8) -> Option<AuthHmac> {
        Some(AuthHmac::new(id, HmacKey::parse(&[key; 32]).unwrap(), mode, Some(Duration::from_secs(5))))
    }

    /// Delivers an advertisement of each version and address family, and returns their common result.
    fn deliver(sender: Option<&AuthHmac>, receiver: Option<&AuthHmac>) -> Result<(), AuthError> {
        let clocks = || Clocks { wall: Duration::from_secs(1_800_000_000), monotonic: Time::ZERO };
        let mut results = Vec::new();
        for addresses in [["192.0.2.1", "224.0.0.18"], ["fe80::1", "fe80::2"]] {
            for version in [Version::V2, Version::V3] {
                let [src, dst] = addresses.map(|address| address.parse().unwrap());
                let (interval, auth, vips) = (Duration::from_secs(1), Auth::None, &[src][..]);
                let mut plain = Vec::new();
                Packet { version, vrid: 5, priority: 9, interval, auth, pseudo_header: true, vips }
                    .emit(src, dst, &mut plain);
                let mut sent = plain.clone();
                Authenticator::default().signer(sender, src, clocks)(&mut sent, dst);
                let verified = Authenticator::default().verify(receiver, &sent, src, clocks);
                results.push(verified.map(|verified| {
                    let received = Packet::parse_with_trailer(&sent, verified.trailer_bytes(), src, dst);
                    assert_eq!(received.unwrap(), Packet::parse(&plain, src, dst).unwrap());
                }));
            }
        }
        assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
        results[0]
    }

    #[test]
    fn neighboring_stages_of_a_rollout_accept_each_other() {
        let [first, second, third] =
            [HmacMode::ReceiveOnly, HmacMode::Permissive, HmacMode::Enforce].map(|mode| settings(mode, 1, 1));
        for pair in [None, first, second, third].windows(2) {
            for (sender, receiver) in [(0, 1), (1, 0), (1, 1)] {
                assert_eq!(deliver(pair[sender].as_ref(), pair[receiver].as_ref()), Ok(()), "{pair:?}");
            }
        }
    }

    #[test]
    fn each_mismatch_has_its_own_reason() {
        let enforce = |id, key| settings(HmacMode::Enforce, id, key);
        for (sender, receiver, error) in [
            (None, enforce(1, 1), AuthError::Unsigned),
            (enforce(1, 1), None, AuthError::Unexpected),
            (enforce(2, 1), enforce(1, 1), AuthError::UnknownKey(2)),
            (enforce(1, 2), enforce(1, 1), AuthError::BadSignature(1)),
            (enforce(1, 2), settings(HmacMode::ReceiveOnly, 1, 1), AuthError::BadSignature(1)),
        ] {
            assert_eq!(deliver(sender.as_ref(), receiver.as_ref()), Err(error));
        }
    }
}
