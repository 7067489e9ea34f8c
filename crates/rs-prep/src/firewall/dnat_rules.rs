//! Parses DNAT and REDIRECT rules. A port that is forwarded to a container or another host needs no local listener.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use lvs_core::ipvs::table::Protocol;

use crate::firewall::mark_rules::destination_matches;

/// A rule that rewrites the destination of incoming packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DnatRule {
    /// The target port of a REDIRECT rule, or 0 if the port is unchanged. `None` for DNAT.
    redirect: Option<u16>,
    /// The matched protocols. Empty matches all.
    protocols: Vec<Protocol>,
    /// The matched destination ports. Empty matches all.
    ports: Vec<RangeInclusive<u16>>,
    /// True if the rule sees all incoming packets, not only those for local addresses.
    sees_all_packets: bool,
    /// The rule text, as listed by nft or iptables.
    pub rule: String,
}

impl DnatRule {
    /// Parses a DNAT or REDIRECT rule. `base` is true if the rule is in a prerouting base chain.
    pub(super) fn read(words: &[&str], base: bool, rule: &str) -> Option<Self> {
        let targets = ["dnat", "redirect", "DNAT", "REDIRECT"];
        if !words.iter().any(|word| targets.contains(word)) {
            return None;
        }
        let local = words.iter().any(|word| word.eq_ignore_ascii_case("local"));
        let redirect = words.iter().any(|word| word.eq_ignore_ascii_case("redirect"));
        let to = words.iter().skip_while(|word| !["--to-ports", "to"].contains(word)).nth(1);
        let to = to.map_or("", |word| word.trim_start_matches(':'));
        let redirect = redirect.then(|| to.split('-').next().and_then(|port| port.parse().ok()).unwrap_or(0));
        Some(Self {
            redirect,
            protocols: protocols(words),
            ports: ports(words),
            sees_all_packets: base && !local,
            rule: rule.to_owned(),
        })
    }

    /// Returns the local port to which a REDIRECT rule sends traffic for `port`, or `None` for DNAT.
    pub(crate) fn redirect_port(&self, port: u16) -> Option<u16> {
        self.redirect.map(|to| if to == 0 { port } else { to })
    }

    /// Returns true if the rule matches `protocol`. `None` matches any rule.
    pub(crate) fn matches_protocol(&self, protocol: Option<Protocol>) -> bool {
        self.protocols.is_empty() || protocol.is_none_or(|protocol| self.protocols.contains(&protocol))
    }

    /// Returns true if the rule matches `addr` and `port` (`None` for any). `is_held` is true if `addr` is a local
    /// address.
    pub(crate) fn matches_destination(&self, addr: IpAddr, port: Option<u16>, is_held: bool) -> bool {
        let named = destination_matches(&self.rule, addr);
        let applies_to = named.unwrap_or(is_held || self.sees_all_packets);
        // In a user-defined chain, a rule without a port applies only to packets that an earlier rule selected.
        let all = self.ports.is_empty() && (named.is_some() || self.sees_all_packets);
        applies_to && (all || port.is_none_or(|port| self.ports.iter().any(|ports| ports.contains(&port))))
    }
}

/// Extracts the protocols from `-p tcp`, `tcp dport 80` or `meta l4proto { tcp, udp }`.
pub(super) fn protocols(words: &[&str]) -> Vec<Protocol> {
    let named = |word: &&str| match word.trim_end_matches(',') {
        "tcp" => Some(Protocol::Tcp),
        "udp" => Some(Protocol::Udp),
        "sctp" => Some(Protocol::Sctp),
        _ => None,
    };
    words.iter().filter_map(named).collect()
}

/// Extracts the ports from `--dport 80`, `--dports 80,8000:8010`, `dport 80` or `dport { 80, 8000-8010 }`.
pub(super) fn ports(words: &[&str]) -> Vec<RangeInclusive<u16>> {
    let Some(at) = words.iter().position(|word| ["--dport", "--dports", "dport"].contains(word)) else {
        return Vec::new();
    };
    let rest = &words[at + 1..];
    let count = match rest.first() {
        Some(&"{") => rest.iter().position(|word| *word == "}").unwrap_or(rest.len()),
        _ => 1,
    };
    let parts = rest.iter().take(count).flat_map(|word| word.split(',')).filter(|part| !part.is_empty());
    let range = |part: &str| {
        let (first, last) = part.split_once([':', '-']).unwrap_or((part, part));
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    parts.filter_map(range).collect()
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
