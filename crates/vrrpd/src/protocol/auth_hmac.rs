//! `auth_hmac`: HMAC-SHA256 signatures on advertisements, in the format of keepalived 2.4.
//!
//! Every received advertisement passes [`Authenticator::verify`] before it is parsed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use lvs_core::addr::Family;
use lvs_core::conf::model::{AuthHmac, HmacKey, HmacMode};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use sha2::Sha256;

use crate::protocol::packet::{self, CHECKSUM};

// Applies an instance's `auth_hmac` settings to the advertisements that it sends and receives.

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
        let settings = settings.filter(|settings| settings.mode != HmacMode::ReceiveOnly);
        let signature = settings.and_then(|settings| {
            let key = (settings.active_key, settings.keys.get(&settings.active_key)?);
            Some((key, self.replay.next(settings.time_window, clocks())))
        });
        move |message, dst| {
            if let Some((key, sequence)) = signature {
                append(message, key, sequence, src, dst);
            }
        }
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
        let (settings, signed) = match (settings, Signed::parse(payload, Family::of(src))) {
            (Some(settings), Some(signed)) => (settings, signed),
            (Some(settings), None) if settings.mode == HmacMode::Enforce => return Err(AuthError::Unsigned),
            (None, Some(_)) => return Err(AuthError::Unexpected),
            (_, None) => return Ok(Verified { fresh: None, is_tolerated: settings.is_some() }),
        };
        let id = signed.key_id();
        if !signed.is_signed_by(settings.keys.get(&id).ok_or(AuthError::UnknownKey(id))?, src) {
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

// The 28 bytes that follow a signed VRRP message. The layout was derived from captured packets of keepalived 2.4.3.
//
// ```text
// | type = 1 | key ID | 0 (2 bytes) | sequence (8 bytes) | first half of the HMAC-SHA256 (16 bytes) |
// ```

const TYPE_HMAC: u8 = 1;
const FIELDS_BYTES: usize = 12;
const TAG_BYTES: usize = 16;
const TRAILER_BYTES: usize = FIELDS_BYTES + TAG_BYTES;

/// A received message with a trailer that has not been verified yet.
struct Signed<'a> {
    message: &'a [u8],
    fields: &'a [u8; FIELDS_BYTES],
    tag: &'a [u8; TAG_BYTES],
}

impl<'a> Signed<'a> {
    /// Returns `None` unless the IP payload is a VRRP message followed by exactly one trailer.
    fn parse(payload: &'a [u8], family: Family) -> Option<Self> {
        let (message, trailer) = payload.split_at_checked(packet::declared_length(payload, family)?)?;
        let (fields, tag) = trailer.split_first_chunk::<FIELDS_BYTES>()?;
        (fields[0] == TYPE_HMAC).then_some(Self { message, fields, tag: tag.try_into().ok()? })
    }

    fn key_id(&self) -> u8 {
        self.fields[1]
    }

    fn sequence(&self) -> Sequence {
        let [_, _, _, _, sequence @ ..] = *self.fields;
        Sequence(u64::from_be_bytes(sequence))
    }

    /// Checks the signature in constant time.
    fn is_signed_by(&self, key: &HmacKey, src: IpAddr) -> bool {
        mac(key, src, self.message, self.fields).verify_truncated_left(self.tag).is_ok()
    }
}

/// Returns an IP payload as it would have been sent without a signature. It does not verify the signature.
pub fn without_trailer(payload: &[u8], src: IpAddr, dst: IpAddr) -> Cow<'_, [u8]> {
    let Some(signed) = Signed::parse(payload, Family::of(src)) else { return payload.into() };
    let mut message = Cow::from(signed.message);
    if src.is_ipv6() && packet::checksum(true, payload, src, dst) == 0 {
        set_ipv6_checksum(message.to_mut(), src, dst);
    }
    message
}

