use super::vrrp::Packet;
use super::*;
use crate::addr::{Endpoint, Family};
use crate::ipvs::table::Protocol;

/// Returns the rule that certainly drops an advertisement, or `None` if the advertisement may pass.
fn dropped_by(rules: &Rulesets, packet: &Packet<'_>) -> Option<String> {
    Ruleset::parse(rules).drops(&(*packet).into()).into_iter().next().map(|drop| drop.rule)
}

const GROUP: [u8; 4] = [224, 0, 0, 18];

fn packet(group: bool) -> Packet<'static> {
    Packet { interface: "eth0", family: Family::Inet, group: group.then(|| GROUP.into()) }
}

/// Whether these rules of an input chain drop an advertisement to the group.
fn drops(policy: &str, rules: &str) -> bool {
    let text = format!(
        "table inet filter {{ # handle 1\n\tset peers {{\n\t\ttype ipv4_addr\n\t\telements = {{ 10.0.0.1,\n 10.0.0.2 }}\n\t}}\n\
         \tchain input {{ # handle 2\n\t\ttype filter hook input priority 0; policy {policy};\n{rules}\n\t}}\n}}\n"
    );
    let rules = Rulesets { nft: Some(text), ..Rulesets::default() };
    dropped_by(&rules, &packet(true)).is_some()
}

#[test]
fn drop_policy_applies_unless_a_rule_accepts() {
    assert!(drops("drop", "") && !drops("accept", ""));
    let base_rules = "ct state vmap { invalid : drop, established : accept, related : accept } # handle 3\n\
                 iifname \"lo\" accept # handle 4\n\
                 meta l4proto { icmp, ipv6-icmp } accept # handle 5\n\
                 tcp dport { 22, 80 } counter packets 7 bytes 420 accept # handle 6\n";
    assert!(drops("drop", base_rules));
    assert!(drops(
        "accept",
        &format!("{base_rules}counter packets 3 bytes 9 reject with icmpx admin-prohibited")
    ));
    for rule in [
        "ip protocol 112 accept",
        "meta l4proto vrrp accept",
        "iifname { \"eth0\", \"eth1\" } ip protocol { 50, 112 } accept comment \"our vrrp\"",
        "ip daddr 224.0.0.0/24 counter packets 0 bytes 0 accept",
        "ip daddr { 224.0.0.1-224.0.0.20 } accept",
        "meta pkttype multicast accept",
        "fib daddr type multicast accept",
        "ct state new iifname \"eth*\" accept",
        "ip saddr 10.0.0.2 accept",
        "ip saddr @peers accept",
        "ip protocol vmap { 6 : drop, 112 : accept }",
    ] {
        assert!(!drops("drop", &format!("{base_rules}{rule}")), "{rule}");
    }
    for rule in [
        "ip protocol != 112 accept",
        "ip protocol ipencap accept",
        "meta l4proto { ipv6, ospf, ipv6-frag } accept",
        "iifname \"eth1\" accept",
        "ip daddr 224.0.0.5 accept",
        "ip6 nexthdr 112 accept",
        "pkttype unicast accept",
        "udp dport 112 accept",
        "log prefix \"no accept\" counter packets 0 bytes 0",
    ] {
        assert!(drops("drop", &format!("{base_rules}{rule}")), "{rule}");
    }
}

#[test]
fn iptables_rule_for_translated_packets_admits_no_advertisement() {
    let saved = "*filter\n:INPUT DROP\n-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT\n";
    assert_eq!(Ruleset::from_saved("ip", saved).drops(&Inbound::new("eth0", Family::Inet, 112)).len(), 1);
}

#[test]
fn uncertain_drop_is_not_reported() {
    for rule in ["ip saddr 10.0.0.2 drop", "limit rate 5/second drop", "meta mark 0x1 drop", "ip ttl 1 drop"]
    {
        assert!(!drops("accept", rule), "{rule}");
    }
    assert!(drops("accept", "ip protocol 112 drop"));
}

#[test]
fn firewalld_is_recognized_on_iptables() {
    for (chain, expected) in [("INPUT_ZONES", true), ("INPUT_POLICIES", true), ("INPUT_OWN", false)] {
        let saved = format!(
            "*filter\n:INPUT ACCEPT [0:0]\n:{chain} - [0:0]\n-A INPUT -j {chain}\n-A INPUT -j REJECT\n"
        );
        let rules = Ruleset::from_saved("ip", &saved);
        assert_eq!(rules.drops(&packet(true).into())[0].is_firewalld, expected, "{chain}");
    }
}

