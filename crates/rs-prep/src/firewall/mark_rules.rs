//! Parses rules that set a firewall mark, which IPVS can use to select a service.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::ipvs::table::{Protocol, ServiceKey};

use super::dnat_rules::{ports, protocols};

/// A firewall rule that sets a packet mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MarkRule {
    pub mark: u32,
    /// The rule text, as listed by nft or iptables.
    pub rule: String,
}

impl MarkRule {
    /// Parses a rule that sets a mark: `-j MARK --set-xmark 0x7/0xffffffff` or `meta mark set 0x7`.
    pub(super) fn read(words: &[&str], rule: &str) -> Option<Self> {
        let saved = words.iter().position(|word| ["--set-xmark", "--set-mark"].contains(word));
        let mark = match saved {
            // `-j CONNMARK` has the same option.
            Some(at) if words[..at].contains(&"MARK") => number(words.get(at + 1)?.split('/').next()?),
            Some(_) => None,
            None => {
                let at = words.windows(3).position(|w| w[0] == "meta" && w[1..] == ["mark", "set"])?;
                let value = words[at + 3..].iter().take_while(|word| **word != "#");
                // In an expression such as `meta mark | 0x10`, the added bits come last.
                value.filter_map(|word| number(word)).last()
            }
        };
        mark.map(|mark| Self { mark, rule: rule.to_owned() })
    }

    /// Returns true if the rule's destination includes `addr`, or if it has no destination match.
    pub(crate) fn applies_to(&self, addr: IpAddr) -> bool {
        destination_matches(&self.rule, addr).unwrap_or(true)
    }

    /// Returns one service at `vip` whose packets the rule marks, if the rule names that address. Its port is 0 if the
    /// rule covers all ports.
    pub(crate) fn service_at(&self, vip: IpAddr) -> Option<ServiceKey> {
        let words: Vec<_> = self.rule.split_whitespace().collect();
        let protocol = protocols(&words).first().copied().unwrap_or(Protocol::Tcp);
        let port = ports(&words).first().map_or(0, |range| *range.start());
        destination_matches(&self.rule, vip)?
            .then(|| ServiceKey::Addr { protocol, vip: Endpoint::new(vip, port) })
    }
}

/// Returns whether the rule's destination includes `addr`, or `None` if it has no destination match.
pub(super) fn destination_matches(rule: &str, addr: IpAddr) -> Option<bool> {
    let words: Vec<_> = rule.split_whitespace().collect();
    let at = words.iter().position(|word| ["-d", "daddr"].contains(word))?;
    let negated = at > 0 && words[at - 1] == "!";
    Some(!negated && includes_address(&words[at + 1..], addr))
}

/// Returns true if `words` starts with an address, prefix or set that includes `addr`.
pub(super) fn includes_address(words: &[&str], addr: IpAddr) -> bool {
    let set = words.first() == Some(&"{");
    let named = words.iter().skip(usize::from(set));
    let mut named = named.take_while(|word| **word != "}").take(if set { usize::MAX } else { 1 });
    named.any(|word| prefix(word.trim_end_matches(',')).is_some_and(|prefix| prefix.contains(addr)))
}

/// Returns true if the rule matches on the source MAC address: `-m mac --mac-source` or `ether saddr`.
pub(super) fn matches_source_mac(words: &[&str]) -> bool {
    words.contains(&"--mac-source") || words.windows(2).any(|w| w == ["ether", "saddr"])
}

fn number(word: &str) -> Option<u32> {
    match word.strip_prefix("0x") {
        Some(hex) => u32::from_str_radix(hex, 16).ok(),
        None => word.parse().ok(),
    }
}

fn prefix(word: &str) -> Option<Prefix> {
    let (addr, len) = word.split_once('/').map_or((word, None), |(addr, len)| (addr, Some(len)));
    let addr: IpAddr = addr.parse().ok()?;
    let len = len.map_or(Some(Family::of(addr).host_prefix()), |len| len.parse().ok())?;
    Some(Prefix { addr, len })
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIP: &str = "192.168.15.111";

    fn read(rule: &str) -> Option<MarkRule> {
        MarkRule::read(&rule.split_whitespace().collect::<Vec<_>>(), rule)
    }

    /// Returns the mark that a rule sets on packets for the VIP.
    fn mark(rule: &str) -> Option<u32> {
        read(rule).filter(|m| m.applies_to(VIP.parse().unwrap())).map(|m| m.mark)
    }

    #[test]
    fn parses_iptables_and_nft_syntax() {
        for rule in [
            "-A PREROUTING -d 192.168.15.111/32 -p tcp -m tcp --dport 80 -j MARK --set-xmark 0x7/0xffffffff",
            "-A PREROUTING -d 192.168.15.0/24 -j MARK --set-mark 7",
            "-A PREROUTING -p tcp -m tcp --dport 80 -j MARK --set-xmark 0x7/0xff",
            "ip mangle PREROUTING ip daddr 192.168.15.111 counter packets 0 bytes 0 meta mark set 0x7 # handle 2",
            "ip m p ip daddr { 192.168.15.110, 192.168.15.111 } meta mark set 0x00000007 # handle 5",
            "ip m p meta mark set mark and 0xffffff00 xor 0x7 # handle 3",
        ] {
            assert_eq!(mark(rule), Some(7), "{rule}");
        }
    }

    #[test]
    fn ignores_other_destinations_and_connmarks() {
        for rule in [
            "-A PREROUTING -d 192.168.15.112/32 -j MARK --set-xmark 0x7/0xffffffff",
            "-A PREROUTING ! -d 192.168.15.111/32 -j MARK --set-xmark 0x7/0xffffffff",
            "-A PREROUTING -j CONNMARK --set-xmark 0x7/0xffffffff",
            "ip m p ip daddr 2001:db8::1 meta mark set 0x7",
            "ip m p ip daddr != 192.168.15.111 meta mark set 0x7",
            "ip m p ct mark set 0x7",
            "ip m p meta mark 0x7 accept",
        ] {
            assert_eq!(mark(rule), None, "{rule}");
        }
    }

    #[test]
    fn detects_source_mac_match() {
        let matches_mac = |rule: &str| matches_source_mac(&rule.split_whitespace().collect::<Vec<_>>());
        assert!(matches_mac(
            "-A PREROUTING -m mac ! --mac-source 02:00:00:00:00:01 -j MARK --set-xmark 0x7/0xffffffff"
        ));
        assert!(matches_mac("ip m p ether saddr != 02:00:00:00:00:01 meta mark set 0x7"));
        assert!(!matches_mac("ip m p ip saddr 10.0.0.1 meta mark set 0x7"));
    }
}
