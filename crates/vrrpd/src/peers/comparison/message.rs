//! The control message with a director's checksums. Releases that do not know its kind ignore it.
//!
//! ```text
//! control header | VIPs | the director's address | checksums of the table, the drains and the check options | VIP checksums | flags
//! ```
//!
//! The port of each VIP is the VRID of its instance. The checksums have 8 bytes each, and are absent if they are unknown.
//! There is one VIP checksum for each named VIP, which covers all VIPs of its instance.
//! One byte of flags follows for each named VIP. Its lowest bit says that the sender could serve that instance.
//! Further bytes are ignored, so a later release can add to the message.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_protocol::checksums::{Checksum, Checksums};

use super::vips::InstanceVips;
use crate::config::Spec;
use crate::peers::control::{
    CHECKSUMS_KIND, ITEM_BYTES, decode_frame, decode_item, encode_frame, encode_item,
};

/// With this limit, a datagram fits into IPv6's smallest packet.
const MAX_VIPS_PER_DATAGRAM: usize = 40;
const SERVING_FLAG: u8 = 1;
/// More than one VIP is named, so that an instance is still recognized if one director has an additional VIP.
pub(super) const MAX_VIPS_PER_INSTANCE: usize = 4;

/// A VIP that identifies one of the sender's instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct NamedVip {
    endpoint: Endpoint,
    /// The checksum of all VIPs of that instance.
    checksum: Option<Checksum>,
    /// True if the sender has a healthy server for that instance, and takes part in its election.
    is_serving: bool,
}

impl NamedVip {
    fn belongs_to(&self, spec: &Spec) -> bool {
        self.endpoint.port == u16::from(spec.vrid) && spec.has_vip(self.endpoint.addr)
    }

    fn is_link_local(&self) -> bool {
        matches!(self.endpoint.addr, IpAddr::V6(address) if address.is_unicast_link_local())
    }
}

/// A director's checksums, for the directors that share one of its instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ChecksumMessage {
    /// The address under which the sender is reported.
    pub(super) director: IpAddr,
    /// `None` while the sender's tcpcheck publishes none.
    pub(super) checksums: Option<Checksums>,
    vips: Vec<NamedVip>,
}

impl ChecksumMessage {
    pub(super) fn new(director: IpAddr, checksums: Option<Checksums>, instances: &[&Spec]) -> Self {
        let mut vips = Vec::new();
        for spec in instances {
            let checksum = Some(InstanceVips::of(spec).checksum);
            for vip in spec.vips.iter().take(MAX_VIPS_PER_INSTANCE) {
                vips.push(NamedVip {
                    endpoint: Endpoint::new(vip.prefix.addr, spec.vrid.into()),
                    checksum,
                    is_serving: false,
                });
            }
        }
        Self { director, checksums, vips }
    }

    /// Reports that this director could serve an instance.
    pub(super) fn set_serving(&mut self, spec: &Spec) {
        self.vips.iter_mut().filter(|vip| vip.belongs_to(spec)).for_each(|vip| vip.is_serving = true);
    }

    /// Returns whether the sender could serve the instance of `spec`, if the message names that.
    pub(super) fn is_serving(&self, spec: &Spec) -> Option<bool> {
        self.vips.iter().find(|vip| vip.belongs_to(spec)).map(|vip| vip.is_serving)
    }

    /// Returns true if the sender has an instance with the VRID and one of the VIPs of `spec`.
    pub(super) fn shares(&self, spec: &Spec) -> bool {
        self.vips.iter().any(|vip| vip.belongs_to(spec))
    }

    /// Returns the VIPs of the sender's instance that corresponds to `spec`, if the message has their checksum.
    pub(super) fn vips_for(&self, spec: &Spec) -> Option<InstanceVips> {
        // Instances on different networks may have the same VRID and the same link-local address.
        let checksum = self.vips.iter().find(|vip| vip.belongs_to(spec) && !vip.is_link_local())?.checksum?;
        let mut elsewhere: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for vip in &self.vips {
            elsewhere.entry(vip.checksum?).or_default().push(vip.endpoint.addr);
        }
        let known = elsewhere.remove(&checksum)?;
        Some(InstanceVips { checksum, known, elsewhere })
    }

    pub(super) fn encode(&self) -> Vec<Vec<u8>> {
        let mut datagrams = Vec::new();
        for vips in self.vips.chunks(MAX_VIPS_PER_DATAGRAM) {
            let mut rest = encode_item(&Endpoint::new(self.director, 0));
            if let Some(Checksums { table, drains, check_options }) = self.checksums {
                rest.extend([table.0, drains.0, check_options.0].concat());
                for checksum in vips.iter().filter_map(|vip| vip.checksum) {
                    rest.extend(checksum.0);
                }
                rest.extend(vips.iter().map(|vip| if vip.is_serving { SERVING_FLAG } else { 0 }));
            }
            let endpoints: Vec<Endpoint> = vips.iter().map(|vip| vip.endpoint).collect();
            datagrams.push(encode_frame(CHECKSUMS_KIND, &endpoints, &rest));
        }
        datagrams
    }

