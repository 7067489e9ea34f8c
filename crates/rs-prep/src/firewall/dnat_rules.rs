//! DNAT and REDIRECT rules. A port that is forwarded to a container or another host needs no local listener.

use std::net::IpAddr;

use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Action, Field, Rule};

/// A rule that rewrites the destination of incoming packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DnatRule {
    /// True if the rule sees all incoming packets, not only those for local addresses.
    pub(super) sees_all_packets: bool,
    pub rule: Rule,
}

impl DnatRule {
    /// Returns the local port to which a REDIRECT rule sends traffic for `port`, or `None` for DNAT.
    pub(crate) fn redirect_port(&self, port: u16) -> Option<u16> {
        let Action::Redirect(to) = self.rule.action else { return None };
        Some(to.unwrap_or(port))
    }

    /// Returns true if the rule may match `protocol`. `None` matches any rule.
    pub(crate) fn matches_protocol(&self, protocol: Option<Protocol>) -> bool {
        let Some(protocol) = protocol else { return true };
        self.rule.admits_number(Field::Protocol, protocol.number()) != Some(false)
    }

    /// Returns true if the rule matches `addr` and `port` (`None` for any). `is_held` is true if `addr` is a local
    /// address.
    pub(crate) fn matches_destination(&self, addr: IpAddr, port: Option<u16>, is_held: bool) -> bool {
        if self.rule.admits_address(Field::Destination, addr) != Some(true) {
            return false;
        }
        let sees_address = self.sees_all_packets || self.rule.tests(Field::Destination);
        let Some(port) = port else { return sees_address || is_held };
        // In a user-defined chain, a rule without a port applies only to packets that an earlier rule selected.
        let applies = sees_address || is_held && self.rule.tests(Field::Port);
        applies && self.rule.admits_number(Field::Port, port) != Some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firewall::Rules;

    const VIP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 168, 15, 111));

    fn matches_destination(rules: &Rules, port: u16, is_held: bool) -> bool {
        rules.dnat.iter().any(|rule| rule.matches_destination(VIP, Some(port), is_held))
    }

    #[test]
    fn container_ports_match_only_local_addresses() {
        let docker = "*nat\n-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n\
                      -A OUTPUT ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j DOCKER\n\
                      -A DOCKER ! -i docker0 -p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.17.0.2:80\n";
        let nft = "table ip nat {\nchain DOCKER {\niifname != \"docker0\" tcp dport 8080 counter packets 0 bytes 0 dnat to \
                   172.17.0.2:80 # handle 4\n}\n}\n";
        for rules in [Rules::from_iptables_save(docker), Rules::from_nft(nft)] {
            assert!(matches_destination(&rules, 8080, true), "{rules:?}");
            assert!(
                !matches_destination(&rules, 80, true) && !matches_destination(&rules, 8080, false),
                "{rules:?}"
            );
        }
    }

    #[test]
    fn prerouting_rules_match_foreign_addresses() {
        let first = |rule: &str| Rules::from_iptables_save(&format!("*nat\n{rule}\n"));
        let nft = "table ip nat {\nchain in {\ntype nat hook prerouting priority dstnat; policy accept;\n\
                   ip daddr 192.168.15.111 tcp dport { 80, 8000-8010 } redirect to :8080 # handle 9\n}\n}\n";
        for rules in [
            first("-A PREROUTING -d 192.168.15.111/32 -p tcp -m tcp --dport 80 -j REDIRECT --to-ports 8080"),
            first("-A PREROUTING -d 192.168.15.111/32 -j REDIRECT"),
            first("-A PREROUTING -p tcp -m multiport --dports 80,443 -j REDIRECT"),
            Rules::from_nft(nft),
        ] {
            assert!(matches_destination(&rules, 80, false), "{rules:?}");
            assert!([80, 8080].map(Some).contains(&rules.dnat[0].redirect_port(80)), "{rules:?}");
        }
        for rules in [
            first("-A PREROUTING -d 192.168.15.112/32 -p tcp -m tcp --dport 80 -j REDIRECT"),
            first("-A PREROUTING -p tcp -m tcp --dport 81 -j REDIRECT"),
            first("-A OUTPUT -d 192.168.15.111/32 -p tcp -m tcp --dport 80 -j REDIRECT"),
            first("-A POSTROUTING -s 192.168.15.111/32 -j MASQUERADE"),
        ] {
            assert!(!matches_destination(&rules, 80, true), "{rules:?}");
        }
    }
}
