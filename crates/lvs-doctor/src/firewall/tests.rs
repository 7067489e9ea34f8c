//! The decisions for sites that the lab's tests with real firewalls do not build.

use lvs_core::conf::{Env, NoFiles, parse};

use super::*;

const DIRECTORS: &str = "10.0.0.1 10.0.0.2";
const WEB: &str =
    "virtual_server 10.0.0.100 80 {\nlb_kind DR\nprotocol TCP\nreal_server 10.0.0.11 80 {\n}\n}\n";

fn instance(interface: &str, vip: &str, lines: &str) -> String {
    format!(
        "vrrp_instance {interface} {{\ninterface {interface}\nvirtual_router_id 51\nvirtual_ipaddress {{\n{vip}\n}}\n{lines}\n}}\n"
    )
}

/// Describes a host with 10.0.0.1 on eth0, 10.1.0.1 on eth1, and only IPv6 on eth2.
fn host(text: &str, directors: &str) -> Result<(Site, Traffic)> {
    let config = parse("test", text.as_bytes(), &mut NoFiles, &Env::default()).0;
    let addresses = [("eth0", "10.0.0.1"), ("eth1", "10.1.0.1"), ("eth2", "2001:db8::1")];
    let mut site = Site {
        table: site::table(&config),
        addresses: addresses.map(|(name, address)| (name.to_owned(), address.parse().unwrap())).into(),
        ..Site::default()
    };
    site.use_instances(config);
    let directors: Vec<_> = directors.split(' ').map(|text| parse_director(text).unwrap()).collect();
    let traffic = Traffic::of(&site, &directors)?;
    Ok((site, traffic))
}

fn printed(tool: Tool, text: &str, directors: &str, present: &Ruleset) -> Result<String> {
    let (site, traffic) = host(text, directors)?;
    script(tool, &site, traffic, present, "check")
}

/// Returns the conditions of the iptables rules for the directors' packets.
fn messages(text: &str, directors: &str) -> Vec<String> {
    let script = printed(Tool::Iptables, text, directors, &Ruleset::default()).unwrap();
    let rules =
        script.lines().filter_map(|line| line.split_once("-I INPUT 1 -s ")?.1.strip_suffix(" -j ACCEPT"));
    rules.map(str::to_owned).collect()
}

#[test]
fn floating_ip_needs_only_its_advertisements() {
    let with = |lines| messages(&instance("eth0", "10.0.0.100", lines), DIRECTORS);
    assert_eq!(
        with("unicast_peer {\n10.9.0.2\n}"),
        ["10.0.0.1/32 -p 112", "10.0.0.2/32 -p 112", "10.9.0.2/32 -p 112"]
    );
    assert_eq!(
        with("authentication {\nauth_type AH\nauth_pass x\n}"),
        ["10.0.0.1/32 -p 51", "10.0.0.2/32 -p 51"]
    );
}

#[test]
fn director_without_an_instance_admits_vrrp_for_later() {
    assert!(messages(WEB, DIRECTORS).contains(&"10.0.0.2/32 -p 112".to_owned()));
    let ipv6 = messages(WEB, "2001:db8::1 2001:db8::2");
    assert_eq!(ipv6, ["fe80::/10 -p 112", "0.0.0.0/32 -d 224.0.0.81 -p udp --dport 8848"]);
}

#[test]
fn ipv6_directors_send_from_link_local_addresses_and_sync_from_none() {
    let site = instance("eth2", "2001:db8::100", "") + WEB;
    let sync = "0.0.0.0/32 -d 224.0.0.81 -p udp --dport 8848";
    assert_eq!(messages(&site, "2001:db8::1 2001:db8::2"), ["fe80::/10 -p 112", sync]);
    assert_eq!(
        messages(&site, "2001:db8::1 fe80::1 fe80::2"),
        ["fe80::1/128 -p 112", "fe80::2/128 -p 112", sync]
    );
}