/// Mirrors the chains that firewalld creates for a zone.
#[test]
fn chains_are_followed() {
    let text = |allowed: &str| {
        format!(
            "table inet firewalld {{\n\
             chain filter_INPUT {{\ntype filter hook input priority 10; policy accept;\n\
             ct state {{ established, related }} accept\nct status dnat accept\niifname \"lo\" accept\n\
             ct state invalid drop\njump filter_INPUT_ZONES\nreject with icmpx admin-prohibited\n}}\n\
             chain filter_INPUT_ZONES {{\niifname \"eth0\" goto filter_IN_public\ngoto filter_IN_public\n}}\n\
             chain filter_IN_public {{\njump filter_IN_public_deny\njump filter_IN_public_allow\n\
             meta l4proto {{ icmp, ipv6-icmp }} accept\nreject with icmpx admin-prohibited\n}}\n\
             chain filter_IN_public_deny {{\n}}\n\
             chain filter_IN_public_allow {{\ntcp dport 22 accept\n{allowed}\n}}\n}}\n"
        )
    };
    let dropped = |allowed: &str| {
        let rules = Rulesets { nft: Some(text(allowed)), ..Rulesets::default() };
        [true, false].map(|group| dropped_by(&rules, &packet(group)).is_some())
    };
    assert_eq!(dropped(""), [true, true]);
    assert_eq!(dropped("meta l4proto 112 accept"), [false, false]);
    assert_eq!(dropped("ip daddr 224.0.0.18 accept"), [false, false], "the local addresses are unknown");
}

#[test]
fn iptables_rules_are_evaluated() {
    let saved = |rules: &str| {
        let text = format!("*filter\n:INPUT DROP [0:0]\n:ours - [0:0]\n{rules}COMMIT\n");
        let rules = Rulesets { saved: vec![(Family::Inet, text)], ..Rulesets::default() };
        dropped_by(&rules, &packet(true))
    };
    let base_rules = "-A INPUT -i lo -j ACCEPT\n-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n\
                 -A INPUT -p tcp -m tcp --dport 22 -j ACCEPT\n";
    assert_eq!(saved(base_rules).as_deref(), Some("ip filter: policy DROP"));
    for rule in [
        "-A INPUT -p vrrp -j ACCEPT\n",
        "-A INPUT -d 224.0.0.18/32 -i eth0 -p vrrp -m comment --comment \"x y\" -j ACCEPT\n",
        "-A INPUT -m addrtype --dst-type MULTICAST -j ACCEPT\n",
        "-A INPUT -j ours\n-A ours ! -i eth1 -j ACCEPT\n",
        "-A INPUT -s 10.0.0.2/32 -j ACCEPT\n",
    ] {
        assert_eq!(saved(&format!("{base_rules}{rule}")), None, "{rule}");
    }
    assert!(
        saved(&format!("{base_rules}-A INPUT -i eth1 -p vrrp -j ACCEPT\n-A INPUT -j REJECT\n")).is_some()
    );
}

/// An nft listing with one input chain.
fn input_chain(policy: &str, rules: &str) -> Ruleset {
    Ruleset::from_nft(&format!(
        "table inet filter {{\nchain input {{\ntype filter hook input priority 0; policy {policy};\n{rules}\n}}\n}}\n"
    ))
}

#[test]
fn numeric_listing_is_understood() {
    for rule in [
        "meta nfproto 2 meta l4proto 112 accept",
        "meta pkttype 2 accept",
        "fib daddr type 5 accept",
        "meta protocol 0x0800 accept",
        "ip protocol 100-120 accept",
        "ct state 0x2,0x8 accept",
    ] {
        assert!(!drops("drop", rule), "{rule}");
    }
    for rule in ["meta nfproto 10 accept", "meta pkttype 0 accept", "fib daddr type 2 accept"] {
        assert!(drops("drop", rule), "{rule}");
    }
}

#[test]
fn rule_that_is_not_understood_may_accept() {
    for rule in [
        "iifname . ip protocol { \"eth0\" . 112 } accept",
        "ip saddr vmap { 10.0.0.2 : accept, 10.0.0.3 : drop }",
        "iifname vmap @zones",
        "queue to 0",
        "meta pkttype future accept",
        "fib daddr . iif type 5 accept",
        "ct state & 0xa != 0x0 accept",
    ] {
        assert!(!drops("drop", rule), "{rule}");
    }
}