/// Appends the trailer to a complete VRRP message.
fn append(
    message: &mut Vec<u8>,
    (key_id, key): (u8, &HmacKey),
    sequence: Sequence,
    src: IpAddr,
    dst: IpAddr,
) {
    let mut fields = [TYPE_HMAC, key_id, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    fields[4..].copy_from_slice(&sequence.0.to_be_bytes());
    let tag = mac(key, src, message, &fields).finalize().into_bytes();
    message.extend(fields.iter().chain(&tag[..TAG_BYTES]));
    // The checksum covers the trailer over IPv6, but not over IPv4.
    if src.is_ipv6() {
        set_ipv6_checksum(message, src, dst);
    }
}

fn set_ipv6_checksum(bytes: &mut [u8], src: IpAddr, dst: IpAddr) {
    bytes[CHECKSUM].fill(0);
    let checksum = packet::checksum(true, bytes, src, dst);
    bytes[CHECKSUM].copy_from_slice(&checksum.to_be_bytes());
}

/// The destination is not signed, so one signature is valid for all unicast peers. The checksum and the tag count as zeros.
fn mac(key: &HmacKey, src: IpAddr, message: &[u8], fields: &[u8; FIELDS_BYTES]) -> Hmac<Sha256> {
    let (family, address) = match src {
        IpAddr::V4(address) => (4, u128::from(address.to_bits()) << 96),
        IpAddr::V6(address) => (6, address.to_bits()),
    };
    let (version, vrid) = (message[0] >> 4, message[1]);
    Hmac::<Sha256>::new_from_slice(key.expose())
        .expect("HMAC accepts keys of any length")
        .chain_update([family, version, vrid, 0])
        .chain_update(address.to_be_bytes())
        .chain_update(&message[..CHECKSUM.start])
        .chain_update([0; 2])
        .chain_update(&message[CHECKSUM.end..])
        .chain_update(fields)
        .chain_update([0; TAG_BYTES])
}

// Sequence numbers: chooses those that this router sends, and rejects replayed ones.
//
// A sequence number is a timestamp. If this host's clock is stepped, its peers may still be on the old time, and rejecting each
// other would leave two masters. The time from before a step therefore keeps running on the monotonic clock. The router uses it
// for as long as its peers do.

/// One reading of the wall clock and the monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// The time since 1970.
    pub wall: Duration,
    /// The monotonic clock.
    pub monotonic: Time,
}

impl Clocks {
    /// Reads the clocks.
    pub fn now() -> Self {
        Self { wall: clock::unix(), monotonic: clock::now() }
    }
}

/// Unix seconds (32 bits), a binary fraction of a second (16 bits) and a counter for ties (16 bits).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sequence(u64);

/// Converts to the unit of sequence numbers, 2^-32 s. The seconds wrap in 2106.
fn ticks(time: Duration) -> u64 {
    time.as_secs() << 32 | ((u64::from(time.subsec_nanos()) << 16) / 1_000_000_000) << 16
}

impl Sequence {
    /// Returns the signed distance from `other` to `self`, in serial number arithmetic (RFC 1982).
    fn minus(self, other: Self) -> i64 {
        self.0.wrapping_sub(other.0) as i64
    }

    fn is_after(self, other: Self) -> bool {
        self.minus(other) > 0
    }

    fn is_within(self, window: Duration, other: Self) -> bool {
        self.minus(other).unsigned_abs() <= ticks(window)
    }

    fn seconds_after(self, other: Self) -> i64 {
        self.minus(other) / (1 << 32)
    }
}

/// A setting of the wall clock, stored as its offset from the monotonic clock so that it outlasts a clock step.
#[derive(Clone, Copy, Debug)]
struct Timebase(u64);

impl Timebase {
    fn of(clocks: Clocks) -> Self {
        Self(ticks(clocks.wall).wrapping_sub(ticks(clocks.monotonic.since(Time::ZERO))))
    }

    fn at(self, now: Time) -> Sequence {
        Sequence(self.0.wrapping_add(ticks(now.since(Time::ZERO))))
    }
}

