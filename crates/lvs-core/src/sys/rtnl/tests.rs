//! Unprivileged tests against the running kernel. The lab tests the changes.

use std::net::{IpAddr, Ipv4Addr};

use nix::errno::Errno;

use super::*;
use crate::addr::{Family, Mac, Prefix};
use crate::nlattr::{rtattr, serialize};

#[test]
fn the_loopback_is_described() {
    let mut rtnl = Rtnl::open().unwrap();
    let lo = rtnl.link("lo").unwrap().unwrap();
    assert!(lo.loopback && !lo.arp);
    assert_eq!(rtnl.link("no-such-link").unwrap(), None);
    assert_eq!(rtnl.link_at(lo.index).unwrap(), Some(lo));
    assert!(rtnl.link_at(u32::MAX >> 1).is_err());
}

#[test]
fn addresses_and_routes_round_trip() {
    let mut address = Address::new(1, "192.168.15.111/32".parse().unwrap());
    address.broadcast = Some(Ipv4Addr::new(192, 168, 15, 111));
    address.label = Some("lo:0".to_owned());
    address.flags = Address::NOPREFIXROUTE;
    address.lifetimes = Some((0, u32::MAX));
    assert_eq!(Address::decode(&address.encode()), Some(address));

    let mut route = Route::on_link(Prefix::host(IpAddr::from([192, 168, 15, 111])), 1);
    route.table = 1000;
    route.metric = Some(7);
    assert_eq!(Route::decode(&route.encode()), Some(Route { ..route }));
}

#[test]
fn multipath_route_is_listed_once_per_next_hop() {
    let gateway = IpAddr::from([10, 0, 0, 1]);
    // Two struct rtnexthop: interface 2 without a gateway, interface 3 with one.
    let mut hops: Vec<u8> = vec![8, 0, 0, 0, 2, 0, 0, 0];
    hops.extend([16, 0, 0, 0, 3, 0, 0, 0, 8, 0, 5, 0, 10, 0, 0, 1]);
    let mut route = Route::on_link("0.0.0.0/0".parse().unwrap(), 1);
    route.link = None;
    let mut body = route.encode();
    body.extend(serialize(&rtattr(9u16, hops)));
    let by = |link, gateway| Route { link: Some(link), gateway, ..route.clone() };
    assert_eq!(Route::decode_each(&body), [by(2, None), by(3, Some(gateway))]);
}

#[test]
fn the_route_to_the_loopback_is_local() {
    let mut rtnl = Rtnl::open().unwrap();
    let route = rtnl.route_to(IpAddr::from([127, 0, 0, 1])).unwrap().unwrap();
    assert_eq!(route.kind, RouteKind::Local);
}

#[test]
fn route_lookup_uses_source_and_interface() {
    let mut rtnl = Rtnl::open().unwrap();
    let own = IpAddr::from([127, 0, 0, 1]);
    let route = rtnl.lookup_route(&Flow { to: own, from: Some(own), on: None }).unwrap().unwrap();
    assert_eq!(route.kind, RouteKind::Local);
    // This source address is invalid on incoming packets (RFC 1122 section 3.2.1.3).
    let from = Some(IpAddr::from([255, 255, 255, 255]));
    assert!(rtnl.lookup_route(&Flow { to: own, from, on: Some(1) }).is_err());
    assert_eq!(
        rtnl.lookup_route(&Flow { to: own, from: None, on: Some(u32::MAX) }).unwrap_err().errno,
        Errno::ENODEV
    );
}

/// Concatenates single bytes and native-endian 32-bit fields, as the kernel's headers are laid out.
fn raw_header(bytes: &[u8], words: &[u32]) -> Vec<u8> {
    bytes.iter().copied().chain(words.iter().flat_map(|word| word.to_ne_bytes())).collect()
}

#[test]
fn request_headers_match_the_kernel_layout() {
    assert_eq!(Link::at(7), raw_header(&[0; 4], &[7, 0, 0]));
    assert_eq!(Link::switch(7, true), raw_header(&[0; 4], &[7, 1, 1]));
    assert_eq!(Link::switch(7, false), raw_header(&[0; 4], &[7, 0, 1]));
    assert_eq!(Link::blackhole(7)[..20], raw_header(&[0; 4], &[7, 0, u32::MAX, 0]));
    assert_eq!(Address::query(), [0; 8]);
    let prefix = "10.0.0.1/24".parse().unwrap();
    assert_eq!(Address::new(7, prefix).encode()[..8], raw_header(&[2, 24, 0, 0], &[7]));
    assert_eq!(Route::query(Family::Inet6), raw_header(&[10, 0, 0, 0], &[0, 0]));
    assert_eq!(Route::on_link(prefix, 7).encode()[..12], [2, 24, 0, 0, 254, 3, 253, 1, 0, 0, 0, 0]);
    assert_eq!(Proxy::query(Family::Inet), [2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0]);
    assert_eq!(Mute { from: prefix.addr, port: 80 }.encode()[..12], [2, 0, 32, 0, 0, 0, 0, 6, 0, 0, 0, 0]);
}

#[test]
fn header_values_unknown_to_neli_are_parsed() {
    let link = Link::decode(&raw_header(&[200, 0, 0xab, 0xab], &[7, u32::MAX, 0])).unwrap();
    assert_eq!((link.index, link.up, link.running), (7, true, true));

    let mut body = raw_header(&[2, 32, 0xff, 77], &[7]);
    body.extend(serialize(&rtattr(2u16, [10, 0, 0, 1])));
    let address = Address::decode(&body).unwrap();
    assert_eq!((address.scope, address.flags), (77, 0xff));

    let header = raw_header(&[2, 0, 0, 0, 100, 112, 77, 99], &[u32::MAX]);
    let route = Route::decode(&header).unwrap();
    assert_eq!((route.table, route.protocol, route.scope, route.kind), (100, 112, 77, RouteKind::Other(99)));
    assert_eq!(route.encode()[..8], header[..8]);

    let mut body = raw_header(&[2, 0, 0, 0], &[7, u32::MAX]);
    body.extend(serialize(&rtattr(1u16, [10, 0, 0, 1])));
    body.extend(serialize(&rtattr(2u16, [2; 6])));
    assert_eq!(Neighbour::decode(&body).unwrap().mac, Mac([2; 6]));
}

proptest::proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..200)) {
        let _ = (Link::decode(&bytes), Address::decode(&bytes), Route::decode_each(&bytes));
    }
}
