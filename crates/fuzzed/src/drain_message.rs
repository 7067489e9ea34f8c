//! Fuzzes the message with which directors share their drains.

use lvs_protocol::shared_drains::MAX_ENTRIES_PER_MESSAGE;
use vrrpd::peers::DrainMessage;

/// Parses the input as a datagram. An accepted message must be within its limits, and must survive another encoding.
pub fn drain_message(bytes: &[u8]) {
    let Some((message, length)) = DrainMessage::decode(bytes) else { return };
    assert!(length <= bytes.len() && message.entries.len() <= MAX_ENTRIES_PER_MESSAGE);
    assert_eq!(DrainMessage::decode(&bytes[..length - 1]), None);

    let encoded = message.encode();
    assert_eq!(DrainMessage::decode(&encoded), Some((message, encoded.len())));
}

/// Returns valid messages with 0, 2 and 40 entries.
pub fn drain_message_seeds() -> Vec<Vec<u8>> {
    let item = |last: u8, port: u8| [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, last, 0, port];
    let mut seeds = Vec::new();
    for count in [0, 2, 40] {
        let mut bytes =
            [&b"\0\0\0\0\0\x01\0\0handover\x21\x01"[..], &item(100, 51), &item(101, count)].concat();
        for index in 0..count {
            bytes.extend(item(index, 80));
            bytes.push(if index % 2 == 0 { 0x89 } else { 0 });
            bytes.extend(u64::from(index).to_be_bytes());
        }

        assert!(
            DrainMessage::decode(&bytes)
                .is_some_and(|(message, _)| message.entries.len() == usize::from(count))
        );
        seeds.push(bytes);
    }
    seeds
}