#[test]
fn dormant_table_drops_nothing() {
    let text =
        "table inet t {\nflags dormant\nchain c {\ntype filter hook input priority 0; policy drop;\n}\n}\n";
    assert_eq!(Ruleset::from_nft(text).drops(&packet(true).into()), []);
}

#[test]
fn each_dropping_chain_is_reported_with_its_own_fix() {
    let chain = |table: &str, hook: &str, policy: &str| {
        format!(
            "table inet {table} {{\nchain c {{\ntype filter hook {hook} priority 0; policy {policy};\n}}\n}}\n"
        )
    };
    let text =
        chain("f2b", "input", "accept") + &chain("a", "prerouting", "drop") + &chain("b", "input", "drop");
    let rules = Ruleset::from_nft(&text);
    let fixes: Vec<_> =
        rules.drops(&packet(true).into()).iter().map(|drop| drop.chain.accept_command(112)).collect();
    assert_eq!(
        fixes,
        [
            "nft insert rule inet a c meta l4proto 112 accept",
            "nft insert rule inet b c meta l4proto 112 accept"
        ]
    );
}

#[test]
fn authentication_header_is_another_protocol() {
    let header = Inbound::new("eth0", Family::Inet, 51).to(GROUP.into());
    assert_eq!(input_chain("drop", "ip protocol 51 accept").drops(&header), []);
    assert_eq!(input_chain("drop", "ip protocol 112 accept").drops(&header).len(), 1);
}

#[test]
fn ports_and_connection_states_are_matched() {
    let web = Inbound::new("eth0", Family::Inet, 6).to([10, 0, 0, 100].into()).port(80);
    for (rule, is_dropped) in [
        ("tcp dport { 22, 80 } accept", false),
        ("ip daddr 10.0.0.0/24 tcp dport 1-1024 accept", false),
        ("meta l4proto { 6, 17 } th dport 80 accept", false),
        ("tcp flags 0x2 / 0x1,0x2,0x4,0x10 accept", false),
        ("tcp dport 22 accept", true),
        ("udp dport 80 accept", true),
        ("ip daddr 10.0.0.1 tcp dport 80 accept", true),
    ] {
        assert_eq!(!input_chain("drop", rule).drops(&web).is_empty(), is_dropped, "{rule}");
    }
    let invalid = input_chain("accept", "ct state 0x1 drop");
    assert_eq!(invalid.drops(&web), []);
    assert_eq!(invalid.drops(&web.later(ConnectionState::Invalid)).len(), 1);
    let saved = "*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -p tcp -m multiport --dports 70:90,443 -j REJECT\n";
    assert_eq!(Ruleset::from_saved("ip", saved).drops(&web).len(), 1);
}

#[test]
fn nat_rule_counts_only_if_the_packet_reaches_it() {
    let web = Inbound::new("eth0", Family::Inet, 6).to([10, 0, 0, 100].into()).port(80);
    for (jump, expected) in [
        ("-m addrtype --dst-type LOCAL", Some(true)),
        ("-d 10.0.0.2/32", Some(false)),
        ("! -d 10.0.0.100/32", Some(false)),
        ("-m set --match-set public dst", None),
    ] {
        let dnat = "-A DOCKER ! -i docker0 -p tcp --dport 80 -j DNAT --to-destination 172.17.0.2:80";
        let rules = Ruleset::from_saved("ip", &format!("*nat\n-A PREROUTING {jump} -j DOCKER\n{dnat}\n"));
        let found = match rules.translation(&web) {
            Translation::Yes(_) => Some(true),
            Translation::No => Some(false),
            Translation::Unknown => None,
        };
        assert_eq!(found, expected, "{jump}");
    }
}

