//! ARP firewall rules, which can hide a VIP in place of the sysctls.

use std::net::IpAddr;

use lvs_core::runtime::firewall::{Action, Field, Rule};

/// A rule for ARP packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ArpRule {
    /// True for a rule on the input hook, false for one on the output hook.
    pub(super) incoming: bool,
    pub rule: Rule,
}

impl ArpRule {
    /// Returns true if the rule drops ARP requests for `addr` or the replies to them.
    pub(crate) fn hides_answers(&self, addr: IpAddr) -> bool {
        let field = if self.incoming { Field::Destination } else { Field::Source };
        self.rule.action == Action::Drop && self.selects(field, addr)
    }

    /// Returns true if the rule stops this host from using `addr` as the sender of ARP requests.
    pub(crate) fn hides_sender(&self, addr: IpAddr) -> bool {
        let hides = matches!(self.rule.action, Action::Drop | Action::Snat(_));
        !self.incoming && hides && self.selects(Field::Source, addr)
    }

    fn selects(&self, field: Field, addr: IpAddr) -> bool {
        self.rule.tests_only(field) && self.rule.admits_address(field, addr) == Some(true)
    }
}

#[cfg(test)]
mod tests {
    use crate::firewall::Rules;

    #[test]
    fn dropping_or_mangling_rules_hide_the_vip() {
        let vip = "192.168.15.111".parse().unwrap();
        let hidden = |hook: &str, rule: &str| {
            let rule = Rules::from_rule("arp f c", hook, rule).arp.remove(0);
            (rule.hides_answers(vip), rule.hides_sender(vip))
        };
        for (hook, rule, want) in [
            ("input", "arp daddr ip 192.168.15.111 drop # handle 3", (true, false)),
            ("input", "arp daddr ip { 192.168.15.110, 192.168.15.111 } drop", (true, false)),
            (
                "output",
                "arp saddr ip 192.168.15.111 arp saddr ip set 192.168.15.102 # handle 4",
                (false, true),
            ),
            ("output", "arp saddr ip 192.168.15.111 counter packets 0 bytes 0 drop", (true, true)),
            (
                "input",
                "arp htype 1 arp hlen 6 arp plen 4 arp daddr ip 192.168.15.111 counter drop",
                (true, false),
            ),
            ("input", "-A INPUT -j DROP -d 192.168.15.111", (true, false)),
            ("output", "-A OUTPUT -j mangle -s 192.168.15.111 --mangle-ip-s 192.168.15.102 ", (false, true)),
            ("input", "arp daddr ip 192.168.15.112 drop", (false, false)),
            ("input", "arp daddr ip != 192.168.15.111 drop", (false, false)),
            ("input", "iifname \"ens192\" arp daddr ip 192.168.15.111 drop", (false, false)),
            ("input", "arp daddr ip 192.168.15.111 accept", (false, false)),
            ("input", "arp saddr ip 192.168.15.111 drop", (false, false)),
        ] {
            assert_eq!(hidden(hook, rule), want, "{rule}");
        }
        assert_eq!(Rules::from_rule("arp f c", "forward", "arp daddr ip 192.168.15.111 drop").arp, []);
    }
}
