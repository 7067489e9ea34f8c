use super::*;

#[test]
fn nat_rules_are_reported_with_delete_commands() {
    let rules = [
        "-A POSTROUTING -s 192.168.15.111/32 -j MASQUERADE",
        "ip saddr 192.168.15.111 masquerade # handle 9",
        "-A PREROUTING -d 192.168.15.111/32 -p tcp -m tcp --dport 443 -j DNAT --to-destination 172.17.0.2:443",
        "-A POSTROUTING -s 192.168.15.11/32 -j MASQUERADE",
        "-A POSTROUTING -o ens192 -j MASQUERADE",
    ];
    let observed = Observed {
        rules: Some(Rules {
            nat: rules.map(|rule| Rules::from_rule("ip nat postrouting", "postrouting", rule).nat).concat(),
            ..Rules::default()
        }),
        ..Observed::default()
    };
    let found = run_all(&good(), &expected(), &observed);
    let what: Vec<_> =
        found.iter().map(|f| (f.code, f.severity, f.commands.first().map_or("", String::as_str))).collect();
    assert_eq!(
        what,
        [
            ("nat", Severity::Error, "iptables -t nat -D POSTROUTING -s 192.168.15.111/32 -j MASQUERADE"),
            ("nat", Severity::Error, "nft delete rule ip nat postrouting handle 9"),
            ("nat", Severity::Warning, ""),
        ]
    );
}
