//! Tests of the netlink encoding and decoding.

use std::collections::BTreeMap;

use neli::genl::{Genlmsghdr, GenlmsghdrBuilder};
use proptest::prelude::*;

use super::uapi::{Command, CommandAttr, DestAttr, ServiceAttr};
use super::{decode, encode};
use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::{Daemon, DaemonRole, Op, Timeouts};
use crate::ipvs::table::{
    Forward, Protocol, Server, Service, ServiceFlags, ServiceKey, Tunnel, TunnelChecksum,
};
use crate::ipvs::{ServiceState, Stats};
use crate::nlattr::{attr, nested, parse, payload, serialize};

fn any_key() -> impl Strategy<Value = ServiceKey> {
    let protocol = prop_oneof![Just(Protocol::Tcp), Just(Protocol::Udp), Just(Protocol::Sctp)];
    prop_oneof![
        (protocol, any::<std::net::IpAddr>(), any::<u16>())
            .prop_map(|(protocol, a, p)| ServiceKey::Addr { protocol, vip: Endpoint::new(a, p) }),
        (1u32.., any::<bool>()).prop_map(|(mark, v6)| ServiceKey::Mark {
            mark,
            family: if v6 { Family::Inet6 } else { Family::Inet }
        }),
    ]
}

fn any_service() -> impl Strategy<Value = Service> {
    let flags = (0u32..16).prop_map(|bits| ServiceFlags(bits << 2));
    (
        "[a-z]{1,15}",
        flags,
        proptest::option::of(any::<u32>()),
        any::<u32>(),
        proptest::option::of("[a-z]{1,15}"),
    )
        .prop_map(|(scheduler, flags, persistence, netmask, engine)| Service {
            scheduler,
            flags,
            persistence,
            netmask,
            engine,
        })
}

fn any_forward() -> impl Strategy<Value = Forward> {
    let checksum =
        || prop_oneof![Just(TunnelChecksum::None), Just(TunnelChecksum::Full), Just(TunnelChecksum::Remote)];
    prop_oneof![
        Just(Forward::Masq),
        Just(Forward::Local),
        Just(Forward::Route),
        Just(Forward::Bypass),
        Just(Forward::Tunnel(Tunnel::Ipip)),
        (any::<u16>(), checksum())
            .prop_map(|(port, checksum)| Forward::Tunnel(Tunnel::Gue { port, checksum })),
        checksum().prop_map(|checksum| Forward::Tunnel(Tunnel::Gre { checksum })),
    ]
}

fn any_server() -> impl Strategy<Value = (Endpoint, Server)> {
    (any::<std::net::IpAddr>(), any::<u16>(), any_forward(), any::<[u32; 3]>()).prop_map(
        |(addr, port, forward, [weight, upper, lower])| {
            (Endpoint { addr, port }, Server { forward, weight, upper, lower })
        },
    )
}

proptest! {
    /// The kernel's responses use the same attributes as the requests.
    #[test]
    fn service_round_trips(key in any_key(), service in any_service()) {
        let read = decode::service(&encode::op(&Op::AddService(key, service.clone())));
        let expected = Service { persistence: service.persistence, ..service };
        prop_assert_eq!(read, Some(ServiceState { key, service: expected, stats: Stats::default() }));
    }

    #[test]
    fn server_round_trips(key in any_key(), (endpoint, server) in any_server()) {
        let bytes = encode::op(&Op::EditServer(key, endpoint, server));
        let read = decode::server(&bytes, key.family()).map(|s| (s.endpoint, s.server));
        prop_assert_eq!(read, Some((endpoint, server)));
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let _ = (decode::service(&bytes), decode::server(&bytes, Family::Inet6));
        let _ = (decode::daemon(&bytes), decode::timeouts(&bytes), decode::info(&bytes));
    }

    /// Corrupting a valid message reaches more of the decoder than random bytes do.
    #[test]
    fn corrupt_messages_do_not_panic((endpoint, server) in any_server(), at in 0usize..200, to in any::<u8>()) {
        let mut bytes = encode::op(&Op::AddServer(ServiceKey::tcp([10, 0, 0, 1], 80), endpoint, server));
        let at = at % bytes.len();
        bytes[at] = to;
        let _ = (decode::service(&bytes), decode::server(&bytes, Family::Inet));
    }
}