/// The sequence numbers seen from one sender. Only validly signed packets count, which bounds the number of senders.
#[derive(Clone, Copy, Debug, Default)]
struct Sender {
    accepted: Option<Sequence>,
    /// The highest sequence number seen, including those of packets that were rejected as stale.
    highest: Option<Sequence>,
}

/// The proof that a packet has passed [`ReplayGuard::check`].
#[derive(Clone, Copy, Debug)]
struct Fresh {
    src: IpAddr,
    sequence: Sequence,
    current: Timebase,
    before_step: Option<Timebase>,
    /// The sender's clock offset, if it exceeds half the window.
    skew_secs: Option<i64>,
}

/// The anti-replay state of one instance. A `window` of `None` means `anti_replay monotonic`.
#[derive(Debug, Default)]
struct ReplayGuard {
    last_sent: Option<Sequence>,
    senders: BTreeMap<IpAddr, Sender>,
    current: Option<Timebase>,
    /// The wall clock's settings before the first and the latest clock step that no peer's packet has confirmed.
    /// A backup sends nothing, so its clock may still match either.
    before_steps: [Option<Timebase>; 2],
    /// The earlier wall clock setting that the last accepted packet matched. `None` if it matched the current one.
    peer_time: Option<Timebase>,
}

impl ReplayGuard {
    /// Returns the sequence number for the next advertisement.
    fn next(&mut self, window: Option<Duration>, clocks: Clocks) -> Sequence {
        let wall = Sequence(ticks(clocks.wall));
        self.before_steps = self.times_before_steps(window, clocks);
        self.current = Some(Timebase::of(clocks));
        let now = self.peer_time.filter(|_| window.is_some()).map_or(wall, |old| old.at(clocks.monotonic));
        // A number that is more than the window ahead would be rejected, so the sequence restarts from the clock.
        let last = self.last_sent.filter(|last| !now.is_after(*last));
        let last = last.filter(|last| window.is_none_or(|window| last.is_within(window, now)));
        *self.last_sent.insert(last.map_or(now, |last| Sequence(last.0.wrapping_add(1))))
    }

    /// Checks that a validly signed packet is neither a replay nor outside the time window.
    fn check(
        &self,
        src: IpAddr,
        sequence: Sequence,
        window: Option<Duration>,
        clocks: Clocks,
    ) -> Result<Fresh, AuthError> {
        let wall = Sequence(ticks(clocks.wall));
        let sender = self.senders.get(&src).copied().unwrap_or_default();
        let matches = |n: Sequence, now| window.is_none_or(|window| n.is_within(window, now));
        let offset_secs = sequence.seconds_after(wall);
        let before_step = if matches(sequence, wall) {
            // A number outside the window no longer counts, or a sender whose clock was corrected would stay locked out.
            if sender.accepted.is_some_and(|last| matches(last, wall) && !sequence.is_after(last)) {
                return Err(AuthError::Replayed);
            }
            None
        } else {
            let is_unseen = sender.highest.is_none_or(|highest| sequence.is_after(highest));
            let mut old = self.times_before_steps(window, clocks).into_iter().flatten();
            let old = old.find(|old| is_unseen && matches(sequence, old.at(clocks.monotonic)));
            Some(old.ok_or(AuthError::Stale { offset_secs, sequence })?)
        };
        let is_skewed = window.is_some_and(|window| !sequence.is_within(window / 2, wall));
        let skew_secs = is_skewed.then_some(offset_secs);
        Ok(Fresh { src, sequence, current: Timebase::of(clocks), before_step, skew_secs })
    }

    fn accept(&mut self, fresh: Fresh) {
        self.record_seen(fresh.src, fresh.sequence);
        self.senders.entry(fresh.src).or_default().accepted = Some(fresh.sequence);
        (self.current, self.peer_time) = (Some(fresh.current), fresh.before_step);
        self.before_steps = [fresh.before_step, None];
    }

