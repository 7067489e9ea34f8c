//! The checksums by which directors with `tcpcheck watch --rules` notice that they differ.
//!
//! They are only reported: no election and no table depends on them. Directors of different releases compare them, so the
//! algorithm and the text that is checksummed must never change.

use std::fmt;
use std::num::ParseIntError;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The first 64 bits of a text's SHA-256 hash. In JSON it is 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Checksum(pub [u8; 8]);

impl Checksum {
    /// Returns the checksum of a text.
    pub fn of(text: &str) -> Self {
        let hash = Sha256::digest(text);
        Self(std::array::from_fn(|index| hash[index]))
    }

    /// Returns the checksum of the text that has these lines, each ending in a newline.
    pub fn of_lines(lines: &[String]) -> Self {
        Self::of(&lines.iter().flat_map(|line| [line, "\n"]).collect::<String>())
    }
}

impl fmt::Display for Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

impl From<Checksum> for String {
    fn from(checksum: Checksum) -> Self {
        checksum.to_string()
    }
}

impl TryFrom<String> for Checksum {
    type Error = ParseIntError;

    fn try_from(digits: String) -> Result<Self, ParseIntError> {
        Ok(Self(u64::from_str_radix(&digits, 16)?.to_be_bytes()))
    }
}

string_enum! {
    /// What a checksum covers.
    Part {
        /// The running table.
        Table = "table",
        /// The drained real servers.
        Drains = "drains",
        /// The options of `tcpcheck watch` that decide health and weights.
        CheckOptions = "check_options",
        /// The VIPs of a shared VRRP instance. vrrpd compares them itself, so they are not among the [`Checksums`].
        Vips = "vips",
    }
}

/// The checksums of one director.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksums {
    /// The checksum of the running table's [rules](crate::running_table::RunningTable::rules).
    pub table: Checksum,
    /// The checksum of [`ComparedState::drains`].
    pub drains: Checksum,
    /// The checksum of [`ComparedState::check_options`].
    pub check_options: Checksum,
}

impl Checksums {
    /// Returns the parts in which two directors differ.
    pub fn differences(&self, other: &Self) -> Vec<Part> {
        let parts = [
            (Part::Table, self.table != other.table),
            (Part::Drains, self.drains != other.drains),
            (Part::CheckOptions, self.check_options != other.check_options),
        ];
        parts.into_iter().filter_map(|(part, differs)| differs.then_some(part)).collect()
    }
}

/// What the directors of a cluster should have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparedState {
    /// The drains that count, as `ADDRESS[:PORT] [now]`. Hosts come before single ports.
    pub drains: Vec<String>,
    /// The options that decide health and weights, sorted and in a normalized spelling, such as `--interval=1s`.
    pub check_options: Vec<String>,
    /// The checksums of these two lists and of the running table.
    pub checksums: Checksums,
}

impl ComparedState {
    /// Combines the checksum of a running table with the other parts.
    pub fn new(table: Checksum, drains: Vec<String>, check_options: Vec<String>) -> Self {
        let checksums = Checksums {
            table,
            drains: Checksum::of_lines(&drains),
            check_options: Checksum::of_lines(&check_options),
        };
        Self { drains, check_options, checksums }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::running_table::{parse_rules, rule_text};

    #[test]
    fn checksum_is_the_start_of_what_sha256sum_prints() {
        let checksum = Checksum::of("abc");
        assert_eq!(serde_json::to_string(&checksum).unwrap(), "\"ba7816bf8f01cfea\"");
        assert_eq!(serde_json::from_str::<Checksum>("\"ba7816bf8f01cfea\"").unwrap(), checksum);
        assert_eq!(Checksum::of_lines(&["a".to_owned(), "b".to_owned()]), Checksum::of("a\nb\n"));
    }

    #[test]
    fn text_of_a_table_is_fixed_whatever_its_order_and_spelling() {
        let typed = "-A -f 7 -s mh -b mh-port,mh-fallback\n\
            --add-service --tcp-service [FD00:0::9]:443 --persistent\n\
            -a -t [fd00::9]:443 -r [fd00::1]:8443 --masquerading --u-threshold 9\n\
            -A -t 10.0.0.9:80 --scheduler rr\n\
            -a -t 10.0.0.9:80 -r 10.0.0.2 --weight 2 --ipip\n\
            -a -t 10.0.0.9:80 -r 10.0.0.1\n";
        let expected = "-A -t 10.0.0.9:80 -s rr\n\
            -a -t 10.0.0.9:80 -r 10.0.0.1:80 -g -w 1\n\
            -a -t 10.0.0.9:80 -r 10.0.0.2:80 -i -w 2 --tun-type ipip\n\
            -A -t [fd00::9]:443 -s wlc -p 360\n\
            -a -t [fd00::9]:443 -r [fd00::1]:8443 -m -w 1 -x 9\n\
            -A -f 7 -s mh -b mh-fallback,mh-port\n";
        assert_eq!(rule_text(&parse_rules(typed)), expected);
    }
}
