use super::*;

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn advert_filter() -> AdvertFilter {
    AdvertFilter {
        version: Version::V2,
        advert_interval: Duration::from_secs(1),
        auth: Auth::Pass(*b"your_pas"),
        vips: vec![ip("192.168.15.111")],
        peers: Vec::new(),
        check_source: false,
        old_checksum_group: None,
    }
}

fn multicast() -> IpHeader {
    IpHeader { src: ip("192.168.15.100"), dst: ip("224.0.0.18"), ttl: 255 }
}

/// Builds a packet that matches `advert_filter`, applies `change`, and returns the result of validating it.
fn validate(
    advert_filter: &AdvertFilter,
    header: IpHeader,
    change: impl Fn(&mut Packet<&[IpAddr]>),
) -> Result<Advert, Reject> {
    let mut packet = Packet {
        version: advert_filter.version,
        vrid: 51,
        priority: 100,
        interval: advert_filter.advert_interval,
        auth: advert_filter.auth,
        pseudo_header: true,
        vips: &advert_filter.vips[..],
    };
    change(&mut packet);
    let mut bytes = Vec::new();
    packet.emit(header.src, header.dst, &mut bytes);
    advert_filter.check(&Packet::parse(&bytes, header.src, header.dst)?, header, Some(ip("192.168.15.101")))
}

#[test]
fn matching_advertisement_is_accepted() {
    let want = Advert { src: ip("192.168.15.100"), priority: 100, interval: Duration::from_secs(1) };
    assert_eq!(validate(&advert_filter(), multicast(), |_| ()), Ok(want));
}

#[test]
fn mismatches_are_rejected_with_their_reason() {
    let filter = advert_filter();
    let two = Duration::from_secs(2);
    assert_eq!(validate(&filter, IpHeader { ttl: 254, ..multicast() }, |_| ()), Err(Reject::Ttl(254)));
    assert_eq!(validate(&filter, multicast(), |p| p.auth = Auth::Pass(*b"his_pass")), Err(Reject::Password));
    assert_eq!(
        validate(&filter, multicast(), |p| p.auth = Auth::None),
        Err(Reject::AuthType { theirs: 0, ours: 1 })
    );
    assert_eq!(
        validate(&filter, multicast(), |p| p.auth = Auth::Other(2)),
        Err(Reject::AuthType { theirs: 2, ours: 1 })
    );
    assert_eq!(
        validate(&filter, multicast(), |p| p.interval = two),
        Err(Reject::Interval { theirs: two, ours: filter.advert_interval })
    );
    assert_eq!(
        validate(&filter, multicast(), |p| p.version = Version::V3),
        Err(Reject::Version { theirs: Version::V3, ours: Version::V2 })
    );
    assert_eq!(
        validate(&filter, IpHeader { src: ip("192.168.15.101"), ..multicast() }, |_| ()),
        Err(Reject::OwnAddress)
    );
    let unicast = IpHeader { dst: ip("192.168.15.101"), ..multicast() };
    assert_eq!(validate(&filter, unicast, |_| ()), Err(Reject::NotPeer));
}

#[test]
fn v3_accepts_any_interval() {
    let filter = AdvertFilter { version: Version::V3, auth: Auth::None, ..advert_filter() };
    let slow = Duration::from_secs(7);
    assert_eq!(validate(&filter, multicast(), |p| p.interval = slow).map(|a| a.interval), Ok(slow));
}

#[test]
fn v2_router_over_ipv6_accepts_both_versions() {
    let filter = AdvertFilter { auth: Auth::Other(1), vips: vec![ip("fe80::9")], ..advert_filter() };
    let header = IpHeader { src: ip("fe80::1"), dst: ip("ff02::12"), ttl: 255 };
    assert!(validate(&filter, header, |_| ()).is_ok());
    assert!(
        validate(&filter, header, |p| (p.version, p.interval) = (Version::V3, Duration::from_millis(500)))
            .is_ok()
    );
    assert_eq!(
        validate(&filter, header, |p| p.auth = Auth::None),
        Err(Reject::AuthType { theirs: 0, ours: 1 })
    );
    let v3_filter = AdvertFilter { version: Version::V3, auth: Auth::None, ..filter };
    assert!(matches!(validate(&v3_filter, header, |p| p.version = Version::V2), Err(Reject::Version { .. })));
}