    /// Returns `None` for any other datagram.
    pub(super) fn decode(datagram: &[u8]) -> Option<Self> {
        let (CHECKSUMS_KIND, endpoints, rest) = decode_frame(datagram)? else { return None };
        let (director, mut rest) = rest.split_at_checked(ITEM_BYTES)?;
        let checksums = take_checksums(&mut rest);
        let mut vips = Vec::new();
        for endpoint in endpoints {
            vips.push(NamedVip { endpoint, checksum: take_checksum(&mut rest), is_serving: false });
        }
        for (vip, flags) in vips.iter_mut().zip(rest) {
            vip.is_serving = flags & SERVING_FLAG != 0;
        }
        Some(Self { director: decode_item(director)?.addr, checksums, vips })
    }
}

fn take_checksums(bytes: &mut &[u8]) -> Option<Checksums> {
    Some(Checksums {
        table: take_checksum(bytes)?,
        drains: take_checksum(bytes)?,
        check_options: take_checksum(bytes)?,
    })
}

fn take_checksum(bytes: &mut &[u8]) -> Option<Checksum> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(Checksum(*first))
}

#[cfg(test)]
mod tests {
    use super::super::vips;
    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;

    fn spec(vrid: u8, vips: &[&str]) -> Spec {
        plain("eth0", vrid, vips.iter().map(|vip| Vip::plain("eth0", vip.parse().unwrap())).collect())
    }

    fn message(instances: &[&Spec]) -> ChecksumMessage {
        let [table, drains, check_options] = [1, 2, 3].map(|byte| Checksum([byte; 8]));
        ChecksumMessage::new(
            [10, 0, 0, 2].into(),
            Some(Checksums { table, drains, check_options }),
            instances,
        )
    }

    #[test]
    fn format_is_fixed_and_a_truncated_message_has_no_checksums() {
        let sent = message(&[&spec(51, &["10.0.0.9/32"])]);
        let expected = [
            &b"\0\0\0\x57\0\x01\0\0handover\x20\x01"[..],
            &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 9, 0, 51],
            &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 2, 0, 0],
            &[[1; 8], [2; 8], [3; 8]].concat(),
            &Checksum::of("10.0.0.9\n").0,
            &[0],
        ]
        .concat();
        assert_eq!(sent.encode().concat(), expected);
        assert_eq!(ChecksumMessage::decode(&[&expected[..], b"later"].concat()), Some(sent));
        for length in 0..expected.len() - 9 {
            assert_eq!(ChecksumMessage::decode(&expected[..length]).and_then(|m| m.checksums), None);
        }
    }

    #[test]
    fn only_an_instance_with_the_same_vrid_and_a_common_vip_is_shared() {
        let sent = message(&[&spec(51, &["10.0.0.8/32", "10.0.0.9/32"])]);
        assert!(sent.shares(&spec(51, &["10.0.0.9/32"])));
        assert!(!sent.shares(&spec(52, &["10.0.0.9/32"])) && !sent.shares(&spec(51, &["10.0.0.7/32"])));
    }

    #[test]
    fn vips_are_compared_by_instance_in_any_order() {
        let other_network = spec(51, &["fe80::1/64", "fd01::9/64"]);
        let sent = message(&[&other_network, &spec(51, &["fe80::1/64", "fd00::9/64", "10.0.0.9/32"])]);
        let received = ChecksumMessage::decode(&sent.encode().concat()).unwrap();
        for (own, is_equal) in [
            (spec(51, &["10.0.0.9/24", "fd00::9/64", "fe80::1/64"]), true),
            (spec(51, &["fe80::1/64", "fd00::9/64"]), false),
        ] {
            assert_eq!(
                received.vips_for(&own).unwrap().checksum == InstanceVips::of(&own).checksum,
                is_equal
            );
        }
    }

    #[test]
    fn vip_is_missing_only_if_the_checksum_proves_it() {
        // Each digit stands for one VIP.
        let addresses = |digits: &str| Vec::from_iter(digits.chars().map(|digit| format!("10.0.0.{digit}")));
        let instance =
            |vrid, digits| spec(vrid, &Vec::from_iter(addresses(digits).iter().map(String::as_str)));
        for (ours, theirs, in_other_instance, expected) in [
            ("12", "1", "9", "2"),
            ("123", "42", "9", "13"),
            ("1", "12", "9", ""),
            ("12", "1", "2", ""),
            ("12", "1", "34562", ""),
            ("123456", "654321", "9", ""),
            ("123456", "1234567", "9", ""),
            ("123456", "65431", "9", "2"),
            ("1234567", "12345", "9", "67"),
            ("123456", "123457", "9", ""),
        ] {
            let own = instance(51, ours);
            let sent = message(&[&instance(51, theirs), &instance(52, in_other_instance)]);
            let missing = vips::missing(&[(&InstanceVips::of(&own), &sent.vips_for(&own).unwrap())]);
            assert_eq!(
                Vec::from_iter(missing.iter().map(IpAddr::to_string)),
                addresses(expected),
                "{ours} and {theirs}"
            );
        }
    }

    #[test]
    fn many_instances_take_several_datagrams() {
        let specs: Vec<_> = (1..=255).map(|vrid| spec(vrid, &["fd00::9/128"])).collect();
        let datagrams = message(&Vec::from_iter(&specs)).encode();
        assert!(datagrams.iter().all(|datagram| datagram.len() <= 1232));
        let received: Vec<_> = datagrams.iter().filter_map(|bytes| ChecksumMessage::decode(bytes)).collect();
        assert!(specs.iter().all(|spec| received.iter().any(|message| message.shares(spec))));
    }
}
