use proptest::prelude::*;

use super::*;

const SRC4: &str = "192.168.15.100";
const GROUP4: &str = "224.0.0.18";

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn emitted(packet: &Packet<&[IpAddr]>, src: IpAddr, dst: IpAddr) -> Vec<u8> {
    let mut out = vec![0xa5; 3];
    packet.emit(src, dst, &mut out);
    out.split_off(3)
}

/// Captured from keepalived 2.2.7: VRID 51, priority 100, PASS `your_password`, VIP 192.168.15.111.
const V2_INET: [u8; 20] =
    [0x21, 51, 100, 1, 1, 1, 0xf9, 0xec, 192, 168, 15, 111, b'y', b'o', b'u', b'r', b'_', b'p', b'a', b's'];

#[test]
fn v2_with_password_matches_keepalived() {
    let vips = [ip("192.168.15.111")];
    let packet = Packet {
        version: Version::V2,
        vrid: 51,
        priority: 100,
        interval: Duration::from_secs(1),
        auth: Auth::Pass(*b"your_pas"),
        pseudo_header: false,
        vips: &vips[..],
    };
    assert_eq!(emitted(&packet, ip(SRC4), ip(GROUP4)), V2_INET);
    let parsed = Packet::parse(&V2_INET, ip(SRC4), ip(GROUP4)).unwrap();
    assert_eq!(parsed.auth, packet.auth);
    assert_eq!(parsed.vips.iter().collect::<Vec<_>>(), vips);
    // The VRRPv2 checksum has no pseudo-header, so the IP addresses do not matter.
    assert!(Packet::parse(&V2_INET, ip("10.9.9.9"), ip("10.1.1.1")).is_ok());
}

#[test]
fn each_defect_has_its_own_error() {
    let with = |change: fn(&mut Vec<u8>)| {
        let mut bytes = V2_INET.to_vec();
        change(&mut bytes);
        Packet::parse(&bytes, ip(SRC4), ip(GROUP4)).map(|_| ()).unwrap_err()
    };
    assert_eq!(with(|b| b.truncate(7)), Malformed::Short { have: 7, need: 8 });
    assert_eq!(with(|b| b.truncate(19)), Malformed::Short { have: 19, need: 20 });
    assert_eq!(with(|b| b.push(0)), Malformed::Long { have: 21, need: 20 });
    assert_eq!(with(|b| b[3] = 2), Malformed::Short { have: 20, need: 24 });
    assert_eq!(with(|b| b[0] = 0x41), Malformed::Version(4));
    assert_eq!(with(|b| b[0] = 0x22), Malformed::Type(2));
    assert_eq!(with(|b| b[2] = 101), Malformed::Checksum);
    let mut no_vrid = V2_INET;
    no_vrid[1] = 0;
    no_vrid[6..8].copy_from_slice(&(0xf9ec_u16 + 51).to_be_bytes());
    assert_eq!(Packet::parse(&no_vrid, ip(SRC4), ip(GROUP4)), Err(Malformed::Vrid));
}

/// The packet has a CARP header (version 2, type 1, vhid 51, advskew 0, 7 words, demotion, advbase, checksum),
/// followed by a counter and a digest.
#[test]
fn carp_is_recognized() {
    let mut carp = [0x5a; 36];
    carp[..8].copy_from_slice(&[0x21, 51, 0, 7, 0, 1, 0x12, 0x34]);
    for src in [SRC4, "fe80::2"] {
        let error = Packet::parse(&carp, ip(src), ip(GROUP4)).map(|_| ()).unwrap_err();
        assert_eq!(error, Malformed::Carp(51));
    }
    // A VRRPv3 packet with seven addresses, truncated after five.
    carp[0] = 0x31;
    assert_eq!(
        Packet::parse(&carp[..28], ip(SRC4), ip(GROUP4)),
        Err(Malformed::Short { have: 28, need: 36 })
    );
}

/// The expected bytes were captured from keepalived 2.2.7 and 2.3.3 with `version 2` in an IPv6 instance.
#[test]
fn version_2_over_ipv6_has_no_password() {
    let (src, dst) = (ip("fe80::e85c:24ff:fe0d:5314"), ip("ff02::12"));
    let vips = [ip("fe80::1"), ip("2001:db8::1")];
    let packet = Packet {
        version: Version::V2,
        vrid: 41,
        priority: 200,
        interval: Duration::from_secs(1),
        auth: Auth::None,
        pseudo_header: true,
        vips: &vips[..],
    };
    let bytes = emitted(&packet, src, dst);
    assert_eq!(bytes[..8], [0x21, 41, 200, 2, 0, 1, 0x8d, 0xea]);
    assert_eq!(bytes.len(), 8 + 2 * 16);
    assert_eq!(Packet::parse(&bytes, src, dst).unwrap().version, Version::V2);
}

/// Captured from keepalived 2.2.7 with an interval of 0.5 s, sent from fe80::60d1:68ff:fe5c:2e2f and 192.168.15.100.
const V3_INET6: [u8; 40] = [
    0x31, 0x34, 0x64, 0x02, 0x00, 0x32, 0x48, 0xbf, 0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1,
    0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0x11,
];
const V3_INET: [u8; 16] =
    [0x31, 0x35, 0x64, 0x02, 0x00, 0x32, 0x19, 0xc2, 192, 168, 15, 113, 192, 168, 15, 114];