    fn record_seen(&mut self, src: IpAddr, sequence: Sequence) {
        let highest = &mut self.senders.entry(src).or_default().highest;
        *highest = highest.filter(|highest| highest.is_after(sequence)).or(Some(sequence));
    }

    fn times_before_steps(&self, window: Option<Duration>, clocks: Clocks) -> [Option<Timebase>; 2] {
        let wall = Sequence(ticks(clocks.wall));
        let has_stepped = |last: &Timebase| {
            window.is_some_and(|window| !last.at(clocks.monotonic).is_within(window / 2, wall))
        };
        let (stepped, [first, latest]) = (self.current.filter(has_stepped), self.before_steps);
        [first.or(stepped), stepped.or(latest)]
    }
}

#[cfg(test)]
mod tests {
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

    /// Packets of keepalived 2.4.3 with key 7, which is the bytes 0 to 31.
    const VECTORS: [(&str, &str, &str); 2] = [
        (
            "192.0.2.1",
            "224.0.0.18",
            "2133c80100015465c00002640000000000000000\
             010700006b2f4c12d5830000617cb072998b608c663d9d79e71d7602",
        ),
        (
            "2001:db8::1",
            "2001:db8::2",
            "3136c801006469c120010db8000000000000000000000100\
             010700006b2f4c132439000059b3407b0f0472455e04941847ecdfcb",
        ),
    ];

    fn vectors() -> [(IpAddr, IpAddr, Vec<u8>); 2] {
        VECTORS.map(|(src, dst, hex)| {
            let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
            (src.parse().unwrap(), dst.parse().unwrap(), bytes.collect())
        })
    }

    fn key() -> HmacKey {
        HmacKey::parse(&(0..32).collect::<Vec<u8>>()).unwrap()
    }

    #[test]
    fn keepaliveds_packets_are_verified_and_reproduced() {
        for (src, dst, bytes) in vectors() {
            let signed = Signed::parse(&bytes, Family::of(src)).unwrap();
            assert!(signed.key_id() == 7 && signed.is_signed_by(&key(), src), "{src}");
            let mut message = without_trailer(&bytes, src, dst).into_owned();
            assert_eq!(Packet::parse(&message, src, dst).unwrap().priority, 200);
            append(&mut message, (7, &key()), signed.sequence(), src, dst);
            assert_eq!(message, bytes);
        }
    }

    #[test]
    fn any_changed_bit_or_source_invalidates_a_packet() {
        for (src, dst, bytes) in vectors() {
            let is_valid = |bytes: &[u8], src| {
                let signed = Signed::parse(bytes, Family::of(src)).filter(|s| s.is_signed_by(&key(), src));
                signed.is_some() && Packet::parse_with_trailer(bytes, TRAILER_BYTES, src, dst).is_ok()
            };
            assert!(is_valid(&bytes, src) && !is_valid(&bytes, dst));
            for bit in 0..8 * bytes.len() {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert!(!is_valid(&changed, src), "{src}: bit {bit}");
            }
        }
    }

    const WINDOW: Option<Duration> = Some(Duration::from_secs(5));
    const PEER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const START: i64 = 1_800_000_000;

    impl ReplayGuard {
        fn receive(
            &mut self,
            src: IpAddr,
            sequence: Sequence,
            window: Option<Duration>,
            clocks: Clocks,
        ) -> Result<Option<i64>, AuthError> {
            let result = self.check(src, sequence, window, clocks);
            self.record_seen(src, sequence);
            result.inspect(|fresh| self.accept(*fresh)).map(|fresh| fresh.skew_secs)
        }
    }

    /// The clocks after `second` seconds on a host whose wall clock is wrong by `offset` seconds.
    fn clocks(second: i64, offset: i64) -> Clocks {
        let duration = |seconds: i64| Duration::from_secs(seconds.try_into().unwrap());
        Clocks { wall: duration(START + second + offset), monotonic: Time::ZERO + duration(second) }
    }

    fn stamp(second: i64, offset: i64) -> Sequence {
        Sequence(ticks(clocks(second, offset).wall))
    }

