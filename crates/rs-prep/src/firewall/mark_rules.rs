//! Rules that set a firewall mark, which IPVS can use to select a service.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{Field, Rule};

/// A firewall rule that sets a packet mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MarkRule {
    pub mark: u32,
    pub rule: Rule,
}

impl MarkRule {
    /// Returns whether the rule covers the destination `addr`, or `None` if that is unknown, as with a named set.
    pub(crate) fn applies_to(&self, addr: IpAddr) -> Option<bool> {
        self.rule.admits_address(Field::Destination, addr)
    }

    /// Returns one service at `vip` whose packets the rule marks, if the rule selects that address. Its port is 0 if the
    /// rule covers all ports.
    pub(crate) fn service_at(&self, vip: IpAddr) -> Option<ServiceKey> {
        if !self.rule.tests(Field::Destination) || !self.applies_to(vip)? {
            return None;
        }
        let port = self.rule.numbers(Field::Port).first().copied().unwrap_or(0);
        for protocol in [Protocol::Tcp, Protocol::Udp, Protocol::Sctp] {
            if self.rule.admits_number(Field::Protocol, protocol.number()) != Some(false) {
                return Some(ServiceKey::Addr { protocol, vip: Endpoint::new(vip, port) });
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::firewall::Rules;

    const VIP: &str = "192.168.15.111";

    fn read(rule: &str) -> Rules {
        Rules::from_rule("ip m p", "prerouting", rule)
    }

    /// Returns the mark that a rule sets on packets for the VIP.
    fn mark(rule: &str) -> Option<u32> {
        read(rule).marks.pop().filter(|m| m.applies_to(VIP.parse().unwrap()) == Some(true)).map(|m| m.mark)
    }

    #[test]
    fn parses_iptables_and_nft_syntax() {
        for rule in [
            "-A PREROUTING -d 192.168.15.111/32 -p tcp -m tcp --dport 80 -j MARK --set-xmark 0x7/0xffffffff",
            "-A PREROUTING -d 192.168.15.0/24 -j MARK --set-mark 7",
            "-A PREROUTING -p tcp -m tcp --dport 80 -j MARK --set-xmark 0x7/0xff",
            "ip daddr 192.168.15.111 counter packets 0 bytes 0 meta mark set 0x7 # handle 2",
            "ip daddr { 192.168.15.110, 192.168.15.111 } meta mark set 0x00000007 # handle 5",
            "meta mark set mark and 0xffffff00 xor 0x7 # handle 3",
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
            "ip daddr 2001:db8::1 meta mark set 0x7",
            "ip daddr != 192.168.15.111 meta mark set 0x7",
            "ct mark set 0x7",
            "meta mark 0x7 accept",
        ] {
            assert_eq!(mark(rule), None, "{rule}");
        }
    }

    #[test]
    fn detects_source_mac_match() {
        let matches_mac = |rule: &str| read(rule).has_mac_match;
        assert!(matches_mac(
            "-A PREROUTING -m mac ! --mac-source 02:00:00:00:00:01 -j MARK --set-xmark 0x7/0xffffffff"
        ));
        assert!(matches_mac("ether saddr != 02:00:00:00:00:01 meta mark set 0x7"));
        assert!(!matches_mac("ip saddr 10.0.0.1 meta mark set 0x7"));
    }
}