#[test]
fn v3_matches_keepalived() {
    let ipv6 = [ip("fe80::1:1"), ip("2001:db8::111")];
    let ipv4 = [ip("192.168.15.113"), ip("192.168.15.114")];
    let cases = [
        (52, &ipv6, "fe80::60d1:68ff:fe5c:2e2f", "ff02::12", &V3_INET6[..]),
        (53, &ipv4, SRC4, GROUP4, &V3_INET[..]),
    ];
    for (vrid, vips, src, dst, bytes) in cases {
        let interval = Duration::from_millis(500);
        let (version, auth, pseudo_header) = (Version::V3, Auth::None, true);
        let packet = Packet { version, vrid, priority: 100, interval, auth, pseudo_header, vips: &vips[..] };
        assert_eq!(emitted(&packet, ip(src), ip(dst)), bytes);
        assert_eq!(Packet::parse(bytes, ip(src), ip(dst)).unwrap().interval, interval);
    }
}

/// The packet was captured from keepalived 2.3.3 at 192.0.2.2 with `v3_checksum_as_v2`.
#[test]
fn version_3_over_ipv4_is_read_with_either_checksum() {
    let bytes = [0x31, 11, 255, 1, 0, 100, 0x0d, 0x85, 192, 0, 2, 9];
    let packet = Packet::parse(&bytes, ip("192.0.2.2"), ip(GROUP4)).unwrap();
    assert!(!packet.pseudo_header);
    let vips: Vec<IpAddr> = packet.vips.iter().collect();
    let Packet { version, vrid, priority, interval, auth, pseudo_header, .. } = packet;
    let again = Packet { version, vrid, priority, interval, auth, pseudo_header, vips: &vips[..] };
    assert_eq!(emitted(&again, ip("192.0.2.2"), ip(GROUP4)), bytes);
    let with_pseudo_header = emitted(&Packet { pseudo_header: true, ..again }, ip("192.0.2.2"), ip(GROUP4));
    assert!(Packet::parse(&with_pseudo_header, ip("192.0.2.2"), ip(GROUP4)).unwrap().pseudo_header);
}

#[test]
fn v3_checksum_covers_the_pseudo_header() {
    let vips = [ip("fe80::5"), ip("2001:db8::5")];
    let packet = Packet {
        version: Version::V3,
        vrid: 7,
        priority: 150,
        interval: Duration::from_millis(100),
        auth: Auth::None,
        pseudo_header: true,
        vips: &vips[..],
    };
    let (src, dst) = (ip("fe80::1"), ip("ff02::12"));
    let bytes = emitted(&packet, src, dst);
    assert_eq!(bytes.len(), 40);
    assert!(Packet::parse(&bytes, src, dst).is_ok());
    assert_eq!(Packet::parse(&bytes, ip("fe80::2"), dst).map(|_| ()), Err(Malformed::Checksum));
}

fn any_packet() -> impl Strategy<Value = (Packet<()>, Vec<IpAddr>, IpAddr, IpAddr)> {
    let common = (1_u8.., any::<u8>(), any::<bool>(), any::<[u8; 8]>(), 0_usize..=255, any::<u16>());
    common.prop_flat_map(|(vrid, priority, is_ipv6, pass, count, interval)| {
        let addr = if is_ipv6 {
            any::<Ipv6Addr>().prop_map(IpAddr::V6).boxed()
        } else {
            any::<Ipv4Addr>().prop_map(IpAddr::V4).boxed()
        };
        let v2 = !is_ipv6 && interval % 2 == 0;
        let packet = Packet {
            version: if v2 { Version::V2 } else { Version::V3 },
            vrid,
            priority,
            interval: if v2 {
                Duration::from_secs(u64::from(interval) % 256)
            } else {
                Duration::from_millis(u64::from(interval) % 4096 * 10)
            },
            auth: if v2 && interval % 4 == 0 { Auth::Pass(pass) } else { Auth::None },
            pseudo_header: !v2,
            vips: (),
        };
        (Just(packet), proptest::collection::vec(addr.clone(), count), addr.clone(), addr)
    })
}

proptest! {
    #[test]
    fn packets_round_trip((p, vips, src, dst) in any_packet()) {
        let Packet { version, vrid, priority, interval, auth, pseudo_header, .. } = p;
        let bytes = emitted(&Packet { version, vrid, priority, interval, auth, pseudo_header, vips: &vips[..] }, src, dst);
        let back = Packet::parse(&bytes, src, dst).unwrap();
        let head = Packet {
            version: back.version, vrid: back.vrid, priority: back.priority,
            interval: back.interval, auth: back.auth, pseudo_header: back.pseudo_header, vips: (),
        };
        prop_assert_eq!(head, p);
        prop_assert_eq!(back.vips.iter().collect::<Vec<_>>(), vips);
    }

    #[test]
    fn parse_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..300), is_ipv6: bool) {
        let (src, dst) = if is_ipv6 { (ip("fe80::1"), ip("ff02::12")) } else { (ip(SRC4), ip(GROUP4)) };
        if let Ok(p) = Packet::parse(&bytes, src, dst) {
            prop_assert_eq!(p.vips.iter().count(), p.vips.len());
        }
    }

    #[test]
    fn bit_flip_is_detected((p, vips, src, dst) in any_packet(), bit in any::<proptest::sample::Index>()) {
        let Packet { version, vrid, priority, interval, auth, pseudo_header, .. } = p;
        let mut bytes = emitted(&Packet { version, vrid, priority, interval, auth, pseudo_header, vips: &vips[..] }, src, dst);
        let bit = bit.index(bytes.len() * 8);
        bytes[bit / 8] ^= 1 << (bit % 8);
        // By chance, the checksum may be valid for the variant without the pseudo-header.
        prop_assert!(!Packet::parse(&bytes, src, dst).is_ok_and(|p| p.pseudo_header == pseudo_header));
    }
}