#[test]
fn notrack_decides_which_state_rules_and_nat_rules_apply() {
    let packet = Inbound::new(None, Family::Inet, 6).to([10, 0, 0, 1].into()).port(80);
    for (priority, raw, is_untracked) in [
        ("-300", "ip daddr 10.0.0.1 notrack", Some(true)),
        ("raw", "tcp dport 80 jump exempt", Some(true)),
        ("-300", "udp dport 53 notrack", Some(false)),
        ("-300", "tcp dport 80 accept\nnotrack", Some(false)),
        ("0", "notrack", Some(false)),
        ("-300", "ip saddr 10.9.0.0/16 jump exempt", None),
        ("-300", "xt target \"CT\"", None),
    ] {
        let accepting = |state: &str| {
            Ruleset::from_nft(&format!(
                "table ip t {{\nchain exempt {{\nnotrack\n}}\n\
                 chain early {{\ntype filter hook prerouting priority {priority};\n{raw}\n}}\n\
                 chain nat {{\ntype nat hook prerouting priority -100;\nredirect\n}}\n\
                 chain input {{\ntype filter hook input priority 0; policy drop;\nct state {state} accept\n}}\n}}\n"
            ))
        };
        let dropped =
            ["new", "untracked", "established"].map(|state| !accepting(state).drops(&packet).is_empty());
        assert_eq!(dropped, [is_untracked == Some(true), is_untracked == Some(false), true], "{raw}");
        let skips_nat = match accepting("new").translation(&packet) {
            Translation::Yes(_) => Some(false),
            Translation::No => Some(true),
            Translation::Unknown => None,
        };
        assert_eq!(skips_nat, is_untracked, "{raw}");
    }
}

#[test]
fn notrack_in_an_ingress_chain_leaves_the_state_unknown() {
    let packet = Inbound::new(None, Family::Inet, 112);
    for family in ["netdev", "inet"] {
        for (protocol, state, is_dropped) in
            [(112, "untracked", false), (112, "new", false), (17, "untracked", true)]
        {
            let ruleset = Ruleset::from_nft(&format!(
                "table {family} early {{\nchain exempt {{\ntype filter hook ingress device \"eth0\" priority filter;\n\
                 ip protocol {protocol} notrack\n}}\n}}\n\
                 table inet filter {{\nchain input {{\ntype filter hook input priority 0; policy drop;\n\
                 ct state {state} accept\n}}\n}}\n"
            ));
            assert_eq!(!ruleset.drops(&packet).is_empty(), is_dropped, "{family} {protocol} {state}");
        }
    }
}

#[test]
fn a_rule_for_pings_does_not_admit_other_icmp_messages() {
    for (family, vip, iptables, nft, is_dropped) in [
        ("ip", "10.0.0.1", "-p icmp -m icmp --icmp-type 8", "icmp type { 0, 8 }", true),
        ("ip", "10.0.0.1", "-p icmp -m icmp --icmp-type 3/4", "icmp type 3 icmp code 4", false),
        ("ip", "10.0.0.1", "-p icmp -m icmp --icmp-type any", "icmp type != redirect", false),
        ("ip6", "fd00::1", "-p ipv6-icmp -m icmp6 --icmpv6-type 129", "icmpv6 type echo-reply", true),
        ("ip6", "fd00::1", "-p ipv6-icmp -m icmp6 --icmpv6-type 2", "icmpv6 type 1-4", false),
    ] {
        let saved = format!("*filter\n:INPUT DROP\n-A INPUT {iptables} -j ACCEPT\n");
        let listed = format!(
            "table inet t {{\nchain c {{\ntype filter hook input priority 0; policy drop;\n{nft} accept\n}}\n}}\n"
        );
        for rules in [Ruleset::from_saved(family, &saved), Ruleset::from_nft(&listed)] {
            let drops = rules.drops(&Inbound::too_big(vip.parse().unwrap()));
            assert_eq!(!drops.is_empty(), is_dropped, "{rules:?}");
        }
    }
}

const ENABLED_UFW: &str =
    ":ufw-user-input -\n-A INPUT -j ufw-before-input\n-A ufw-before-input -j ufw-user-input";