#[test]
fn addresses_that_would_split_the_cluster_are_refused() {
    let site = instance("eth0", "10.0.0.100", "") + &instance("eth1", "10.1.0.100", "");
    for (directors, reason) in [
        ("10.0.0.2", "none of the addresses belongs to this host"),
        ("10.0.0.1 10.1.0.1", "all of the addresses belong to this host"),
        ("10.0.0.1 10.0.0.100", "10.0.0.100 is a VIP"),
        (DIRECTORS, "sends from 10.1.0.1 on eth1"),
    ] {
        let error = printed(Tool::Ufw, &site, directors, &Ruleset::default()).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
    for text in ["0.0.0.0", "10.0.0.0/24", "224.0.0.18", "::1", "director"] {
        assert!(parse_director(text).is_err(), "{text}");
    }
}

#[test]
fn firewalld_opens_the_ports_that_get_a_mark() {
    let site = instance("eth0", "10.0.0.100", "") + &WEB.replace("10.0.0.100 80", "fwmark 7");
    let opened = |conditions: &str| {
        let saved = format!(
            "*mangle\n-A PREROUTING {conditions} -j MARK --set-xmark 0x7/0xffffffff\n*filter\n-A INPUT_ZONES -g IN_public\n"
        );
        let script = printed(Tool::Firewalld, &site, DIRECTORS, &Ruleset::from_saved("ip", &saved)).unwrap();
        let ports = script
            .lines()
            .filter_map(|line| line.split_once("10.0.0.100 port port=")?.1.strip_suffix(" accept'"));
        (ports.map(str::to_owned).collect::<Vec<_>>().join(", "), script.contains("mark 7 stays closed"))
    };
    let ftp = "10000-20000 protocol=tcp, 21 protocol=tcp".to_owned();
    assert_eq!(opened("-d 10.0.0.0/24 -p tcp -m multiport --dports 21,10000:20000"), (ftp, false));
    assert_eq!(opened("-m set --match-set services dst,dst"), (String::new(), true));
}

#[test]
fn another_tool_than_the_one_in_use_is_refused() {
    let ufw = Ruleset::from_saved("ip", "*filter\n-A ufw-before-input -i lo -j ACCEPT\n");
    let error = |tool, present: &Ruleset| printed(tool, WEB, DIRECTORS, present).unwrap_err().to_string();
    assert!(error(Tool::Iptables, &ufw).starts_with("ufw manages"));
    assert!(error(Tool::Nftables, &Ruleset::default()).starts_with("nftables has no input chain"));
    let nftables = inet_table("filter", "", "");
    assert!(error(Tool::Iptables, &nftables).starts_with("a table of nftables"));
}

/// Returns a table whose input chain drops by default.
fn inet_table(name: &str, input: &str, chains: &str) -> Ruleset {
    let input = format!("chain input {{; type filter hook input priority 0;policy drop; {input}; }}");
    Ruleset::from_nft(&format!("table inet {name} {{; {input}; {chains}; }}").replace("; ", "\n"))
}

/// Returns the sets `ports` and `pairs`, which both have port 22 and `port`.
fn port_sets(port: u16) -> String {
    format!(
        "set ports {{; type inet_service; elements = {{ 22,; {port} }}; }}; \
         set pairs {{; typeof ip saddr . tcp dport; elements = {{ 10.0.0.8 . 22,; 10.0.0.8 . {port} }}; }}"
    )
}

fn filter_table(rules: &str) -> Ruleset {
    Ruleset::from_saved("ip", &format!("*filter\n:INPUT DROP\n-A {}\n", rules.replace("; ", "\n-A ")))
}

/// Returns whether the script opens the web service, and its warning.
fn outcome(tool: Tool, present: &Ruleset) -> (bool, String) {
    let script = printed(tool, &(instance("eth0", "10.0.0.100", "") + WEB), DIRECTORS, present).unwrap();
    assert!(script.to_lowercase().contains("invalid"), "{script}");
    let openings = ["--dport 80 -j ACCEPT", "dport 80 accept", "port=80 protocol=tcp accept"];
    let (warnings, commands): (Vec<_>, Vec<_>) = script.lines().partition(|line| line.starts_with("printf"));
    (openings.iter().any(|text| commands.concat().contains(text)), warnings.concat())
}

#[test]
fn service_with_an_allow_list_is_not_opened() {
    let ufw = "INPUT -j ufw-before-input; ufw-before-input -j ufw-user-input; ufw-user-input";
    let zone = "chain work {; tcp dport 80 accept; }";
    for (tool, present) in [
        (Tool::Iptables, filter_table("INPUT -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -s 10.0.0.8 -d 10.0.0.100 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -i eth1 -p tcp --dport 80 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -p tcp --dport 80 -m limit --limit 9/s -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -p tcp --dport 80 -j WEB; WEB -s 10.0.0.8 -j ACCEPT")),
        (
            Tool::Iptables,
            filter_table("INPUT -j WEB; WEB -s 10.0.0.9 -j RETURN; WEB -p tcp --dport 80 -j ACCEPT"),
        ),
        (Tool::Iptables, filter_table("INPUT -m set --match-set pairs src,dst -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -p tcp --sport 1:1023 --dport 80 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -i eth1 -m iprange --dst-range 10.0.0.90-10.0.0.110 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -m set --match-set vips dst -j WEB; WEB -s 10.0.0.8 -j ACCEPT")),
        (Tool::Iptables, filter_table("INPUT -i lo -p tcp --dport 80 -j ACCEPT")),
        (Tool::Ufw, filter_table(&format!("{ufw} -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT"))),
        (Tool::Nftables, inet_table("filter", "ip saddr @staff tcp dport { 22, 80 } accept", "")),
        (Tool::Nftables, inet_table("filter", "ip saddr . tcp dport @pairs accept", &port_sets(80))),
        (Tool::Nftables, inet_table("filter", "ip saddr @staff tcp dport @ports accept", &port_sets(80))),
        (Tool::Firewalld, inet_table("firewalld", "ip saddr 10.0.0.8 goto work", zone)),
    ] {
        let (is_opened, warning) = outcome(tool, &present);
        assert!(!is_opened && warning.contains("admits only some clients"), "{present:?}: {warning}");
    }
}

#[test]
fn rules_for_other_traffic_or_all_clients_cause_no_warning() {
    for rules in [
        "INPUT -s 10.0.0.8 -p tcp --dport 22 -j ACCEPT; INPUT -s 10.0.0.7 -j ACCEPT",
        "INPUT -s 10.0.0.8 -d 10.0.0.1 -p tcp --dport 80 -j ACCEPT",
        "INPUT -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT; INPUT -p tcp --dport 80 -j ACCEPT",
        "INPUT -j GATE; GATE -s 10.0.0.8 -j RETURN; GATE -j DROP",
        "INPUT -i eth1 -j DROP",
        "INPUT -m set --match-set KUBE-CLUSTER-IP dst,dst -j ACCEPT",
        "INPUT -m iprange --dst-range 224.0.0.1-224.0.0.255 -j ACCEPT",
    ] {
        assert_eq!(outcome(Tool::Iptables, &filter_table(rules)), (true, String::new()), "{rules}");
    }
    for rule in [
        "ip saddr @staff tcp dport @ports accept",
        "ip saddr . tcp dport @pairs accept",
        "tcp dport . ip saddr { 22 . 10.0.0.8 } accept # handle 80",
    ] {
        let present = inet_table("filter", rule, &port_sets(9100));
        assert_eq!(outcome(Tool::Nftables, &present), (true, String::new()), "{rule}");
    }
    let zone = "chain public_allow {; ip daddr 10.0.0.100 tcp dport 80 accept; }";
    let opened_before = inet_table("firewalld", "iifname \"eth0\" goto public_allow", zone);
    assert_eq!(outcome(Tool::Firewalld, &opened_before), (true, String::new()));
}

#[test]
fn allow_list_that_an_earlier_run_bypasses_is_reported() {
    let earlier = "-d 10.0.0.100 -p tcp --dport 80 -j ACCEPT";
    let present = filter_table(&format!("INPUT {earlier}; INPUT -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT"));
    let (is_opened, warning) = outcome(Tool::Iptables, &present);
    assert!(is_opened && warning.contains("is open to all") && warning.contains(earlier), "{warning}");

    // ufw would load the rule again from its file.
    let ufw = "INPUT -j ufw-before-input; ufw-before-input";
    let present = filter_table(&format!("{ufw} -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT; INPUT {earlier}"));
    let warning = outcome(Tool::Ufw, &present).1;
    assert!(warning.contains("/etc/ufw/after.rules"), "{warning}");
}

#[test]
fn mark_for_all_ports_is_limited_only_by_rules_for_its_vip() {
    let site = instance("eth0", "10.0.0.100", "") + &WEB.replace("10.0.0.100 80", "fwmark 7");
    let for_vip = "INPUT -s 10.0.0.8 -d 10.0.0.100 -p tcp --dport 80 -j ACCEPT";
    for (rules, warning) in [
        ("INPUT -s 10.0.0.8 -p tcp --dport 22 -j ACCEPT", None),
        (for_vip, Some("was not opened")),
        (&format!("{for_vip}; INPUT -m mark --mark 0x7 -j ACCEPT"), Some("is open to all")),
    ] {
        let script = printed(Tool::Iptables, &site, DIRECTORS, &filter_table(rules)).unwrap();
        let said = ["was not opened", "is open to all"].into_iter().find(|text| script.contains(text));
        assert_eq!(said, warning, "{script}");
    }
}

#[test]
fn rule_that_nft_cannot_show_is_refused() {
    let present = inet_table("filter", "ip saddr 10.0.0.8 meta l4proto 6 xt match multiport accept", "");
    let error = printed(Tool::Nftables, WEB, DIRECTORS, &present).unwrap_err().to_string();
    assert!(error.contains("xt match multiport"), "{error}");
}

/// Returns the failures and the warnings of the final test.
fn checked(text: &str, saved: &str) -> (String, String) {
    let (site, traffic) = host(&(instance("eth0", "10.0.0.100", "") + text), DIRECTORS).unwrap();
    let rules = Ruleset::from_saved("ip", &saved.replace("; ", "\n"));
    let outcome = check::evaluate(&site, &traffic, &rules, text.contains("NAT"));
    (outcome.failures.lines().concat(), outcome.warnings.lines().concat())
}

#[test]
fn final_test_names_the_rule_that_is_in_the_way() {
    let (sctp, nat) = (WEB.replace("TCP", "SCTP"), WEB.replace("DR", "NAT"));
    let limit = "-A INPUT -p tcp -m state --state NEW -m recent --update --hitcount 6 -j REJECT";
    for (site, table, rules, effect) in [
        (WEB, "filter", "-A INPUT -p tcp --tcp-flags FIN,SYN,RST,ACK SYN -j DROP", "new connections"),
        (WEB, "mangle", "-A PREROUTING -m conntrack --ctstate INVALID -j DROP", "FIN and RST"),
        (
            WEB,
            "mangle",
            "-A INPUT -s 10.0.0.8 -j ACCEPT; -A INPUT -p tcp ! --tcp-flags SYN,ACK SYN -m state --state NEW -j DROP",
            "each packet after the first",
        ),
        (WEB, "mangle", limit, "counts every packet"),
        (
            WEB,
            "mangle",
            "-A INPUT -m state --state NEW -j RATE; -A RATE -m hashlimit --hashlimit-above 9/s -j DROP",
            "counts every packet",
        ),
        (WEB, "filter", "-A OUTPUT -m state --state UNTRACKED -j DROP", "outgoing packets"),
        (WEB, "raw", "-A PREROUTING -s 10.0.0.2 -p 112 -j DROP", "IP protocol 112 from 10.0.0.2"),
        (WEB, "filter", "-A OUTPUT -p udp -j DROP", "outgoing UDP port 8848"),
        (&sctp, "filter", "-A INPUT -m conntrack --ctstate INVALID -j DROP", "each packet after the first"),
        (&nat, "nat", "-A POSTROUTING -o eth0 -j MASQUERADE", "translates the replies"),
    ] {
        let failures = checked(site, &format!("*{table}; {rules}")).0;
        let rule = rules.rsplit("; ").next().unwrap();
        assert!(failures.contains(effect) && failures.ends_with(rule), "{rules}: {failures}");
    }
}

#[test]
fn final_test_passes_denials_and_only_warns_of_a_closed_network() {
    let denials = "*filter; -A INPUT -s 10.0.0.9 -j DROP; -A INPUT -m set --match-set banned src -j DROP";
    assert_eq!(checked(WEB, denials), (String::new(), String::new()));

    let (failures, warnings) =
        checked(WEB, "*filter; -A INPUT -s 10.0.0.0/8 -j ACCEPT; -A INPUT -i eth0 -j DROP");
    assert!(
        failures.is_empty() && warnings.contains("stays closed") && warnings.contains("-i eth0"),
        "{warnings}"
    );
}

#[test]
fn final_test_only_warns_beside_a_rule_that_it_cannot_evaluate() {
    let rules = "*filter; -A INPUT -p tcp --sport 53 -j ACCEPT; -A INPUT -p tcp --dport 1:1023 -j DROP";
    let (failures, warnings) = checked(WEB, rules);
    assert!(failures.is_empty() && warnings.contains("1:1023"), "{warnings}");

    let marked = "*mangle; -A PREROUTING -d 10.0.0.100 -p tcp --dport 80 -j MARK --set-mark 7; *filter; \
                  -A INPUT -m mark --mark 7 -j ACCEPT; -A INPUT -m state --state NEW -m recent --update --hitcount 6 -j DROP";
    assert_eq!(checked(&WEB.replace("10.0.0.100 80", "fwmark 7"), marked), (String::new(), String::new()));
}

#[test]
fn outgoing_packets_are_admitted_only_where_they_are_filtered() {
    let has_rule = |kind: &str, saved, rule| {
        let script =
            printed(Tool::Iptables, &WEB.replace("DR", kind), DIRECTORS, &Ruleset::from_saved("ip", saved));
        script.unwrap().contains(&format!("-I OUTPUT 1 {rule} -j ACCEPT"))
    };
    for (kind, rule) in [
        ("DR", "-d 10.0.0.100 -p tcp --dport 80"),
        ("NAT", "-d 10.0.0.11 -p tcp --dport 80"),
        ("TUN", "-d 10.0.0.11 -p 4"),
    ] {
        assert!(has_rule(kind, "*filter\n:OUTPUT DROP\n", rule), "{kind}");
        assert!(!has_rule(kind, "*filter\n:OUTPUT ACCEPT\n", rule), "{kind}");
    }
}

#[test]
fn later_packets_bypass_the_denials_only_if_a_rule_would_harm_them() {
    let scans = "INPUT -p tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -m state --state NEW -j DROP";
    let earlier = "INPUT -p tcp ! --tcp-flags SYN,ACK SYN -m conntrack --ctstate INVALID,NEW -j ACCEPT";
    let limit = |port| {
        format!("INPUT -p tcp --dport {port} -m state --state NEW -m recent --update --hitcount 6 -j DROP")
    };
    for (rules, is_bypassed) in [
        ("INPUT -s 10.0.0.9 -j DROP", false),
        (earlier, false),
        (&limit(22), false),
        (&limit(80), true),
        (scans, true),
        ("INPUT -p tcp --dport 22 -j SSH; SSH -m state --state NEW -m limit --limit 3/min -j ACCEPT", false),
        ("FORWARD -p tcp --tcp-flags SYN,ACK SYN -j ACCEPT", false),
        (
            "INPUT -p tcp --tcp-flags SYN,ACK SYN -j FLOOD; FLOOD -m limit --limit 9/s -j RETURN; FLOOD -j DROP",
            false,
        ),
        ("INPUT -m state --state NEW -j RATE; RATE -m hashlimit --hashlimit-above 9/s -j DROP", true),
        ("INPUT -j RATE; RATE -m state --state NEW -m limit --limit 9/s -j RETURN; RATE -j DROP", true),
        ("INPUT -p tcp --tcp-flags SYN,ACK SYN -j TCP; TCP -s 10.0.0.8 -p tcp --dport 80 -j ACCEPT", true),
        ("INPUT -j SCANS; SCANS -p tcp --tcp-flags SYN,ACK SYN -j RETURN; SCANS -j DROP", true),
        (&format!("{earlier}; {scans}"), true),
        ("INPUT -s 10.0.0.8 -p tcp --dport 80 --tcp-flags FIN,SYN,RST,ACK SYN -j ACCEPT", true),
    ] {
        let script = printed(Tool::Iptables, WEB, DIRECTORS, &filter_table(rules)).unwrap();
        assert_eq!(script.contains("INVALID,NEW"), is_bypassed, "{rules}");
    }
}

#[test]
fn ftp_service_names_its_missing_range() {
    let script =
        printed(Tool::Iptables, &WEB.replace(" 80 ", " 21 "), DIRECTORS, &Ruleset::default()).unwrap();
    assert!(script.contains("range of passive data ports"), "{script}");
}

#[test]
fn no_service_is_opened_before_the_rules_of_its_tool_are_loaded() {
    for tool in [Tool::Ufw, Tool::Firewalld] {
        let (is_opened, warning) = outcome(tool, &Ruleset::default());
        assert!(!is_opened && warning.contains("are not loaded"), "{warning}");
    }
}
