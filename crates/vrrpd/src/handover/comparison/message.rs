//! The control message with a director's checksums. Releases that do not know its kind ignore it.
//!
//! ```text
//! control header | VIPs | the director's address | checksums of the table, the drains and the check options
//! ```
//!
//! The port of each VIP is the VRID of its instance. The checksums have 8 bytes each, and are absent if they are unknown.
//! Further bytes are ignored, so a later release can add to the message.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_protocol::checksums::{Checksum, Checksums};

use crate::config::Spec;
use crate::handover::control::{
    CHECKSUMS_KIND, ITEM_BYTES, decode_frame, decode_item, encode_frame, encode_item,
};

/// With this limit, a datagram fits into IPv6's smallest packet.
const MAX_VIPS_PER_DATAGRAM: usize = 60;
/// More than one VIP is named, so that an instance is still recognized if one director has an additional VIP.
const MAX_VIPS_PER_INSTANCE: usize = 4;

/// A director's checksums, for the directors that share one of its instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ChecksumMessage {
    /// The address under which the sender is reported.
    pub(super) director: IpAddr,
    /// `None` while the sender's tcpcheck publishes none.
    pub(super) checksums: Option<Checksums>,
    vips: Vec<Endpoint>,
}

impl ChecksumMessage {
    pub(super) fn new(director: IpAddr, checksums: Option<Checksums>, instances: &[&Spec]) -> Self {
        let mut vips = Vec::new();
        for spec in instances {
            let named = spec.vips.iter().take(MAX_VIPS_PER_INSTANCE);
            vips.extend(named.map(|vip| Endpoint::new(vip.prefix.addr, spec.vrid.into())));
        }
        Self { director, checksums, vips }
    }

    /// Returns true if the sender has an instance with the VRID and one of the VIPs of `spec`.
    pub(super) fn shares(&self, spec: &Spec) -> bool {
        self.vips.iter().any(|vip| vip.port == u16::from(spec.vrid) && spec.has_vip(vip.addr))
    }

    pub(super) fn encode(&self) -> Vec<Vec<u8>> {
        let mut rest = encode_item(&Endpoint::new(self.director, 0));
        if let Some(Checksums { table, drains, check_options }) = self.checksums {
            rest.extend([table.0, drains.0, check_options.0].concat());
        }
        self.vips
            .chunks(MAX_VIPS_PER_DATAGRAM)
            .map(|vips| encode_frame(CHECKSUMS_KIND, vips, &rest))
            .collect()
    }

    /// Returns `None` for any other datagram.
    pub(super) fn decode(datagram: &[u8]) -> Option<Self> {
        let (CHECKSUMS_KIND, vips, rest) = decode_frame(datagram)? else { return None };
        let (director, checksums) = rest.split_at_checked(ITEM_BYTES)?;
        Some(Self { director: decode_item(director)?.addr, checksums: decode_checksums(checksums), vips })
    }
}

fn decode_checksums(bytes: &[u8]) -> Option<Checksums> {
    let (table, rest) = bytes.split_first_chunk()?;
    let (drains, rest) = rest.split_first_chunk()?;
    let [table, drains, check_options] = [*table, *drains, *rest.first_chunk()?].map(Checksum);
    Some(Checksums { table, drains, check_options })
}

#[cfg(test)]
mod tests {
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
            &b"\0\0\0\x4e\0\x01\0\0handover\x20\x01"[..],
            &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 9, 0, 51],
            &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 2, 0, 0],
            &[[1; 8], [2; 8], [3; 8]].concat(),
        ]
        .concat();
        assert_eq!(sent.encode().concat(), expected);
        assert_eq!(ChecksumMessage::decode(&[&expected[..], b"later"].concat()), Some(sent));
        for length in 0..expected.len() {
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
    fn many_instances_take_several_datagrams() {
        let specs: Vec<_> = (1..=255).map(|vrid| spec(vrid, &["fd00::9/128"])).collect();
        let datagrams = message(&Vec::from_iter(&specs)).encode();
        assert!(datagrams.iter().all(|datagram| datagram.len() <= 1232));
        let received: Vec<_> = datagrams.iter().filter_map(|bytes| ChecksumMessage::decode(bytes)).collect();
        assert!(specs.iter().all(|spec| received.iter().any(|message| message.shares(spec))));
    }
}
