//! Fuzzes the verification of signed advertisements.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::conf::model::{AuthHmac, HmacKey, HmacMode};
use lvs_core::time::Time;
use vrrpd::protocol::auth_hmac::{Authenticator, Clocks, without_trailer};
use vrrpd::protocol::packet::{Auth, Packet, Version};
use vrrpd::protocol::validate::IpHeader;

fn settings(key: u8) -> AuthHmac {
    let key = HmacKey::parse(&[key; 32]).expect("32 bytes are a key");
    AuthHmac::new(7, key, HmacMode::Enforce, Some(Duration::from_secs(5)))
}

fn clocks() -> Clocks {
    Clocks { wall: Duration::from_secs(1_800_000_000), monotonic: Time::ZERO }
}

fn headers() -> [IpHeader; 2] {
    let v6 = |last| IpAddr::from([0xfe80, 0, 0, 0, 0, 0, 0, last]);
    [([192, 0, 2, 1].into(), [224, 0, 0, 18].into()), (v6(1), v6(2))].map(|(src, dst)| IpHeader {
        src,
        dst,
        ttl: 255,
    })
}

/// Checks that no input is accepted without the right key, or accepted twice, and that a signed message is recovered unchanged.
pub fn auth_hmac(payload: &[u8]) {
    let _ = HmacKey::parse(payload);
    let (own, other) = (settings(1), settings(2));
    for header in headers() {
        let _ = Packet::parse_with_trailer(payload, 28, header.src, header.dst);
        let mut receiver = Authenticator::default();
        let mut verify = |settings, payload: &[u8]| {
            receiver
                .verify(Some(settings), payload, header.src, clocks)
                .map(|verified| receiver.accept(verified))
        };
        assert!(verify(&other, payload).is_err(), "accepted with the wrong key");
        if verify(&own, payload).is_ok() {
            assert!(verify(&own, payload).is_err(), "accepted twice");
        } else if Packet::parse(payload, header.src, header.dst).is_ok() {
            let signed = sign(payload, header);
            verify(&own, &signed).expect("a signed message is accepted");
            let message = without_trailer(&signed, header.src, header.dst);
            let [sent, received] =
                [payload, &message].map(|bytes| Packet::parse(bytes, header.src, header.dst));
            assert_eq!(sent, received);
        }
    }
}

fn sign(message: &[u8], header: IpHeader) -> Vec<u8> {
    let mut signed = message.to_vec();
    Authenticator::default().signer(Some(&settings(1)), header.src, clocks)(&mut signed, header.dst);
    signed
}

/// Returns plain and signed advertisements of both versions and address families.
pub fn auth_hmac_seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for header in headers() {
        for version in [Version::V2, Version::V3] {
            let (interval, auth, vips) = (Duration::from_secs(1), Auth::None, &[header.src][..]);
            let mut message = Vec::new();
            Packet { version, vrid: 51, priority: 100, interval, auth, pseudo_header: true, vips }.emit(
                header.src,
                header.dst,
                &mut message,
            );
            seeds.extend([sign(&message, header), message]);
        }
    }
    seeds
}