    #[test]
    fn numbers_must_grow_and_lie_within_the_window() {
        let mut guard = ReplayGuard::default();
        let mut check = |sequence| guard.receive(PEER, sequence, WINDOW, clocks(100, 0));
        assert_eq!(
            check(stamp(100, -6)),
            Err(AuthError::Stale { offset_secs: -6, sequence: stamp(100, -6) })
        );
        assert_eq!(check(stamp(100, 6)), Err(AuthError::Stale { offset_secs: 6, sequence: stamp(100, 6) }));
        assert_eq!(check(stamp(100, -4)), Ok(Some(-4)));
        assert_eq!(check(stamp(100, 0)), Ok(None));
        assert_eq!([check(stamp(100, 0)), check(stamp(99, 0))], [Err(AuthError::Replayed); 2]);
    }

    #[test]
    fn monotonic_mode_ignores_clocks_and_their_steps() {
        let (mut sender, mut receiver) = (ReplayGuard::default(), ReplayGuard::default());
        let first = sender.next(None, clocks(0, 9999));
        let second = sender.next(None, clocks(1, -9999));
        let results = [first, second, first].map(|n| receiver.receive(PEER, n, None, clocks(2, 0)));
        assert_eq!(results, [Ok(None), Ok(None), Err(AuthError::Replayed)]);
    }

    #[test]
    fn numbers_survive_the_wrap_of_the_seconds() {
        let (mut sender, mut receiver) = (ReplayGuard::default(), ReplayGuard::default());
        for second in 0..4 {
            let now = clocks(second, (1 << 32) - START - 2);
            assert_eq!(receiver.receive(PEER, sender.next(WINDOW, now), WINDOW, now), Ok(None));
        }
    }

    /// Simulates a pair for a minute and returns the number of seconds with two masters.
    /// `offsets` gives the clock errors of the master and the backup at each second.
    fn seconds_with_two_masters(offsets: impl Fn(i64) -> (i64, i64)) -> usize {
        let (mut master, mut backup, mut last_accepted) = (ReplayGuard::default(), ReplayGuard::default(), 0);
        let has_two_masters = |second: &i64| {
            let (on_master, on_backup) = offsets(*second);
            let (on_master, on_backup) = (clocks(*second, on_master), clocks(*second, on_backup));
            if backup.receive(PEER, master.next(WINDOW, on_master), WINDOW, on_backup).is_ok() {
                last_accepted = *second;
            }
            let has_taken_over = second - last_accepted > 3;
            if has_taken_over {
                let _ = master.receive(PEER, backup.next(WINDOW, on_backup), WINDOW, on_master);
            }
            has_taken_over
        };
        (0..60).filter(has_two_masters).count()
    }

    #[test]
    fn no_clock_step_leaves_two_masters_for_longer_than_the_window() {
        let periods = [0..0, 10..12, 10..30, 10..60, 20..60];
        for step in [-86_400, -6, -4, 4, 6, 86_400] {
            for (master, backup) in periods.iter().flat_map(|a| periods.iter().map(move |b| (a, b))) {
                let offset =
                    |period: &std::ops::Range<i64>, second| step * i64::from(period.contains(&second));
                let seconds = seconds_with_two_masters(|s| (offset(master, s), offset(backup, s)));
                assert!(seconds <= 5, "{seconds} s after a step of {step} during {master:?} and {backup:?}");
            }
        }
    }

    #[test]
    fn a_clock_step_does_not_revive_packets_that_were_seen_before() {
        let mut guard = ReplayGuard::default();
        let recorded = stamp(0, 0);
        guard.next(WINDOW, clocks(0, -100));
        assert!(guard.receive(PEER, recorded, WINDOW, clocks(0, -100)).is_err());
        // The clock is corrected. 100 s later, the time from before the step reaches the recorded packet.
        assert!(guard.receive(PEER, recorded, WINDOW, clocks(100, 0)).is_err());
    }
}
