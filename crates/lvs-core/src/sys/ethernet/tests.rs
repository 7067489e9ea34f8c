use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use proptest::prelude::*;

use pnet::packet::Packet;
use pnet::packet::arp::ArpOperations;
use pnet::packet::icmpv6::{self, Icmpv6Packet};
use pnet::packet::ipv4::{self, Ipv4Packet};
use pnet::packet::tcp::{self, TcpFlags, TcpPacket};

use super::arp_ndp::arp;
use super::*;
use crate::addr::Mac;
use crate::sys::socket::raw::Route;

const OWN: Mac = Mac([2, 0, 0xc0, 0xa8, 0x0f, 0x64]);

#[test]
fn an_arp_probe_has_no_sender_address() {
    let frame = address_probe(OWN, "192.168.15.111".parse().unwrap());
    let want = "ffffffffffff0200c0a80f6408060001080006040001\
                0200c0a80f640000000000000000 0000c0a80f6f";
    assert_eq!(hex::encode(&frame), want.replace(' ', ""));
    assert_eq!(parse(&frame), None, "a probe claims nothing");
}

#[test]
fn arp_request_carries_sender_address() {
    let frame = request(OWN, "192.168.15.100".parse().unwrap(), "192.168.15.102".parse().unwrap());
    let want = "ffffffffffff0200c0a80f6408060001080006040001\
                0200c0a80f64c0a80f64000000000000c0a80f66";
    assert_eq!(hex::encode(&frame), want);
}

#[test]
fn announcements_claim_the_address() {
    let addr: IpAddr = "192.168.15.111".parse().unwrap();
    let frames = announcements(OWN, addr);
    assert_eq!(frames.len(), 2);
    for frame in frames {
        assert_eq!(parse(&frame), Some(ParsedFrame::Claim { addr, mac: OWN, answer: false }));
    }
    let addr: IpAddr = "2001:db8::111".parse().unwrap();
    let [frame] = announcements(OWN, addr).try_into().unwrap();
    assert_eq!(parse(&frame), Some(ParsedFrame::Claim { addr, mac: OWN, answer: true }));
    assert_eq!(hex::encode(&frame[..6]), "333300000001");
}

#[test]
fn solicitation_goes_to_solicited_node_group() {
    let frame = address_probe(OWN, "2001:db8::1:2345".parse().unwrap());
    assert_eq!(hex::encode(&frame[..14]), "3333ff0123450200c0a80f6486dd");
    // Next header, hop limit, unspecified source, solicited-node group.
    assert_eq!(hex::encode(&frame[20..22]), "3aff");
    assert_eq!(hex::encode(&frame[22..54]), format!("{}ff0200000000000000000001ff012345", "00".repeat(16)));
    let packet = Icmpv6Packet::new(&frame[54..]).unwrap();
    let group = Ipv6Addr::from(<[u8; 16]>::try_from(&frame[38..54]).unwrap());
    assert_eq!(packet.get_checksum(), icmpv6::checksum(&packet, &Ipv6Addr::UNSPECIFIED, &group));
}

#[test]
fn arp_reply_differs_from_gratuitous_arp() {
    let reply =
        arp(OWN, ArpOperations::Reply, Ipv4Addr::new(10, 0, 0, 1), (Mac::default(), Ipv4Addr::UNSPECIFIED));
    let want = ParsedFrame::Claim { addr: "10.0.0.1".parse().unwrap(), mac: OWN, answer: true };
    assert_eq!(parse(&reply), Some(want));
}

fn path(from: &str, to: &str) -> Path {
    Path { own: OWN, mac: Mac([2, 0, 0, 0, 0, 9]), from: from.parse().unwrap(), to: to.parse().unwrap() }
}

#[test]
fn syn_goes_to_real_server_mac_and_vip() {
    let path = path("192.168.15.100:40000", "192.168.15.111:7885");
    let frame = syn(&path, 0x0102_0304);
    assert_eq!(hex::encode(&frame[..12]), "0200000000090200c0a80f64");
    let packet = Ipv4Packet::new(&frame[14..]).unwrap();
    assert_eq!(packet.get_destination().to_string(), "192.168.15.111");
    assert_eq!(packet.get_checksum(), ipv4::checksum(&packet));
    let segment = TcpPacket::new(packet.payload()).unwrap();
    let (from, to) = (packet.get_source(), packet.get_destination());
    assert_eq!(segment.get_checksum(), tcp::ipv4_checksum(&segment, &from, &to));
    assert_eq!((segment.get_flags(), segment.get_destination()), (TcpFlags::SYN, 7885));
    assert_eq!(
        [frame, single_hop_syn(&path, 0)].map(|f| Ipv4Packet::new(&f[14..]).unwrap().get_ttl()),
        [64, 1]
    );
}