#[test]
fn server_encoding_matches_kernel_layout() {
    let key = ServiceKey::tcp([10, 0, 0, 1], 80);
    let bytes = encode::op(&Op::AddServer(
        key,
        Endpoint::new([10, 0, 1, 2], 8080),
        Server { forward: Forward::Masq, weight: 3, upper: 20, lower: 10 },
    ));
    let message: Genlmsghdr<Command, CommandAttr> = parse(&bytes).unwrap();
    assert_eq!(bytes[..4], [5, 1, 0, 0]);
    let all = message.attrs().as_ref();
    assert_eq!(all.iter().map(|a| u16::from(a.nla_type())).collect::<Vec<_>>(), [0x8001, 0x8002]);
    let dest = all[1].get_attr_handle().unwrap();
    let inner: BTreeMap<DestAttr, &[u8]> =
        dest.iter().map(|a| (*a.nla_type().nla_type(), payload(a))).collect();
    assert_eq!(inner[&DestAttr::Addr], [10, 0, 1, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(inner[&DestAttr::Port], [0x1f, 0x90]);
    assert_eq!(inner[&DestAttr::AddrFamily], 2u16.to_ne_bytes());
    assert_eq!(inner[&DestAttr::UThresh], 20u32.to_ne_bytes());
}

#[test]
fn netmask_is_in_network_order() {
    let service =
        Service { netmask: 0xffff_ff00, persistence: Some(300), ..Service::new("rr", Family::Inet) };
    let bytes = encode::op(&Op::AddService(ServiceKey::tcp([10, 0, 0, 1], 0), service));
    let message: Genlmsghdr<Command, CommandAttr> = parse(&bytes).unwrap();
    let service = message.attrs().as_ref()[0].get_attr_handle().unwrap();
    assert_eq!(service.get_attribute(ServiceAttr::Netmask).map(payload), Some(&[255, 255, 255, 0][..]));
}

/// The message has the flags PERSISTENT and HASHED, and both 32-bit and 64-bit counters, as in Linux 6.1.
#[test]
fn wide_counters_take_precedence() {
    let attrs = [
        attr(ServiceAttr::Af, 2u16),
        attr(ServiceAttr::Protocol, 6u16),
        attr(ServiceAttr::Addr, [192, 168, 15, 111]),
        attr(ServiceAttr::Port, 443u16.to_be()),
        attr(ServiceAttr::SchedName, "sh"),
        attr(ServiceAttr::Flags, vec![3u32, 0]),
        attr(ServiceAttr::Timeout, 3600u32),
        attr(ServiceAttr::Netmask, u32::MAX),
        nested(ServiceAttr::Stats64, [attr(1u16, 5_000_000_000u64)]),
        nested(ServiceAttr::Stats, [attr(1u16, 705_032_704u32)]),
    ];
    let message = GenlmsghdrBuilder::default().cmd(Command::NewService).version(1);
    let attrs = [nested(CommandAttr::Service, attrs)].into_iter().collect();
    let body = serialize(&message.attrs(attrs).build().unwrap());
    let state = decode::service(&body).unwrap();
    assert_eq!(state.stats.connections, 5_000_000_000);
    assert_eq!(state.service.persistence, Some(3600));
    assert_eq!(state.service.flags, ServiceFlags::default());
}

#[test]
fn daemon_and_timeouts_round_trip() {
    let daemon = Daemon {
        role: DaemonRole::Backup,
        interface: "ens192".into(),
        sync_id: 7,
        max_len: 1400,
        group: Some("ff05::81".parse().unwrap()),
        port: 8848,
        ttl: 2,
    };
    assert_eq!(decode::daemon(&encode::op(&Op::StartDaemon(daemon.clone()))), Some(daemon));
    let timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };
    assert_eq!(decode::timeouts(&encode::op(&Op::SetTimeouts(timeouts))), Some(timeouts));
}
