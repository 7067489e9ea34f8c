//! Parses ARP firewall rules, which can hide a VIP in place of the sysctls.

use std::net::IpAddr;

use crate::firewall::mark_rules::includes_address;

/// A rule for ARP packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ArpRule {
    /// True for a rule on the input hook, false for one on the output hook.
    incoming: bool,
    /// The rule text, as listed by nft or arptables.
    pub rule: String,
}

/// An ARP header field, as its nft keyword and its arptables option.
type Field = (&'static str, &'static str);
const SENDER: Field = ("saddr", "-s");
const TARGET: Field = ("daddr", "-d");
/// Tokens that restrict a rule to certain interfaces or hosts.
const RESTRICTING_TOKENS: [&str; 9] = ["iif", "iifname", "oif", "oifname", "meta", "ether", "!", "-i", "-o"];

impl ArpRule {
    /// Creates a rule for an input or output chain. Returns `None` for other hooks.
    pub(super) fn read(hook: &str, rule: &str) -> Option<Self> {
        let incoming = match hook {
            "input" | "INPUT" => true,
            "output" | "OUTPUT" => false,
            _ => return None,
        };
        Some(Self { incoming, rule: rule.to_owned() })
    }

    /// Returns true if the rule drops ARP requests for `addr` or the replies to them.
    pub(crate) fn hides_answers(&self, addr: IpAddr) -> bool {
        let field = if self.incoming { TARGET } else { SENDER };
        self.drops() && self.matches_field(field, addr)
    }

    /// Returns true if the rule stops this host from using `addr` as the sender of ARP requests.
    pub(crate) fn hides_sender(&self, addr: IpAddr) -> bool {
        let changes = self.rule.contains("arp saddr ip set ") || self.rule.contains("--mangle-ip-s ");
        !self.incoming && (self.drops() || changes) && self.matches_field(SENDER, addr)
    }

    fn drops(&self) -> bool {
        self.words().iter().any(|word| ["drop", "DROP"].contains(word))
    }

    /// Returns true if the rule matches `addr` in the given field and has no further restriction.
    fn matches_field(&self, (field, option): Field, addr: IpAddr) -> bool {
        let words = self.words();
        let nft = words.windows(4).position(|w| w[..3] == ["arp", field, "ip"] && w[3] != "set");
        let at = nft.map(|at| at + 3).or_else(|| words.iter().position(|w| *w == option).map(|at| at + 1));
        let narrow = words.iter().any(|word| RESTRICTING_TOKENS.contains(word) || *word == "!=");
        !narrow && at.is_some_and(|at| includes_address(&words[at..], addr))
    }

    fn words(&self) -> Vec<&str> {
        self.rule.split_whitespace().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_or_mangling_rules_hide_the_vip() {
        let vip = "192.168.15.111".parse().unwrap();
        let hidden = |hook: &str, rule: &str| {
            let rule = ArpRule::read(hook, rule).unwrap();
            (rule.hides_answers(vip), rule.hides_sender(vip))
        };
        for (hook, rule, want) in [
            ("input", "arp f i arp daddr ip 192.168.15.111 drop # handle 3", (true, false)),
            ("input", "arp f i arp daddr ip { 192.168.15.110, 192.168.15.111 } drop", (true, false)),
            (
                "output",
                "arp f o arp saddr ip 192.168.15.111 arp saddr ip set 192.168.15.102 # handle 4",
                (false, true),
            ),
            ("output", "arp f o arp saddr ip 192.168.15.111 counter packets 0 bytes 0 drop", (true, true)),
            (
                "INPUT",
                "arp filter INPUT arp htype 1 arp hlen 6 arp plen 4 arp daddr ip 192.168.15.111 counter drop",
                (true, false),
            ),
            ("INPUT", "-A INPUT -j DROP -d 192.168.15.111", (true, false)),
            ("OUTPUT", "-A OUTPUT -j mangle -s 192.168.15.111 --mangle-ip-s 192.168.15.102 ", (false, true)),
            ("input", "arp f i arp daddr ip 192.168.15.112 drop", (false, false)),
            ("input", "arp f i arp daddr ip != 192.168.15.111 drop", (false, false)),
            ("input", "arp f i iifname \"ens192\" arp daddr ip 192.168.15.111 drop", (false, false)),
            ("input", "arp f i arp daddr ip 192.168.15.111 accept", (false, false)),
            ("input", "arp f i arp saddr ip 192.168.15.111 drop", (false, false)),
        ] {
            assert_eq!(hidden(hook, rule), want, "{rule}");
        }
        assert_eq!(ArpRule::read("forward", "arp daddr ip 192.168.15.111 drop"), None);
    }
}