#[test]
fn unicast_peers_have_their_own_ttl_range() {
    let peer = Peer { addr: ip("192.168.15.100"), min_ttl: 60, max_ttl: 64 };
    let mut filter = AdvertFilter { peers: vec![peer], ..advert_filter() };
    let header = |src, ttl| IpHeader { src: ip(src), dst: ip("192.168.15.101"), ttl };
    assert!(validate(&filter, header("192.168.15.100", 64), |_| ()).is_ok());
    assert_eq!(validate(&filter, header("192.168.15.100", 65), |_| ()), Err(Reject::PeerTtl(65)));
    assert!(validate(&filter, header("10.0.0.9", 3), |_| ()).is_ok());
    assert_eq!(validate(&filter, multicast(), |_| ()), Err(Reject::Group(ip("224.0.0.18"))));
    filter.check_source = true;
    assert_eq!(validate(&filter, header("10.0.0.9", 64), |_| ()), Err(Reject::NotPeer));
}

#[test]
fn old_checksum_is_accepted_only_for_configured_unicast() {
    let peer = Peer { addr: ip("192.168.15.100"), min_ttl: 0, max_ttl: 255 };
    let group = ip("224.0.0.18");
    let filter = AdvertFilter {
        version: Version::V3,
        auth: Auth::None,
        peers: vec![peer],
        old_checksum_group: Some(group),
        ..advert_filter()
    };
    let header = IpHeader { dst: ip("192.168.15.101"), ..multicast() };
    // Captured from keepalived 2.2.7 with old_unicast_checksum: source 192.168.200.1, VRID 51, priority 150, 1 s.
    let bytes = [0x31, 51, 150, 1, 0, 100, 0x46, 0x74, 192, 168, 200, 16];
    let from = IpHeader { src: ip("192.168.200.1"), dst: ip("192.168.200.2"), ..header };
    assert_eq!(Packet::parse(&bytes, from.src, from.dst).map(|_| ()), Err(Malformed::Checksum));
    assert_eq!(filter.parse_old_checksum(&bytes, from).map(|p| p.priority), Some(150));
    assert!(filter.parse_old_checksum(&bytes, IpHeader { src: ip("192.168.200.9"), ..from }).is_none());
    assert!(filter.parse_old_checksum(&bytes, IpHeader { dst: group, ..from }).is_none());
    assert!(AdvertFilter { old_checksum_group: None, ..filter }.parse_old_checksum(&bytes, from).is_none());
}

#[test]
fn different_address_list_is_detected_but_accepted() {
    let filter = advert_filter();
    for (vips, differ) in [(vec!["192.168.15.111"], false), (vec![], true), (vec!["192.168.15.112"], true)] {
        let vips: Vec<IpAddr> = vips.into_iter().map(ip).collect();
        let packet = Packet {
            version: filter.version,
            vrid: 51,
            priority: 100,
            interval: filter.advert_interval,
            auth: filter.auth,
            pseudo_header: true,
            vips: &vips[..],
        };
        let mut bytes = Vec::new();
        packet.emit(multicast().src, multicast().dst, &mut bytes);
        let packet = Packet::parse(&bytes, multicast().src, multicast().dst).unwrap();
        assert_eq!(filter.has_other_vips(&packet), differ);
        assert!(filter.check(&packet, multicast(), None).is_ok());
    }
}

#[test]
fn every_kind_of_reject_has_a_name() {
    let v = Version::V2;
    let (t, z) = (Duration::ZERO, 0);
    let all = [
        Reject::Malformed(Malformed::Short { have: 0, need: 0 }),
        Reject::Malformed(Malformed::Long { have: 0, need: 0 }),
        Reject::Malformed(Malformed::Version(z)),
        Reject::Malformed(Malformed::Type(z)),
        Reject::Malformed(Malformed::Checksum),
        Reject::Malformed(Malformed::Vrid),
        Reject::Ttl(z),
        Reject::PeerTtl(z),
        Reject::NotPeer,
        Reject::OwnAddress,
        Reject::Version { theirs: v, ours: v },
        Reject::Interval { theirs: t, ours: t },
        Reject::AuthType { theirs: z, ours: z },
        Reject::Password,
        Reject::Group(ip("224.0.0.18")),
        Reject::Malformed(Malformed::Carp(z)),
        Reject::Forged,
        Reject::Repeated { number: 1, last: 1 },
        Reject::Foreign,
        AuthError::Unexpected.into(),
        AuthError::Unsigned.into(),
        AuthError::UnknownKey(z).into(),
        AuthError::BadSignature(z).into(),
        AuthError::Stale { offset_secs: 0, sequence: Default::default() }.into(),
        AuthError::Replayed.into(),
    ];
    let kinds: Vec<usize> = all.iter().map(Reject::kind).collect();
    assert_eq!(kinds, (0..Reject::KINDS.len()).collect::<Vec<_>>());
}