#[test]
fn only_a_syn_has_the_mss_option() {
    for (path, start) in [(path("10.0.0.1:1", "10.0.0.2:80"), 34), (path("[fd00::1]:1", "[fd00::2]:80"), 54)]
    {
        let frames = [syn(&path, 1), single_hop_syn(&path, 1), rst(&path, 1)];
        let options =
            frames.map(|frame| hex::encode(TcpPacket::new(&frame[start..]).unwrap().get_options_raw()));
        assert_eq!(options, ["020405a0", "020405a0", ""]);
    }
}

#[test]
fn ipv6_segment_round_trips() {
    let path = path("[2001:db8::64]:40000", "[2001:db8::111]:80");
    let parsed = parse(&rst(&path, 7)).unwrap();
    let ParsedFrame::Tcp { from, port, open, reset, mac, .. } = parsed else { panic!("{parsed:?}") };
    assert_eq!((from, port, open, reset, mac), (path.from, 80, false, true, OWN));
}

proptest! {
    #[test]
    fn arbitrary_frame_does_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..128), kind in 0usize..3) {
        let mut bytes = bytes;
        // Set a supported EtherType, so that the payload is parsed too.
        if bytes.len() > 14 {
            bytes[12..14].copy_from_slice(&[[8, 6], [8, 0], [0x86, 0xdd]][kind]);
        }
        let _ = parse(&bytes);
    }
}

/// Hosts update their caches from the sender's IP and MAC addresses.
#[test]
fn cache_update_query_carries_sender_addresses() {
    let [ipv4, ipv6] = [("10.0.0.1", "10.0.0.2"), ("fe80::1", "fe80::2")]
        .map(|(from, to)| cache_update_request(OWN, from.parse().unwrap(), to.parse().unwrap()));
    assert_eq!(ipv4, request(OWN, "10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap()));
    let own = OWN.0;
    // RFC 4861 section 4.3: source, the solicited-node group, the target, and option 1 with the source's MAC address.
    assert_eq!(ipv6.len(), 14 + 40 + 24 + 8);
    assert_eq!(ipv6[..6], [0x33, 0x33, 0xff, 0, 0, 2]);
    assert_eq!(ipv6[22..24], [0xfe, 0x80]);
    assert_eq!((ipv6[37], ipv6[20], ipv6[54]), (1, 58, 135));
    assert_eq!(ipv6[62..64], [0xfe, 0x80]);
    assert_eq!(ipv6[78..], [&[1, 1][..], &own].concat());
}

const KEEPALIVED_MAC: Mac = Mac([0x62, 0xd1, 0x68, 0x5c, 0x2e, 0x2f]);

/// As keepalived 2.2.7 sends it, byte for byte.
#[test]
fn gratuitous_arp_matches_keepalived() {
    let want = "ff ff ff ff ff ff 62 d1 68 5c 2e 2f 08 06 00 01 08 00 06 04 00 01 62 d1 68 5c 2e 2f c0 a8 0f 71 \
                    ff ff ff ff ff ff c0 a8 0f 71";
    assert_eq!(
        hex::encode(announcement(KEEPALIVED_MAC, "192.168.15.113".parse().unwrap())),
        want.replace(' ', "")
    );
}

/// As keepalived 2.2.7 sends it, byte for byte.
#[test]
fn neighbour_advertisement_matches_keepalived() {
    let want = "33 33 00 00 00 01 62 d1 68 5c 2e 2f 86 dd 60 00 00 00 00 20 3a ff fe 80 00 00 00 00 00 00 00 00 \
                    00 00 00 01 00 01 ff 02 00 00 00 00 00 00 00 00 00 00 00 00 00 01 88 00 60 3d 20 00 00 00 fe 80 \
                    00 00 00 00 00 00 00 00 00 00 00 01 00 01 02 01 62 d1 68 5c 2e 2f";
    let addr = "fe80::1:1".parse().unwrap();
    assert_eq!(hex::encode(announcement(KEEPALIVED_MAC, IpAddr::V6(addr))), want.replace(' ', ""));
    let want = want.replace("60 3d 20", "e0 3c a0");
    assert_eq!(hex::encode(router_announcement(KEEPALIVED_MAC, addr)), want.replace(' ', ""));
}

#[test]
fn multicast_packet_is_framed_for_one_host() {
    for [src, dst] in [["10.0.0.1", "224.0.0.18"], ["fe80::1", "ff02::12"]] {
        let route = Route { src: src.parse().unwrap(), dst: dst.parse().unwrap(), ttl: 255, id: 7 };
        let frame = direct(OWN, Mac([2, 0, 0, 0, 0, 9]), 112, route, b"advertisement");
        assert_eq!(hex::encode(&frame[..6]), "020000000009");
        let packet = listener::packet(&frame).unwrap();
        assert_eq!((packet.src, packet.dst, packet.ttl), (route.src, route.dst, 255));
        assert_eq!(packet.payload, b"advertisement");
        if let Some(header) = Ipv4Packet::new(&frame[14..]).filter(|_| route.src.is_ipv4()) {
            assert_eq!((header.get_checksum(), header.get_identification()), (ipv4::checksum(&header), 7));
        }
    }
}
