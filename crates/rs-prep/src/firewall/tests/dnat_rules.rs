use crate::firewall::Rules;
use crate::firewall::*;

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