#[test]
fn opening_a_port_leaves_denied_clients_out() {
    let denial = "-A INPUT -s 10.0.0.9 -j DROP";
    for (lines, expected) in [
        (ENABLED_UFW.to_owned(), "ufw allow 80/tcp"),
        (":ufw-before-input -\n-A INPUT -j ufw-before-input".to_owned(), "iptables -I INPUT 2"),
        (format!("{denial}\n-A INPUT -j REJECT"), "iptables -I INPUT 2"),
        (
            format!("{denial}\n-A INPUT -p tcp --dport 80 -j DROP\n-A INPUT -p udp -j ACCEPT"),
            "iptables -I INPUT 2",
        ),
        ("-A INPUT -s 10.0.0.9 -j DENY\n-A INPUT -j DENY\n-A DENY -j DROP".to_owned(), "iptables -I INPUT 2"),
    ] {
        let rules = Ruleset::from_saved("ip", &format!("*filter\n:INPUT DROP\n{lines}\n"));
        let command = rules.drops(&Inbound::new(None, Family::Inet, 6).port(80))[0].open_command(
            &rules,
            Protocol::Tcp,
            80,
        );
        assert!(command.starts_with(expected), "{lines}: {command}");
    }
}

#[test]
fn tests_of_tcp_flags_tell_a_syn_from_later_packets() {
    let syn = Inbound::new("eth0", Family::Inet, 6);
    for (test, expected) in [
        ("0x2 / 0x1,0x2,0x4,0x10", [true, false]),
        ("!= 0x2 / 0x2,0x10", [false, true]),
        ("& (0x1 | 0x2 | 0x4 | 0x10) == 0x2", [true, false]),
        ("& (0x1|0x2|0x4|0x10) != 0x2", [false, true]),
        ("0x2,0x10", [true, true]),
        ("! 0x1,0x2", [false, true]),
        ("== 0x2", [true, false]),
        ("{ 0x2, 0x10 }", [false, false]),
    ] {
        let rules = input_chain("accept", &format!("tcp flags {test} drop"));
        let dropped = [syn, syn.later(ConnectionState::New)].map(|packet| !rules.drops(&packet).is_empty());
        assert_eq!(dropped, expected, "{test}");
    }
}

#[test]
fn service_that_only_this_host_may_use_has_no_obstacle() {
    let vip = Endpoint::new([10, 0, 0, 1], 80);
    let service = Service {
        interface: None,
        protocol: Protocol::Tcp,
        vip,
        servers: Vec::new(),
        keeps_conntrack: false,
    };
    for (rule, has_obstacle) in [
        ("iifname \"lo\" tcp dport 80 accept", false),
        ("iifname != \"lo\" tcp dport 80 drop\naccept", false),
        ("iifname \"lo\" accept", true),
        ("iifname != \"lo\" tcp dport 80-1023 drop\naccept", true),
        ("iifname \"lo\" tcp dport 81 accept", true),
    ] {
        assert_eq!(service.obstacle(&input_chain("drop", rule)).is_some(), has_obstacle, "{rule}");
    }
}

#[test]
fn ufw_allow_is_advised_only_if_no_earlier_rule_drops_the_packet() {
    let vip = Endpoint::new([10, 0, 0, 1], 80);
    for (rule, is_advised) in [
        ("-A ufw-user-input -s 192.0.2.1/32 -p tcp -m tcp --dport 80 -j DROP", true),
        ("-A INPUT -j REJECT", true),
        ("-A ufw-user-input -p tcp -m tcp --dport 80 -j DROP", false),
        ("-A ufw-user-input -p tcp -m multiport --dports 80,443 -j DROP", false),
        ("-A ufw-user-input -d 10.0.0.1/32 -j DROP", false),
        ("-A ufw-user-input -i eth0 -j DROP", false),
    ] {
        let rules = Ruleset::from_saved("ip", &format!("*filter\n:INPUT DROP\n{ENABLED_UFW}\n{rule}\n"));
        let drops = rules.drops(&Inbound::new(Some("eth0"), Family::Inet, 6).to(vip.addr).port(vip.port));
        assert_eq!(
            drops[0].open_command(&rules, Protocol::Tcp, vip.port).starts_with("ufw allow"),
            is_advised,
            "{rule}"
        );
    }
}

#[test]
fn fix_names_the_legacy_backend_only_if_its_program_has_listed_the_rules() {
    // iptables-nft-save 1.8.7 prints the same header as iptables-legacy-save.
    let saved = "# Generated by iptables-save v1.8.7 on Mon Jan  4 12:00:00 2027\n*filter\n:INPUT DROP\n";

    for (marker, program) in [("", "iptables"), (listing::LEGACY_MARKER, "iptables-legacy")] {
        let rules = Ruleset::from_saved("ip", &format!("{marker}{saved}"));
        assert_eq!(rules.chains()[0].accept_command(112), format!("{program} -I INPUT -p 112 -j ACCEPT"));
    }
}
