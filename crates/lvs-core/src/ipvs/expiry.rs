//! Recognizes entries of the connection table that will practically never expire.
//!
//! A master that runs lvs-tools 0.7.0 or older on Linux 4.18 sends an overdue entry with the largest possible timeout. The backup
//! then keeps a closed connection for weeks, and must not spread it when it becomes master.

use std::ops::RangeInclusive;

use super::connection::{Connection, parse_as_listed};

/// The seconds that the kernel lists for such an entry: almost 2^32 on Linux 4.18, and 49 days on later kernels, where
/// the milliseconds overflow. No timeout can be set to more than 31 days, and an overdue timer is listed far above 2^32.
const ENDLESS_SECS: RangeInclusive<u64> = 32 * 86_400..=1 << 32;

/// Parses a line of the connection table for another director. Returns `None` for the header, for malformed lines, and
/// for an entry with an endless timeout.
pub fn parse_for_sync(line: &str) -> Option<Connection<'_>> {
    let entry = parse_as_listed(line)?;
    if ENDLESS_SECS.contains(&entry.expires) {
        return None;
    }
    Some(entry.with_overdue_as_0())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::MAX_TIMEOUT_SECS;

    fn expires(listed: u64) -> Option<u64> {
        let line = format!("TCP 0A000002 9C40 0A000001 0050 0A000003 0050 ESTABLISHED {listed}");
        parse_for_sync(&line).map(|entry| entry.expires)
    }

    #[test]
    fn endless_entries_are_not_passed_on() {
        assert_eq!(expires(4_294_967_221), None);
        assert_eq!(expires(4_294_892), None);
    }

    #[test]
    fn the_longest_timeout_and_overdue_entries_are_passed_on() {
        let extended = u64::from(MAX_TIMEOUT_SECS) + 300;
        assert_eq!(expires(extended), Some(extended));
        assert_eq!(expires(18_446_744_073_709_551), Some(0));
    }
}
